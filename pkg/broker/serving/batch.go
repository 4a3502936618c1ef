package serving

import (
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/topics/topic"
)

// maxBatch is the number of messages at which a batch is posted, so that no batch grows with the turn of its loop.
const maxBatch = 512

// batch is sends of one turn to one topic. As a Task it publishes them.
type batch struct {
	loaded   *Loaded
	messages []topic.Message
	bytes    int
	count    int64
	read     time.Time
}

// Run publishes on the topic's executor, then gives the references and itself back.
func (b *batch) Run() {
	lt := b.loaded
	lt.Topic.Publish(b.messages, b.read)
	for i := range b.messages {
		b.messages[i].Payload.Release()
	}
	clear(b.messages)
	*b = batch{messages: b.messages[:0]}
	lt.topics.batches.Put(b)
}

// Add puts a send into the batch that a loop gathers for the producer's topic, and marks it if a policy refuses it. The batch
// takes over the payload's reference. The result is valid until the next call; first says that PostBatch must follow.
func (p *Producer) Add(loop int, now time.Time, m *topic.Message, meta *entryformat.Metadata) (added *topic.Message, first bool) {
	lt := p.Loaded
	b := lt.batches[loop]
	if first = b == nil; first || len(b.messages) == maxBatch {
		lt.PostBatch(loop, now)
		b = lt.topics.batches.Get().(*batch)
		b.loaded, lt.batches[loop] = lt, b
	}
	b.messages = append(b.messages, *m)
	b.bytes += len(m.Payload.Data)
	b.count += int64(m.Messages)
	added = &b.messages[len(b.messages)-1]
	added.Producer, added.Refused = p.InTopic, p.refusalOf(meta, m.Payload.Data)
	if lt.tooLargeToReplicate(meta, len(m.Payload.Data)) {
		added.Refused = refusal.TooLargeToReplicate
	}
	return added, first
}

// PostBatch publishes what a loop has gathered for the topic, if anything. On that loop.
func (lt *Loaded) PostBatch(loop int, now time.Time) {
	if b := lt.batches[loop]; b != nil {
		lt.batches[loop], b.read = nil, now
		lt.In.Add(b.count, int64(b.bytes))
		lt.topics.opts.Traffic.Add(traffic.Produce, "", b.bytes) // no protocol tells the rack of a producer
		lt.Exec.Post(b)
	}
}
