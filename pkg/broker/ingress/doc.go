// Package ingress runs the I/O loops for the ports of all front ends, and bounds what clients can make the broker hold.
//
//	port ─▶ Conn ─Data─▶ the front end's Session ─▶ Conn.Publish ─▶ batch per (turn, topic) ─TurnEnd─▶ the topic's executor
//
// A Conn belongs to its loop, and nothing that runs there may block: slow work goes to AskMetadata or Conn.HoldRequests.
//
// Input is bounded. Before each request, Conn.MayHandleFrame checks the connection's pending sends, its loop's bytes in flight
// and its unread output; Conn.Publish checks the publish rates. A throttled connection is not read, and its buffered requests
// wait. Separately, FrameMemory stops reading all sockets while requests pin too many receive buffers, but lets buffered requests
// proceed.
//
// # Non-obvious
//
//   - A task for a topic must not overtake the sends batched in this turn: Conn.CloseSender (TestCloseProducerDrains).
//   - A throttled frame may pin the memory that FrameMemory waits for, so the two limits must be independent (TestStalls).
//   - Only frames count toward FrameMemory. If a loop's idle receive buffer did, reads would never resume
//     (TestSmallFramesPinRoots).
package ingress
