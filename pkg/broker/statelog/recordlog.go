package statelog

import (
	"cmp"
	"time"

	"geminga/pkg/log/managedledger"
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
	paused   func() bool // may be nil

	ledger        *managedledger.ManagedLedger // nil until it is open
	closed        bool
	added, stored int64 // entries
	waiting       []waiter
	held          []managedledger.Op // during a pause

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
	r := Replay{Apply: apply}
	l.ledger.Scan(l.exec, l.ledger.First(), func(e ledger.Entry) bool { return r.Add(e) && !l.closed }, func(err error) {
		l.snapshotBytes, l.sinceSnapshot = r.snapshotBytes, r.sinceSnapshot
		done(cmp.Or(err, r.Err()))
	})
}

// restored reports that the log has come from a backup, and that nothing has been appended since.
func (l *recordLog) restored() bool {
	r, last := l.ledger.Restored(), l.ledger.LastConfirmed()
	return r != nil && (last.Entry == ledger.NoEntry || last.Ledger <= r.Through)
}

// append stores a batch. An empty one proves that this broker has not been fenced.
func (l *recordLog) append(records []byte) {
	l.write(records, 0)
	l.sinceSnapshot += len(records) + entryWeight
	stats := l.ledger.Stats()
	long := l.sinceSnapshot > max(snapshotAfterBytes, 2*l.snapshotBytes) || stats.Ledgers > snapshotAfterLedgers
	if (long || stats.StoreOnlyBytes > 0) && !l.snapshotting { // a restored coordinator must not depend on the store for long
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
	if len(l.held) == 0 && (l.paused == nil || !l.paused()) {
		l.ledger.Add(ops)
		return
	}
	if len(l.held) == 0 {
		l.addHeld()
	}
	l.held = append(l.held, ops...)
}

// pausePoll is how often a log that holds entries back looks whether the pause is over.
const pausePoll = 2 * time.Millisecond

// addHeld adds the held entries when the pause is over.
func (l *recordLog) addHeld() {
	l.exec.After(pausePoll, executor.Func(func() {
		switch {
		case l.closed:
		case l.paused():
			l.addHeld()
		default:
			held := l.held
			l.held = nil
			l.ledger.Add(held)
		}
	}))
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
