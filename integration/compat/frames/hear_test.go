package frames

import (
	"slices"
	"time"
)

func (c *conn) next(limit time.Duration) (frame, bool) {
	select {
	case f := <-c.frames:
		return f, true
	case <-time.After(limit):
		return frame{}, false
	}
}

// await takes a frame that only prepares a case.
func (c *conn) await(kind string) *conn {
	c.s.t.Helper()
	if f, ok := c.next(c.s.patience()); !ok {
		c.s.t.Fatalf("no %s came", kind)
	} else if !f.is(kind) {
		c.s.t.Fatalf("want %s, got %s %s", kind, c.render(f), f.GetError().GetMessage())
	}
	return c
}

// hears makes a case of the frames that come next.
func (c *conn) hears(name string) []frame { return c.hearsWithin(name, 350*time.Millisecond) }

// hearsWithin is for answers between whose frames Pulsar pauses. The pause matters only to a recording.
func (c *conn) hearsWithin(name string, pause time.Duration) []frame {
	var frames []frame
	if c.s.recording != nil {
		frames = c.untilQuiet(pause)
	} else {
		frames = c.untilPong(c.s.expected(name))
	}
	// Clients take ACTIVE_CONSUMER_CHANGE before and after SUCCESS alike. The order of all else counts.
	var lines, changes []string
	for _, f := range frames {
		if f.is("ACTIVE_CONSUMER_CHANGE") {
			changes = append(changes, c.render(f))
		} else {
			lines = append(lines, c.render(f))
		}
	}
	c.s.check(name, append(lines, changes...))
	return frames
}

func ended(frames []frame) bool { return len(frames) > 0 && frames[len(frames)-1].BaseCommand == nil }

func (c *conn) untilQuiet(pause time.Duration) (frames []frame) {
	for limit := 8 * time.Second; !ended(frames); limit = pause {
		f, ok := c.next(limit)
		if !ok {
			break
		}
		frames = append(frames, f)
	}
	return frames
}

// untilPong waits for the expected frames, and adds whatever else comes before the answer to a PING.
func (c *conn) untilPong(want []string) (frames []frame) {
	for len(frames) < len(want) && !ended(frames) {
		f, ok := c.next(c.s.patience())
		if !ok {
			break
		}
		frames = append(frames, f)
		if !slices.Contains(want, c.render(f)) {
			break
		}
	}
	// PONG overtakes what a topic still works on. A slow machine may miss a surplus frame here, but never invents one.
	grace := 10 * time.Millisecond
	if len(want) == 0 {
		grace = 300 * time.Millisecond
	}
	time.Sleep(grace)
	c.tell("PING", "")
	for !ended(frames) {
		f, ok := c.next(c.s.patience())
		if !ok {
			c.s.t.Fatalf("no PONG after %q", want)
		}
		if f.is("PONG") {
			break
		}
		frames = append(frames, f)
	}
	return frames
}
