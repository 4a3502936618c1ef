package topic

import "geminga/pkg/storage/ledger"

// LastMessage is the id of a topic's last message, with a subscription's mark-delete position.
type LastMessage struct {
	Position    ledger.Position // Entry is ledger.NoEntry when the topic is empty
	BatchIndex  int32           // of the last message in the entry; -1 when it is not a batch
	MarkDeleted ledger.Position
}

// LastMessage finds the last message that the consumer can read. It runs on the consumer's executor, done runs on the topic's.
func (c *Consumer) LastMessage(done func(LastMessage, error)) {
	c.sub.exec.AssertCurrent()
	if c.sub.ended {
		done(LastMessage{}, ErrConsumerClosed)
		return
	}
	mark := c.sub.cursor.MarkDeleted()
	t := c.sub.topic
	t.exec.PostFunc(func() {
		if m, ok := c.lastCompacted(t.log.LastConfirmed()); ok {
			m.MarkDeleted = mark
			done(m, nil)
			return
		}
		t.finder.LastMessage(func(m LastMessage, err error) {
			if compacted, ok := c.lastCompacted(m.Position); ok {
				m = compacted
			}
			m.MarkDeleted = mark
			done(m, err)
		})
	})
}

// lastCompacted returns the last message for a consumer that reads compacted, if the log has none after its last one that was compacted.
func (c *Consumer) lastCompacted(last ledger.Position) (LastMessage, bool) {
	if m := c.sub.topic.managed; c.readCompacted && m != nil {
		if compacted := m.Compacted(); compacted != nil && (last.Entry == ledger.NoEntry || !compacted.Horizon.Less(last)) {
			return LastMessage{Position: compacted.Last, BatchIndex: compacted.LastIndex}, true
		}
	}
	return LastMessage{}, false
}
