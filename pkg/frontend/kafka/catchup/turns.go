package catchup

import (
	"cmp"
	"math/bits"
	"slices"
	"time"
)

const (
	shortAnswer = 2 << 20
	// bytesPerMicrosecond of a round trip go into an answer, so that distance alone holds no consumer below about 500 MB/s.
	bytesPerMicrosecond = 512
	// Two answers are read ahead. More would only queue at the bookies, unless a slowFetch shows that they wait for their disks.
	answersAhead, longAhead = 2, 16 << 20
	slowFetch               = 20 * time.Millisecond
)

// Partition is a partition's place in the queue. The zero value is one whose consumer is not behind.
type Partition struct {
	ticket uint64 // the lowest comes first
	bytes  int    // that its last Fetch has read
	waits  bool
	isNext bool
}

// IsBehind reports that the last Fetch which read the partition has left records there.
func (p *Partition) IsBehind() bool { return p.bytes > 0 }

// Waits reports that the running Fetch leaves the partition to a later one.
func (p *Partition) Waits() bool { return p.waits }

// IsNext reports that the partition's turn is so near that it should be read ahead.
func (p *Partition) IsNext() bool { return p.isNext }

// Turns is the state of one connection, whose fetches run one after another.
type Turns struct {
	fetches, tickets uint64
	began, answered  time.Time
	// roundTrip is the shortest time from an answer to the next Fetch. Unlike TCP's, it reaches through proxies.
	roundTrip time.Duration
	room      int // of the running Fetch
}

// Begin decides which of a Fetch's partitions wait. It takes those that are behind, and the bytes that the client waits for.
func (t *Turns) Begin(now time.Time, behind []*Partition, minBytes int) {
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

func byTicket(a, b *Partition) int { return cmp.Compare(a.ticket, b.ticket) }

func (t *Turns) enqueue(p *Partition) {
	t.tickets++
	p.ticket = t.tickets
}

// Served notes what a Fetch has read of a partition that did not wait.
func (t *Turns) Served(p *Partition, bytes int, isBehind bool) {
	if !isBehind {
		*p = Partition{}
		return
	}
	if !p.IsBehind() {
		t.enqueue(p)
	}
	p.bytes = bytes
}

// End notes when the Fetch is answered, and decides which of the partitions that are still behind come next.
func (t *Turns) End(now time.Time, behind []*Partition) {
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
