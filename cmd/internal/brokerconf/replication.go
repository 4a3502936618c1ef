package brokerconf

import (
	"fmt"
	"strings"
	"time"

	"geminga/cmd/internal/settings"
)

// registerReplication has the settings of geo-replication.
func (c *Config) registerReplication(s *settings.Set) {
	t, r := &c.Options.Topic, &c.Options.Replication
	s.List(&c.Options.Authorization.Replicators, "replicatorRoles", "",
		"roles of other clusters' replicators; where one may produce, it may also create topics and move replicated subscriptions").
		Dynamic()
	s.Func("replicationStartAt", "latest",
		"where a topic's replication to a cluster begins: latest, or earliest to send what is stored already", func(v string) error {
			t.ReplicationFromEarliest = strings.EqualFold(v, "earliest")
			if !t.ReplicationFromEarliest && !strings.EqualFold(v, "latest") {
				return fmt.Errorf("%q is neither latest nor earliest", v)
			}
			return nil
		}).Dynamic()
	s.Func("dispatchThrottlingRatePerReplicatorInMsg", "0", "messages per second that each replicator reads; 0 or less: no limit",
		rate(&t.Subscriptions.DispatchRatePerReplicator.Messages)).In("messages per second").Dynamic()
	s.Func("dispatchThrottlingRatePerReplicatorInByte", "0", "the same in bytes",
		rate(&t.Subscriptions.DispatchRatePerReplicator.Bytes)).In("bytes per second").Dynamic()
	s.Int(&r.Connections, "replicationConnectionsPerBroker", 4, settings.Range{Min: 1, Max: 256},
		"connections to each broker of another cluster").In("connections")
	s.Int(&r.Window, "replicationProducerQueueSizeBytes", 32<<20, settings.Range{Min: 1 << 10, Max: 1 << 30},
		"what a replicator may have sent without a receipt; it keeps only the positions").In("bytes")
	s.Func("createTopicToRemoteClusterForReplication", "true",
		"create topics and partitions that another cluster lacks, by its admin API", settings.Inverted(&r.NoTopicCreation))
	s.Func("enableReplicatedSubscriptions", "true", "exchange the positions of replicated subscriptions with other clusters",
		settings.Inverted(&r.NoSubscriptions))
	s.Duration(&r.SnapshotInterval, "replicatedSubscriptionsSnapshotFrequencyMillis", 1000, time.Millisecond,
		"how often those positions are compared and sent")
	s.Duration(&r.SnapshotTimeout, "replicatedSubscriptionsSnapshotTimeoutSeconds", 30, time.Second,
		"how long a comparison waits for the other clusters")
}
