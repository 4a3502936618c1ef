// Package topic is a topic that this broker owns: its life cycle, its producers, and the order in which their messages are
// stored. It also opens and removes its subscriptions, which run on executors of their own (package subscription).
//
//	broker: one batch per (loop turn, topic)
//	   │ Publish
//	═══▼══ the topic's executor ═══════════════════
//	order → deduplication → ManagedLedger.Add
//	completed ──▶ receipts, collected per Sink ──▶ Sink.Receipts
//
// The parts, and where they are:
//
//	Topic                 life cycle, connecting clients      topic.go, close.go, producer.go, subscribe.go
//	  producerSet         names, access modes, topic epochs   producerset.go, access.go
//	  publisher           messages in flight, receipts        publish.go, and package dedup
//	  offsetTracker       Kafka's offsets and producers       offsets*.go, brokerentry.go
//	  kafkareaders.Set    Kafka's groups and fetchers         readers.go
//	                      the subscriptions of share groups   shares.go
//	  txnTracker          transactions, read limit, markers   txn*.go, and package participant
//	  BacklogMonitor      TTL, quotas, subscription expiry    backlogmonitor.go, expiry.go, quota.go
//	  MessageFinder       finds and reads stored messages     finder.go
//	  CompactionTracker   when to compact, and the results    compaction.go
//	  Replication         what other clusters send and get    replication*.go
//	  SubscriptionAdmin   resets, skips, properties by name   admin*.go
//	  subscriptionSet     opens and removes subscriptions     subscriptionset.go, subscriptionenv.go, fanout.go
//
// Promises:
//
//   - Each message gets one receipt, in its producer's order. A receipt without an error means that it is stored.
//   - No message expires before its TTL, even if publish times are out of order.
//   - A non-persistent topic stores nothing and promises only order (nonPersistentLog).
//   - Kafka's offsets are dense when they are given out, and never change. Imported records keep theirs (imports.go).
//   - Nothing from the first message of an open transaction on is read, compacted or trimmed. A transaction takes no message
//     after its end.
//   - Closing or losing a topic closes its producers and consumers, never their connections.
//
// The methods of Topic and its parts run on the topic's executor. The package has no goroutines or locks.
//
// # Non-obvious
//
//   - A removed producer's messages in flight still complete, with receipts to its Sink.
//   - A duplicate of a message in flight becomes a Barrier, so its receipt waits for the original's and stays in order
//     (testdata/dedup).
//   - A subscription ends on its own executor first; see slot for the race with Subscribe.
package topic
