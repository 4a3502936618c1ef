package jobs

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// jobsAtOnce is how many calls Each makes at a time. One may take as long as a request.
const jobsAtOnce = 100

// Some calls do for 0 to n-1, with at most atOnce calls at a time, and returns when all have ended.
func Some(n, atOnce int, do func(i int)) {
	if n == 1 {
		do(0)
		return
	}
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, atOnce) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				do(int(i))
			}
		})
	}
	workers.Wait()
}

// All is Some with many calls at a time.
func All(n int, do func(i int)) { Some(n, jobsAtOnce, do) }

// Each is All for calls that can fail. It makes all of them, whether some fail or not.
func Each(n int, do func(i int) error) error {
	failed := make([]error, n)
	All(n, func(i int) { failed[i] = do(i) })
	return JoinFirstErrors(failed)
}

// JoinFirstErrors joins the first few errors and counts the rest: they mostly have one cause, and a person has to read them.
func JoinFirstErrors(errs []error) error {
	const few = 5
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if n := len(errs); n > few {
		errs = append(errs[:few:few], fmt.Errorf("and %d others", n-few))
	}
	return errors.Join(errs...)
}
