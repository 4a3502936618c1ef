package jobs

import (
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

func TestPacerFollowsWhatFinishes(t *testing.T) {
	for each, want := range map[time.Duration][2]int{
		time.Millisecond: {256, 256}, 100 * time.Millisecond: {leastWindow, firstWindow - 1},
	} {
		bubble.Test(t, func(t *testing.T) {
			p := Pacer{PacerLimits: PacerLimits{256, 2 * time.Second}}
			b := bubble.Bottleneck{Each: each}
			for range 2000 {
				p.Add(&Job{Start: func(finished func(error)) { b.Serve(func() { finished(nil) }) }})
			}
			time.Sleep(1500*each + each/2)
			if n, queued := counts(p.Occupancy()); n < want[0] || n > want[1] || n+queued != 500 {
				t.Errorf("at %v a job, %d run and %d wait", each, n, queued)
			}
			time.Sleep(time.Hour)
		})
	}
}

func TestPacerPassesJobsThatHang(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := Pacer{PacerLimits: PacerLimits{256, 2 * time.Second}}
		for i := range 3000 {
			p.Add(&Job{Start: func(finished func(error)) {
				if i%3 > 0 {
					time.AfterFunc(10*time.Millisecond, func() { finished(nil) })
				}
			}})
		}
		time.Sleep(5 * time.Second)
		if n, queued := counts(p.Occupancy()); n != 1000 || queued != 0 {
			t.Errorf("%d run and %d wait", n, queued)
		}
	})
}

func counts(o Occupancy) (running, waiting int) { return o.Running, o.waiting }
