package group

import (
	"maps"
	"slices"
	"time"
)

// Transaction is a producer's transaction, as its coordinator has confirmed it.
type Transaction struct {
	ProducerID int64
	Serial     uint64 // rises with each transaction of the producer
	Deadline   time.Time
	Epoch      int16
}

// pending is the offsets that a transaction commits if it does. They are sorted, and have each partition once.
type pending struct {
	Transaction
	offsets []Offset
}

// rememberEnds is how long CommitIn refuses a transaction that has ended. Its callers take less from its confirmation to the
// call.
const rememberEnds = 2 * time.Minute

// recentEnds has the last transaction that has ended, by producer. It is not stored.
type recentEnds struct {
	newer, older map[int64]uint64
	since        time.Time
}

func (e *recentEnds) add(now time.Time, t Transaction) {
	if e.newer == nil || now.Sub(e.since) > rememberEnds {
		e.newer, e.older, e.since = map[int64]uint64{}, e.newer, now
	}
	e.newer[t.ProducerID] = max(e.newer[t.ProducerID], t.Serial)
}

func (e *recentEnds) has(t Transaction) bool {
	return t.Serial <= max(e.newer[t.ProducerID], e.older[t.ProducerID])
}

// CommitIn stores offsets, all or none, that count when their transaction commits. A producer that names no member is not
// checked.
func (s *Groups) CommitIn(now time.Time, t Transaction, r Commit) Code {
	s.expelReadersOfDeleted(now, r)
	switch code := s.checkProducer(r); {
	case code != OK || len(r.Offsets) == 0:
		return code
	case s.ended.has(t):
		return InvalidTransactionState
	}
	g := s.getOrAdd(r.Group)
	next := pending{t, slices.Clone(r.Offsets)}
	slices.Reverse(next.offsets) // the newest of a partition comes first, and stays
	switch old := g.pending[t.ProducerID]; {
	case old.Serial > t.Serial:
		return InvalidTransactionState
	case old.Serial == t.Serial:
		next.offsets = append(next.offsets, old.offsets...)
	}
	slices.SortStableFunc(next.offsets, compareOffsets)
	next.offsets = slices.CompactFunc(next.offsets, func(a, b Offset) bool { return compareOffsets(a, b) == 0 })
	g.storePending(next)
	return OK
}

func (s *Groups) checkProducer(r Commit) Code {
	from := r.Member
	switch g := s.byID[from.Group]; {
	case g != nil && g.sharers.isShare:
		return GroupIDNotFound
	case from.Generation < 0 && from.ID == "" && from.InstanceID == "":
		return OK
	case g == nil:
		return IllegalGeneration
	case g.isConsumer:
		if code := g.consumers.checkCommit(r); code != StaleMemberEpoch {
			return code
		}
		return IllegalGeneration // producers know no other
	}
	_, _, code := s.currentMember(from)
	return code
}

// End commits or drops the offsets of a transaction. It may be repeated, also while the producer's next transaction is open.
func (s *Groups) End(now time.Time, groupID string, t Transaction, commit bool) {
	s.ended.add(now, t)
	g := s.byID[groupID]
	if g == nil {
		return
	}
	p, ok := g.pending[t.ProducerID]
	if !ok || p.Serial > t.Serial {
		return
	}
	g.storePending(pending{Transaction: p.Transaction})
	if commit && p.Serial == t.Serial {
		g.commit(now, p.offsets, 0)
	} else {
		g.tickAt(now)
	}
}

// supersedePending keeps transactions from overwriting what has been committed after they have named their offsets.
func (g *group) supersedePending(newer []Offset) {
	if len(g.pending) == 0 {
		return
	}
	ids, partitions := map[string]TopicID{}, map[Offset]bool{}
	for _, o := range newer {
		ids[o.Topic], partitions[Offset{Topic: o.Topic, Partition: o.Partition}] = o.TopicID, true
	}
	for _, p := range inOrder(g.pending) {
		rest := slices.DeleteFunc(slices.Clone(p.offsets), func(o Offset) bool {
			id, named := ids[o.Topic]
			return named && id != o.TopicID || partitions[Offset{Topic: o.Topic, Partition: o.Partition}]
		})
		if len(rest) < len(p.offsets) {
			g.storePending(pending{p.Transaction, rest})
		}
	}
}

func (g *group) putPending(p pending) {
	g.scope = nil
	if len(p.offsets) == 0 {
		delete(g.pending, p.ProducerID)
	} else {
		g.pending[p.ProducerID] = p
	}
}

// Pending returns the offsets of a group that open transactions may still commit.
func (s *Groups) Pending(groupID string) (all []Offset) {
	if g := s.byID[groupID]; g != nil {
		for _, p := range inOrder(g.pending) {
			all = append(all, p.offsets...)
		}
	}
	return all
}

// Overdue returns, by group, the transactions that should have ended by now.
func (s *Groups) Overdue(now time.Time) map[string][]Transaction {
	all := map[string][]Transaction{}
	for id, g := range s.byID {
		for p := range maps.Values(g.pending) {
			if now.After(p.Deadline) {
				all[id] = append(all[id], p.Transaction)
			}
		}
	}
	return all
}
