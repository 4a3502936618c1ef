package pulsarmove

import (
	"cmp"
	"fmt"
	"time"

	"geminga/pkg/remote/adminclient"
)

// delay is a namespace or a partition that a wait is for, as one look has found it.
type delay struct {
	subject string
	reason  string // a sentence
	detail  string // follows the subject; may be empty
	flow    *flow  // nil: it does not wait for a replicator's backlog
}

// flow is how far the replicator of a partition has got.
type flow struct {
	sent, last adminclient.Position
	backlog    int64
}

// flow is nil if the partition has no replicator to the other side.
func (v *view) flow() *flow {
	if v.sent == nil {
		return nil
	}
	return &flow{sent: *v.sent, last: v.internal.Last, backlog: v.replicator.Backlog}
}

// patience decides from one look after the other whether a wait has stalled.
//
// It follows the subjects that have been waited for in every look since it began to follow them. Sums would not do, nor would
// all subjects of each look: with running producers some partitions are a moment behind in every look, and never the same.
// The wait gets on when a followed subject arrives, or its replicator gains on its producers.
type patience struct {
	limit    time.Duration
	followed []followed
	since    time.Time // the end of the last look that has shown progress

	lastLook    time.Time // when it ended
	failedSince time.Time // the end of the first of the looks that have failed in a row; zero: the last one has succeeded
}

// followed is a subject in the last look.
type followed struct {
	delay
	first *flow // the earliest from patience.since on
}

// gains reports whether a replicator has sent something, and either its backlog has shrunk or it keeps pace.
func (f *followed) gains(now *flow) bool {
	if now == nil || f.flow == nil {
		return false
	}
	keepsPace := !now.sent.Before(f.first.last)
	return f.flow.sent.Before(now.sent) && (now.backlog < f.flow.backlog || keepsPace)
}

// look takes what a look has found, and returns ErrStalled once nothing has got on for the limit. It counts only the time from
// the end of one look to the beginning of a later one, because a slow look may have read a partition at any moment in between.
func (p *patience) look(began, ended time.Time, delays []delay) error {
	if !p.failedSince.IsZero() { // nothing could be expected to get on while a cluster was down
		p.since = p.since.Add(began.Sub(p.lastLook))
	}
	p.lastLook, p.failedSince = ended, time.Time{}
	if p.follow(delays) {
		p.since = ended
		for i := range p.followed {
			p.followed[i].first = p.followed[i].flow
		}
		return nil
	}
	if waited := began.Sub(p.since); waited > p.limit {
		return fmt.Errorf("%w after %v: %s", ErrStalled, waited.Round(time.Second), p.findings())
	}
	return nil
}

// follow updates the followed subjects, and reports whether the clock starts again.
func (p *patience) follow(delays []delay) (progress bool) {
	bySubject := make(map[string]delay, len(delays))
	for _, d := range delays {
		bySubject[d.subject] = d
	}
	var still []followed
	for _, f := range p.followed {
		now, waits := bySubject[f.subject]
		progress = progress || !waits || f.gains(now.flow)
		if waits {
			still = append(still, followed{now, cmp.Or(f.first, now.flow)})
		}
	}
	p.followed = still
	if len(still) > 0 {
		return progress
	}
	for _, d := range delays {
		p.followed = append(p.followed, followed{delay: d})
	}
	return true
}

// outlasts takes a look that has failed, and reports whether to try again.
func (p *patience) outlasts(ended time.Time) bool {
	if p.failedSince.IsZero() {
		p.failedSince = ended
	}
	return ended.Sub(p.failedSince) <= p.limit
}

// findings name the followed subjects with their figures.
func (p *patience) findings() (found Findings) {
	for _, f := range p.followed {
		reason, detail := f.reason, f.detail
		if f.flow != nil && detail == "" {
			detail = fmt.Sprintf("sent up to %s of %s, backlog from %d to %d", f.flow.sent, f.flow.last, f.first.backlog, f.flow.backlog)
		}
		if reason == onTheirWay && f.flow != nil {
			reason = standsStill
			if f.first.sent.Before(f.flow.sent) {
				reason = fallsBehind
			}
		}
		if detail == "" {
			found.Add(Waiting, reason, f.subject)
		} else {
			found.Add(Waiting, reason, f.subject+": "+detail)
		}
	}
	return found
}

const (
	standsStill = "Pulsar's replicator is connected, and has sent nothing. The logs of Pulsar and Geminga say why; " +
		"unloading the topic on Pulsar starts the replicator again."
	fallsBehind = "Pulsar's replicator sends more slowly than the producers publish. See whether a replicatorDispatchRate limits it."
)
