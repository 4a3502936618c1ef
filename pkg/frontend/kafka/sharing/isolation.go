package sharing

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/topics/sharepartition"
)

// When a worker dies or hangs, the broker cannot tell which of its records was the cause. So the last deliveries of a record are
// isolated: the member gets it only when it holds no other record, and gets no other until it is done with it. That includes the
// records of other partitions and other brokers (reservations.go), and those that its client would fetch ahead.

// A fetch that is held back returns after a quarter of the time for which that has gone on, within these bounds. It must not wait
// for long, because clients send their acknowledgements with the next one.
const (
	minHeldBack = 2 * time.Millisecond
	maxHeldBack = 200 * time.Millisecond
)

// isolation is a member's state on this broker. A session passes it on to the next one of the member.
type isolation struct {
	taking  chan struct{} // has a token while a fetch of the member acquires records
	changed chan struct{} // wakes a fetch when another broker's reservation begins or ends
	stalled atomic.Bool   // see kafkaadmin.MemberState
	lease   lease

	mu            sync.Mutex                // guards the rest
	in            *sharepartition.Partition // of its last isolated delivery, which may be over
	heldBackSince time.Time
}

func newIsolation() *isolation {
	return &isolation{taking: make(chan struct{}, 1), changed: make(chan struct{}, 1), lease: lease{calling: make(chan struct{}, 1)}}
}

// holdsIsolated reports that the member is not done with an isolated delivery.
func (s *session) holdsIsolated() bool {
	i := s.isolation
	i.mu.Lock()
	in := i.in
	i.mu.Unlock()
	return in != nil && in.Holds(s.holder)
}

// turn is what one attempt of a fetch has done.
type turn int

const (
	heldBack     turn = iota // the member may get nothing now
	tookOrdinary             // no record needed isolation; it has got the others, if there were any
	tookIsolated             // it has got a record that needs isolation or, if it could not after all, the others
)

func (r *request) needsIsolation() bool {
	return slices.ContainsFunc(r.Partitions, func(a *Answer) bool {
		return a.isRead() && a.partition.NeedsIsolation(int16(r.settings.DeliveryLimit))
	})
}

// takeTurn acquires what the member may have now. A record that needs isolation goes first, since a busy member would never be
// without other records.
func (r *request) takeTurn(ctx context.Context, f *sharepartition.Fetch) turn {
	s, i := r.session, r.session.isolation
	if s.holdsIsolated() {
		return heldBack
	}
	isolates := r.needsIsolation()
	if isolates {
		elsewhere := r.reserve(ctx, s)
		if elsewhere.Busy {
			return heldBack
		}
		f.Stalled = elsewhere.Stalled || i.stalled.Load()
	} else {
		i.lease.giveBack()
	}
	select {
	case i.taking <- struct{}{}:
		defer func() { <-i.taking }()
	case <-ctx.Done():
		return heldBack
	}
	return r.takeUnlessReserved(ctx, f, isolates)
}

// takeUnlessReserved needs the token of isolation.taking.
func (r *request) takeUnlessReserved(ctx context.Context, f *sharepartition.Fetch, isolates bool) turn {
	s, i := r.session, r.session.isolation
	// If two brokers want the same member, the one with the lower id goes first.
	first, isReserved := r.reserved.firstBroker(s.sessionKey)
	if s.holdsIsolated() || isolates && (s.holdsRecords() || isReserved && first < r.Core.Options.ID) {
		return heldBack
	}
	var in *sharepartition.Partition
	if isolates {
		f.Isolated = true
		in = r.takeFromAll(ctx, f)
		f.Isolated = false
	}
	if f.Records == 0 {
		if isReserved {
			return heldBack
		}
		in = nil
		r.takeFromAll(ctx, f)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.in, i.heldBackSince = in, time.Time{}
	if isolates {
		return tookIsolated
	}
	return tookOrdinary
}

// awaitIsolation pauses a fetch that is held back, and reports whether it should try again instead of returning.
func (r *request) awaitIsolation(ctx context.Context, left time.Duration) bool {
	i := r.session.isolation
	i.mu.Lock()
	if i.heldBackSince.IsZero() {
		i.heldBackSince = time.Now()
	}
	pause := min(max(time.Since(i.heldBackSince)/4, minHeldBack), maxHeldBack)
	i.mu.Unlock()
	over := time.NewTimer(min(pause, left))
	defer over.Stop()
	select {
	case <-over.C:
	case <-i.changed:
	case <-r.session.ended:
		return false
	case <-ctx.Done():
		return false
	}
	return pause < left && !r.session.holdsRecords()
}
