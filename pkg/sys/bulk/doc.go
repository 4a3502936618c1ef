// Package bulk lets work on a backlog give way to new messages. Go looks at the network only when a processor has nothing to run,
// or else every 10 ms. So while reads of a backlog keep all processors busy, each step of a new message waits that long, and
// runtime.Gosched does not help. Yield waits in Go's poller instead, which then also finds every socket that is ready.
//
// The state belongs to the process, as the scheduler does. Nothing waits before Enable, so tests in virtual time are not affected.
package bulk
