package pulsarmove

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"geminga/pkg/migration"
)

// sending is a partition whose replicator has sent its entries up to one, and has the rest up to last as its backlog.
func sending(name string, sent, last int) delay {
	return delay{Subject: name, Reason: onTheirWay, Flow: &flow{Sent: at(7, int64(sent)), Last: at(7, int64(last)),
		Backlog: int64(last - sent)}}
}

// busy is a partition that is a moment behind its producer in one look only.
func busy(look int) delay { return sending(fmt.Sprint("busy-", look), 0, 1+look) }

func TestWhenAWaitHasStalled(t *testing.T) {
	const (
		limit, pause = 2 * time.Minute, 2 * time.Second
		quick, slow  = 8 * time.Second, 5 * time.Minute
		looks        = 200
	)
	for name, c := range map[string]struct {
		takes  time.Duration // each look
		delays func(look int) []delay
		ends   int // the look that ends the wait; 0: none
		words  string
	}{
		"nothing is waited for":        {quick, func(int) []delay { return nil }, 0, ""},
		"others are behind every time": {quick, func(i int) []delay { return []delay{busy(i)} }, 0, ""},
		"the same in slow looks":       {slow, func(i int) []delay { return []delay{busy(i)} }, 0, ""},
		"a backlog shrinks":            {quick, func(i int) []delay { return []delay{sending("a", i, 1000)} }, 0, ""},
		"it shrinks after a burst": {quick, func(i int) []delay {
			return []delay{sending("a", i, 500+min(i, 3)*1000)}
		}, 0, ""},
		"it shrinks while another grows": {quick, func(i int) []delay {
			return []delay{sending("a", i, 1000), sending("b", 0, 5+10*i)}
		}, 0, ""},
		"a replicator keeps pace at a distance": {quick, func(i int) []delay {
			return []delay{sending("a", 100*i, 101*i+300)}
		}, 0, ""},
		"partitions take turns": {quick, func(i int) (left []delay) {
			for n := i / 10; n < looks; n++ {
				left = append(left, delay{Subject: fmt.Sprint(n), Reason: "It is not its turn."})
			}
			return left
		}, 0, ""},

		"a replicator stands": {quick, func(i int) []delay { return []delay{sending("a", 11, 500+i)} },
			13, "for 2m2s: " + standsStill + " (a: sent up to 7:11 of 7:513, backlog from 489 to 502)"},
		"it stands in slow looks": {slow, func(int) []delay { return []delay{sending("a", 11, 500)} }, 2, standsStill},
		"it stands among busy ones": {quick, func(i int) []delay { return []delay{busy(i), sending("a", 11, 500)} },
			14, " (a: sent up to 7:11 of 7:500, backlog from 489 to 489)"},
		"it stands once the others are done": {quick, func(i int) []delay {
			if i < 50 {
				return []delay{sending("a", 11, 500), sending("b", i, 50)}
			}
			return []delay{sending("a", 11, 500)}
		}, 63, standsStill},
		"only entries behind a hole are confirmed": {quick, func(i int) []delay {
			d := sending("a", 11, 500)
			d.Flow.Backlog -= int64(i)
			return []delay{d}
		}, 13, standsStill},
		"it falls behind": {quick, func(i int) []delay { return []delay{sending("a", i, 500+10*i)} },
			13, fallsBehind + " (a: sent up to 7:13 of 7:630, backlog from 500 to 617)"},
		"it comes and goes": {quick, func(i int) []delay {
			if i%2 == 0 {
				return []delay{{Subject: "a", Reason: "It has no replicator."}}
			}
			return []delay{sending("a", 11, 500)}
		}, 13, standsStill},
		"it waits for something else": {quick, func(int) []delay { return []delay{{Subject: "a", Reason: "Run copy."}} },
			13, "Run copy. (a)"},
	} {
		p, now, ends := newStallDetector(limit), time.Unix(0, 0), 0
		var err error
		for i := 0; i < looks && err == nil; i++ {
			err = p.Observe(now, now.Add(c.takes), c.delays(i))
			now = now.Add(c.takes + pause)
			if err != nil {
				ends = i
			}
		}
		if ends != c.ends || (err != nil) != (c.ends > 0) {
			t.Errorf("%s: look %d ends the wait with %v, want look %d", name, ends, err, c.ends)
		} else if err != nil && (!errors.Is(err, migration.ErrStalled) || !strings.Contains(err.Error(), c.words)) {
			t.Errorf("%s: %v, want %q", name, err, c.words)
		}
	}
}

func TestAnOutageDoesNotCountAsAStall(t *testing.T) {
	second := func(n int64) time.Time { return time.Unix(n, 0) }
	p, stands := newStallDetector(100*time.Second), []delay{sending("a", 11, 500)}
	stalled := func(n int64) bool { return p.Observe(second(n), second(n), stands) != nil }
	if stalled(0) || stalled(90) {
		t.Fatal("it has stalled before the limit")
	}
	p.PollFailed()
	if stalled(205) || stalled(214) || !stalled(216) {
		t.Fatal("the time of a failure counts towards a stall, or the time before it does not")
	}
}

func TestWhatAStatusWaitsFor(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*partition)
		reason  string
		hasFlow bool
	}{
		"all has arrived":    {func(*partition) {}, "", false},
		"entries on the way": {(*partition).fallBehind, onTheirWay, true},
		"not copied":         {func(p *partition) { p.topic.namespace.state = copying }, "A namespace is not copied", false},
		// Its replicator sends all the time, which must not count as progress.
		"no subscription": {func(p *partition) { clear(p.to.Subscriptions) }, "A subscription is not on Geminga", false},
		"an open transaction": {func(p *partition) {
			p.fallBehind()
			p.heldBy = []string{"(0,7)"}
		}, OpenTransaction, true},
		"one on Geminga": {func(p *partition) { p.compared = &compared{heldBack: true} }, heldBackOnGeminga, false},
	} {
		p := arrivedPartition()
		c.change(p)
		status := statusOf(p.survey(), testNames, false)
		if status.Total.Arrived != (c.reason == "") || status.Total.Arrived != (len(status.delays) == 0) {
			t.Errorf("%s: arrived is %t, and it waits for %+v", name, status.Total.Arrived, status.delays)
		}
		for _, d := range status.delays {
			if !strings.HasPrefix(d.Reason, c.reason) || (d.Flow != nil) != c.hasFlow {
				t.Errorf("%s: %+v", name, d)
			}
		}
	}
}
