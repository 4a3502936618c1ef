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
)

// Partition is a partition's place in the queue. The zero value is one whose consumer is not behind.
type Partition struct {
	ticket uint64 // the lowest comes first
	bytes  int    // that its last Fetch has read
	waits  bool
}

// IsBehind reports that the last Fetch which read the partition has left records there.
func (p *Partition) IsBehind() bool { return p.bytes > 0 }

// Waits reports that the running Fetch leaves the partition to a later one.
func (p *Partition) Waits() bool { return p.waits }

// Turns is the state of one connection, whose fetches run one after another.
type Turns struct {
	fetches, tickets uint64
	answered         time.Time
	// roundTrip is the shortest time from an answer to the next Fetch. Unlike TCP's, it reaches through proxies.
	roundTrip time.Duration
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
	slices.SortFunc(behind, func(a, b *Partition) int { return cmp.Compare(a.ticket, b.ticket) })
	taken := 0
	for _, p := range behind {
		p.waits = taken > 0 && taken >= minBytes && taken+p.bytes > room
		taken += p.bytes
		if !p.waits {
			t.enqueue(p)
		}
	}
}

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

// End notes when the Fetch is answered.
func (t *Turns) End(now time.Time) { t.answered = now }
