package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/security/authz"
)

// Caller is who sends a request. It may use a group if it may consume every topic of the group, with the group as the
// subscription. A group whose members name no topic is for their role alone.
type Caller struct {
	Role string
	// MayConsume returns nil, an authz.ErrDenied, or another error if it cannot tell. It is nil for a caller that may do anything.
	MayConsume func(ctx context.Context, topic, groupID string) error
}

func (who Caller) check(ctx context.Context, groupID string, scope group.Scope) error {
	if who.MayConsume == nil {
		return nil
	}
	if slices.ContainsFunc(scope.Roles, func(role string) bool { return role != who.Role }) {
		return fmt.Errorf("%w: role %.200q may not use the group %.200q, which belongs to another", authz.ErrDenied, who.Role, groupID)
	}
	for _, topic := range scope.Topics {
		err := who.MayConsume(ctx, topic, groupID)
		if errors.Is(err, authz.ErrDenied) { // its text would tell what the group consumes
			return fmt.Errorf("%w: role %.200q may not consume every topic of the group %.200q", authz.ErrDenied, who.Role, groupID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func within(scope, allowed group.Scope) bool {
	subset := func(some, all []string) bool {
		return !slices.ContainsFunc(some, func(s string) bool {
			_, found := slices.BinarySearch(all, s)
			return !found
		})
	}
	return subset(scope.Topics, allowed.Topics) && subset(scope.Roles, allowed.Roles)
}

// onGroup is ask for a caller that may use the group. Checking may block, so it happens between two steps; the request runs in
// the first step that finds nothing in the group's scope that has not been checked.
func onGroup[T any](
	ctx context.Context, c *Coordinator, who Caller, id string, do func(*partition, time.Time, func(T)),
) (zero T, _ error) {
	p, err := c.logs.Partition(ctx, partitionOf(id))
	if err != nil {
		return zero, err
	}
	return onPartition(ctx, c, groupAt{p, id}, who, do)
}

// groupAt is a group's id with its loaded partition.
type groupAt struct {
	partition *partition
	id        string
}

func onPartition[T any](
	ctx context.Context, c *Coordinator, at groupAt, who Caller, do func(*partition, time.Time, func(T)),
) (zero T, _ error) {
	p, id := at.partition, at.id
	type outcome struct {
		value     T
		revision  uint64
		unchecked *group.Scope
	}
	var allowed group.Scope
	for {
		out, err := statelog.Ask(ctx, p, func(now time.Time, answer func(outcome)) {
			if scope := p.Machine.Scope(id); who.MayConsume != nil && !within(scope, allowed) {
				answer(outcome{unchecked: &scope})
				return
			}
			do(p, now, func(v T) { answer(outcome{value: v, revision: p.Machine.Revision(id)}) })
		})
		if err != nil {
			return zero, err
		}
		if out.unchecked == nil {
			return out.value, awaitPublished(ctx, p, out.revision)
		}
		switch err := who.check(ctx, id, *out.unchecked); {
		case err == nil:
			allowed = *out.unchecked
		case !errors.Is(err, authz.ErrDenied) || !c.forgetDeletedTopicsOf(ctx, p, id): // a topic's permissions go with it
			return zero, err
		}
	}
}

// atOnce is onGroup for a request that the groups answer in its own step.
func atOnce[T any](ctx context.Context, c *Coordinator, who Caller, id string, do func(*group.Groups, time.Time) T) (T, error) {
	return onGroup(ctx, c, who, id, func(p *partition, now time.Time, answer func(T)) { answer(do(p.Machine.Groups, now)) })
}
