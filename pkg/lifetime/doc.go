// Package lifetime starts goroutines that their owner can wait for, and has the waits that end with a context. No goroutine of a
// Group starts after its end, so nothing runs on once Finish has returned. All of it may be used from any goroutine.
package lifetime
