package subscription

import (
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
)

// LastMessage is the id of a topic's last message, with a subscription's mark-delete position.
type LastMessage struct {
	Position    ledger.Position // Entry is ledger.NoEntry when the topic is empty
	BatchIndex  int32           // of the last message in the entry; -1 when it is not a batch
	MarkDeleted ledger.Position
}

// LastMessage finds the last message that the consumer can read. It runs on the consumer's executor, done on that or the topic's.
func (c *Consumer) LastMessage(done func(LastMessage, error)) {
	c.sub.exec.AssertCurrent()
	if c.sub.ended {
		done(LastMessage{}, refusal.ErrConsumerClosed)
		return
	}
	mark := c.sub.cursor.MarkDeleted()
	if c.lastIsStart {
		c.lastIsStart = false
		done(LastMessage{Position: c.start, BatchIndex: -1, MarkDeleted: c.start}, nil)
		return
	}
	c.sub.env.Topic.LastMessage(c.readCompacted, func(m LastMessage, err error) {
		m.MarkDeleted = mark
		done(m, err)
	})
}
