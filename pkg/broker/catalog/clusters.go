package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
)

// Outcomes of changes to clusters, in Pulsar's words.
var (
	ErrNoCluster       = errors.New("Cluster does not exist")
	ErrClusterExists   = errors.New("Cluster already exists")
	ErrUnknownClusters = errors.New("Clusters do not exist")
	ErrOwnCluster      = errors.New("Cluster not empty: these brokers belong to it")
)

// Cluster is the fields of Pulsar's ClusterData. They may hold credentials.
type Cluster map[string]any

// Clusters keeps the records of clusters.
type Clusters struct {
	meta *metastore.Store
	name string // of this cluster
	own  func() Cluster

	policies *policyWatch
}

// ListClusters returns the names of this cluster and of those that were registered, sorted.
func (cl *Clusters) ListClusters(ctx context.Context) ([]string, error) {
	items, err := cl.meta.List(ctx, metadata.ClustersPrefix)
	names := []string{cl.name}
	for _, item := range items {
		names = append(names, nameBelow(metadata.ClustersPrefix, item))
	}
	return sortedSet(names), err
}

// CheckClusters is ErrUnknownClusters unless all names are those of clusters.
func (cl *Clusters) CheckClusters(ctx context.Context, names []string) error {
	known, err := cl.ListClusters(ctx)
	for _, name := range names {
		if err == nil && !slices.Contains(known, name) {
			return fmt.Errorf("%w: %.100q is not among %q", ErrUnknownClusters, name, known)
		}
	}
	return err
}

// Cluster returns what is stored of a cluster. Until something is, this one has the addresses of this broker.
func (cl *Clusters) Cluster(ctx context.Context, name string) (Cluster, error) {
	c, _, err := cl.cluster(ctx, name)
	return c, err
}

func (cl *Clusters) cluster(ctx context.Context, name string) (c Cluster, version int64, _ error) {
	item, err := cl.meta.Get(ctx, metadata.ClusterDataKey(name))
	switch {
	case err != nil:
	case item.Version != 0:
		err = json.Unmarshal(item.Value, &c)
	case name == cl.name:
		c = cl.own()
		maps.DeleteFunc(c, func(_ string, url any) bool { return url == "" })
	default:
		err = ErrNoCluster
	}
	return c, item.Version, err
}

// CreateCluster registers another cluster.
func (cl *Clusters) CreateCluster(ctx context.Context, name string, c Cluster) error {
	if err := checkName("Cluster", name); err != nil || name == cl.name {
		return cmp.Or(err, ErrClusterExists)
	}
	return cl.meta.Put(ctx, metadata.ClusterDataKey(name), 0, c, ErrClusterExists)
}

// EditCluster changes what is stored of a cluster. edit may be called more than once.
func (cl *Clusters) EditCluster(ctx context.Context, name string, edit func(*Cluster)) error {
	return cl.meta.Retry(ctx, func(ctx context.Context) error {
		c, version, err := cl.cluster(ctx, name)
		if err != nil {
			return err
		}
		edit(&c)
		return cl.meta.Put(ctx, metadata.ClusterDataKey(name), version, c, metastore.ErrConflict)
	})
}

// DeleteCluster forgets another cluster.
func (cl *Clusters) DeleteCluster(ctx context.Context, name string) error {
	if _, err := cl.Cluster(ctx, name); err != nil || name == cl.name {
		return cmp.Or(err, ErrOwnCluster)
	}
	if key := cl.policies.replicatesTo(name); key != "" {
		return fmt.Errorf("%w: it is among the replication clusters of %s", ErrClusterInUse, key)
	}
	_, err := cl.meta.Commit(ctx, metadata.Txn{}.Then(metadata.Delete(metadata.ClusterDataKey(name))))
	return err
}
