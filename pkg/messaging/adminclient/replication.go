package adminclient

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
)

// ClusterData is Pulsar's record of a cluster, with the fields that it has.
type ClusterData map[string]any

func clusterPath(name string) string { return root + "/clusters/" + escape(name) }

// Cluster returns a cluster's record, with its credentials.
func (c *Client) Cluster(ctx context.Context, name string) (ClusterData, error) {
	return get[ClusterData](ctx, c, clusterPath(name))
}

// CreateCluster fails if the cluster is registered.
func (c *Client) CreateCluster(ctx context.Context, name string, data ClusterData) error {
	return c.Do(ctx, http.MethodPut, clusterPath(name), data, nil)
}

// UpdateCluster replaces its record.
func (c *Client) UpdateCluster(ctx context.Context, name string, data ClusterData) error {
	return c.Do(ctx, http.MethodPost, clusterPath(name), data, nil)
}

// DeleteCluster fails while something is replicated to it.
func (c *Client) DeleteCluster(ctx context.Context, name string) error {
	return c.Do(ctx, http.MethodDelete, clusterPath(name), nil, nil)
}

// ReplicationClusters returns those in force for a namespace or a topic.
func (c *Client) ReplicationClusters(ctx context.Context, s Scope) ([]string, error) {
	return get[[]string](ctx, c, s.Path()+"/replication?applied=true")
}

// SetReplicationClusters replaces them. A Pulsar that is not among them deletes its topics.
func (c *Client) SetReplicationClusters(ctx context.Context, s Scope, clusters []string) error {
	return c.Do(ctx, http.MethodPost, s.Path()+"/replication", clusters, nil)
}

// ReplicationSummary is the traffic with another cluster: of one topic, or of all.
type ReplicationSummary struct {
	Cluster      string  `json:"cluster"`
	Topic        string  `json:"topic,omitempty"`
	Topics       int     `json:"topics,omitempty"`
	MsgRateIn    float64 `json:"msgRateIn"`
	MsgRateOut   float64 `json:"msgRateOut"`
	Backlog      int64   `json:"backlog"`
	BacklogBytes int64   `json:"backlogBytes"`
	DelaySeconds int64   `json:"delaySeconds"`
	State        string  `json:"state"`
	Why          string  `json:"why"`
	Advice       string  `json:"advice"`
}

// Replication is all other clusters, and a page of the topics' replicators, the worst first.
type Replication struct {
	Clusters    []ReplicationSummary `json:"clusters"`
	Replicators []ReplicationSummary `json:"replicators"`
	Total       int                  `json:"total"`
	Warnings    []string             `json:"warnings"`
}

// Replication asks a Geminga for it.
func (c *Client) Replication(ctx context.Context, f Filter) (Replication, error) {
	return get[Replication](ctx, c, fmt.Sprint(ownRoot, "/replication", f.query(), "&limit=", cmp.Or(f.Limit, maxPage)))
}
