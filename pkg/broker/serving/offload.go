package serving

import (
	"cmp"
	"context"
	"errors"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/offload"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// offloadWhenDue looks at the open topics as often as retention does, until ctx ends.
func (ts *Registry) offloadWhenDue(ctx context.Context) {
	for ts.opts.Stores != nil && jobs.Receive(ctx, time.After(ts.opts.Ledger.RetentionCheckInterval)) {
		for _, lt := range ts.All(nil) {
			lt.Exec.PostFunc(func() { lt.offload(func(bool) {}) })
		}
	}
}

// offload begins the next step of offloading if one is due, and goes on until none is. done learns whether a step is under way.
// It runs on the topic's executor.
func (lt *Loaded) offload(done func(busy bool)) {
	ts := lt.topics
	if ts.opts.Stores == nil || ts.Serving(lt.FullName) != lt || !ts.MayDelete() {
		done(false)
		return
	}
	lt.Topic.Offload().NextStep(func(log *managedledger.ManagedLedger, step offload.Step) {
		if log != nil {
			ts.opts.Stores.Uploads.Run(func() {
				err := lt.offloadStep(log, step)
				lt.Exec.PostFunc(func() { lt.endOffloadStep(log, step, err) })
			})
		}
		done(lt.Topic.Offload().Busy())
	})
}

// offloadStep blocks.
func (lt *Loaded) offloadStep(log *managedledger.ManagedLedger, step offload.Step) error {
	stores, ctx, l := lt.topics.opts.Stores, lt.topics.life.Context, step.Ledger
	wanted := func() error {
		if lt.topics.Serving(lt.FullName) != lt {
			return ownership.ErrMoved
		}
		return nil
	}
	if err := cmp.Or(wanted(), stores.CheckBrokers()); err != nil {
		return err
	}
	if !l.Copied() {
		copied, err := stores.Offload(ctx, l, step.Store, wanted)
		if err != nil {
			return err
		}
		return lt.changeList(func(done func()) { log.SetCopy(copied, done) })
	}
	err := stores.CheckCopy(ctx, l)
	switch {
	case err == nil:
		return lt.changeList(func(done func()) { log.Release(l.ID, done) })
	case errors.Is(err, archive.ErrIncomplete), errors.Is(err, archive.ErrDamaged):
		l.Copy = ledgerlist.Copy{} // so that it is uploaded again
		return errors.Join(err, lt.changeList(func(done func()) { log.SetCopy(l, done) }))
	}
	return err
}

func (lt *Loaded) changeList(change func(done func())) error {
	return lt.step(func(done func(error)) { lt.Exec.PostFunc(func() { change(func() { done(nil) }) }) })
}

func (lt *Loaded) endOffloadStep(log *managedledger.ManagedLedger, step offload.Step, err error) {
	ts, id := lt.topics, step.Ledger.ID
	if ts.Serving(lt.FullName) != lt {
		return
	}
	if id < log.First().Ledger { // retention has taken it meanwhile
		err = nil
	}
	if err != nil {
		ts.opts.Stores.OffloadFailures.Add(1)
		ts.log.Warn("a ledger is not offloaded yet, and stays on the bookies", "topic", lt.FullName, "ledger", id, "reason", err)
	}
	lt.Topic.Offload().End(id, err, time.Now())
	lt.offload(func(busy bool) {
		if !busy {
			ts.endVisit(lt, func(error) {})
		}
	})
}

// Offload begins to upload the closed ledgers of a topic that come before one.
func (t *Topics) Offload(ctx context.Context, name naming.TopicName, before ledger.ID) error {
	return t.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		_, err := lt.topics.opts.Stores.Choose(lt.Policies().Offload.Place())
		if err == nil {
			err = lt.Topic.Offload().Request(before)
		}
		lt.offload(func(bool) { done(err) })
	})
}

// OffloadStatus returns how offloading has gone since the topic was opened.
func (t *Topics) OffloadStatus(ctx context.Context, name naming.TopicName) (offload.Status, error) {
	return onTopic(ctx, t.caller, name, func(lt *Loaded, done func(offload.Status, error)) {
		done(lt.Topic.Offload().Status(), nil)
	})
}
