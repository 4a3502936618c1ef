package txnstate

import (
	"fmt"
	"time"
)

// Begin opens a transaction of Pulsar's protocol, and returns its serial number.
func (c *Coordinator) Begin(now time.Time, who Caller, timeout time.Duration) (uint64, error) {
	t, err := c.begin(Transaction{Owner: who.Role, Opened: now, Deadline: now.Add(timeout)})
	if err != nil {
		return 0, err
	}
	return t.Serial, nil
}

// Add gives an open transaction further participants, all or none.
func (c *Coordinator) Add(who Caller, serial uint64, members []Member) error {
	t, err := c.lookUp(who, serial)
	if err != nil {
		return err
	}
	if t.Status != Open {
		return endedError(t)
	}
	if err := checkMembers(c.transactions[serial], members); err != nil {
		return err
	}
	c.add(c.transactions[serial], members)
	return nil
}

// End decides a transaction. It succeeds too if the same has been decided before.
func (c *Coordinator) End(who Caller, serial uint64, commit bool) error {
	switch t, err := c.lookUp(who, serial); {
	case err != nil:
		return err
	case t.Status == Open && commit && c.transactions[serial].onlyRepeats():
		c.decide(c.transactions[serial], false, ByClient, 0)
		return ErrDuplicate
	case t.Status == Open:
		c.decide(c.transactions[serial], commit, ByClient, 0)
	case t.Status.Commits() != commit:
		return endedError(t)
	}
	return nil
}

// Abort ends a transaction of either protocol for an administrator.
func (c *Coordinator) Abort(now time.Time, serial uint64) error {
	switch t, ok := c.Describe(serial); {
	case !ok:
		return ErrUnknown
	case t.Status == Open:
		c.abort(now, c.transactions[serial], ByAdmin)
	case t.Status.Commits():
		return ErrCommitted
	}
	return nil
}

func (c *Coordinator) lookUp(who Caller, serial uint64) (Transaction, error) {
	switch t, ok := c.Describe(serial); {
	case !ok || t.IsKafka():
		return t, ErrUnknown
	case !who.May(t.Owner):
		return t, ErrOtherRole
	default:
		return t, nil
	}
}

func endedError(t Transaction) error {
	switch {
	case t.Status.Commits():
		return ErrCommitted
	case t.Cause == ByTimeout:
		return fmt.Errorf("%w by its timeout", ErrAborted)
	case t.Cause == ByAdmin:
		return fmt.Errorf("%w by an administrator", ErrAborted)
	}
	return ErrAborted
}
