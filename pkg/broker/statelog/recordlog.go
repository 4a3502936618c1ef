package statelog

import (
	"cmp"
	"fmt"

	"geminga/pkg/messaging/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// An entry is: version u8 = 1 | flags u8 | a part of a batch of records. A batch counts only if it is there from its first part
// to its last. A snapshot is a batch that replaces all before it.
const (
	entryVersion = 1
	headerBytes  = 2
	partBytes    = 512 << 10
)

const (
	firstPart = 1 << iota
	lastPart
	snapshotPart
)

// A snapshot is written when the entries since the last one weigh twice as much as it, and snapshotAfterBytes at least, or when
// moves have left many ledgers. An entry weighs entryWeight more than its bytes, for what it costs to store and to replay.
const (
	snapshotAfterBytes   = 2 << 20
	snapshotAfterLedgers = 8
	entryWeight          = 64
)

// recordLog stores batches of records in a managed ledger, and keeps that short. It runs on the executor.
type recordLog struct {
	exec     *executor.Executor
	snapshot func() []byte // of the state after all that has been appended
	lost     func(error)

	ledger        *managedledger.ManagedLedger // nil until it is open
	closed        bool
	added, stored int64 // entries
	waiting       []waiter

	snapshotBytes, sinceSnapshot int
	snapshotting                 bool
}

type waiter struct {
	entries int64
	done    func()
}

// open fences the previous owner, and passes the stored batches to replay.
func (l *recordLog) open(
	env managedledger.Env, key string, replay func(records []byte, isSnapshot bool) error, done func(error),
) {
	env.Listener = l
	keepAll := managedledger.Options{RetentionTime: -1, RetentionBytes: -1}
	managedledger.Open(env, key, keepAll, func(m *managedledger.ManagedLedger, err error) {
		switch {
		case err != nil:
			done(err)
		case l.closed:
			m.Close(func(error) {})
		default:
			l.ledger = m
			l.replay(replay, done)
		}
	})
}

func (l *recordLog) replay(apply func(records []byte, isSnapshot bool) error, done func(error)) {
	var batch []byte
	var begun bool // false for the rest of a batch whose beginning has been trimmed
	var bad error
	l.ledger.Scan(l.exec, l.ledger.First(), func(e ledger.Entry) bool {
		data := e.Payload.Data
		if len(data) < headerBytes || data[0] != entryVersion {
			bad = fmt.Errorf("%w: entry %v is not of version %d", ErrBadEntry, e.Position, entryVersion)
			return false
		}
		flags := data[1]
		if flags&firstPart != 0 {
			batch, begun = batch[:0], true
		}
		batch = append(batch, data[headerBytes:]...)
		l.sinceSnapshot += len(data) + entryWeight
		// The ledger of a snapshot may begin with batches that came before it, and that refer to what is trimmed. So a batch that
		// does not apply is an error only if no snapshot follows.
		if flags&lastPart != 0 && begun && (bad == nil || flags&snapshotPart != 0) {
			bad = apply(batch, flags&snapshotPart != 0)
			if flags&snapshotPart != 0 {
				l.snapshotBytes, l.sinceSnapshot = len(batch), 0
			}
		}
		return !l.closed
	}, func(err error) { done(cmp.Or(err, bad)) })
}

// append stores a batch. An empty one proves that this broker has not been fenced.
func (l *recordLog) append(records []byte) {
	l.write(records, 0)
	l.sinceSnapshot += len(records) + entryWeight
	long := l.sinceSnapshot > max(snapshotAfterBytes, 2*l.snapshotBytes) || l.ledger.Stats().Ledgers > snapshotAfterLedgers
	if long && !l.snapshotting {
		l.snapshotting = true
		l.ledger.Roll(func() { l.exec.PostFunc(l.writeSnapshot) })
	}
}

// writeSnapshot deletes the ledgers before the snapshot once that is stored.
func (l *recordLog) writeSnapshot() {
	if l.closed {
		return
	}
	records, current := l.snapshot(), l.ledger.Stats().Current.ID
	l.write(records, snapshotPart)
	l.snapshotBytes, l.sinceSnapshot = len(records), 0
	l.whenStored(func() {
		l.exec.PostFunc(func() { l.ledger.Truncate(current, func() { l.snapshotting = false }) })
	})
}

func (l *recordLog) write(records []byte, kind byte) {
	var entries [][]byte
	for flags := kind | firstPart; flags&lastPart == 0; flags &^= firstPart {
		n := min(len(records), partBytes)
		if n == len(records) {
			flags |= lastPart
		}
		data := append(append(make([]byte, 0, headerBytes+n), entryVersion, flags), records[:n]...)
		entries, records = append(entries, data), records[n:]
	}
	l.add(entries)
}

func (l *recordLog) add(entries [][]byte) {
	ops := make([]managedledger.Op, len(entries))
	for i, data := range entries {
		ops[i].Payload.Data = data
	}
	l.added += int64(len(ops))
	l.ledger.Add(ops)
}

// whenStored calls done when all that has been appended is on a quorum; never if the log ends first.
func (l *recordLog) whenStored(done func()) {
	if l.stored == l.added {
		done()
		return
	}
	l.waiting = append(l.waiting, waiter{l.added, done})
}

// Completed implements managedledger.Listener.
func (l *recordLog) Completed(ops []managedledger.Op, _ ledger.Position) {
	l.stored += int64(len(ops))
	for len(l.waiting) > 0 && l.waiting[0].entries <= l.stored {
		done := l.waiting[0].done
		l.waiting[0], l.waiting = waiter{}, l.waiting[1:]
		done()
	}
}

// Lost implements managedledger.Listener.
func (l *recordLog) Lost(err error) { l.lost(err) }

// close ignores errors: the next owner fences a log that has not been closed.
func (l *recordLog) close(done func()) {
	l.closed = true
	if l.ledger == nil {
		done()
		return
	}
	l.ledger.Close(func(error) { done() })
}
