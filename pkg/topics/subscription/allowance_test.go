package subscription

import (
	"cmp"
	"testing"
	"time"

	"geminga/pkg/sys/executor"
)

// A client with a backlog gives half of its permits back at each pause. What it then has follows its pace, within the limits.
func TestAllowanceFollowsThePace(t *testing.T) {
	const size = 100
	for name, c := range map[string]struct {
		queue, batch int64
		pause        time.Duration
		least, most  int64 // messages that it has at its fullest
	}{
		"quick":           {1000, 100, 50 * time.Millisecond, 5000, 11_000},
		"slow":            {1000, 100, 5 * time.Second, 1000, 1000},
		"limit of bytes":  {1000, 100, time.Millisecond, 4 << 20 / size / 2, 4<<20/size + 100},
		"single messages": {1000, 1, time.Millisecond, 1000, 1000},
		"short queue":     {10, 100, time.Millisecond, 100, 1000},
		"no queue":        {1, 100, time.Millisecond, 100, 100},
	} {
		a, now := allowance{maxBytes: 4 << 20}, time.Unix(1e9, 0)
		var granted, fullest int64
		for i, n := 0, c.queue; i < 1000; i, n, now = i+1, (c.queue+1)/2, now.Add(c.pause) {
			granted += n
			a.flow(n, granted, now)
			for a.extend(granted-a.sent.messages, float64(c.batch)) > 0 {
				a.spend(int32(c.batch), int(c.batch*size))
			}
			fullest = max(fullest, a.sent.messages-(granted-c.queue))
		}
		if fullest < c.least || fullest > c.most {
			t.Errorf("%s: it had %d messages", name, fullest)
		}
	}
}

func TestEachTypeOfConsumerHasItsOwnAllowance(t *testing.T) {
	pool := executor.NewPool(executor.Options{Threads: 1})
	defer pool.Close()
	exec := pool.Next()
	for _, c := range []struct {
		kind              Type
		shared, keyShared int
		want              int64
	}{{Shared, 1, 2, 1}, {KeyShared, 1, 2, 2}, {Shared, 0, 2, 0}, {KeyShared, 1, 0, 0}, {Exclusive, 1, 2, 0}, {Failover, 1, 2, 0}} {
		got := make(chan int64)
		exec.PostFunc(func() {
			o := Options{SharedPermitAllowanceBytes: c.shared, KeySharedPermitAllowanceBytes: c.keyShared}
			consumer := newConsumer(newTestSubscription(exec, o, newFakeCursor()), &Request{Type: c.kind, ConsumerName: "c"})
			got <- cmp.Or(consumer.allowance, &allowance{}).maxBytes
		})
		if bytes := <-got; bytes != c.want {
			t.Errorf("%+v: an allowance of %d bytes", c, bytes)
		}
	}
}
