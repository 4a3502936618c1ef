package ingress

import "time"

const (
	// A trial measures rates over at least trialTime and trialFrames.
	trialTime   = 200 * time.Millisecond
	trialFrames = 16
	// trialKeeps is the part of its rate that a client must keep under the pace.
	trialKeeps = 15.0 / 16
	// steadyWithin is the factor by which two rates may differ and still be those of the same load.
	steadyWithin = 1.5
	// A verdict lasts for firstRest windows, and twice as long each time that it is confirmed.
	firstRest, longestPaced, longestUnpaced = 4, 32, 256
)

// paceTrial finds a client that sends by its own clock. Its round trip looks as short as that of one that waits for its receipts.
// They differ only in what a pace does to their rate, so a steady client is paced for one window, and the rates are compared.
// Loop-owned.
type paceTrial struct {
	since  time.Time
	frames int

	unpacedRate float64       // of the last window without the pace
	pace        time.Duration // that is on trial or has passed; 0: the client is not paced
	judged      bool          // pace has passed
	passed      bool          // the last verdict
	rest, left  int           // windows for which it lasts, and how many of them are left
	ready       bool          // only a pace is missing for a trial
}

func steady(a, b float64) bool { return a <= steadyWithin*b && b <= steadyWithin*a }

// allows reports whether the client may be read at that pace.
func (t *paceTrial) allows(pace time.Duration) bool { return t.pace >= pace }

// wantsPace reports whether the client's sends count towards the pace.
func (t *paceTrial) wantsPace() bool { return t.pace > 0 || t.ready }

// stop begins again without the pace, and remembers how long the last verdict lasts.
func (t *paceTrial) stop(now time.Time) {
	if t.pace > 0 {
		t.left = 0
	}
	t.since, t.frames, t.unpacedRate, t.pace, t.ready = now, 0, 0, 0, false
}

// fail ends a trial, or what it has allowed, with a verdict against the pace.
func (t *paceTrial) fail(now time.Time) {
	tried := t.pace > 0
	t.stop(now)
	if tried {
		t.judge(false, longestUnpaced)
	}
}

func (t *paceTrial) judge(passed bool, longest int) {
	if passed != t.passed {
		t.passed, t.rest = passed, 0
	}
	t.rest = min(max(2*t.rest, firstRest), longest)
	t.left = t.rest
}

// update ends a window, if it is over.
func (t *paceTrial) update(now time.Time, pace time.Duration) bool {
	elapsed := now.Sub(t.since)
	if elapsed < trialTime || t.frames < trialFrames {
		return false
	}
	rate := float64(t.frames) / elapsed.Seconds()
	t.since, t.frames, t.left = now, 0, max(0, t.left-1)
	same := steady(rate, t.unpacedRate)
	switch {
	case t.pace == 0:
		t.unpacedRate, t.ready = rate, same && t.left == 0
		if t.ready {
			t.pace, t.judged = pace, false
		}
	case t.judged && (t.left == 0 || !same || pace > t.pace):
		t.pace, t.left = 0, 0
	case t.judged:
	case pace == 0: // the window has shown nothing
		t.stop(now)
	case same && rate >= trialKeeps*t.unpacedRate:
		t.judged = true
		t.judge(true, longestPaced)
	default:
		t.fail(now)
	}
	return true
}
