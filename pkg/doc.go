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
// The folders, by subject:
//
//	frontend    the protocols of clients, which do not know each other: pulsar, kafka, and on HTTP admin, websocket, restproducer, console,
//	            schemaregistry
//	broker      the core that they share; its doc.go lists the parts
//	messaging   topics and their logs; names, stored entries and frames; policies, schemas, compaction; Kafka's batches, offsets and readers;
//	            a topic's part in transactions and replication; ledgers in object stores (archive), and when they go there (offload);
//	            the graphs of scalable topics (layout); what a share group holds (sharestate, sharepartition)
//	remote      what reaches a cluster from outside: our clients of Pulsar's protocol (client) and REST (adminclient), the copy of an
//	            entry for another cluster (entrycopy), and the move from a Pulsar (migration, verification)
//	            or from a Kafka (kafkamove, kafkaclient, registrycopy)
//	storage     bookies, their journal and their client; the state machines of ledgers and of the metadata; object stores
//	security    who a client is (auth, scram), what its role may do (authz, acl) and how fast (quota), which pages may ask (origin),
//	            TLS (certs), and mutual TLS between the daemons (mtls)
//	cli         the commands of geminga, which link nothing of brokers or bookies
//	observe     health checks, metrics, traces and their export
//	sys         I/O loops, executors, gossip, shared buffers, assertions and other tools that know nothing of messages
//	model       a test: a broker under random clients of both protocols, beside a model of what each reader is owed
//	testkit     for tests only: brokers and bookies in memory, a disk that crashes, collectors, virtual time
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
// this order metagroup's FSM.mu before a watcher.mu, bookieclient's streams.mu before lifetime.Group.mu. Under a lock nobody
// waits for a disk or a network. What must not be reordered is posted to an executor instead.
package pkg
