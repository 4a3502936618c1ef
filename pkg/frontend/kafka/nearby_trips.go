package kafka

import (
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// This file decides how long an owner serves a consumer itself that has come back from the broker in its rack. No broker can see
// that a consumer does not reach another one. The consumer only asks the owner again, after a timeout of ten seconds to minutes,
// and perhaps on a new connection. It does the same when all is well, to learn whether it should still go there.

const (
	// After a failed trip a consumer is served here for stayPerLoss times the time that it has lost, and for twice as long as
	// after the failed trip before. So a lasting fault costs it a small part of its time, and a short one costs little traffic.
	minStay, maxStay = 10 * time.Second, 10 * time.Minute
	stayPerLoss      = 10
	// shortestLease is a little less than any client stays away by default while all is well.
	shortestLease = 290 * time.Second
	// A consumer whose nearby broker has asked for nothing for minSilence may have lost its connection there.
	minSilence = 2 * time.Second

	keepTripsFor = time.Hour // franz-go stays away for half of that
	maxTrips     = 1 << 19
)

// presence stands for a connection in the trips that outlast it, so that they do not keep its buffers.
type presence struct{ gone atomic.Bool }

// trip is the last time that a consumer was sent to the broker in its rack for a partition.
type trip struct {
	conn    *presence // on which it was sent; nil: the reader has not looked for an earlier trip yet
	sentAt  time.Time // zero: the consumer is here
	offset  int64     // with which it was sent
	arrived bool      // the nearby broker has asked for that offset

	stay      time.Duration
	stayUntil time.Time
}

// comeback is what an owner knows of a consumer that is back from a trip.
type comeback struct {
	conn        *presence
	offset, end int64
	relayed     bool          // a nearby broker still has a consumer of this host and client id
	silence     time.Duration // for which it has asked nothing for that consumer
}

// loss returns how long the consumer has gone without records, if the trip has failed.
func (t *trip) loss(back comeback, now time.Time) (_ time.Duration, failed bool) {
	away, silent := now.Sub(t.sentAt), back.relayed && back.silence >= minSilence
	switch stuck := back.offset == t.offset; {
	case t.conn != back.conn && t.arrived && !silent: // another run of the application, which may read the same records again
		return 0, false
	case stuck && back.offset < back.end, stuck && away < shortestLease && !back.relayed:
		return away, true
	case silent && away < shortestLease:
		return back.silence, true
	case silent: // more likely its lease has ended while it was busy
		return 0, true
	}
	return 0, away < minStay
}

// end decides how long the consumer stays.
func (t *trip) end(back comeback, now time.Time) {
	if lost, failed := t.loss(back, now); failed {
		t.stay = min(max(minStay, 2*t.stay, stayPerLoss*lost), maxStay)
	} else {
		t.stay = 0
	}
	t.conn, t.sentAt, t.stayUntil = back.conn, time.Time{}, now.Add(t.stay)
}

// tripKey names a consumer of a partition across its connections. Several consumers may share one.
type tripKey struct{ partition, host, clientID string }

// trips has the last trip for each key. Any goroutine.
type trips struct {
	seed maphash.Seed // a client id may have 32 KiB

	mu    sync.Mutex
	byKey map[uint64]trip
	// onTheirWay has the first trip from each offset that has not arrived, since other consumers of its key replace the last trip.
	onTheirWay map[tripStart]trip
	pruneAt    int
}

type tripStart struct {
	key    uint64
	offset int64
}

func newTrips() *trips {
	return &trips{seed: maphash.MakeSeed(), byKey: map[uint64]trip{}, onTheirWay: map[tripStart]trip{}}
}

// inherit returns the last trip of a connection, or of one that it may have replaced. Consumers of one key also share what is
// known of the way from their host. But one that is still on its way says nothing about another that has just started.
func (ts *trips) inherit(key tripKey, conn *presence, offset int64) trip {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	hash := maphash.Comparable(ts.seed, key)
	if own, ok := ts.onTheirWay[tripStart{hash, offset}]; ok && (own.conn == conn || own.conn.gone.Load()) {
		return own
	}
	t, ok := ts.byKey[hash]
	if onItsWay := !t.sentAt.IsZero() && !t.arrived; ok && (!onItsWay || t.conn == conn || t.conn.gone.Load()) {
		return t
	}
	return trip{conn: conn}
}

func (ts *trips) put(key tripKey, t trip, now time.Time) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if len(ts.byKey)+len(ts.onTheirWay) >= ts.pruneAt {
		maps.DeleteFunc(ts.onTheirWay, func(_ tripStart, old trip) bool {
			return len(ts.onTheirWay) > maxTrips || now.Sub(old.sentAt) > keepTripsFor
		})
		maps.DeleteFunc(ts.byKey, func(_ uint64, old trip) bool {
			return len(ts.byKey) > maxTrips || now.Sub(old.sentAt) > keepTripsFor && now.After(old.stayUntil)
		})
		ts.pruneAt = 2*(len(ts.byKey)+len(ts.onTheirWay)) + 1
	}
	start := tripStart{maphash.Comparable(ts.seed, key), t.offset}
	ts.byKey[start.key] = t
	if _, earlier := ts.onTheirWay[start]; t.sentAt.IsZero() {
		delete(ts.onTheirWay, start)
	} else if !earlier {
		ts.onTheirWay[start] = t
	}
}

// noteArrival notes the first request of a nearby broker for a consumer.
func (ts *trips) noteArrival(key tripKey, offset int64) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	hash := maphash.Comparable(ts.seed, key)
	delete(ts.onTheirWay, tripStart{hash, offset})
	if t, ok := ts.byKey[hash]; ok && t.offset == offset {
		t.arrived = true
		ts.byKey[hash] = t
	}
}
