// Package topic is a topic that this broker owns: its life cycle, its producers, and the order in which their messages are
// stored. It also opens and removes its subscriptions, which run on executors of their own (package subscription).
//
//	broker: one batch per (loop turn, topic)
//	   │ Publish
//	═══▼══ the topic's executor ═══════════════════
//	order → deduplication → ManagedLedger.Add
//	completed ──▶ receipts, collected per Sink ──▶ Sink.Receipts
//
// Topic opens, configures and closes the topic (topic.go, configure.go, close.go). Everything else is the job of a part. A part
// owns its state, and sees only the topic's core (core.go) and the other parts that parts.go gives to it:
//
//	Producers           names, access modes, topic epochs        producer.go, producerset.go, access.go
//	publisher           messages in flight, receipts             publish.go, brokerentry.go, and package dedup
//	Termination         the end of publishing                    terminate.go
//	Transactions        read limit, markers                      txn*.go, and txn.Participant
//	Replication         what other clusters send and get         replication*.go
//	KafkaLog            offsets, idempotence, groups, fetchers   kafkalog.go, offsets*.go, readers.go
//	ShareGroups         the subscriptions of share groups        shares.go
//	Importer            records copied from a Kafka              imports.go
//	Subscriptions       subscribes, resets and skips by name     subscribe.go, admin*.go
//	subscriptionSet     opens and removes subscriptions          subscriptionset.go, subscriptionenv.go, fanout.go
//	MessageFinder       finds and reads stored messages          finder.go
//	BacklogMonitor      TTL, quotas, subscription expiry         backlogmonitor.go, expiry.go, quota.go
//	Trimmer             retention, truncation                    retention.go
//	CompactionTracker   when to compact, and the results         compaction.go
//	Offloader           when ledgers go to an object store       offload.go
//	Usage               whether clients use the topic            usage.go
//	StatsCollector      stats and internal stats                 stats.go
//	summarizer          what a closed topic leaves behind        summary.go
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
