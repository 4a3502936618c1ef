// Package replicator sends the messages of topics to other clusters, which may be Gemingas or Pulsars, and with them the
// positions of replicated subscriptions. What a topic does with the messages that come is in package topic, the rules in package
// replication.
//
//	Manager                 a client and an admin client for each cluster    manager.go, peer.go, remote.go
//	  topicReplicators      one topic's replicators                          topic.go
//	    subscriptionSync    snapshots and updates                            subscriptions.go
//	    replicator          a consumer here and a producer there             replicator.go, markers.go, idle.go
//	      session           one registration of that producer                session.go, connect.go, partitions.go, registry.go
//
// A topicReplicators runs on its topic's executor, and a replicator on that of its subscription. What waits for another cluster
// runs on goroutines, of which each cluster has its own limited number.
//
// # Promises
//
//   - An entry is acknowledged here only after its receipt, and entries are sent in order. After any error nothing more is sent
//     on that producer, and a new one starts at the first entry without a receipt (TestNothingPassesARefusedEntry).
//   - What a topic accepts fits into another Geminga's topic that has the same limits (sizes_test.go). The exception is a converted
//     Kafka batch that exceeds the brokers' maxMessageSize even when it is compressed.
//   - A replicator keeps no message. What it cannot send now it reads again, so a cluster that is down costs no memory, and a
//     slow one the buffers of its connections (TestSlowPeerCostsBoundedMemory).
//
// # Non-obvious
//
//   - A replicator reads also without a connection, up to the first entry that it has to send. So the entries of other clusters
//     never pile up in its backlog (TestEntriesOfOthersNeedNoConnection).
//   - A replicator that has nothing to send does not create its topic in the other cluster again, or two clusters could never
//     delete one (TestDeletedTopicStaysDeleted).
//   - A replicator is connected to a Pulsar only while it has something to send (TestAPulsarGetsNoIdleProducer).
package replicator
