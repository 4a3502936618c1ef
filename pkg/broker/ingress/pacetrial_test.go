package ingress

import (
	"math/rand/v2"
	"testing"
	"time"
)

const triedPace = 4 * time.Millisecond

// trialClient is a connection under a paceTrial, in virtual time.
type trialClient struct {
	paceTrial
	now time.Time
}

func newTrialClient() *trialClient {
	now := time.Unix(1e9, 0)
	return &trialClient{paceTrial{since: now}, now}
}

// arrive reads frames that were sent at a time, and reports whether they waited for the pace.
func (c *trialClient) arrive(sent time.Time, frames int) (paced bool) {
	if paced = c.allows(triedPace); paced {
		sent = sent.Add(triedPace - 1).Truncate(triedPace)
	}
	if sent.After(c.now) {
		c.now = sent
	}
	c.frames += frames
	c.update(c.now, triedPace)
	return paced
}

// byClock sends whatever the receipts do, and returns the part of its frames that was paced.
func (c *trialClient) byClock(d time.Duration, gap func() time.Duration) float64 {
	all, paced := 0, 0
	for at, end := c.now, c.now.Add(d); at.Before(end); all++ {
		if at = at.Add(gap()); c.arrive(at, 1) {
			paced++
		}
	}
	return float64(paced) / float64(all)
}

// byReceipts sends a window of frames one cycle after the last was read, and returns the part of its rate that it kept.
func (c *trialClient) byReceipts(d, cycle time.Duration, window int) float64 {
	began, rounds := c.now, 0
	for ; c.now.Sub(began) < d; rounds++ {
		c.arrive(c.now.Add(cycle), window)
	}
	return float64(rounds) * float64(cycle) / float64(c.now.Sub(began))
}

func TestTrialPacesClientsThatSendByTheClock(t *testing.T) {
	for _, rate := range []time.Duration{40, 100, 500, 2000, 20_000} {
		if paced := newTrialClient().byClock(time.Minute, func() time.Duration { return time.Second / rate }); paced < 0.9 {
			t.Errorf("%d a second: %.2f were paced", rate, paced)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	if paced := newTrialClient().byClock(time.Minute, func() time.Duration {
		return time.Duration(random.ExpFloat64() * 5e5)
	}); paced < 0.7 {
		t.Errorf("2,000 a second at random times: %.2f were paced", paced)
	}
}

func TestTrialSparesClientsThatWait(t *testing.T) {
	for _, window := range []int{1, 16, 1000} {
		for cycle := 100 * time.Microsecond; cycle < paceSlack*triedPace; cycle = cycle * 5 / 4 {
			if kept := newTrialClient().byReceipts(time.Minute, cycle, window); kept < 0.93 {
				t.Errorf("window %d, cycle %v: %.2f of the rate is left", window, cycle, kept)
			}
		}
	}
}

func TestTrialNoticesThatAClientBeginsToWait(t *testing.T) {
	for _, window := range []int{1, 8, 64} { // 8 keep the rate that has passed
		c := newTrialClient()
		c.byClock(time.Minute, func() time.Duration { return 500 * time.Microsecond })
		c.byReceipts((longestPaced+3)*trialTime, time.Millisecond, window)
		if c.passed {
			t.Errorf("window %d: the pace still counts as harmless", window)
		}
	}
}

func TestTrialLeavesBurstsAlone(t *testing.T) {
	c := newTrialClient()
	for range 20 {
		if kept := c.byReceipts(300*time.Millisecond, time.Millisecond, 8); kept < 1 {
			t.Fatalf("%.2f of the rate is left", kept)
		}
		c.now = c.now.Add(time.Second)
	}
}
