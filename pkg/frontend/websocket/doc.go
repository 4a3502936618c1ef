// Package websocket serves Pulsar's WebSocket API: producers, consumers and readers that speak JSON. docs/reference/websocket.md
// has the frames.
//
//	server.go     paths, admission, and the look at all sockets each second: expiry, permissions, pings, silence
//	socket.go     one WebSocket: a goroutine reads, and one writes
//	control.go    pings, pongs and answers, which wait for a gap between two messages
//	producer.go   frames → client.Producer → receipts
//	consumer.go   client.Consumer → frames; window.go says when the next may go, and what is due to come again
//
// The producer or consumer is made before the upgrade, so that a refusal is an HTTP status. Package gateway says whose rights it
// has.
//
// In Pulsar, the ack timeout, the delay of a negative acknowledgement and dead letters are the work of the client library,
// so they are done here.
//
// A socket that is not read stops its writer, which then takes nothing more from its consumer, or frees no room for its producer.
// Nothing else waits for it.
package websocket
