package pulsarmove

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/topics/entrycopy"
)

// Pulsar's replicators send a topic's log, and not the older entries that only its compacted ledger has kept: here "the keys".
// The job sends those itself, before the link exists, so no key's newer value can arrive before an older one.
//
// Meanwhile the subscription holdName keeps the start of Pulsar's log where it is, so that the replicator begins where the keys
// end. It gets the property keysSent once Geminga has them all, and is deleted when the replicator holds the log.
const (
	holdName = "geminga-migration"
	keysSent = "keysSent"
)

// keyCopier copies and checks the keys of compacted topics.
type keyCopier struct {
	*env
	linker   *linker
	surveyor *surveyor

	hasKeys sync.Map // by name, the compacted partitions of which Geminga is known to lack nothing
}

// hasCompaction is true from the start of a topic's first compaction on.
func (v *view) hasCompaction() bool {
	_, begun := v.internal.Cursors[naming.CompactionSubscription]
	return begun || v.compacted()
}

// compactOnGeminga must come before the end of unlimited retention. Until then the keys are ordinary messages there, which go as
// soon as the subscriptions have passed them.
func (kc *keyCopier) compactOnGeminga(ctx context.Context, namespaces []*namespace) error {
	parts := filter(partitionsOf(namespaces...), func(p *partition) bool {
		return p.from.hasCompaction() && p.to.internal.Entries > 0
	})
	return each(ctx, kc.activity, "Compacting topics", parts, func(ctx context.Context, p *partition) error {
		return kc.geminga.failed("the compaction of "+p.name.String(), kc.compact(ctx, p.name))
	})
}

func (kc *keyCopier) compact(ctx context.Context, name naming.TopicName) error {
	for start := true; ; {
		if start {
			if err := unless(http.StatusConflict, kc.geminga.Compact(ctx, name)); err != nil {
				return err
			}
		}
		c, err := kc.geminga.Compaction(ctx, name)
		if err != nil || c.Status == "SUCCESS" {
			return err
		}
		if c.Status == "ERROR" {
			return errors.New(c.LastError)
		}
		start = c.Status != "RUNNING" // the topic has moved
		if err := kc.pause(ctx); err != nil {
			return err
		}
	}
}

// linkWithKeys is link for a namespace whose topics and subscriptions are on Geminga.
func (kc *keyCopier) linkWithKeys(ctx context.Context, ns *namespace) error {
	parts := filter(partitionsOf(ns), func(p *partition) bool { return p.from.hasCompaction() || p.from.hold != nil })
	if err := kc.surveyor.refresh(ctx, parts); err != nil {
		return err
	}
	if err := each(ctx, kc.activity, "Copying compacted keys", parts, kc.copyKeys); err != nil {
		return err
	}
	kc.activity.Begin("Linking "+ns.String(), 0)
	if err := kc.linker.link(ctx, ns); err != nil {
		return err
	}
	if err := kc.surveyor.awaitAll(ctx, slices.Clone(parts), func(p *partition) (string, *flow) {
		if p.from.hold != nil && !p.from.linked {
			return "Pulsar has no replicator to Geminga.", nil
		}
		return "", nil
	}); err != nil {
		return err
	}
	return kc.dropHolds(ctx, slices.DeleteFunc(parts, func(p *partition) bool { return p.from.keysPending() }))
}

// keysPending reports that the copy of the keys has begun, and not ended.
func (v *view) keysPending() bool { return v.hold != nil && v.hold.Properties[keysSent] == "" }

func (kc *keyCopier) dropHolds(ctx context.Context, parts []*partition) error {
	held := slices.DeleteFunc(slices.Clone(parts), func(p *partition) bool { return p.from.hold == nil })
	return each(ctx, kc.activity, "Releasing compacted topics", held, func(ctx context.Context, p *partition) error {
		return kc.pulsar.failed(p.name, unless(http.StatusNotFound, kc.pulsar.DeleteSubscription(ctx, p.name, holdName, false)))
	})
}

// copyKeys leaves a partition alone whose log is being sent already. checkKeys finds what that one lacks.
func (kc *keyCopier) copyKeys(ctx context.Context, p *partition) error {
	if p.from.linked || !p.from.exists {
		return nil
	}
	if err := unless(http.StatusConflict, kc.pulsar.CreateSubscriptionAtStart(ctx, p.name, holdName, nil)); err != nil {
		return kc.pulsar.failed(p.name, err)
	}
	switch err := kc.sendKeys(ctx, p); {
	case err == nil:
		return kc.pulsar.setSubscriptionProperties(ctx, p.name, holdName, map[string]string{keysSent: "true"})
	case kc.opts.AcceptGaps && ctx.Err() == nil:
		return nil
	default:
		return fmt.Errorf("%w of %s: %w", ErrKeys, p.name, err)
	}
}

