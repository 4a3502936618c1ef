package topic

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/observe/series"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/ring"
	"geminga/pkg/topics/replication"
)

// maxSources bounds the clusters whose watermarks a topic keeps.
const maxSources = 256

// inbound is what a Producer has if it is another cluster's replicator.
type inbound struct {
	cluster   string
	watermark *replication.Watermark // nil: the topic is not persistent
	counts    *inboundCounters
	markers   ring.Queue[[]byte]          // in flight
	sources   ring.Queue[ledger.Position] // of the entries in flight that move the watermark
	repeated  bool                        // it has sent a duplicate
}

// inboundCounters outlast the connections of a replicator.
type inboundCounters struct {
	in         series.Meter
	duplicates int64
	producer   *Producer // the last one
}

func (r *Replication) recoverSources(done func(error)) {
	m, from := r.managed, r.state.At
	r.state.At = m.LastConfirmed()
	if len(r.state.Sources) == 0 {
		done(nil)
		return
	}
	m.Scan(r.exec, m.Next(from), func(e ledger.Entry) bool {
		origin, published := replication.StoredOrigin(e.Payload.Data)
		if w := r.state.Sources[string(origin.Cluster)]; w != nil && origin.HasPosition {
			w.Recover(origin.Position, e.Position, published)
		}
		return true
	}, done)
}

// Expect must succeed before another cluster's replicator is added as a producer. It stores that the topic has a watermark for
// that cluster, so that the next owner looks for its entries. log is the replicator's replication.KeyLog, or "".
func (r *Replication) Expect(cluster, log string, done func(error)) {
	w := r.state.Sources[cluster]
	switch err := r.ready(); {
	case err != nil || r.managed == nil:
		done(err)
		return
	case w == nil && len(r.state.Sources) == maxSources:
		done(fmt.Errorf("%s has had replicators of %d clusters: %w", r.fullName, maxSources, refusal.ErrNotAllowed))
		return
	case w == nil:
		if r.state.Sources == nil {
			r.state.Sources = map[string]*replication.Watermark{}
		}
		w = &replication.Watermark{Stored: ledger.Earliest}
		r.state.Sources[cluster] = w
	case w.Log != log:
		r.logger.Info("another topic replicates under a known cluster's name, so its positions count anew", "cluster", cluster)
		if w.Log != "" && log != "" { // geminga migrate names no log when it sends a cluster's entries
			w.Since = r.next()
		}
		w.Reset()
	case r.saving == 0 && !w.Ended:
		done(nil)
		return
	}
	w.Log, w.Ended = log, false
	r.save(done)
}

// ResetSource forgets how far the topic has got with a cluster's entries, so that it takes earlier ones again.
func (r *Replication) ResetSource(cluster string, done func(error)) {
	w := r.state.Sources[cluster]
	if _, err := r.managedLedger(); err != nil || w == nil {
		done(err)
		return
	}
	w.Reset()
	w.Ended = true
	r.save(done)
}

// ActiveSource returns a cluster that replicates into a topic, or "". value is that of the topic's key.
func ActiveSource(value []byte) string {
	var state replicationState
	_ = json.Unmarshal(managedledger.ReplicationStateIn(value), &state) // most topics have none
	for _, cluster := range slices.Sorted(maps.Keys(state.Sources)) {
		if !state.Sources[cluster].Ended {
			return cluster
		}
	}
	return ""
}

func (r *Replication) connect(cluster string, p *Producer) {
	if r.inbound[cluster] == nil {
		if r.inbound == nil {
			r.inbound = map[string]*inboundCounters{}
		}
		r.inbound[cluster] = &inboundCounters{}
	}
	p.inbound = &inbound{cluster: cluster, watermark: r.state.Sources[cluster], counts: r.inbound[cluster]}
	p.inbound.counts.producer = p
}

// admit decides on a message of a replicator.
func (r *Replication) admit(m *Message, f *inFlight) {
	p, in := m.Producer, m.Producer.inbound
	switch {
	case m.Marker:
		f.barrier, f.marker = true, true
		in.markers.Push(bytes.Clone(m.Payload.Data))
	case r.name.Local == naming.ChangeEventsTopic:
		f.barrier = true
	case m.Refused != 0 && !r.isMovedBacklog(m):
		// A later entry would raise the watermark, and this one would count as a duplicate when it comes again.
		f.refused, f.barrier = m.Refused, true
		r.producers.remove(p)
		p.drained = func() { p.out.sink.CloseProducer(p.ID) }
	case m.BySource && in.watermark != nil:
		r.admitBySource(m, f)
	}
}

func (r *Replication) admitBySource(m *Message, f *inFlight) {
	in, source, log := m.Producer.inbound, m.source(), r.logger
	switch in.watermark.Admit(source, m.PublishTime) {
	case replication.Duplicate:
		if !in.repeated {
			log.Info("a replicator sends entries again, which are dropped", "cluster", in.cluster, "from", source,
				"stored", in.watermark.Stored)
		}
		in.counts.duplicates++
		f.barrier, in.repeated = true, true
		return
	case replication.Restart:
		log.Warn("a replicator sends new entries with old positions: its cluster has been set up anew", "cluster", in.cluster,
			"position", source)
		in.watermark.Since = r.next()
	}
	f.watermarked = true
	in.sources.Push(source)
}

// next returns a position behind all stored entries, and not behind any that is to come.
func (r *Replication) next() ledger.Position {
	p := r.Last()
	p.Entry++
	return p
}

// isMovedBacklog reports that a policy refuses a message which its cluster has taken before a move, perhaps before the policy was
// set.
func (r *Replication) isMovedBacklog(m *Message) bool {
	move := r.moveFrom(m.Producer.inbound.cluster)
	return move != nil && m.BySource && m.Refused != refusal.TooLargeToReplicate && !move.Backlog.Less(m.source())
}

// source is the position of a replicated entry in its cluster. See Message.BySource.
func (m *Message) source() ledger.Position {
	if m.StaleSource {
		origin, _ := replication.StoredOrigin(m.Payload.Data)
		return origin.Position
	}
	return ledger.Position{Ledger: ledger.ID(m.SequenceID), Entry: ledger.EntryID(m.HighestSequenceID)}
}

// forged reports that an ordinary producer's message names a cluster whose watermark the next owner would take from it.
func (r *Replication) forged(m *Message) bool {
	if len(r.state.Sources) == 0 {
		return false
	}
	origin, _ := replication.StoredOrigin(m.Payload.Data)
	return origin.HasPosition && r.state.Sources[string(origin.Cluster)] != nil
}

// completed takes a message of a replicator before its receipt is sent.
func (r *Replication) completed(f *inFlight, now time.Time) {
	in := f.producer.inbound
	if !f.barrier {
		in.counts.in.Add(now, int64(f.messages), int64(f.size))
	}
	if f.watermarked {
		in.watermark.Complete(in.sources.Pop())
	}
	if f.marker {
		entry := in.markers.Pop()
		r.exec.PostFunc(func() {
			if r.OnMarker != nil && r.Running() {
				r.OnMarker(in.cluster, entry)
			}
		})
	}
}

// entriesStored counts n new entries of any producers, up to last.
func (r *Replication) entriesStored(n int64, last ledger.Position) {
	r.state.At = last
	r.unsaved += n
	if r.unsaved >= checkpointEntries && len(r.state.Sources) > 0 {
		r.unsaved = 0
		r.managed.SaveCheckpoint()
	}
}
