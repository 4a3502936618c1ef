package bookieclient

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"geminga/pkg/storage/ledger"
)

// outages tracks why, and since when, creates fail and groups have no leader. It explains errors, and blocks no call.
type outages struct {
	opts *Options
	log  *slog.Logger

	mu           sync.Mutex
	creating     outage
	leaderless   map[ledger.GroupID]outage
	everWritable bool // creating has been possible at least once
	logged       bool // owned by observe, not guarded by mu

	// unexplained is a failed create whose cause no status shows, such as a quota.
	unexplained outage
	explainedAt time.Time // time of the last successful create, or of a status that explains failures
}

// outage is a problem and its beginning; the zero value is none.
type outage struct {
	reason string
	since  time.Time
}

func (o outage) continued(reason string) outage {
	if o.reason == "" {
		o.since = time.Now()
	}
	return outage{reason, o.since}
}

func (o outage) lasted(d time.Duration) bool { return o.reason != "" && time.Since(o.since) >= d }

// update records a round of statuses. An unexplained failure expires after expiry.
func (o *outages) update(s Storage, expiry time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	reason := s.problem()
	if reason != "" {
		o.explainedAt, o.unexplained = time.Now(), outage{}
	} else if !o.unexplained.lasted(expiry) {
		reason = o.unexplained.reason
	}
	o.creating, o.everWritable = o.creating.continued(reason), o.everWritable || reason == ""
	next := map[ledger.GroupID]outage{}
	for _, g := range append([]GroupState{s.Metadata}, s.Groups...) {
		if g.State == Leaderless {
			next[g.Group] = o.leaderless[g.Group].continued(g.Problem)
		}
	}
	o.leaderless = next
}

// created records the outcome of a Create.
func (o *outages) created(began time.Time, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil:
		o.explainedAt, o.unexplained = time.Now(), outage{}
		o.creating, o.everWritable = outage{}, true
	case !o.explainedAt.After(began):
		o.unexplained = outage{err.Error(), time.Now()}
		o.creating = o.creating.continued(err.Error())
	}
}

func (o *outages) ofCreating() (_ outage, everWritable bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.creating, o.everWritable
}

func (o *outages) ofGroup(group ledger.GroupID) outage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.leaderless[group]
}

// observe records a round of statuses, and logs the start and the end of an outage. Only discovery.run calls it.
func (o *outages) observe(s Storage) {
	o.update(s, 3*o.opts.CallTimeout)
	switch now, _ := o.ofCreating(); {
	case !o.logged && now.lasted(5*o.opts.StatusInterval):
		o.logged = true
		o.log.Warn("no ledger can be created: sends wait and topics do not open; both resume once the cause is fixed",
			"reason", now.reason)
	case o.logged && now.reason == "":
		o.logged = false
		o.log.Info("ledgers can be created again")
	}
}

// CanCreate returns why no ledger can be created, or nil. It ignores outages as short as an election.
func (c *Client) CanCreate() error {
	switch now, everWritable := c.outages.ofCreating(); {
	case !everWritable && now.reason == "":
		return errors.New("cannot create a ledger: no bookie has answered yet")
	case !everWritable || now.lasted(2*c.opts.StatusInterval):
		return fmt.Errorf("cannot create a ledger: %s", now.reason)
	}
	return nil
}

// explain puts the reason in front of the error of a call that has run out of time.
func (o *outages) explain(cause outage, err error) error {
	switch {
	case cause.reason == "", strings.Contains(err.Error(), cause.reason): // a nested call has added it
		return err
	case cause.lasted(o.opts.CallTimeout):
		return fmt.Errorf("%w: %s (%w)", ledger.ErrOutage, cause.reason, err)
	}
	return fmt.Errorf("%s (%w)", cause.reason, err)
}

// staysFull reports whether Create should fail early: unlike an election, a full disk rarely passes within its deadline.
func (o *outages) staysFull(began time.Time, last error) bool {
	now, _ := o.ofCreating()
	return errors.Is(last, ledger.ErrReadOnly) && time.Since(began) > o.opts.TryTimeout && now.lasted(o.opts.CallTimeout)
}
