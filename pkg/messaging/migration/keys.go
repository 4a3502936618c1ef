package migration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"geminga/pkg/messaging/adminclient"
	"geminga/pkg/messaging/naming"
)

// Pulsar's replicators send a topic's log, and not the older entries that only its compacted ledger has kept: here "the keys".
// The job sends those itself, before the link exists, so no key's newer value can arrive before an older one.
//
// Meanwhile the subscription holdName keeps the start of Pulsar's log where it is, so that the replicator begins where the keys end.
// It gets the property keysSent once Geminga has them all, and is deleted when the replicator holds the log.
const (
	holdName = "geminga-migration"
	keysSent = "keysSent"
)

func (v *view) compacted() bool { return v.internal.Compacted.Entries > 0 }

// linkWithKeys is link for a namespace whose topics and subscriptions are on Geminga.
func (j *Job) linkWithKeys(ctx context.Context, ns *namespace) error {
	parts := slices.DeleteFunc(partitionsOf(ns), func(p *partition) bool {
		_, begun := p.from.internal.Cursors[naming.CompactionSubscription]
		return !begun && !p.from.compacted() && p.from.hold == nil
	})
	if err := j.lookAt(ctx, parts); err != nil {
		return err
	}
	if err := each(ctx, j, "Copying compacted keys", parts, j.copyKeys); err != nil {
		return err
	}
	j.step.Store(&step{what: "Linking " + ns.String()})
	if err := j.link(ctx, ns); err != nil {
		return err
	}
	if err := j.awaitAll(ctx, slices.Clone(parts), func(p *partition) string {
		if _, linked := p.from.replicator(j.geminga); p.from.hold != nil && !linked {
			return "Pulsar has no replicator to Geminga for"
		}
		return ""
	}); err != nil {
		return err
	}
	return j.dropHolds(ctx, slices.DeleteFunc(parts, func(p *partition) bool { return p.from.keysPending() }))
}

// keysPending reports that the copy of the keys has begun, and not ended.
func (v *view) keysPending() bool { return v.hold != nil && v.hold.Properties[keysSent] == "" }

func (j *Job) dropHolds(ctx context.Context, parts []*partition) error {
	held := slices.DeleteFunc(slices.Clone(parts), func(p *partition) bool { return p.from.hold == nil })
	return each(ctx, j, "Releasing compacted topics", held, func(ctx context.Context, p *partition) error {
		return j.pulsar.failed(p.name, unless(http.StatusNotFound, j.pulsar.DeleteSubscription(ctx, p.name, holdName, false)))
	})
}

// copyKeys leaves a partition alone whose log is being sent already. checkKeys finds what that one lacks.
func (j *Job) copyKeys(ctx context.Context, p *partition) error {
	if _, linked := p.from.replicator(j.geminga); linked || !p.from.exists {
		return nil
	}
	if err := unless(http.StatusConflict, j.pulsar.CreateSubscriptionAtStart(ctx, p.name, holdName, nil)); err != nil {
		return j.pulsar.failed(p.name, err)
	}
	switch err := j.sendKeys(ctx, p); {
	case err == nil:
		return j.pulsar.send(ctx, http.MethodPut, adminclient.TopicPath(p.name)+"/subscription/"+holdName+"/properties", map[string]string{keysSent: "true"})
	case j.opts.AcceptGaps && ctx.Err() == nil:
		return nil
	default:
		return fmt.Errorf("%w of %s: %w", ErrKeys, p.name, err)
	}
}

// checkKeys finds the compacted partitions of which Geminga lacks keys. It goes by the messages, so it also judges a topic that was
// compacted or linked at a moment when no run was looking.
func (j *Job) checkKeys(ctx context.Context, s *survey) error {
	parts := slices.DeleteFunc(partitionsOf(s.namespaces...), func(p *partition) bool {
		_, linked := p.from.replicator(j.geminga)
		_, known := j.hasKeys.Load(p.name)
		return !linked || known || !p.from.compacted() && !p.from.keysPending()
	})
	var unreachable atomic.Pointer[error] // so that a thousand partitions do not each wait for it
	return each(ctx, j, "Checking compacted keys", parts, func(ctx context.Context, p *partition) error {
		if failed := unreachable.Load(); failed != nil {
			p.lacksKeys = *failed
		} else if p.lacksKeys = j.compareKeys(ctx, p); isUnreachable(p.lacksKeys) {
			unreachable.Store(&p.lacksKeys)
		}
		return ctx.Err()
	})
}

var errLacksKeys = errors.New("keys are missing")

// compareKeys relies on the order in which entries arrive: if Geminga has the oldest of the compacted view, it gets all later ones.
func (j *Job) compareKeys(ctx context.Context, p *partition) error {
	if p.from.keysPending() {
		return errLacksKeys
	}
	oldest, exists, err := j.oldestCompacted(ctx, p)
	if err != nil || !exists || !p.from.hasPassed(j.geminga, oldest) {
		return err
	}
	first, exists, err := j.firstArrived(ctx, p)
	if err != nil {
		return err
	}
	if !exists || oldest.Before(first) {
		return errLacksKeys
	}
	j.hasKeys.Store(p.name, true)
	return nil
}

func (p *partition) reportKeys(found *Findings) {
	switch subject := p.topic.Name.String(); {
	case errors.Is(p.lacksKeys, errLacksKeys):
		found.add(Gap, "Geminga lacks keys that only compaction has kept on Pulsar, and they cannot be put before the newer messages. "+
			"Publish their values again; or cancel the move, delete the topic on Geminga, and copy again.", subject)
	case p.lacksKeys != nil:
		found.add(Gap, "It is not known whether Geminga has the keys that only compaction has kept: "+p.lacksKeys.Error()+".", subject)
	}
}
