package jobs

import "sync/atomic"

// OnceValue is sync.OnceValue for a function that waits for the network or a disk. Further callers wait on a channel, not on a lock,
// because a goroutine that waits for a lock stops the virtual time of tests.
func OnceValue[T any](f func() T) func() T {
	var begun atomic.Bool
	var result T
	done := make(chan struct{})
	return func() T {
		if !begun.Swap(true) {
			defer close(done)
			result = f()
			return result
		}
		<-done
		return result
	}
}