// checkKeys finds the compacted partitions of which Geminga lacks keys. It goes by the messages, so it also judges a topic that
// was compacted or linked at a moment when no run was looking.
func (kc *keyCopier) checkKeys(ctx context.Context, s *survey) error {
	parts := slices.DeleteFunc(partitionsOf(s.namespaces...), func(p *partition) bool {
		_, known := kc.hasKeys.Load(p.name)
		return !p.from.linked || known || !p.from.compacted() && !p.from.keysPending()
	})
	var unreachable atomic.Pointer[error] // so that a thousand partitions do not each wait for it
	return each(ctx, kc.activity, "Checking compacted keys", parts, func(ctx context.Context, p *partition) error {
		if failed := unreachable.Load(); failed != nil {
			p.lacksKeys = *failed
			return nil
		}
		p.lacksKeys = kc.compareKeys(ctx, p)
		if isUnreachable(p.lacksKeys) {
			unreachable.Store(&p.lacksKeys)
		} else if isRefusedByPolicy(p.lacksKeys) { // Verify gets past that
			p.lacksKeys = nil
		}
		return ctx.Err()
	})
}

var errLacksKeys = errors.New("keys are missing")

// compareKeys relies on the order in which entries arrive: if Geminga has the oldest of the compacted view, it gets all later
// ones.
func (kc *keyCopier) compareKeys(ctx context.Context, p *partition) error {
	if p.from.keysPending() {
		return errLacksKeys
	}
	oldest, exists, err := kc.oldestCompacted(ctx, p)
	if err != nil || !exists || !p.from.hasSent(oldest) {
		return err
	}
	first, exists, err := kc.firstArrived(ctx, p)
	if err != nil {
		return err
	}
	if !exists || oldest.Before(first) {
		return errLacksKeys
	}
	kc.hasKeys.Store(p.name, true)
	return nil
}

func positionOf(p client.Position) adminclient.Position {
	return adminclient.Position{Ledger: p.Ledger, Entry: p.Entry}
}

// isOwn reports that an entry on Pulsar was published on Geminga.
func (kc *keyCopier) isOwn(e *client.Entry) bool {
	return e.Metadata.Replicated && string(entrycopy.SourceOf(e.Section.Metadata).Cluster) == kc.geminga.name
}

// oldestCompacted returns the position of the first entry in Pulsar's compacted view that Geminga must get.
func (kc *keyCopier) oldestCompacted(ctx context.Context, p *partition) (at adminclient.Position, exists bool, _ error) {
	err := kc.pulsar.read(ctx, reading{p.name, true, p.from.internal.Compacted.Entries, func(e *client.Entry) (bool, error) {
		at, exists = positionOf(e.Position), !kc.isOwn(e)
		return !exists, nil
	}})
	return at, exists, err
}

// firstArrived returns the position on Pulsar of the first entry that Geminga has got from there.
func (kc *keyCopier) firstArrived(ctx context.Context, p *partition) (at adminclient.Position, exists bool, _ error) {
	err := kc.geminga.read(ctx, reading{p.name, false, p.to.internal.Entries, func(e *client.Entry) (bool, error) {
		origin := entrycopy.SourceOf(e.Section.Metadata)
		at = adminclient.Position{Ledger: origin.Ledger, Entry: origin.Entry}
		exists = origin.HasPosition && string(origin.Cluster) == kc.pulsar.name
		return !exists, nil
	}})
	return at, exists, err
}

// sendKeys sends the entries of the compacted view that lie before the log, which must be held.
func (kc *keyCopier) sendKeys(ctx context.Context, p *partition) error {
	stats, err := kc.pulsar.InternalStats(ctx, p.name)
	if err != nil {
		return kc.pulsar.failed(p.name, err)
	}
	first, begun, err := kc.firstArrived(ctx, p)
	if err != nil {
		return err
	}
	s := &sender{env: kc.env, name: p.name, schemas: map[int64][]byte{}, changed: make(chan struct{}, 1), ended: make(chan error, 1)}
	defer s.close()
	err = kc.pulsar.read(ctx, reading{p.name, true, stats.Compacted.Entries, func(e *client.Entry) (bool, error) {
		switch {
		case len(stats.Ledgers) > 0 && e.Position.Ledger >= stats.Ledgers[0].ID:
			return false, nil
		case kc.isOwn(e):
			return true, nil
		case begun && positionOf(e.Position).Before(first):
			return false, errors.New("newer messages are on Geminga already")
		}
		return true, s.send(ctx, e)
	}})
	if err != nil {
		return err
	}
	return s.await(ctx, func() bool { return s.unconfirmed.Load() == 0 })
}
