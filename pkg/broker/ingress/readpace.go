package ingress

import (
	"sync/atomic"
	"time"
)

// A sync, a wake-up and a write to a consumer cost the same for one message as for a hundred. So a busy broker reads its
// producers at a pace, but only those whose rate hardly depends on it (docs/internals/decisions/030-paced-reads.md).
const (
	// paceWindow is how long a rate is measured.
	paceWindow = 100 * time.Millisecond
	// paceSlack is how many paces a client's round trip must take, so that waiting costs it at most that part of its rate.
	paceSlack = 8
	// The pace is a multiple of leastPace: one for every workPerPace messages a second.
	leastPace   = time.Millisecond
	workPerPace = 4000
	// commitsPerPace lengthens the pace where a commit is dear, as it is with three replicas.
	commitsPerPace = 4
	// bytesPerWork of a send count as one more message.
	bytesPerWork = 4 << 10
	// leastShared is how many sends a pace must gather to be worth the wait.
	leastShared = 2
	// lockSteps is how many sends in a row must follow on a receipt to show that their producer waits for each.
	lockSteps = 4
)

// sendLoad is sends, and the messages in them with large ones counted several times.
type sendLoad struct {
	sends, work int64
	trips       time.Duration // the sum of the round trips of their clients, each at most tripCounted
}

// tripCounted keeps idle clients from outweighing those that a long pace would leave out.
const tripCounted = 50 * time.Millisecond

// pace returns the pace for that load over a time; 0: none.
func (l sendLoad) pace(over, commit, most time.Duration) time.Duration {
	if l.sends == 0 {
		return 0
	}
	forWork := leastPace * max(1, time.Duration(float64(l.work)/over.Seconds()/workPerPace))
	forCommit := min(commitsPerPace*commit, l.trips/time.Duration(l.sends)/paceSlack).Truncate(leastPace)
	pace := min(most, max(forWork, forCommit))
	if float64(l.sends)*float64(pace) < leastShared*float64(over) {
		return 0
	}
	return pace
}

// roundTrip estimates how long a client takes to use a place of its window again: by Little's law, the most sends that it had in
// flight divided by its rate. For a client that waits for its receipts, that is the broker's own latency. Loop-owned.
type roundTrip struct {
	since    time.Time
	frames   int
	inFlight int           // the most since then
	estimate time.Duration // of the last window
}

// update ends a window, if it is over.
func (r *roundTrip) update(now time.Time) bool {
	elapsed := now.Sub(r.since)
	if elapsed < paceWindow || r.frames == 0 {
		return false
	}
	*r = roundTrip{since: now, estimate: min(elapsed, time.Hour) / time.Duration(r.frames) * time.Duration(r.inFlight)}
	return true
}

func (r *roundTrip) allows(pace time.Duration) bool { return r.estimate >= paceSlack*pace }

// lockStep finds a producer that waits for each receipt, which pauses or other producers hide in its connection's round trip.
type lockStep struct {
	inFlight, steps int
	lastAnswer      time.Time
}

// sent reports whether the producer waits.
func (s *lockStep) sent(now time.Time, pace time.Duration) bool {
	s.steps++
	if s.inFlight > 0 || now.Sub(s.lastAnswer) > 2*max(pace, leastPace) {
		s.steps = 0
	}
	s.inFlight++
	return s.steps >= lockSteps
}

func (s *lockStep) answered(now time.Time) { s.inFlight, s.lastAnswer = max(0, s.inFlight-1), now }

// countSend notes a send for the estimates.
func (c *Conn) countSend(p *Sender, messages, bytes int) {
	if l := c.IO.Loop(); p.step.sent(l.Now(), l.Group().Pace()) {
		c.trip = roundTrip{since: l.Now()}
		c.trial.fail(l.Now())
		c.IO.SetPaced(false)
	}
	c.trip.inFlight = max(c.trip.inFlight, c.pending)
	trip := min(c.trip.estimate, tripCounted)
	if c.trial.wantsPace() {
		trip = tripCounted
	}
	if trip >= paceSlack*leastPace {
		c.loop.paceable.sends++
		c.loop.paceable.trips += trip
		c.loop.paceable.work += int64(messages + bytes/bytesPerWork)
	}
}

// choosePace decides whether the connection is paced. One with a consumer never is: dispatch waits for its permits.
func (c *Conn) choosePace() {
	now, pace := c.IO.Loop().Now(), c.IO.Loop().Group().Pace()
	if c.Session.Consumes() || !c.IO.CanPace() {
		c.trip = roundTrip{since: now}
		c.trial.stop(now)
	} else if tried := c.trial.update(now, pace); !c.trip.update(now) && !tried {
		return
	}
	slow := pace > 0 && c.trip.allows(pace)
	if slow && c.trial.pace == 0 { // it would take a paced rate for the rate without
		c.trial.stop(now)
	}
	c.IO.SetPaced(slow || pace > 0 && c.trial.allows(pace))
}

// sendMeter sums up the loads of all loops. Any goroutine.
type sendMeter struct {
	epoch              time.Time
	since              atomic.Int64 // of the window, from epoch
	sends, work, trips atomic.Int64
}

// add counts a load. To the one caller that ends a window it returns the sum and the window's length, else 0.
func (m *sendMeter) add(l sendLoad, now time.Time) (sum sendLoad, over time.Duration) {
	if l.sends > 0 {
		m.sends.Add(l.sends)
		m.work.Add(l.work)
		m.trips.Add(int64(l.trips))
	}
	since, at := m.since.Load(), int64(now.Sub(m.epoch))
	if over = time.Duration(at - since); over < paceWindow || !m.since.CompareAndSwap(since, at) {
		return sendLoad{}, 0
	}
	return sendLoad{m.sends.Swap(0), m.work.Swap(0), time.Duration(m.trips.Swap(0))}, over
}

// CountFrame must be called for each request that has been handled.
func (c *Conn) CountFrame() {
	c.trip.frames++
	c.trial.frames++
}
