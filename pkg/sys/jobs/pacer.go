package jobs

import (
	"container/list"
	"sync"
	"time"
)

const (
	leastWindow, firstWindow = 16, 64

	leastHold = 500 * time.Millisecond
	mostHold  = 30 * time.Second
)

// PacerLimits suits a pacer to its jobs. A wider window makes larger batches of calls to the bookies, which cost less.
type PacerLimits struct {
	MostWindow int
	Slow       time.Duration // well within the timeout of a job
}

// Pacer starts jobs in order, as fast as earlier ones finish. Otherwise thousands of topics that open or close at once would
// compete for the bookies until all time out. Any goroutine.
//
// The window of jobs grows by one with each quick success and shrinks by one with each slow one. A job that takes several
// times as long as usual gives up its place in the window, so that topics of an unreachable group do not block the others.
type Pacer struct {
	PacerLimits
	mu struct {
		sync.Mutex
		waiting list.List // of *job
		running int
		most    int           // limit of running; 0: none
		placed  int           // running jobs that have a place in the window
		growth  int           // of the window, from firstWindow
		usual   time.Duration // moving average of successes
		stuck   int           // jobs that gave up their place since the last success
		success time.Time     // the last one
	}
}

// Job is work for a pacer. start must not block, and calls finished once, never inline.
type Job struct {
	Start  func(finished func(error))
	queued *list.Element
	placed bool
}

// Add queues a job behind those that wait.
func (p *Pacer) Add(j *Job) { p.change(func() { j.queued = p.mu.waiting.PushBack(j) }) }

// SetLimit says how many jobs may run at once.
func (p *Pacer) SetLimit(most int) { p.change(func() { p.mu.most = most }) }

// Cancel reports whether the job was waiting; then it never starts.
func (p *Pacer) Cancel(j *Job) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if j.queued == nil {
		return false
	}
	p.mu.waiting.Remove(j.queued)
	j.queued = nil
	return true
}

// Occupancy returns how many jobs run and wait now.
func (p *Pacer) Occupancy() Occupancy {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Occupancy{p.mu.running, p.mu.waiting.Len(), p.mu.most}
}

// LastSuccess returns when a job last ended without an error.
func (p *Pacer) LastSuccess() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.success
}

// change calls f under the lock, then starts the jobs for which there is room.
func (p *Pacer) change(f func()) {
	m := &p.mu
	m.Lock()
	f()
	var due []*Job
	window := firstWindow + m.growth
	for m.waiting.Len() > 0 && m.placed < window && (m.most == 0 || m.running < m.most) {
		j := m.waiting.Remove(m.waiting.Front()).(*Job)
		j.queued, j.placed = nil, true
		m.running++
		m.placed++
		due = append(due, j)
	}
	// While nothing succeeds the bookies may be overloaded, so further jobs start more slowly.
	hold := min(max(4*m.usual, leastHold<<min(m.stuck/window, 2)), mostHold)
	m.Unlock()
	for _, j := range due {
		p.run(j, hold)
	}
}

func (p *Pacer) run(j *Job, hold time.Duration) {
	m, began := &p.mu, time.Now()
	vacate := func() {
		if j.placed {
			j.placed = false
			m.placed--
		}
	}
	timer := time.AfterFunc(hold, func() {
		p.change(func() {
			vacate()
			m.stuck++
		})
	})
	j.Start(func(err error) {
		timer.Stop()
		p.change(func() {
			vacate()
			m.running--
			if err == nil {
				p.succeededLocked(time.Since(began))
			}
		})
	})
}

func (p *Pacer) succeededLocked(took time.Duration) {
	m := &p.mu
	m.stuck, m.success = 0, time.Now()
	m.usual += (took - m.usual) / 16
	switch {
	case m.running == 0 && m.waiting.Len() == 0: // the next burst may meet other conditions
		m.growth, m.usual = 0, 0
	case took > p.Slow:
		m.growth = max(m.growth-1, leastWindow-firstWindow)
	case m.waiting.Len() > 0:
		m.growth = min(m.growth+1, p.MostWindow-firstWindow)
	}
}
