// Package topic implements a Pulsar topic over a managed ledger: producers, deduplication, subscriptions, dispatchers and
// consumers.
//
//	broker: one batch per (loop turn, topic)                                 Sink.Deliver ──▶ broker ▲
//	   │ Publish                                                                                     │
//	═══▼══ the topic's executor ═══════════════════   ═══ each subscription's executor ══════════════╪══
//	order → deduplication → ManagedLedger.Add         Flow, Ack, Redeliver ─▶ readMoreEntries ─▶ dispatch
//	completed ──▶ receipts, collected per Sink                                   │                 ▲
//	   │                                                                    Cursor.Read ─ entries ─┘
//	   ▼ Sink.Receipts
//
// The parts, and where they are:
//
//	Topic                         life cycle, connecting clients      topic.go, close.go, producer.go, subscribe.go
//	  producerSet                 names, access modes, topic epochs   producerset.go, access.go
//	  publisher                   messages in flight, receipts        publish.go
//	  deduplicator                sequence ids and their snapshots    dedup*.go
//	  offsetTracker               Kafka's offsets and producers       offsets*.go, brokerentry.go
//	  kafkareaders.Set            Kafka's groups and fetchers         readers.go, stats_kafka.go
//	  txnTracker                  transactions, read limit, markers   txn.go, txn_publish.go, txn_participant.go, txn_stats.go
//	  BacklogMonitor              TTL, quotas, subscription expiry    backlogmonitor.go, expiry.go, quota.go
//	  MessageFinder               finds and reads stored messages     finder.go
//	  CompactionTracker           when to compact, and the results    compaction.go
//	  Replication                 what other clusters send and get    replication*.go
//	  SubscriptionAdmin           resets, skips, properties by name   admin*.go
//	  subscriptionSet             opens and removes subscriptions     subscriptionset.go, fanout.go
//	subscription                  consumers, acknowledgements, seeks  subscription.go, ack.go, seek.go, skip.go
//	  backlogTracker              size and age of the backlog         backlog.go
//	  txnAcks                     acknowledgements in transactions    txn_ack.go
//	  dispatcher                  reads entries and delivers them     dispatcher.go, read.go, dispatch.go
//	    activeConsumer            Exclusive and Failover              failover*.go
//	    roundRobin, chunkTracker  Shared                              roundrobin.go, chunks.go
//	    keyDispatcher             Key_Shared                          key*.go
//	    cursorReader              reads in flight, retries            reader.go
//	    redeliveryTracker         redelivery counts                   redelivery.go
//	    delayTracker              delayed delivery                    delayed.go
//	    unackedTracker            limits of unacknowledged messages   unacked*.go
//	    dispatchRateLimiter       dispatch rates                      dispatchrate.go
//
// A read ahead reads new entries at the cursor's read position. A replay reads given positions again.
//
// Promises:
//
//   - Each message gets one receipt, in its producer's order. A receipt without an error means that it is stored.
//   - While the topic is open, acknowledged messages are not redelivered, and all others are. Exclusive and Failover
//     subscriptions keep the log's order, Key_Shared the order within a key.
//   - On Key_Shared, only one consumer at a time has unacknowledged messages of a key, and a stuck key blocks no other.
//   - The chunks of a message go to one consumer, in order.
//   - On Shared and Key_Shared, a delayed message is never early, and does not hold back those that are due.
//   - A consumer gets no more messages than its permits, except to finish a batch, and within the allowance of Key_Shared.
//   - Dispatch rates of persistent topics and their subscriptions hold to ± 5 % in each second with a backlog.
//   - TTL, eviction and administrators skip messages without disconnecting consumers (skip.go). No message expires before
//     its TTL, even if publish times are out of order (expiryRun).
//   - A non-persistent topic stores nothing and promises only order (nonPersistentLog).
//   - Kafka's offsets are dense when they are given out, and never change. A subscription gets Kafka's batches converted.
//   - No subscription gets a message of an open or aborted transaction, a marker, or anything after the first message of an open
//     transaction. Nothing there is skipped, compacted or trimmed either. A transaction takes no message after its end.
//   - Closing or losing a topic closes its producers and consumers, never their connections.
//
// Methods of Topic and its parts run on the topic's executor, and those of Consumer on the subscription's; the two
// communicate by posted tasks. The package has no goroutines or locks.
//
// Non-obvious:
//
//   - A removed producer's messages in flight still complete, with receipts to its Sink.
//   - A duplicate of a message in flight becomes a Barrier, so its receipt waits for the original's and stays in order
//     (testdata/dedup).
//   - A read at the end of the log may wait for ever, so replay reads run beside it.
//   - Cursor.Read may complete inline; readMoreEntries loops to avoid recursion.
//   - Permits are granted minus delivered. Redelivery and blocking do not change them.
//   - Key_Shared works on 16-bit hashes. Each has a queue for order and a count that tells when it may move to another
//     consumer (keyDispatcher). Both are kept at all times, not only after a join or leave.
//   - While a Failover subscription switches consumers, entries read go to the replay set. It is cleared, and the cursor
//     rewound, only when the new consumer starts (testdata/failover).
//   - A subscription ends on its own executor first; see slot for the race with Subscribe.
package topic
