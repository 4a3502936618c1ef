package broker

import (
	"context"
	"math"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// What administrators do to the backlogs of a topic without partitions, or of one partition, on the broker that serves it.

// Place is Pulsar's ResetCursorData: a message, and whether a request leaves it out.
type Place struct {
	MessageID
	BatchIndex int32 `json:"batchIndex"` // negative: the whole entry
	Excluded   bool  `json:"excluded"`
}

func (id MessageID) position() ledger.Position {
	return positionOf(uint64(id.Ledger), uint64(id.Entry))
}

// IDAt is a position as clients write it.
func IDAt(p ledger.Position) MessageID {
	if p == ledger.Earliest {
		return MessageID{-1, -1}
	}
	return MessageID{int64(p.Ledger), int64(p.Entry)}
}

func (p Place) inTopic() topic.Place {
	at := p.position()
	if at != ledger.Latest {
		at.Entry = min(at.Entry, math.MaxInt64/2) // so that the entries behind it can be counted
	}
	return topic.Place{Position: at, BatchIndex: p.BatchIndex, Excluded: p.Excluded}
}

// ClearBacklog acknowledges all messages of a subscription; of all durable ones for "".
func (d Directory) ClearBacklog(ctx context.Context, name protocol.TopicName, subscription string) error {
	return d.Skip(ctx, name, subscription, math.MaxInt64)
}

// Skip acknowledges the first entries of a backlog.
func (d Directory) Skip(ctx context.Context, name protocol.TopicName, subscription string, entries int64) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.Skip(subscription, entries, done) })
}

// Expire acknowledges the messages of a subscription that are older than age; of all durable ones for "".
func (d Directory) Expire(ctx context.Context, name protocol.TopicName, subscription string, age time.Duration) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.Expire(subscription, age, done) })
}

// ExpireTo acknowledges the messages up to one.
func (d Directory) ExpireTo(ctx context.Context, name protocol.TopicName, subscription string, to Place) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.ExpireTo(subscription, to.inTopic(), done) })
}

// Reset moves a subscription to a message. Its consumers connect again.
func (d Directory) Reset(ctx context.Context, name protocol.TopicName, subscription string, to Place) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.Reset(subscription, to.inTopic(), done) })
}

// ResetToTime is Reset to the first message that was published at a time or later.
func (d Directory) ResetToTime(ctx context.Context, name protocol.TopicName, subscription string, millis int64) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.ResetToTime(subscription, millis, done) })
}

// Trim deletes the ledgers that neither a subscription nor retention keeps.
func (d Directory) Trim(ctx context.Context, name protocol.TopicName) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.Trim(done) })
}

// Truncate clears all backlogs and deletes the messages.
func (d Directory) Truncate(ctx context.Context, name protocol.TopicName) error {
	return d.change(ctx, name, func(h *hosted, done func(error)) { h.t.Truncate(done) })
}

// AnalyzeBacklog counts the messages of a backlog from one on, for at most so long.
func (d Directory) AnalyzeBacklog(ctx context.Context, name protocol.TopicName, subscription string, from Place, within time.Duration) (topic.Analysis, error) {
	return onTopic(ctx, d, name, func(h *hosted, done func(topic.Analysis, error)) {
		h.t.Analyze(subscription, from.inTopic().Position, within, done)
	})
}

// BytesAfter estimates the size of the entries behind one.
func (d Directory) BytesAfter(ctx context.Context, name protocol.TopicName, at Place) (int64, error) {
	return onTopic(ctx, d, name, func(h *hosted, done func(int64, error)) { done(h.t.BytesAfter(at.inTopic().Position)) })
}
