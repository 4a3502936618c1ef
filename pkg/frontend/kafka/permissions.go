package kafka

import (
	"context"
	"fmt"

	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
)

// authorize returns nil if the client's role has a permission. It may block.
func (c *client) authorize(ctx context.Context, r authz.Request) error { return c.decide(ctx, r).Err }

func (c *client) decide(ctx context.Context, r authz.Request) authz.Decision {
	return c.front.core.Catalog.Authorizer.Decide(ctx, c.identity, r)
}

// may is authorize for the many items of a list. It does not block, and may lag behind a grant by a moment.
func (c *client) may(r authz.Request) bool {
	return c.front.core.Catalog.Authorizer.AuthorizeByWatch(c.identity, r) == nil
}

// onCluster is authorize for a need on the cluster. adminResult has the code of its error.
func (c *client) onCluster(ctx context.Context, need authz.Need) error {
	err := c.authorize(ctx, authz.Request{Need: need})
	if isDenial(err) {
		return fmt.Errorf("%w: %w", errNotForCluster, err)
	}
	return err
}

// aboutGroup marks a denial as one for a group, which has a code of its own.
func aboutGroup(err error) error {
	if isDenial(err) {
		return fmt.Errorf("%w: %w", errNotForGroup, err)
	}
	return err
}

// asSuperuser returns nil if the client is one.
func (c *client) asSuperuser(ctx context.Context) error { return c.onCluster(ctx, authz.Superuser) }

// authorizedOperations returns a bit for each operation that the client may do on what a request names.
func (c *client) authorizedOperations(ctx context.Context, t acl.ResourceType, on authz.Request) (bits int32) {
	on.OwnACLsOnly = true
	for _, op := range t.Operations() {
		on.Need = authz.NeedOf(t, op)
		d := c.front.core.Catalog.Authorizer.DecideByWatch(c.identity, on)
		if d.Err == nil && (!d.OnlyOwn || c.front.groups.Check(ctx, c.groupCaller(), on.Need, on.Name) == nil) {
			bits |= 1 << op
		}
	}
	return bits
}

// clusterOperations are told only to a client that may describe the cluster, as in Kafka.
func (c *client) clusterOperations(ctx context.Context) int32 {
	if !c.may(authz.Request{Need: authz.DescribeCluster}) {
		return 0
	}
	return c.authorizedOperations(ctx, acl.Cluster, authz.Request{})
}
