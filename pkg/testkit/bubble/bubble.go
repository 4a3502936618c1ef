package bubble

import (
	"sync"
	"testing"
	"testing/synctest"
)

// inside has the tests that run in a bubble.
var inside sync.Map //nolint:gochecknoglobals // a testing.T has no room for it

// Test is synctest.Test without the race detector's crash (see the package comment). Tests with bubbles may run in parallel.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	defer enter()()
	synctest.Test(t, func(t *testing.T) {
		inside.Store(t, true)
		t.Cleanup(func() { inside.Delete(t) })
		f(t)
	})
}

// Run is t.Run with a bubble for the subtest. A test that is in a bubble itself can have no subtests.
func Run(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, f) })
}

// Holds reports whether t is the one that Test or Run has passed to its function.
func Holds(t testing.TB) bool {
	_, ok := inside.Load(t)
	return ok
}
