// Package pulsar speaks Pulsar's binary protocol: it turns commands into calls of the broker's core, and results into frames.
//
//	 client
//	   │ frame                                                                    ▲ frames, one write per turn
//	┌──▼────────────────────── I/O loop (ingress) ────────────────────────────────┴──────────┐
//	│ conn.Data ─▶ conn.frame ─▶ table of commands ─▶ cmd_*.go               outbox.Run        │
//	│                                   │ SEND: ingress.Conn.Publish           ▲ posted once   │
//	└───────────────────────────────────┼──────────────────────────────────────┼──────────────┘
//	                                    ▼                                      │ sink: Receipts, Deliver, Close…
//	 topic's executor:   Publish, Producers.Add, Subscribe    ─────────────────┤
//	 subscription's:     Flow, Ack, Redeliver, Close          ─────────────────┘
//
// A conn, with its producers and consumers, belongs to its loop. Handlers run there and never block.
//
// Clients can rely on this: each request is answered once, with its id; receipts come in the order of the sends; MESSAGE
// never precedes SUCCESS; a transient problem causes a delay or a retryable error; one producer's failure does not affect
// the others on its connection. Invalid bytes close the connection, and are logged at most once per kind in ten seconds.
//
// # Non-obvious
//
//   - A SEND for a producer that the broker has closed was in flight, and is no protocol error: conn.closedProducers
//     (TestUnload).
//   - SEND_ERROR makes clients drop the connection, so storage failures never cause one (TestLostTopic).
//   - Clients match words in error texts: errorTable.text (TestTransientTexts).
//   - ServiceNotReady in a lookup response makes clients disconnect: lookupErrorCode (TestLookupsWaitForTheMetadata).
//   - The order of operations in waitingConsumers prevents a lost wake-up between sink.Wait and the loop (TestSlowConsumer).
//   - When a loop's output budget is used up, a consumer gets a little more only after it has read everything. Slow
//     consumers thus share a bound and starve no other (TestSlowConsumersShareABudget).
package pulsar
