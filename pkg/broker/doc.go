// Package broker is the front end of brokerd: it speaks Pulsar's binary protocol, looks topics up, takes ownership of them,
// and passes commands on to them. cmd/brokerd opens a Server; admin reads its statistics.
//
//	 client
//	   │ frame                                                                    ▲ frames, one write per turn
//	┌──▼────────────────────── I/O loop (eventloop) ──────────────────────────────┴──────────┐
//	│ handler.Data ─▶ conn.frame ─▶ table of commands ─▶ cmd_*.go            outbox.Run        │
//	│                                   │ SEND: batch per (turn, topic)        ▲ posted once   │
//	└───────────────────────────────────┼──────────────────────────────────────┼──────────────┘
//	      TurnEnd: post one batch       ▼                                      │ sink: Receipts, Deliver, Close…
//	 topic's executor:   Publish, AddProducer, Subscribe      ─────────────────┤
//	 subscription's:     Flow, Ack, Redeliver, Close          ─────────────────┘
//
//	 beside the path: topics (map of open topics) · ownership (bundles, compare-and-set) · probe (is that client alive?)
//	                  create (which names may become topics) · schemas · policyWatch · topicWatches (lists for clients)
//
// A conn, with its producers and consumers, belongs to its loop, and a topic to its executor. The maps of topics and
// bundles each have a leaf lock. Handlers run on a loop and never block: they pass slow work to an executor or a goroutine
// (askMetadata, hosted.aside), which posts the result back.
//
// Input is bounded. Before each frame, throttle checks the connection's pending sends, its loop's bytes in flight, publish
// rates and unread output. A throttled connection is not read, and its buffered frames wait. Separately, frameMemory stops
// reading all sockets while frames pin too many receive buffers, but lets buffered frames proceed.
//
// Clients can rely on this: each request is answered once, with its id; receipts come in the order of the sends; MESSAGE
// never precedes SUCCESS; a transient problem causes a delay or a retryable error; one producer's failure does not affect
// the others on its connection. Invalid bytes close the connection, and are logged at most once per kind in ten seconds.
//
// # Non-obvious
//
//   - A task for a topic must not overtake the sends batched in this turn: use loopState.post (TestCloseProducerDrains).
//   - A SEND for a producer that the broker has closed was in flight, and is no protocol error: conn.dropped (TestUnload).
//   - SEND_ERROR makes clients drop the connection, so storage failures never cause one (TestLostTopic).
//   - Clients match words in error texts: errorTable.text (TestTransientTexts).
//   - ServiceNotReady in a lookup response makes clients disconnect: quietCode (TestLookupsWaitForTheMetadata).
//   - The order of operations in sink prevents a lost wake-up between sink.Room and the loop (TestSlowConsumer).
//   - When a loop's output budget is used up, a consumer gets a little more only after it has read everything. Slow
//     consumers thus share a bound and starve no other (TestSlowConsumersShareABudget).
//   - Some clients treat ConsumerBusy as final, so the broker first probes the existing consumer (TestExclusiveTakeover).
//   - A throttled frame may pin the memory that frameMemory waits for, so the two limits must be independent (TestStalls).
//   - Only frames count toward frameMemory. If a loop's idle receive buffer did, reads would never resume
//     (TestSmallFramesPinRoots).
//   - A rate limiter must wake its waiters when it is changed or closed (TestPublishRateChanges, TestPublishRateUnload).
//   - A topic's epoch must never decrease, so each namespace stores its number of bundles.
package broker
