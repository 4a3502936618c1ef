package topic

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/log/cursor"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/transactions/txnbuffer"
)

// Errors of searches.
var (
	ErrEmpty   = errors.New("the topic has no messages")
	ErrNoIndex = errors.New("messages have no index: brokerEntryMetadataInterceptors lacks AppendIndexMetadataInterceptor")
)

// MessageFinder finds and reads the stored messages of a topic, without moving any subscription's cursor. Its methods and
// every done run on the topic's executor.
type MessageFinder struct {
	*core
	names      *NameSource                                     // for temporary cursors
	indexed    bool                                            // Options.AppendIndex
	lastStored *storedEntry                                    // the publisher's
	judge      func([]byte, ledger.Position) txnbuffer.Verdict // Transactions.Judge
	earlier    func() *offsetlog.NumberingTable                // KafkaLog.Earlier

	searched ledger.Position          // the last search for the last message began here,
	found    subscription.LastMessage // and had this result
}

// FindNth finds entry n, counted from 1 at either end of the topic, or the nearest one.
func (f *MessageFinder) FindNth(n int64, fromEnd bool) (ledger.Position, error) {
	m, err := f.managedLedger()
	if err != nil || m.LastConfirmed().Entry == ledger.NoEntry {
		return ledger.Position{}, cmp.Or(err, ErrEmpty)
	}
	if fromEnd {
		n = m.Stats().Entries - max(1, n) + 1
	}
	return m.Nth(n), nil
}

// FindTime finds the first entry published at or after a time, or the position that it will have. The entry may be one that only
// the compacted ledger has. As in Pulsar, time 0 gives ledger.Earliest.
func (f *MessageFinder) FindTime(millis int64, done func(ledger.Position, error)) {
	m, err := f.managedLedger()
	if err != nil {
		done(ledger.Position{}, err)
		return
	}
	f.searchTime(max(0, millis), millis > 0, func(p ledger.Position, err error) {
		if p == m.First() && millis <= 0 {
			p = ledger.Earliest
		}
		done(p, cmp.Or(f.ready(), err))
	})
}

// searchTime finds the first entry at a time or after it, in the log or, with compacted, also before its start.
func (f *MessageFinder) searchTime(millis int64, compacted bool, done func(ledger.Position, error)) {
	if f.managed == nil {
		done(ledger.Position{}, refusal.ErrNonPersistent)
		return
	}
	began := time.Now()
	var entries, bytes int64
	q := managedledger.TimeQuery{Time: millis, Compacted: compacted, TimeOf: func(payload []byte) int64 {
		entries, bytes = entries+1, bytes+int64(len(payload))
		return entryformat.PublishTime(payload)
	}}
	f.managed.FindTime(q, func(p ledger.Position, err error) {
		f.metrics.Searched.Add(entries, bytes)
		f.metrics.SearchEnded(began)
		done(p, cmp.Or(f.ready(), err))
	})
}

// FindIndex finds the entry that holds the message with an index, or the first entry if that one was trimmed.
func (f *MessageFinder) FindIndex(index int64, done func(ledger.Position, error)) {
	m, err := f.managedLedger()
	if err != nil || !f.indexed {
		done(ledger.Position{}, cmp.Or(err, ErrNoIndex))
		return
	}
	precedes := func(payload []byte) bool {
		last, ok := entryformat.BrokerIndex(payload)
		return !ok || last < uint64(index)
	}
	m.OpenCursor(cursor.Options{Name: f.names.Next(), Initial: ledger.Earliest, Executor: f.exec},
		func(c *cursor.Cursor, err error) {
			if err != nil {
				done(ledger.Position{}, err)
				return
			}
			last := m.LastConfirmed()
			c.Bisect(0, precedes, func(p ledger.Position, err error) {
				c.Close(nil)
				if err == nil && last.Less(p) {
					err = fmt.Errorf("index %d: %w", index, refusal.ErrNoEntry)
				}
				done(p, err)
			})
		})
}

// LastMessage finds the last message that the topic's readers can get.
func (f *MessageFinder) LastMessage(done func(subscription.LastMessage, error)) {
	if err := f.ready(); err != nil {
		done(subscription.LastMessage{}, err)
		return
	}
	last := f.log.LastConfirmed()
	if f.managed != nil {
		last = f.managed.LastReadable()
	}
	if last == f.lastStored.position && !f.lastStored.stamped {
		done(subscription.LastMessage{Position: last, BatchIndex: f.lastStored.batchIndex}, nil)
		return
	}
	f.lastMessageUpTo(last, 1, func(m subscription.LastMessage, err error) {
		if err == nil && !last.Less(f.searched) {
			f.searched, f.found = last, m
		}
		done(m, err)
	})
}

// lastCompactedMessage is LastMessage for a consumer that reads compacted.
func (f *MessageFinder) lastCompactedMessage(done func(subscription.LastMessage, error)) {
	if m, ok := f.lastInCompacted(f.log.LastConfirmed()); ok {
		done(m, nil)
		return
	}
	f.LastMessage(func(m subscription.LastMessage, err error) {
		if compacted, ok := f.lastInCompacted(m.Position); ok {
			m = compacted
		}
		done(m, err)
	})
}

// lastInCompacted returns the last message of the compacted ledger, unless the log, which ends at last, has a later one.
func (f *MessageFinder) lastInCompacted(last ledger.Position) (subscription.LastMessage, bool) {
	if f.managed == nil {
		return subscription.LastMessage{}, false
	}
	compacted := f.managed.Compacted()
	if compacted == nil || last.Entry != ledger.NoEntry && compacted.Horizon.Less(last) {
		return subscription.LastMessage{}, false
	}
	return subscription.LastMessage{Position: compacted.Last, BatchIndex: compacted.LastIndex}, true
}

