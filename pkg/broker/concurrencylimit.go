package broker

import "sync"

// concurrencyLimit runs a limited number of jobs at a time, each on a goroutine; the others wait in order. Any goroutine.
type concurrencyLimit struct {
	mu struct {
		sync.Mutex
		limit, running int // limit 0: none
		waiting        []func()
	}
}

func (g *concurrencyLimit) run(job func()) {
	g.change(func() { g.mu.waiting = append(g.mu.waiting, job) })
}

func (g *concurrencyLimit) setLimit(most int) { g.change(func() { g.mu.limit = most }) }

// change calls f under the lock, then starts the jobs for which there is room.
func (g *concurrencyLimit) change(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
	for len(g.mu.waiting) > 0 && (g.mu.limit == 0 || g.mu.running < g.mu.limit) {
		job := g.mu.waiting[0]
		g.mu.waiting[0], g.mu.waiting = nil, g.mu.waiting[1:]
		g.mu.running++
		go func() {
			job()
			g.change(func() { g.mu.running-- })
		}()
	}
}
