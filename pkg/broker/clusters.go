package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/metadata"
)

// Outcomes of changes to clusters, in Pulsar's words.
var (
	ErrNoCluster       = errors.New("Cluster does not exist")
	ErrClusterExists   = errors.New("Cluster already exists")
	ErrUnknownClusters = errors.New("Clusters do not exist")
	ErrOwnCluster      = errors.New("Cluster not empty: these brokers belong to it")
)

// Cluster is the fields of Pulsar's ClusterData. They are kept for administrators; no broker connects to another cluster.
type Cluster map[string]any

// Clusters returns the names of this cluster and of those that were registered, sorted.
func (d Directory) Clusters(ctx context.Context) ([]string, error) {
	items, err := d.items(ctx, metadata.ClustersPrefix)
	names := []string{d.ClusterName()}
	for _, item := range items {
		names = append(names, nameBelow(metadata.ClustersPrefix, item))
	}
	return sortedSet(names), err
}

// CheckClusters is ErrUnknownClusters unless all names are those of clusters.
func (d Directory) CheckClusters(ctx context.Context, names []string) error {
	known, err := d.Clusters(ctx)
	for _, name := range names {
		if err == nil && !slices.Contains(known, name) {
			return fmt.Errorf("%w: %.100q is not among %q", ErrUnknownClusters, name, known)
		}
	}
	return err
}

// Cluster returns what is stored of a cluster. Until something is, this one has the addresses of this broker.
func (d Directory) Cluster(ctx context.Context, name string) (Cluster, error) {
	c, _, err := d.cluster(ctx, name)
	return c, err
}

func (d Directory) cluster(ctx context.Context, name string) (c Cluster, version int64, _ error) {
	item, err := d.get(ctx, metadata.ClusterDataKey(name))
	switch {
	case err != nil:
	case item.Version != 0:
		err = json.Unmarshal(item.Value, &c)
	case name == d.ClusterName():
		web, service := d.server.web(), d.server.service()
		c = Cluster{"serviceUrl": web.Plain, "serviceUrlTls": web.TLS, "brokerServiceUrl": service.Plain, "brokerServiceUrlTls": service.TLS}
		maps.DeleteFunc(c, func(_ string, url any) bool { return url == "" })
	default:
		err = ErrNoCluster
	}
	return c, item.Version, err
}

// CreateCluster registers another cluster.
func (d Directory) CreateCluster(ctx context.Context, name string, c Cluster) error {
	if err := checkName("Cluster", name); err != nil || name == d.ClusterName() {
		return cmp.Or(err, ErrClusterExists)
	}
	return d.put(ctx, metadata.ClusterDataKey(name), 0, c, ErrClusterExists)
}

// EditCluster changes what is stored of a cluster. edit may be called more than once.
func (d Directory) EditCluster(ctx context.Context, name string, edit func(*Cluster)) error {
	return d.server.retry(ctx, func(ctx context.Context) error {
		c, version, err := d.cluster(ctx, name)
		if err != nil {
			return err
		}
		edit(&c)
		return d.put(ctx, metadata.ClusterDataKey(name), version, c, errConflict)
	})
}

// DeleteCluster forgets another cluster.
func (d Directory) DeleteCluster(ctx context.Context, name string) error {
	if _, err := d.Cluster(ctx, name); err != nil || name == d.ClusterName() {
		return cmp.Or(err, ErrOwnCluster)
	}
	_, err := d.commit(ctx, metadata.Txn{}.Then(metadata.Delete(metadata.ClusterDataKey(name))))
	return err
}
