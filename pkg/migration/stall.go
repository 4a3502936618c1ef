package migration

import (
	"cmp"
	"fmt"
	"time"
)

// Position is a place in a log: a Pulsar position or a Kafka offset.
type Position[P any] interface{ Before(P) bool }

// Delay is one thing that a command waits for, as one poll has found it.
type Delay[P Position[P]] struct {
	ID      string   // identifies it from poll to poll; empty: Subject does
	Subject string   // such as a partition or a group
	Reason  string   // a sentence
	Detail  string   // follows the subject; may be empty
	Flow    *Flow[P] // nil: it does not wait for a backlog to be copied
}

func (d *Delay[P]) id() string { return cmp.Or(d.ID, d.Subject) }

// Flow is how far the copy of a log has got.
type Flow[P Position[P]] struct {
	Sent, Last P
	Backlog    int64
}

// StallDetector decides from successive polls whether a wait has stalled.
//
// It tracks the delays that every poll has reported since it began to track them. A sum over all delays would not work: while
// producers run, each poll finds some partitions a moment behind, and never the same ones. The wait makes progress when a tracked
// delay ends, or when its copy gains on the producers.
type StallDetector[P Position[P]] struct {
	Limit time.Duration
	// Explain may give a better reason for a stalled delay with a Flow. moving says that its copy has sent something.
	Explain func(reason string, moving bool) string

	tracked      []tracked[P]
	lastProgress time.Time // the end of the last poll that showed progress
	lastPoll     time.Time // the end of the last successful poll
	outage       bool      // a poll has failed since then
}

// tracked is a delay as the last poll has found it.
type tracked[P Position[P]] struct {
	Delay[P]
	first *Flow[P] // the earliest since the last progress
}

// gains reports whether the copy has sent something, and either its backlog has shrunk or it keeps pace.
func (t *tracked[P]) gains(now *Flow[P]) bool {
	if now == nil || t.Flow == nil {
		return false
	}
	keepsPace := !now.Sent.Before(t.first.Last)
	return t.Flow.Sent.Before(now.Sent) && (now.Backlog < t.Flow.Backlog || keepsPace)
}

// PollFailed stops the clock until the next successful poll, because no progress can be expected while a cluster is down.
func (s *StallDetector[P]) PollFailed() { s.outage = true }

// Observe takes the result of a poll, and returns ErrStalled once there has been no progress for Limit. It counts only the time
// from the end of one poll to the beginning of a later one, because a slow poll may have read a partition at any moment.
func (s *StallDetector[P]) Observe(began, ended time.Time, delays []Delay[P]) error {
	if s.outage {
		s.lastProgress = s.lastProgress.Add(began.Sub(s.lastPoll))
	}
	s.lastPoll, s.outage = ended, false
	if s.track(delays) {
		s.lastProgress = ended
		for i := range s.tracked {
			s.tracked[i].first = s.tracked[i].Flow
		}
		return nil
	}
	if waited := began.Sub(s.lastProgress); waited > s.Limit {
		return fmt.Errorf("%w for %v: %s", ErrStalled, waited.Round(time.Second), s.findings())
	}
	return nil
}

// track updates the tracked delays, and reports whether the clock starts again.
func (s *StallDetector[P]) track(delays []Delay[P]) (progress bool) {
	byID := make(map[string]Delay[P], len(delays))
	for _, d := range delays {
		byID[d.id()] = d
	}
	var remaining []tracked[P]
	for _, t := range s.tracked {
		now, waits := byID[t.id()]
		progress = progress || !waits || t.gains(now.Flow)
		if waits {
			remaining = append(remaining, tracked[P]{now, cmp.Or(t.first, now.Flow)})
		}
	}
	s.tracked = remaining
	if len(remaining) > 0 {
		return progress
	}
	for _, d := range delays {
		s.tracked = append(s.tracked, tracked[P]{Delay: d})
	}
	return true
}

// findings name the tracked delays with their figures.
func (s *StallDetector[P]) findings() (found Findings) {
	for _, t := range s.tracked {
		reason, detail := t.Reason, t.Detail
		if t.Flow != nil && detail == "" {
			detail = fmt.Sprintf("sent up to %v of %v, backlog from %d to %d", t.Flow.Sent, t.Flow.Last, t.first.Backlog, t.Flow.Backlog)
		}
		if t.Flow != nil && s.Explain != nil {
			reason = s.Explain(reason, t.first.Sent.Before(t.Flow.Sent))
		}
		switch {
		case t.Subject == "":
			found.Add(Waiting, reason)
		case detail == "":
			found.Add(Waiting, reason, t.Subject)
		default:
			found.Add(Waiting, reason, t.Subject+": "+detail)
		}
	}
	return found
}
