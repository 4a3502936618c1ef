package txnstate

import (
	"slices"
	"time"
)

// An outcome is kept while it is among the last keptPages × pageSize serial numbers, and beyond that until its transaction's
// deadline, but not beyond mostPages.
const (
	pageSize   = 64
	keptPages  = 1 << 13
	mostPages  = 1 << 16
	pruneEvery = 1 << 14 // finishes
)

// outcomes has, by serial number / pageSize, a page for each role. An outcome takes about two bytes.
type outcomes map[uint64][]page

// page has a bit for each serial number in one of its sets, if the role's transaction of that number has finished.
type page struct {
	owner                                   string
	committed, aborted, timedOut, cancelled uint64
	deadline                                time.Time // the last
}

func (o outcomes) put(t *Transaction) {
	number, bit := t.Serial/pageSize, uint64(1)<<(t.Serial%pageSize)
	i := slices.IndexFunc(o[number], func(p page) bool { return p.owner == t.Owner })
	if i < 0 {
		i, o[number] = len(o[number]), append(o[number], page{owner: t.Owner})
	}
	p := &o[number][i]
	switch {
	case t.Status.Commits():
		p.committed |= bit
	case t.Cause == ByTimeout:
		p.timedOut |= bit
	case t.Cause == ByAdmin:
		p.cancelled |= bit
	default:
		p.aborted |= bit
	}
	if t.Deadline.After(p.deadline) {
		p.deadline = t.Deadline
	}
}

func (o outcomes) get(serial uint64) (Transaction, bool) {
	bit := uint64(1) << (serial % pageSize)
	for _, p := range o[serial/pageSize] {
		t := Transaction{Serial: serial, Owner: p.owner, Status: Aborted}
		switch bit {
		case p.committed & bit:
			t.Status = Committed
		case p.timedOut & bit:
			t.Cause = ByTimeout
		case p.cancelled & bit:
			t.Cause = ByAdmin
		case p.aborted & bit:
		default:
			continue
		}
		return t, true
	}
	return Transaction{}, false
}

// prune need not be stored: the next snapshot leaves out what it has dropped.
func (o outcomes) prune(now time.Time, lastSerial uint64) {
	var old []uint64
	for number, pages := range o {
		switch {
		case number+keptPages > lastSerial/pageSize:
		case slices.ContainsFunc(pages, func(p page) bool { return p.deadline.After(now) }):
			old = append(old, number)
		default:
			delete(o, number)
		}
	}
	if excess := len(o) - mostPages; excess > 0 {
		slices.Sort(old)
		for _, number := range old[:min(excess, len(old))] {
			delete(o, number)
		}
	}
}
