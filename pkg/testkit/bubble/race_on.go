//go:build race

package bubble

import (
	"runtime"
	"sync"
)

// bubbles counts the running bubbles, and remembers GOMAXPROCS from before the first.
var bubbles struct { //nolint:gochecknoglobals // the number of processors belongs to the process, too
	sync.Mutex
	n, processors int
}

func enter() (leave func()) {
	bubbles.Lock()
	defer bubbles.Unlock()
	bubbles.n++
	if bubbles.n == 1 {
		bubbles.processors = runtime.GOMAXPROCS(1)
	}
	return func() {
		bubbles.Lock()
		defer bubbles.Unlock()
		bubbles.n--
		if bubbles.n == 0 {
			runtime.GOMAXPROCS(bubbles.processors)
		}
	}
}
