package sharestate

import "math"

// maxOvershoot is by how many records the rest of a batch may exceed Claim.MaxLocks. It bounds the size of a state.
const maxOvershoot = 1 << 16

// Claim is one fetch of a member. It may go through several partitions, and counts what it has got.
type Claim struct {
	Holder        Holder
	Until         int64 // when its locks expire
	MaxRecords    int64
	Strict        bool  // MaxRecords also cuts a batch
	MaxLocks      int64 // bounds the unfinished records of a partition
	DeliveryLimit int16
	// Isolated makes the claim take one record that needs isolation, and nothing else. Other claims pass over such records. The
	// caller makes sure that the member has no other record for as long as it holds this one.
	Isolated bool
	// Stalled says that the member may hang, and never look at what its client fetches. No delivery to it is a record's last.
	Stalled bool

	Records int64
	Again   int64 // of them, those that have been delivered before
}

// Full reports that the claim takes no further batch.
func (c *Claim) Full() bool { return c.Records >= c.MaxRecords || c.Isolated && c.Records > 0 }

// needsIsolation is true for the last two deliveries of a record, unless that includes its first. One would not be enough: a client
// that fetches ahead can get a record just before its application closes it for another reason.
func (r *run) needsIsolation(limit int16) bool { return r.deliveries >= max(1, limit-2) }

func (c *Claim) mayTake(r *run) bool {
	return r.available() && r.needsIsolation(c.DeliveryLimit) == c.Isolated
}

// NeedsIsolation reports whether a record is available that only an isolated claim takes.
func (s *State) NeedsIsolation(deliveryLimit int16) bool {
	_, found := s.Next(0, &Claim{DeliveryLimit: deliveryLimit, Isolated: true})
	return found
}

// Acquired is records that a member has got.
type Acquired struct {
	First, Last int64
	Deliveries  int16 // with this one
}

// Next returns the first offset that a claim could acquire, from an offset on. It is false if the claim has to wait for room.
func (s *State) Next(from int64, c *Claim) (offset int64, ok bool) {
	rest := s.from(from)
	for i := range rest {
		if c.mayTake(&rest[i]) {
			return max(from, rest[i].first), true
		}
	}
	return s.end, !c.Isolated && s.unfinished < c.MaxLocks
}

// Acquire locks what it can of the records from first to before next, which belong to one batch, and appends them to got. begun
// says that the claim has got an earlier part of that batch. first must not lie beyond End.
func (s *State) Acquire(first, next int64, begun bool, c *Claim, got []Acquired) []Acquired {
	before := c.Records
	got = s.acquireAgain(first, next, begun, c, got)
	begun = begun || c.Records > before
	n := min(next-s.end, c.room(begun), c.MaxLocks+maxOvershoot-s.unfinished)
	if n > 0 && !c.Isolated && first <= s.end && (begun || s.unfinished < c.MaxLocks) {
		s.add(run{s.end, s.end + n, condition{holder: c.Holder, until: c.Until, deliveries: 1}})
		got = c.count(got, Acquired{s.end, s.end + n - 1, 1})
		s.end += n
	}
	return got
}

// acquireAgain is Acquire for the records that are available.
func (s *State) acquireAgain(first, next int64, begun bool, c *Claim, got []Acquired) []Acquired {
	var taken []span
	for _, r := range s.from(first) {
		room := c.room(begun || len(taken) > 0)
		if r.first >= next || room == 0 {
			break
		}
		if !c.mayTake(&r) {
			continue
		}
		from := max(first, r.first)
		n := min(min(next, r.next)-from, room)
		taken = append(taken, span{first: from, next: from + n})
		got = c.count(got, Acquired{from, from + n - 1, r.nextDelivery()})
		c.Again += n
	}
	if len(taken) > 0 {
		s.rewrite(taken, func(r *run, _ span) bool {
			n := r.nextDelivery()
			r.condition = condition{holder: c.Holder, until: c.Until, deliveries: n, last: n >= c.DeliveryLimit && !c.Stalled}
			return true
		})
	}
	return got
}

// nextDelivery stops counting at the largest number that Decode accepts. Only stalled members take a record beyond its limit.
func (r *run) nextDelivery() int16 { return min(r.deliveries+1, math.MaxInt16-1) }

// room returns how many more records of a batch the claim takes.
func (c *Claim) room(begun bool) int64 {
	switch {
	case c.Isolated:
		return 1 - c.Records
	case c.Full() && (c.Strict || !begun):
		return 0
	case c.Strict:
		return c.MaxRecords - c.Records
	}
	return maxOvershoot
}

func (c *Claim) count(got []Acquired, a Acquired) []Acquired {
	c.Records += a.Last - a.First + 1
	if i := len(got) - 1; i >= 0 && got[i].Last+1 == a.First && got[i].Deliveries == a.Deliveries {
		got[i].Last = a.Last
		return got
	}
	return append(got, a)
}
