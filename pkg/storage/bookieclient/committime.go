package bookieclient

import (
	"sync/atomic"
	"time"
)

// commitTime follows how long an append takes that need not queue: it falls faster than it rises, and so settles near the lower
// quartile. Streams may overwrite each other's samples.
type commitTime struct{ nanos atomic.Int64 }

func (t *commitTime) add(sample time.Duration) {
	now := t.nanos.Load()
	switch {
	case now == 0:
		now = int64(sample)
	case int64(sample) < now:
		now -= now * 3 / 64
	default:
		now += now/64 + 1
	}
	t.nanos.Store(now)
}

// CommitTime is about the time from sending an append to its answer, without queueing; 0 before the first.
func (c *Client) CommitTime() time.Duration { return time.Duration(c.commitTime.nanos.Load()) }
