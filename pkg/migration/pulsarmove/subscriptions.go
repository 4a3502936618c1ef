package pulsarmove

import (
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/remote/adminclient"
)

// copySubscriptions creates them at the start, and acknowledges what they have acknowledged on Pulsar and has arrived.
func (cp *copier) copySubscriptions(ctx context.Context, p *partition) error {
	if !p.name.IsPersistent() || !p.from.exists {
		return nil
	}
	failed := func(name string, err error) error {
		return cp.geminga.failed(fmt.Sprintf("subscription %q of %s", name, p.name), err)
	}
	for _, name := range p.from.durable() {
		if _, exists := p.to.Subscriptions[name]; exists {
			continue
		}
		err := cp.geminga.CreateSubscriptionAtStart(ctx, p.name, name, p.from.Subscriptions[name].Properties)
		if err := unless(http.StatusConflict, err); err != nil {
			return failed(name, err)
		}
	}
	if err := cp.beginMove(ctx, p); err != nil {
		return err
	}
	for _, name := range p.from.durable() {
		to, needed := p.carryOf(name)
		if !needed {
			continue
		}
		to.Cluster = cp.pulsar.name
		err := cp.retryOn(ctx, http.StatusServiceUnavailable, func() error {
			_, err := cp.geminga.AcknowledgeReplicated(ctx, p.name, name, to)
			return err
		})
		if err != nil {
			return failed(name, err)
		}
	}
	return nil
}

// beginMove tells Geminga of the move, unless its broker is too old for that. The comparison then finds no record.
func (cp *copier) beginMove(ctx context.Context, p *partition) error {
	if !p.needsBeginMove() {
		return nil
	}
	move, err := cp.geminga.BeginMove(ctx, p.name, cp.pulsar.name, p.from.internal.Last)
	if err == nil {
		p.to.replicator.Move = &move
	}
	return cp.geminga.failed(p.name, unlessNoRoute(err))
}

// needsBeginMove is true again while entries are behind that a policy on Geminga could refuse.
func (p *partition) needsBeginMove() bool {
	move := p.to.replicator.Move
	return move == nil || !p.caughtUp && move.Backlog.Before(p.from.internal.Last)
}

// carryOf returns the position that a subscription must get on Geminga, if it needs one.
func (p *partition) carryOf(subscription string) (_ adminclient.Carry, needed bool) {
	cursor, known := p.from.internal.Cursors[subscription]
	to, existed := p.to.Subscriptions[subscription]
	carry, passed := adminclient.Carry{Position: cursor.Acknowledged}, p.to.passed(subscription)
	switch {
	case !known:
		return carry, false
	case passed == nil: // a client may have created it, at the end
		carry.Rewind = p.to.replicator.Move != nil
	case len(to.Consumers) == 0: // somebody may have rewound it on Pulsar
		carry.Rewind = cursor.Acknowledged.Before(passed.CarriedFrom)
	}
	// Once the consumers have moved, what changes the position on Pulsar is not their work: somebody clears the backlog there.
	moved := len(to.Consumers) > 0 && len(p.from.Subscriptions[subscription].Consumers) == 0
	return carry, carry.Rewind || !moved && p.to.internal.Entries > 0 && (!existed || to.Backlog > 0)
}

// endMoves makes Geminga forget what it has recorded about the migration of partitions.
func (fi *finisher) endMoves(ctx context.Context, parts []*partition) error {
	noted := filter(parts, func(p *partition) bool { return p.to.replicator.Move != nil })
	return each(ctx, fi.activity, "Releasing partitions", noted, func(ctx context.Context, p *partition) error {
		return fi.geminga.failed(p.name, unlessNoRoute(fi.geminga.EndMove(ctx, p.name, fi.pulsar.name)))
	})
}
