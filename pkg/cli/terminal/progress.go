package terminal

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

const progressInterval = 250 * time.Millisecond

// Progress keeps what describe returns, and the time that has passed, on the last line of a terminal until stop is called.
// Work that takes less than half a second shows nothing, and so does a pipe. describe runs in another goroutine.
func (s *Stream) Progress(describe func() string) (stop func()) {
	if !s.terminal {
		return func() {}
	}
	var wg sync.WaitGroup
	done, start := make(chan struct{}), time.Now()
	wg.Go(func() {
		for wait := 2 * progressInterval; ; wait = progressInterval {
			select {
			case <-done:
				return
			case <-time.After(wait):
				columns, _ := s.size()
				line := fmt.Sprintf("%s (%ds)", Escape(describe(), ""), time.Since(start)/time.Second)
				_ = s.write([]byte(clip(line, columns-1)), true)
			}
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		wg.Wait()
		_ = s.write(nil, false)
	})
}

// Bar draws how much of some work is done.
func Bar(done, all int64) string {
	const length = 20
	filled := int(min(done, all) * length / max(all, 1))
	return "[" + strings.Repeat("#", filled) + strings.Repeat("-", length-filled) + "]"
}
