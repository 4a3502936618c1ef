package pulsar

import (
	"slices"
	"sync"
	"sync/atomic"

	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/subscription"
)

// resumeAtOnce is how many consumers are resumed before the connection's room is looked at again. Of thousands that were
// resumed together, most would find it full once more.
const resumeAtOnce = 256

// waitingConsumers are those of a connection that found no room, in that order.
//
// Wait and the loop must not miss each other, or a subscription would wait for ever:
//
//	executor: Wait                                  loop: resumeIfWritable
//	1 any = true                                    a queued, full change
//	2 if there is room, post resumeIfWritable       b if there is room and any: Resume the consumers
//
// If 2 sees the state before a, then 1 came before a, and b sees any.
type waitingConsumers struct {
	any      atomic.Bool // changes under mu
	resuming bool        // a further round follows on the last. Loop-owned

	mu    sync.Mutex
	queue []*subscription.Consumer
}

// Wait implements topic.SharedSink.
func (s *sink) Wait(k *subscription.Consumer) {
	w := &s.waiting
	w.mu.Lock()
	w.queue = append(w.queue, k)
	w.any.Store(true)
	w.mu.Unlock()
	if s.Room() > 0 {
		s.c.Post(s.resumeIfWritable)
	}
}

// resumeIfWritable resumes the consumers that wait, for as long as the connection has room. On the loop.
func (s *sink) resumeIfWritable() {
	w := &s.waiting
	s.full.Store(!s.c.IO.Writable())
	if !w.any.Load() || w.resuming || s.Room() == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	round := w.queue[:min(len(w.queue), resumeAtOnce)]
	for _, k := range round {
		k.Executor().Post(executor.Func(k.Resume))
	}
	w.resuming = len(round) < len(w.queue)
	if w.resuming {
		round[len(round)-1].Executor().PostFunc(func() { s.c.Post(s.resumeMore) })
	}
	w.queue = slices.Delete(w.queue, 0, len(round))
	w.any.Store(len(w.queue) > 0)
}

func (s *sink) resumeMore() {
	s.waiting.resuming = false
	s.resumeIfWritable()
}
