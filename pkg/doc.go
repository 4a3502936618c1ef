// Package pkg is the map of Geminga: the path of a message, the packages on it, and four journeys through the code.
// It holds no code; layout_test.go beside this file makes the map binding. docs/internals/architecture.md gives the reasons.
//
//	 producer                                                                consumer
//	    │ SEND frame                                                             ▲ MESSAGE frame
//	    ▼                                                                        │
//	┌────────────────────────────────── brokerd ─────────────────────────────────┴─────────┐
//	│ eventloop      I/O loops; a connection lives on one; reads into counted root buffers  │
//	│ protocol       frame ⇄ command, payloads are never copied                             │
//	│ pulsar         the front end: one file per command                                    │
//	│ ingress        limits and throttles    serving  admits clients, applies policies      │
//	│    │ one batch per (loop turn, topic)                        one batch per loop ▲     │
//	│ ═══▼═══════ executor: the topic's serial executor ══════   ═══ the subscription's ═══ │
//	│ topic          producers, dedup, order            subscription  dispatcher → consumer │
//	│ managedledger  one endless log out of many ledgers         cursor              ▲      │
//	│    │ Append(batch)             entry cache ──────────────── read ──────────────┘      │
//	│ bookieclient   one ordered gRPC stream per ledger group                               │
//	└────┼──────────────────────────────────────────────────────────────▲──────────────────┘
//	     │ rpc/bookie.proto                                              │ results, in order
//	┌────▼────────────────────────────── bookied ────────────────────────┴─────────────────┐
//	│ bookie         proposer: many appends → one Raft proposal → hashicorp/raft             │
//	│    │ StoreLogs on leader and followers           │ committed                          │
//	│ journal        all groups, one file, one sync    ledger.Machine.Apply (pure)          │
//	│ vfs            the files of a disk                                                    │
//	└──────────────────────────────────────────────────────────────────────────────────────┘
//
// The folders, from the highest to the lowest. A package imports only its own folder and those below it.
//
//	model         for tests only: what each reader must get, which cmd/internal/simulation checks on a cluster under faults
//	testkit       for tests only: brokers and bookies in memory, a disk that crashes, a network with cuts, collectors, virtual time
//	cli           the commands of geminga, which link nothing of brokers or bookies
//	migration     the moves from a running Pulsar or Kafka
//	frontend      the client protocols, which do not know each other: pulsar, kafka, and on HTTP admin, console, websocket,
//	              restproducer and schemaregistry
//	broker        the core that the front ends share: catalog, ownership, open topics, coordinators; see broker/doc.go
//	topics        one open topic and its subscriptions: publishing, deduplication, dispatch, share groups, compaction, the rules of
//	              geo-replication, and the segment graph of scalable topics
//	backups       object stores and what goes into them: offloaded ledgers, backups and restores
//	schemas       Pulsar's schemas (schema), Confluent's registry (subjects), the bridge between them, and parsers and codecs
//	transactions  the state machines of transactions: of a coordinator, of a topic and of a subscription
//	kafkalog      a topic as Kafka clients see it: record batches, offsets, idempotent producers and consumer positions
//	keyspace      the table of all that is stored in the metadata, from which backups, restores and deletions work
//	log           the managed ledger, which chains ledgers into a topic's log; its cursors, caches and stored list of ledgers
//	remote        our clients of Pulsar's binary protocol and of the admin REST API
//	storage       bookies, their journal and their client; the state machines of ledgers and metadata
//	security      authentication, authorization, quotas and TLS
//	messaging     value types without I/O: names, policies, stored entries, Pulsar's frames and errors
//	observe       health checks, metrics, traces, the audit trail, and their export
//	sys           I/O loops, executors, gossip, buffers and other tools that know nothing of messages
//
// Three rules give the shape. Down the path only: an upper package may import a lower one, never the reverse; the way
// back is a callback or a small interface that the upper package owns. Meaning in the middle, I/O at both ends: ledger
// and metadata are pure state machines. One owner: every piece of mutable state belongs to one serial executor or one
// goroutine; locks exist only at the leaves.
//
// # Four journeys
//
// Each step is package/file.go:func; journeys_test.go beside this file fails when one is gone. ══ marks a change of
// goroutine: a posted task or a network.
//
// Publish: from SEND to SEND_RECEIPT.
//
//	 1 eventloop/loop.go:Loop.turn                    reads the socket into a pooled buffer, and calls pulsar/conn.go:conn.Data
//	 2 pulsar/cmd_send.go:handleSend                  checks the frame; ingress/publish.go:Conn.Publish adds it to this turn's batch
//	 3 ingress/conn.go:handler.TurnEnd                ══▶ the topic's executor, one task per batch: topic/publish.go:Topic.Publish
//	 4 managedledger/add.go:ManagedLedger.Add         queues it as pending, and gives it an entry id
//	 5 bookieclient/stream.go:Client.Append           queues it; session.go:stream.send ══▶ the group's leader, by gRPC or in memory
//	 6 bookie/replica/append.go:appendStream.receive  verifies every checksum ══▶ proposer.go:proposer.run: many appends, one proposal
//	 7 bookie/grouplog/store.go:Store.StoreLogs       on leader and followers ══▶ journal/writer.go:writer.writeBatch: one write, one sync
//	 8 bookie/groupstate/fsm.go:FSM.ApplyBatch        the ledger machine decides ══▶ bookie/replica/append.go:appendStream.send ══▶ broker
//	 9 bookieclient/answers.go:stream.answered        ══▶ the topic's executor: managedledger/add.go:appender.handleAcks
//	10 topic/publish.go:Topic.completed               passes receipts to pulsar/sink.go:sink.Receipts ══▶ loop.go:writeReceipts
//
// Deliver: from permits to MESSAGE.
//
//	1 pulsar/cmd_flow.go:handleFlow                        ══▶ the subscription's executor: subscription/consumer.go:Consumer.Flow
//	2 subscription/read.go:dispatcher.readMoreEntries      reads while a consumer has permits and a writable connection
//	3 cursor/read.go:Cursor.Read                           answers from the cache, never beyond LastConfirmed
//	4 bookieclient/read.go:Client.Read                     on a miss ══▶ bookie/replica/read.go:LedgerService.Read of any replica
//	5 cursor/read.go:reader.park                           at the end of the log: waits for set.go:Set.WakeAll
//	6 subscription/dispatch.go:dispatcher.dispatch         chooses a consumer for each entry; what nobody can take is read again later
//	7 subscription/dispatch.go:dispatcher.flushDeliveries  calls pulsar/sink.go:sink.Deliver once for each consumer ══▶ the loop
//	8 pulsar/loop.go:writeDeliveries                       deliver.go:conn.deliver writes the header and refers to the payload
//	9 pulsar/resume.go:sink.resumeIfWritable               wakes consumers whose connection had been full
//
// Acknowledge: from ACK to ACK_RESPONSE.
//
//	1 pulsar/cmd_ack.go:handleAck                     ══▶ the subscription's executor: subscription/ack.go:Consumer.Ack
//	2 subscription/ack.go:Subscription.ackIndividual  or ackCumulative: removes the pending entries, and unblocks consumers
//	3 cursor/cursor.go:Cursor.Delete                  or MarkDelete: moves the mark-delete position, or records a range behind it
//	4 cursor/store.go:store.changed                   writes at once if a receipt is wanted, else within a second
//	5 cursor/store.go:store.append                    appends what has changed to the cursor's own ledger; a quiet one puts it in its key
//	6 (steps 5 to 8 of Publish)                       it is an append like any other
//	7 cursor/store.go:stateAppend.Appended            ══▶ the subscription's executor: store.go:store.written
//	8 pulsar/cmd_ack.go:conn.ackDone                  on the loop: ACK_RESPONSE for each acknowledgement in that entry
//
// Change of owner: broker A is gone, and a client asks broker B.
//
//	 1 pulsar/cmd_lookup.go:handleLookup            ownership/ownership.go:Owners.lookup reads the bundle's record
//	 2 ownership/ownership.go:Owners.decide         redirects to A if gossip says that it lives, else to the candidate: here B
//	 3 ownership/ownership.go:Owners.claim          compare-and-set {B, epoch+1}. This decides, not gossip
//	 4 pulsar/cmd_producer.go:handleProducer        the client is back: serving/registry.go:Registry.get opens the topic
//	 5 managedledger/open.go:opening.loaded         has read the topic's list of ledgers; B gives up if it has a newer epoch
//	 6 managedledger/open.go:opening.fence          raises the open ledger's epoch and learns its last entry; A's appends now fail
//	 7 managedledger/open.go:opening.save           stores the list by compare-and-set, with the old ledger closed and a new one
//	 8 topic/topic.go:Topic.recover                 restores deduplication; cursor/open.go:opening.load each cursor
//	 9 managedledger/add.go:appender.handleFailure  in A, if it lives, gets ErrFenced and calls serving/registry.go:Registry.lost
//	10 ownership/ownership.go:Owners.Lost           A closes the bundle's topics, and their clients look them up again
//
// # Locks
//
// Locks are leaves: under one, nothing is called that takes another. The exceptions are those that client/doc.go lists, and in
// this order metagroup's FSM.mu before a watcher.mu, bookieclient's streams.mu before jobs.Group.mu. Under a lock nobody
// waits for a disk or a network. What must not be reordered is posted to an executor instead.
package pkg
