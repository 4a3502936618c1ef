package offload

import (
	"errors"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// ErrRunning refuses a request while the last one has not been carried out.
var ErrRunning = errors.New("the topic is being offloaded already")

// retryAfter is the least time between a failure and the next attempt, unless somebody asks for one.
const retryAfter = time.Minute

// Log is what a Tracker looks at.
type Log struct {
	Ledgers   []ledgerlist.Ledger
	OpenBytes int64
	// Stays reports that the bookies must keep a ledger, whatever the rules say.
	Stays func(ledger.ID) bool
}

// Step is what is to be done next with one ledger: its upload, or if it has a Copy, the release of the bookies' copy.
type Step struct {
	Ledger ledgerlist.Ledger
	Store  string // for an upload
}

// Status tells how offloading has gone since the topic was opened.
type Status struct {
	Running   bool
	LastError error // of the last attempt
	// Requested says that a request has been made, and Before that it is about the ledgers before that one.
	Requested bool
	Before    ledger.ID

	LastLedger               ledger.ID
	LastSuccess, LastFailure time.Time
}

// Tracker is the state of one open topic. It runs on the topic's executor.
type Tracker struct {
	rules  Rules
	status Status
	busy   bool
	urgent bool // a request has not been carried out, and has not failed
}

// Configure puts rules in force.
func (t *Tracker) Configure(r Rules) {
	if r != t.rules {
		t.rules, t.status.LastError = r, nil
	}
}

// Rules returns those in force.
func (t *Tracker) Rules() Rules { return t.rules }

// Status returns the present one.
func (t *Tracker) Status() Status {
	s := t.status
	s.Running = t.urgent
	return s
}

// Busy reports that a step is under way.
func (t *Tracker) Busy() bool { return t.busy }

// Request asks for the upload of the closed ledgers before one.
func (t *Tracker) Request(before ledger.ID) error {
	if t.urgent {
		return ErrRunning
	}
	t.urgent, t.status.Requested, t.status.Before, t.status.LastError = true, true, before, nil
	return nil
}

// Begin returns the step that is due, if there is one and none is under way. End must follow.
func (t *Tracker) Begin(log Log, now time.Time) (Step, bool) {
	if t.busy || !t.urgent && t.status.LastError != nil && now.Sub(t.status.LastFailure) < retryAfter {
		return Step{}, false
	}
	l, at := t.next(log)
	if l == nil || now.Before(at) {
		t.urgent, t.status.LastError = false, nil
		return Step{}, false
	}
	if !l.Copied() && t.rules.Problem != "" {
		t.End(l.ID, errors.New(t.rules.Problem), now)
		return Step{}, false
	}
	t.busy = true
	return Step{Ledger: *l, Store: t.rules.Store}, true
}

// End takes the outcome of a step.
func (t *Tracker) End(id ledger.ID, err error, now time.Time) {
	t.busy, t.status.LastError = false, err
	if err != nil {
		t.urgent, t.status.LastFailure = false, now
		return
	}
	t.status.LastLedger, t.status.LastSuccess = max(id, t.status.LastLedger), now
}

// Due returns when the next step is due if nothing but time passes, or the zero time.
func (t *Tracker) Due(log Log) time.Time {
	l, at := t.next(log)
	switch retry := t.status.LastFailure.Add(10 * retryAfter); {
	case l == nil:
		return time.Time{}
	case t.status.LastError != nil && at.Before(retry):
		return retry // opening a topic for each attempt is dearer than trying in one that is open
	}
	return at
}

// next returns the ledger whose step is due first. Of those that are due at the same time, it is the oldest.
func (t *Tracker) next(log Log) (first *ledgerlist.Ledger, due time.Time) {
	if !t.rules.apply() {
		return nil, due
	}
	newer := log.OpenBytes
	for i := len(log.Ledgers) - 1; i >= 0; i-- {
		l := &log.Ledgers[i]
		if at, ok := t.dueAt(log, l, newer); ok && (first == nil || !at.After(due)) {
			first, due = l, at
		}
		newer += l.Bytes
	}
	return first, due
}

func (t *Tracker) dueAt(log Log, l *ledgerlist.Ledger, newer int64) (time.Time, bool) {
	switch {
	case !l.Closed || !l.OnBookies():
		return time.Time{}, false
	case l.Copied():
		at, ok := t.rules.releaseAt(l, newer)
		return at, ok && !log.Stays(l.ID)
	case l.ID < t.status.Before:
		return time.UnixMilli(1), true
	}
	return t.rules.uploadAt(l, newer)
}