// lastMessageUpTo searches backwards from an entry for one that readers get. It reads n entries at first, then more and more.
func (f *MessageFinder) lastMessageUpTo(last ledger.Position, n ledger.EntryID, done func(subscription.LastMessage, error)) {
	found := subscription.LastMessage{Position: last, BatchIndex: -1}
	switch {
	case last.Entry == ledger.NoEntry:
		done(found, nil)
		return
	case last == f.searched && (f.found.Position.Entry == ledger.NoEntry || f.log.Exists(f.found.Position)):
		done(f.found, nil)
		return
	}
	if index, noted := f.managed.NotedBatchIndex(last); noted {
		done(subscription.LastMessage{Position: last, BatchIndex: index}, nil)
		return
	}
	from := ledger.Position{Ledger: last.Ledger, Entry: max(0, last.Entry+1-n)}
	if f.searched.Less(last) && !f.searched.Less(from) {
		from.Entry = f.searched.Entry + 1
	}
	found.Position = ledger.Earliest
	f.managed.Scan(f.exec, from, func(e ledger.Entry) bool {
		entry := e.Payload.Data
		if !last.Less(e.Position) && !entryformat.IsMarker(entry) && f.judge(entry, e.Position) == txnbuffer.Committed {
			found.Position, found.BatchIndex = e.Position, entryformat.LastBatchIndex(entry)
		}
		return e.Position.Less(last)
	}, func(err error) {
		if err != nil || found.Position != ledger.Earliest {
			done(found, err)
			return
		}
		f.lastMessageUpTo(f.managed.Floor(from.Preceding()), min(8*n, 1<<20), done)
	})
}

// findBoundary finds the boundary before a position, or after it. done gets the entry that follows the boundary, how many of
// its messages lie before the boundary, and how many it has.
func (f *MessageFinder) findBoundary(
	at MessagePosition, after bool, done func(p ledger.Position, passed, of int32), failed func(error),
) {
	p, next := at.Position, at.Position
	if p != ledger.Latest {
		next.Entry++
	}
	cut := func(index, of int32) {
		index = min(index, of-1)
		if after {
			index++
		}
		if index == of {
			p, index = next, 0
		}
		done(p, index, of)
	}
	if at.BatchIndex < 0 {
		cut(0, 1)
		return
	}
	f.ReadEntry(p, func(payload []byte, err error) {
		switch {
		case errors.Is(err, refusal.ErrNoEntry): // the compacted ledger may have it, with more messages
			done(p, 0, 1)
		case err != nil:
			failed(err)
		default:
			cut(at.BatchIndex, max(1, entryformat.LastBatchIndex(payload)+1))
		}
	})
}

// View returns the entries that are readable now, for reading on any goroutine.
func (f *MessageFinder) View() (managedledger.View, error) {
	m, err := f.managedLedger()
	if err != nil {
		return managedledger.View{}, err
	}
	view := m.ReadableView(func(entry []byte, at ledger.Position) bool { return f.judge(entry, at) != txnbuffer.Committed })
	if earlier := f.earlier(); earlier != nil {
		view.Number(earlier)
	}
	return view, nil
}

// BytesAfter estimates the size of the entries after a position.
func (f *MessageFinder) BytesAfter(p ledger.Position) (int64, error) {
	m, err := f.managedLedger()
	if err != nil {
		return 0, err
	}
	return m.BytesAfter(p), nil
}

// ReadEntry reads one stored entry, acknowledged or not, or fails with ErrNoEntry. The payload is released when done returns.
func (f *MessageFinder) ReadEntry(p ledger.Position, done func(payload []byte, err error)) {
	if err := f.ready(); err != nil {
		done(nil, err)
		return
	}
	if !f.log.Exists(p) {
		done(nil, fmt.Errorf("%s of %s: %w", p, f.fullName, refusal.ErrNoEntry))
		return
	}
	f.log.OpenCursor(cursor.Options{
		Name: f.names.Next(), Initial: p, Inclusive: true, Executor: f.exec,
	}, func(c *cursor.Cursor, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		c.ReadAt([]ledger.Position{p}, func(entries []ledger.Entry, err error) {
			if err == nil && len(entries) == 0 {
				err = fmt.Errorf("%s of %s: %w", p, f.fullName, refusal.ErrNoEntry)
			}
			if err != nil {
				done(nil, err)
			} else {
				done(entries[0].Payload.Data, nil)
			}
			ledger.ReleaseEntries(entries)
			c.Close(func(error) {})
		})
	})
}

// inspectEntry calls look with an entry's payload, if the entry exists. It also works while the topic opens.
func (f *MessageFinder) inspectEntry(at ledger.Position, look func(payload []byte), done func(error)) {
	f.log.OpenCursor(cursor.Options{
		Name: f.names.Next(), Initial: at, Inclusive: true, Executor: f.exec,
	}, func(c *cursor.Cursor, err error) {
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

// FirstStoredAfter returns a position that is not behind any entry which was stored after a time. The topic must be persistent.
func (f *MessageFinder) FirstStoredAfter(at time.Time) ledger.Position {
	if last := f.managed.StoredBy(at); last != ledger.Earliest {
		return last.Following()
	}
	return ledger.Earliest
}
