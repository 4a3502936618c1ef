package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/group"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
)

// Authorizer is the catalog's.
type Authorizer interface {
	Authorizes() bool
	Decide(context.Context, auth.Identity, authz.Request) authz.Decision
	DecideByWatch(auth.Identity, authz.Request) authz.Decision
}

// Caller is who sends a request. ACLs decide whether it may use a group. Where they do not, the group's owner may, whatever topics
// the group has or had. The zero Caller may do anything, and claims no group.
type Caller struct {
	Identity   auth.Identity
	Authorizer Authorizer

	need    authz.Need // the zero value is authz.UseGroup
	byWatch bool       // its denials are not confirmed
	commits bool
}

func (who Caller) needing(need authz.Need) Caller {
	who.need = need
	return who
}

func (who Caller) committing() Caller {
	who.commits = true
	return who
}

func (who Caller) isChecked() bool { return who.Authorizer != nil && who.Authorizer.Authorizes() }

func (who Caller) decide(ctx context.Context, r authz.Request) authz.Decision {
	switch {
	case !who.isChecked():
		return authz.Decision{}
	case who.byWatch:
		return who.Authorizer.DecideByWatch(who.Identity, r)
	}
	return who.Authorizer.Decide(ctx, who.Identity, r)
}

func (who Caller) decideOn(ctx context.Context, groupID string) authz.Decision {
	if who.need == "" {
		return who.decide(ctx, authz.Request{Need: authz.UseGroup, Name: groupID})
	}
	return who.decide(ctx, authz.Request{Need: who.need, Name: groupID})
}

func (who Caller) ownsOrFindsFree(scope group.Scope) bool {
	return slices.Contains(scope.Owners, who.Identity.Client()) || len(scope.Owners)+len(scope.Topics) == 0
}

// checkOthers decides about a group that the caller does not own. Whoever may consume all its topics may look at it, and take it
// if nobody has. Beside an owner, only the admins of these topics may use it, and the roles that its name is reserved for there.
func (who Caller) checkOthers(ctx context.Context, groupID string, scope group.Scope) error {
	need, why := authz.Consume, "may not consume every topic of the group %.200q"
	if len(scope.Owners) > 0 && (who.need != authz.DescribeGroup || len(scope.Topics) == 0) {
		need, why = authz.ConsumeReserved, "has no ACL for the group %.200q, which belongs to another role"
	}
	err := who.onAll(ctx, need, groupID, scope.Topics)
	if errors.Is(err, authz.ErrDenied) || len(scope.Topics) == 0 { // the text of err would tell what the group consumes
		return fmt.Errorf("%w: role %.200q "+why, authz.ErrDenied, who.Identity.Client(), groupID)
	}
	return err
}

func (who Caller) onAll(ctx context.Context, need authz.Need, groupID string, topics []string) error {
	for _, topic := range topics {
		name, err := naming.ParseTopicName(topic)
		if err == nil {
			err = who.decide(ctx, authz.InGroup(need, name, groupID)).Err
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// claim follows a request, in its step. An admin who sets the offsets of a new group does so for somebody else, and only gets the
// group by joining it.
func (who Caller) claim(ctx context.Context, groups *group.Groups, groupID string) {
	if !who.isChecked() || who.need != "" {
		return
	}
	who.byWatch = true // a step must not block
	role := ""
	if who.commits {
		scope := groups.Scope(groupID)
		if len(scope.Owners) == 0 && who.onAll(ctx, authz.TenantAdmin, groupID, scope.Topics) != nil {
			role = who.Identity.Client()
		}
	}
	groups.Claim(groupID, role)
}

// onGroup is ask for a caller that may use the group. Checking may block, so it happens between two steps; the request runs in
// the first step that finds the group as it was checked.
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
	decision := who.decideOn(ctx, id)
	if decision.Err != nil {
		return zero, decision.Err
	}
	var allowed group.Scope
	for {
		out, err := statelog.Ask(ctx, p, func(now time.Time, answer func(outcome)) {
			if scope := p.Machine.Scope(id); decision.OnlyOwn && !who.ownsOrFindsFree(scope) && !scope.Equal(allowed) {
				answer(outcome{unchecked: &scope})
				return
			}
			do(p, now, func(v T) { answer(outcome{value: v, revision: p.Machine.Revision(id)}) })
			who.claim(ctx, p.Machine.Groups, id)
		})
		if err != nil {
			return zero, err
		}
		if out.unchecked == nil {
			return out.value, awaitPublished(ctx, p, out.revision)
		}
		switch err := who.checkOthers(ctx, id, *out.unchecked); {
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

// Check returns nil if the caller meets a need on a group as that is now.
func (c *Coordinator) Check(ctx context.Context, who Caller, need authz.Need, groupID string) error {
	_, err := atOnce(ctx, c, who.needing(need), groupID, func(*group.Groups, time.Time) bool { return true })
	return err
}

// sees reports whether a group is listed for the caller. As in Kafka, all are for one who may describe the cluster.
func (who Caller) sees(ctx context.Context, groupID string, scope group.Scope) bool {
	who.need, who.byWatch = authz.DescribeGroup, true
	d := who.decideOn(ctx, groupID)
	if d.Err == nil && (!d.OnlyOwn || who.ownsOrFindsFree(scope) || who.checkOthers(ctx, groupID, scope) == nil) {
		return true
	}
	return who.decide(ctx, authz.Request{Need: authz.DescribeCluster}).Err == nil
}
