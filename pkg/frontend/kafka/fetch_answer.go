package kafka

import "geminga/pkg/frontend/kafka/fetchsession"

// hasNews reports whether the client has to hear of a partition, and notes what it hears.
func (p *fetchedPartition) hasNews() bool {
	moved := p.wanted.Tell(fetchsession.Ends{Start: p.start, Stable: p.stable, End: p.end})
	return moved || len(p.batches) > 0 || p.err != nil || p.preferred != nil
}

// encode appends the response. The pieces take over the references of the batches.
func (f *fetched) encode(w writer) (_ []byte, pieces []piece) {
	version, topics := f.request.Version, f.byTopic()
	batches := 0
	for i := range f.partitions {
		batches += len(f.partitions[i].batches)
	}
	pieces = make([]piece, 0, batches)
	w.int32(f.ThrottleMillis)
	if version >= 7 {
		w.int16(f.plan.ErrorCode)
		w.int32(f.plan.ID)
	}
	w.length(len(topics))
	for _, partitions := range topics {
		if topic := partitions[0].wanted; version >= 13 {
			w.b = append(w.b, topic.TopicID[:]...)
		} else {
			w.string([]byte(topic.Topic))
		}
		w.length(len(partitions))
		for i := range partitions {
			p := &partitions[i]
			w.int32(p.wanted.Index)
			p.encodeHead(&w, version)
			for _, batch := range p.batches {
				pieces = append(pieces, piece{len(w.b), batch})
			}
			w.noTags()
		}
		w.noTags()
	}
	w.noTags()
	return w.b, pieces
}

// byTopic cuts the partitions wherever the topic changes.
func (f *fetched) byTopic() (topics [][]fetchedPartition) {
	for rest := f.partitions; len(rest) > 0; {
		n, first := 1, rest[0].wanted
		for n < len(rest) && rest[n].wanted.Topic == first.Topic && rest[n].wanted.TopicID == first.TopicID {
			n++
		}
		topics, rest = append(topics, rest[:n]), rest[n:]
	}
	return topics
}

func (p *fetchedPartition) encodeHead(w *writer, version int16) {
	if len(p.batches) > 0 {
		p.err = nil // the next Fetch meets it again
	}
	w.int16(codeOf(p.err))
	w.int64(p.end)
	w.int64(max(p.stable, p.start))
	if version >= 5 {
		w.int64(p.start)
	}
	p.aborted.encode(w)
	if version >= 11 {
		preferred := int32(-1)
		if p.preferred != nil {
			preferred = *p.preferred
		}
		w.int32(preferred)
	}
	w.length(p.bytes) // never null, which librdkafka cannot read
}
