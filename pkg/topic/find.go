package topic

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/managedledger"
)

// These are the administrator's searches for stored messages. Every done runs on the topic's executor.

// Errors of searches.
var (
	ErrEmpty   = errors.New("the topic has no messages")
	ErrNoIndex = errors.New("messages have no index: brokerEntryMetadataInterceptors lacks AppendIndexMetadataInterceptor")
)

// FindInBacklog finds entry n of a subscription's backlog, counted from 1.
func (t *Topic) FindInBacklog(name string, n int64, done func(ledger.Position, error)) {
	if _, err := t.managedLedger(); err != nil {
		done(ledger.Position{}, err)
		return
	}
	collectOne(&t.subs, name, func(s *subscription, done func(ledger.Position, error)) {
		p, ok := s.managed.Nth(max(1, n))
		if !ok {
			done(p, fmt.Errorf("%w: the backlog of %q has %d entries", ErrNoEntry, name, s.managed.Backlog()))
			return
		}
		done(p, nil)
	}, done)
}

// FindNth finds entry n, counted from 1 at either end of the topic, or the nearest one.
func (t *Topic) FindNth(n int64, fromEnd bool) (ledger.Position, error) {
	m, err := t.managedLedger()
	if err != nil || m.LastConfirmed().Entry == ledger.NoEntry {
		return ledger.Position{}, cmp.Or(err, ErrEmpty)
	}
	if fromEnd {
		n = m.Stats().Entries - max(1, n) + 1
	}
	return m.Nth(n), nil
}

// FindTime finds the first entry published at or after a time, or the position that it will have. As in Pulsar, time 0 gives
// ledger.Earliest.
func (t *Topic) FindTime(millis int64, done func(ledger.Position, error)) {
	m, err := t.managedLedger()
	if err != nil {
		done(ledger.Position{}, err)
		return
	}
	t.searchTime(max(0, millis), seekScan, func(p ledger.Position, err error) {
		if p == m.First() && millis <= 0 {
			p = ledger.Earliest
		}
		done(p, cmp.Or(t.ready(), err))
	})
}

// FindIndex finds the entry that holds the message with an index, or the first entry if that one was trimmed.
func (t *Topic) FindIndex(index int64, done func(ledger.Position, error)) {
	m, err := t.managedLedger()
	if err != nil || !t.opts.AppendIndex {
		done(ledger.Position{}, cmp.Or(err, ErrNoIndex))
		return
	}
	precedes := func(payload []byte) bool {
		last, ok := brokerIndex(payload)
		return !ok || last < uint64(index)
	}
	m.OpenCursor(managedledger.CursorOptions{Name: t.env.Names.Next(), Initial: ledger.Earliest, Executor: t.exec}, func(c *managedledger.Cursor, err error) {
		if err != nil {
			done(ledger.Position{}, err)
			return
		}
		last := m.LastConfirmed()
		c.Bisect(0, precedes, func(p ledger.Position, err error) {
			if c.Close(nil); err == nil && last.Less(p) {
				err = fmt.Errorf("index %d: %w", index, ErrNoEntry)
			}
			done(p, err)
		})
	})
}

// BytesAfter estimates the size of the entries after a position.
func (t *Topic) BytesAfter(p ledger.Position) (int64, error) {
	m, err := t.managedLedger()
	if err != nil {
		return 0, err
	}
	return m.BytesAfter(p), nil
}

// Analysis is the result of Analyze.
type Analysis struct {
	Entries, Messages int64
	First, Last       ledger.Position
	Aborted           bool // the scan stopped early
}

// Analyze counts a subscription's unacknowledged messages from a position on. It stops after BacklogScanMaxEntries or the
// given time.
func (t *Topic) Analyze(name string, from ledger.Position, within time.Duration, done func(Analysis, error)) {
	var a Analysis
	if _, err := t.managedLedger(); err != nil {
		done(a, err)
		return
	}
	began := time.Now()
	collectOne(&t.subs, name, func(s *subscription, done func(Analysis, error)) {
		s.managed.Scan(from, func(e ledger.Entry) bool {
			if a.Aborted = s.ended || a.Entries >= int64(s.opts.BacklogScanMaxEntries) || time.Since(began) > within; a.Aborted {
				return false
			}
			messages := max(1, lastBatchIndex(e.Payload.Data)+1)
			if part := ackSet(s.managed.Part(e.Position)); part != nil {
				messages = part.left(messages)
			}
			a.Entries++
			a.Messages += int64(messages)
			a.First, a.Last = cmp.Or(a.First, e.Position), e.Position
			return true
		}, func(err error) { done(a, err) })
	}, done)
}

// ReadEntry reads one stored entry, acknowledged or not, or fails with ErrNoEntry. The payload is released when done returns.
func (t *Topic) ReadEntry(p ledger.Position, done func(payload []byte, err error)) {
	if err := t.ready(); err != nil {
		done(nil, err)
		return
	}
	if !t.log.Exists(p) {
		done(nil, fmt.Errorf("%s of %s: %w", p, t.fullName, ErrNoEntry))
		return
	}
	t.log.OpenCursor(managedledger.CursorOptions{
		Name: t.env.Names.Next(), Initial: p, Inclusive: true, Executor: t.exec,
	}, func(c *managedledger.Cursor, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		c.ReadAt([]ledger.Position{p}, func(entries []ledger.Entry, err error) {
			if err == nil && len(entries) == 0 {
				err = fmt.Errorf("%s of %s: %w", p, t.fullName, ErrNoEntry)
			}
			if err != nil {
				done(nil, err)
			} else {
				done(entries[0].Payload.Data, nil)
			}
			release(entries)
			c.Close(func(error) {})
		})
	})
}

// inspectEntry calls look with an entry's payload, if the entry exists. It also works while the topic opens.
func (t *Topic) inspectEntry(at ledger.Position, look func(payload []byte), done func(error)) {
	t.log.OpenCursor(managedledger.CursorOptions{
		Name: t.env.Names.Next(), Initial: at, Inclusive: true, Executor: t.exec,
	}, func(c *managedledger.Cursor, err error) {
		if err != nil {
			done(err)
			return
		}
		c.ReadAt([]ledger.Position{at}, func(entries []ledger.Entry, err error) {
			for i := range entries {
				look(entries[i].Payload.Data)
				entries[i].Payload.Release()
			}
			c.Close(func(error) { done(err) })
		})
	})
}
