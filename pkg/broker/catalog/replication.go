package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/messaging/policy"
)

// Outcomes of changes to the replication clusters.
var (
	ErrClusterNotAllowed = errors.New("messages may not be replicated to this cluster")
	ErrClusterInUse      = errors.New("Cluster not empty") // Pulsar's words
)

// checkReplication checks the clusters that a list has gained: each must be registered, and be allowed by the tenant and by the
// namespace. Only a superuser can do the first two, so a tenant's admin cannot send messages elsewhere on their own.
func (tn *Tenants) checkReplication(ctx context.Context, tenant string, before, now, allowed []string) error {
	added := slices.DeleteFunc(slices.Clone(now), func(c string) bool { return c == tn.clusters.name || slices.Contains(before, c) })
	if len(added) == 0 {
		return nil
	}
	known, err := tn.clusters.ListClusters(ctx)
	if err != nil {
		return err
	}
	info, err := tn.Tenant(ctx, tenant)
	if err != nil {
		return err
	}
	for _, c := range added {
		switch {
		case !slices.Contains(known, c):
			return fmt.Errorf("%w: %.100q is not among the registered clusters %q", ErrClusterNotAllowed, c, known)
		case !slices.Contains(info.AllowedClusters, c):
			return fmt.Errorf("%w: %q is not among the allowedClusters %q of the tenant %q", ErrClusterNotAllowed, c,
				info.AllowedClusters, tenant)
		case len(allowed) > 0 && !slices.Contains(allowed, c):
			return fmt.Errorf("%w: %q is not among the allowedClusters %q of the namespace", ErrClusterNotAllowed, c, allowed)
		}
	}
	return nil
}

// replicationOf returns the clusters that one level names, for this cluster or for all.
func replicationOf(p policy.Policies) []string {
	return slices.Concat(p.Replication, p.Globals().Replication)
}

// replicatesTo returns the key of a record of policies that names a cluster, or "".
func (w *policyWatch) replicatesTo(cluster string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, p := range w.mu.byKey {
		if p.exists && slices.Contains(replicationOf(p.Policies), cluster) {
			return key
		}
	}
	return ""
}
