package replicator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/certs"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// Options are the settings of replication.
type Options struct {
	Connections      int  // replicationConnectionsPerBroker
	Window           int  // replicationProducerQueueSizeBytes
	NoTopicCreation  bool // createTopicToRemoteClusterForReplication=false
	NoSubscriptions  bool // enableReplicatedSubscriptions=false
	SnapshotInterval time.Duration
	SnapshotTimeout  time.Duration

	// These are the broker's own, and apply to a cluster whose record names none.
	Credentials auth.Client
	TLSFiles    certs.Options

	// Dial replaces TCP, for tests.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Manager holds what the replicators of a broker share. Its methods may be called from any goroutine.
type Manager struct {
	opts    Options
	cluster string
	version string

	maxMessageSize int

	life    context.Context
	log     *slog.Logger
	catalog *catalog.Catalog

	mu     sync.Mutex
	peers  map[string]*peer
	warned time.Time // of snapshots
}

// Self describes this broker.
type Self struct {
	Cluster, Version string
	MaxMessageSize   int
}

// New returns a manager that is connected to nothing.
func New(o Options, self Self, log *slog.Logger, meta *metastore.Store, records *catalog.Catalog) *Manager {
	o.Connections, o.Window = cmp.Or(o.Connections, 4), cmp.Or(o.Window, 32<<20)
	o.SnapshotInterval, o.SnapshotTimeout = cmp.Or(o.SnapshotInterval, time.Second), cmp.Or(o.SnapshotTimeout, 30*time.Second)
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}
	}
	return &Manager{
		opts: o, cluster: self.Cluster, version: self.Version, maxMessageSize: self.MaxMessageSize,
		life: meta.Life.Context, log: log, catalog: records, peers: map[string]*peer{},
	}
}

// ClustersChanged takes changed records of clusters from a watch. The replicators to those connect again.
func (m *Manager) ClustersChanged(items []metadata.Item, _ bool) {
	for _, item := range items {
		name, _ := metadata.Unescape(strings.TrimPrefix(item.Key, metadata.ClustersPrefix))
		m.mu.Lock()
		p := m.peers[name]
		m.mu.Unlock()
		if p != nil {
			go p.disconnect()
		}
	}
}

// Close ends all connections. The broker's life must have ended.
func (m *Manager) Close() {
	m.mu.Lock()
	peers := m.peers
	m.peers = map[string]*peer{}
	m.mu.Unlock()
	for _, p := range peers {
		p.disconnect()
	}
}

func (m *Manager) peer(name string) *peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.peers[name] == nil {
		m.peers[name] = newPeer(m, name)
	}
	return m.peers[name]
}

func (m *Manager) warnOfSnapshots(topicName string) {
	m.mu.Lock()
	due := time.Since(m.warned) >= 10*warnEvery
	if due {
		m.warned = time.Now()
	}
	m.mu.Unlock()
	if due {
		m.log.Warn("replicated subscriptions are not kept in step: another cluster is far behind, or does not replicate the topic back",
			"topic", topicName)
	}
}

// copyTimeout keeps a cluster that is down from failing an administrator's request.
const copyTimeout = 5 * time.Second

// CopyPartitions gives a partitioned topic at least its partitions in the clusters that it is replicated to. It blocks.
func (m *Manager) CopyPartitions(ctx context.Context, name naming.TopicName) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	policies, err := m.catalog.EffectivePolicies(ctx, name)
	if err != nil || m.opts.NoTopicCreation || !slices.Contains(policies.Replication, m.cluster) {
		return err
	}
	failures := make([]error, len(policies.Replication))
	_ = jobs.Each(len(failures), func(i int) error {
		cluster := policies.Replication[i]
		if cluster == m.cluster {
			return nil
		}
		if err := m.peer(cluster).use(ctx, func(to *remote) error { return m.prepareTopic(ctx, to, name, true) }); err != nil {
			failures[i] = fmt.Errorf("the partitions are not yet in the cluster %s: %w", cluster, err)
		}
		return nil
	})
	return errors.Join(failures...)
}
