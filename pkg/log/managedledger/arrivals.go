package managedledger

import (
	"slices"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

const (
	arrivalGrain = 500 // milliseconds whose entries share a mark
	maxArrivals  = 256 // about 2 KiB in the topic's key
	never        = 1<<63 - 1
)

// arrivalIndex knows by the brokers' clocks when entries were stored. Each mark's value is a time, in Unix milliseconds, at which
// all entries up to its position had been stored. So an entry may seem younger than it is, and never older. Where marks are
// missing, after a crash or a build without them, the closing of the entry's ledger counts. It runs on the topic's executor.
type arrivalIndex struct {
	shared *sharedlog.Log
	list   *ledgerList

	marks ledgerlist.Marks
	since int64 // of the first entry that the newest mark covers
}

// add records that the entries up to last are stored.
func (x *arrivalIndex) add(last ledger.Position) {
	now := time.Now().UnixMilli()
	if n := len(x.marks); n > 0 && x.marks[n-1].At.Ledger == last.Ledger && now >= x.marks[n-1].Value && now-x.since < arrivalGrain {
		x.marks[n-1] = ledgerlist.Mark{At: last, Value: now}
		return
	}
	x.marks = x.marks.Since(x.shared.Snapshot().First()).Thin(maxArrivals, func(m ledgerlist.Mark) int64 { return now - m.Value })
	x.marks, x.since = append(x.marks, ledgerlist.Mark{At: last, Value: now}), now
}

// storedAt returns the latest time at which the entry p can have been stored.
func (x *arrivalIndex) storedAt(p ledger.Position) time.Time {
	at := int64(never)
	if i := x.marks.Find(p); i < len(x.marks) {
		at = x.marks[i].Value
	}
	ledgers := x.list.info.Ledgers
	if i, ok := slices.BinarySearchFunc(ledgers, p.Ledger, ledgerlist.CompareID); ok && ledgers[i].Closed {
		at = min(at, ledgers[i].ClosedAt)
	}
	if at == never {
		return time.Now()
	}
	return time.UnixMilli(at)
}

// StoredAt returns the latest time, by a broker's clock, at which the entry p can have been stored.
func (m *ManagedLedger) StoredAt(p ledger.Position) time.Time {
	m.assertCurrent()
	return m.arrivals.storedAt(p)
}

// StoredBy returns the last entry that is known to have been stored by a time, or ledger.Earliest.
func (m *ManagedLedger) StoredBy(t time.Time) ledger.Position {
	m.assertCurrent()
	last, by := ledger.Earliest, t.UnixMilli()
	for _, l := range m.list.info.Ledgers {
		if !l.Closed || l.ClosedAt > by {
			break
		}
		last = ledger.Position{Ledger: l.ID, Entry: ledger.EntryID(l.Entries - 1)}
	}
	for _, k := range m.arrivals.marks.Since(last) {
		if k.Value > by {
			break
		}
		last = k.At
	}
	return last
}
