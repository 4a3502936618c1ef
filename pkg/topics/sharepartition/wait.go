package sharepartition

import "geminga/pkg/kafkalog/offsetlog"

// Waiter is a fetch that has got nothing from a partition.
type Waiter struct {
	// Wake must not block, nor call the Partition. It may be called more than once.
	Wake func()

	log      *offsetlog.Log
	inLog    offsetlog.Waiter
	needRoom bool
}

// Wait has w woken when a Take may get something, which can be at once. Cancel must follow.
func (p *Partition) Wait(w *Waiter, log *offsetlog.Log, f *Fetch) {
	p.mu.Lock()
	offset, room := p.state.Next(0, &f.Claim)
	now := p.closed || p.source != fromState
	w.log, w.needRoom = log, !room
	p.waiters[w] = struct{}{}
	p.mu.Unlock()
	w.inLog.Wake, w.inLog.Committed = w.Wake, f.Committed
	if now || room && !log.Wait(&w.inLog, offset) {
		w.Wake()
	}
}

// Cancel ends a Wait.
func (p *Partition) Cancel(w *Waiter) {
	w.log.Cancel(&w.inLog)
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiters, w)
}

// wakeLocked wakes all waiters, or only those that wait for records to be finished.
func (p *Partition) wakeLocked(all bool) {
	for w := range p.waiters {
		if all || w.needRoom {
			w.Wake()
		}
	}
}
