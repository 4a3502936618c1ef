package kafka

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

// This file keeps the answers short for a consumer that is behind in several partitions. Reading and sending a megabyte of
// each at once keeps a broker busy for ten milliseconds, and every step of a new message then waits that long.
//
// So those partitions take turns, and the one that has waited longest comes first. The others of the same consumer are never held
// back. A distant consumer gets long answers, because each answer costs it a round trip.

const (
	shortAnswer = 2 << 20
	// bytesPerMicrosecond of a round trip go into an answer, so that distance alone holds no consumer below about 500 MB/s.
	bytesPerMicrosecond = 512
	// Two answers are read ahead. More would only queue at the bookies, unless a slowFetch shows that they wait for their disks.
	answersAhead, longAhead = 2, 16 << 20
	slowFetch               = 20 * time.Millisecond
)

// catchUpTurn is a partition's place in the queue. The zero value is one whose consumer is not behind.
type catchUpTurn struct {
	ticket uint64 // the lowest comes first
	bytes  int    // that its last Fetch has read
	waits  bool
	isNext bool
}

// IsBehind reports that the last Fetch which read the partition has left records there.
func (p *catchUpTurn) IsBehind() bool { return p.bytes > 0 }

// Waits reports that the running Fetch leaves the partition to a later one.
func (p *catchUpTurn) Waits() bool { return p.waits }

// IsNext reports that the partition's turn is so near that it should be read ahead.
func (p *catchUpTurn) IsNext() bool { return p.isNext }

// catchUpQueue is the state of one connection, whose fetches run one after another.
type catchUpQueue struct {
	fetches, tickets uint64
	began, answered  time.Time
	// roundTrip is the shortest time from an answer to the next Fetch. Unlike TCP's, it reaches through proxies.
	roundTrip time.Duration
	room      int // of the running Fetch
}

// Begin decides which of a Fetch's partitions wait. It takes those that are behind, and the bytes that the client waits for.
func (t *catchUpQueue) Begin(now time.Time, behind []*catchUpTurn, minBytes int) {
	t.fetches++
	if since := now.Sub(t.answered); t.fetches <= 2 || since < t.roundTrip {
		t.roundTrip = min(since, time.Second)
	}
	room := max(shortAnswer, minBytes)
	// The time includes the consumer's work on the answer. So a short one is tried now and then, ever more rarely.
	if bits.OnesCount64(t.fetches) > 1 {
		room = max(room, int(t.roundTrip.Microseconds())*bytesPerMicrosecond)
	}
	t.began, t.room = now, room
	slices.SortFunc(behind, byTicket)
	taken := 0
	for _, p := range behind {
		p.waits = taken > 0 && taken >= minBytes && taken+p.bytes > room
		taken += p.bytes
		if !p.waits {
			t.enqueue(p)
		}
	}
}

func byTicket(a, b *catchUpTurn) int { return cmp.Compare(a.ticket, b.ticket) }

func (t *catchUpQueue) enqueue(p *catchUpTurn) {
	t.tickets++
	p.ticket = t.tickets
}

// Served notes what a Fetch has read of a partition that did not wait.
func (t *catchUpQueue) Served(p *catchUpTurn, bytes int, isBehind bool) {
	if !isBehind {
		*p = catchUpTurn{}
		return
	}
	if !p.IsBehind() {
		t.enqueue(p)
	}
	p.bytes = bytes
}

// End notes when the Fetch is answered, and decides which of the partitions that are still behind come next.
func (t *catchUpQueue) End(now time.Time, behind []*catchUpTurn) {
	t.answered = now
	left := min(answersAhead*t.room, longAhead)
	if now.Sub(t.began) >= slowFetch {
		left = longAhead
	}
	slices.SortFunc(behind, byTicket)
	for i, p := range behind {
		left -= p.bytes
		p.isNext = i == 0 || left >= 0
	}
}
