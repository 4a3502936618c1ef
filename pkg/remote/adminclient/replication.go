package adminclient

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"geminga/pkg/messaging/naming"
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

// Move is what a Geminga notes of a partition that is moved to it. Its stats show it with the other cluster's replicator.
type Move struct {
	// Backlog is the position in the other cluster up to which no policy refuses an entry.
	Backlog Position `json:"backlog"`
	// Subscriptions lacks those that a client has created, until a Carry with Rewind has given them their position.
	Subscriptions map[string]*Passed `json:"subscriptions"`
}

// Passed is what a subscription has acknowledged without a consumer.
type Passed struct {
	Skipped []Range `json:"skipped"`
	// CarriedFrom is the position in the other cluster up to which its entries were acknowledged, and CarriedTo the last of those
	// here.
	CarriedFrom Position `json:"carriedFrom"`
	CarriedTo   Position `json:"carriedTo"`
}

func movePath(t naming.TopicName, cluster string) string {
	return TopicPath(t) + "/replicationSource/" + escape(cluster) + "/move"
}

// BeginMove makes a Geminga keep a Move for a partition, or changes its Backlog.
func (c *Client) BeginMove(ctx context.Context, t naming.TopicName, cluster string, backlog Position) (m Move, err error) {
	err = c.Do(ctx, http.MethodPut, movePath(t, cluster), backlog, &m)
	return m, err
}

// EndMove makes it forget that.
func (c *Client) EndMove(ctx context.Context, t naming.TopicName, cluster string) error {
	return c.Do(ctx, http.MethodDelete, movePath(t, cluster), nil, nil)
}
