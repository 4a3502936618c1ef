package peers

import (
	"context"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bubble"
)

func TestLogLimiter(t *testing.T) {
	var c logLimiter
	now := time.Now()
	if !c.Due(now, "x") || c.Due(now.Add(LogInterval-1), "x") || !c.Due(now, "y") || !c.Due(now.Add(LogInterval), "x") {
		t.Error("the same complaint is to be written once in a while, another one at once")
	}
	for i := range 3 * maxLogLines {
		if !c.Due(now, fmt.Sprint(i)) {
			t.Errorf("complaint %d was swallowed", i)
		}
	}
	if len(c.last) > maxLogLines {
		t.Errorf("%d complaints are remembered", len(c.last))
	}
}

func TestCrashDetector(t *testing.T) {
	refused := syscall.ECONNREFUSED
	for _, c := range []struct {
		name    string
		after   time.Duration
		answers []error // of one dial after the other; the last one stays
		unknown bool
		died    bool
	}{
		{name: "refuses for long enough", after: 200 * time.Millisecond, answers: []error{refused}, died: true},
		{name: "is back before that", after: 200 * time.Millisecond, answers: []error{refused, refused, nil}},
		{name: "only the connection was lost", after: 200 * time.Millisecond, answers: []error{nil, refused}},
		{name: "silence proves nothing", after: 200 * time.Millisecond, answers: []error{refused, syscall.ETIMEDOUT, refused}},
		{name: "at once", after: 1, answers: []error{refused}, died: true},
		{name: "off", after: -1, answers: []error{refused}},
		{name: "its address is not known", after: 200 * time.Millisecond, answers: []error{refused}, unknown: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var died []time.Duration
				var life jobs.Group
				begin := time.Now()
				dials := 0
				d := crashDetector{
					ctx: t.Context(), after: c.after, start: life.Go, suspect: map[string]bool{},
					find: func(string) (string, bool) { return "somewhere", !c.unknown },
					dial: func(context.Context, string) (net.Conn, error) {
						dials++
						if err := c.answers[min(dials, len(c.answers))-1]; err != nil {
							return nil, err
						}
						conn, _ := net.Pipe()
						return conn, nil
					},
					died: func(peer string) {
						if peer != "b" {
							t.Errorf("%s died", peer)
						}
						died = append(died, time.Since(begin))
					},
				}
				d.lost("b")
				d.lost("b") // both lanes broke
				time.Sleep(time.Minute)
				life.Finish()
				if (len(died) == 1) != c.died || len(died) > 1 {
					t.Fatalf("died %v, want %t", died, c.died)
				}
				if c.died && died[0] < c.after {
					t.Errorf("after %v", died[0])
				}
			})
		})
	}
}

// What a bookie said counts for a while, and how many are full is never counted twice.
func TestDiskReports(t *testing.T) {
	var r DiskReports
	now := time.Now()
	for i, step := range []struct {
		peer string
		full bool
		want int64
	}{{"b", false, 0}, {"b", true, 1}, {"b", true, 1}, {"c", true, 2}, {"b", false, 1}, {"b", false, 1}, {"c", false, 0}} {
		r.heard(step.peer, step.full, now)
		if r.full.Load() != step.want {
			t.Errorf("step %d: %d are full, want %d", i, r.full.Load(), step.want)
		}
	}
	r.heard("b", true, now)
	if said, ok := r.Of("b", now.Add(-time.Second)); !ok || !said {
		t.Errorf("%+v, fresh %t", said, ok)
	}
	if said, ok := r.Of("b", now); ok {
		t.Errorf("%+v is old and counts", said)
	}
	if said, ok := r.Of("nobody", time.Time{}); ok {
		t.Errorf("%+v was never heard", said)
	}
}
