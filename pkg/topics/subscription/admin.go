package subscription

import (
	"cmp"
	"fmt"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txnbuffer"
)

// Properties returns those of the subscription. The caller must not modify them.
func (s *Subscription) Properties() map[string]string { return s.properties }

// SetProperties replaces them all, and calls done when that is stored.
func (s *Subscription) SetProperties(properties map[string]string, done func(error)) {
	if s.share != nil { // they say that it is one
		done(s.errShare())
		return
	}
	s.properties = properties
	if s.managed == nil {
		done(nil)
		return
	}
	s.managed.SetProperties(properties, done)
}

// FindInBacklog finds entry n of the backlog, counted from 1. The topic must be persistent.
func (s *Subscription) FindInBacklog(n int64) (ledger.Position, error) {
	p, ok := s.managed.Nth(max(1, n))
	if !ok {
		return p, fmt.Errorf("%w: the backlog of %q has %d entries", refusal.ErrNoEntry, s.name, s.managed.Backlog())
	}
	return p, nil
}

// Analyze counts the unacknowledged messages from a position on. It stops after BacklogScanMaxEntries, or at the deadline. The
// topic must be persistent.
func (s *Subscription) Analyze(from ledger.Position, deadline time.Time, done func(Analysis, error)) {
	var result Analysis
	s.managed.Scan(from, func(e ledger.Entry) bool {
		result.Aborted = s.ended || result.Entries >= int64(s.opts.BacklogScanMaxEntries) || time.Now().After(deadline)
		if result.Aborted {
			return false
		}
		messages := max(1, entryformat.LastBatchIndex(e.Payload.Data)+1)
		if unacked := ackSet(s.managed.BatchAckSet(e.Position)); unacked != nil {
			messages = unacked.left(messages)
		}
		if s.env.Topic.Judge(e.Payload.Data, e.Position) != txnbuffer.Committed {
			messages = 0
		}
		result.Entries++
		result.Messages += int64(messages)
		result.First = cmp.Or(result.First, e.Position)
		result.Last = e.Position
		return true
	}, func(err error) { done(result, err) })
}

// Internals describes the cursor.
func (s *Subscription) Internals() CursorInternals {
	c := CursorInternals{Durable: s.durable, Connected: len(s.dispatcher.consumers) > 0}
	if s.managed != nil {
		c.Details = s.managed.Details()
		c.Reading = s.dispatcher.reader.ahead
		c.Replaying = s.dispatcher.reader.replayInFlight()
	}
	return c
}

// StoreCursor calls done when all acknowledgements so far are stored.
func (s *Subscription) StoreCursor(done func(error)) { s.cursor.Delete(nil, done) }

// Analysis is the result of Analyze.
type Analysis struct {
	Entries, Messages int64
	First, Last       ledger.Position
	Aborted           bool // the scan stopped early
}

// CursorInternals describe the cursor of a subscription.
type CursorInternals struct {
	cursor.Details
	Durable, Connected, Reading, Replaying bool
}
