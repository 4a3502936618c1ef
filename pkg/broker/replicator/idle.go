package replicator

import (
	"time"

	"geminga/pkg/sys/executor"
)

// How long a replicator stays connected without anything to send.
const (
	// idleAfter is for a topic without clients, so that the other cluster sees that nobody uses it.
	idleAfter = 5 * time.Minute
	// shortStay is for a Pulsar, which gives no producer exclusive access meanwhile.
	shortStay = 2 * time.Second
	// longStay takes its place while messages keep coming, so that not each of them needs a new producer.
	longStay = time.Minute
)

// idleWatch ends the sessions with a Pulsar.
type idleWatch struct {
	timer *executor.Timer
	left  time.Time // when it last ended one
}

func (w *idleWatch) stop() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

// leaveSoon ends a new session once it is idle.
func (r *replicator) leaveSoon(s *session) {
	stay := shortStay
	if time.Since(r.idle.left) < longStay/4 {
		stay = longStay
	}
	r.idle.stop()
	r.watchIdle(s, stay)
}

func (r *replicator) watchIdle(s *session, stay time.Duration) {
	r.idle.timer = r.exec.After(shortStay/2, executor.Func(func() {
		r.idle.timer = nil
		switch {
		case r.session != s:
		case r.disconnectIfIdle(stay):
			r.idle.left = time.Now()
		default:
			r.watchIdle(s, stay)
		}
	}))
}

// disconnectIfIdle reports whether the replicator has had nothing to send for a time.
func (r *replicator) disconnectIfIdle(after time.Duration) bool {
	s := r.session
	if r.needsSession() || s != nil && s.inFlight()+len(s.markers) > 0 || time.Since(r.lastUsed) < after {
		return false
	}
	r.eager = false
	r.disconnect()
	r.setFailure(nil)
	return true
}

// checkIdle looks at a persistent topic again and again.
func (t *topicReplicators) checkIdle() {
	t.idleCheck = t.exec.After(idleAfter, executor.Func(func() {
		if !t.loaded.Topic.Usage().InUse() {
			for _, r := range t.byCluster {
				r.exec.PostFunc(func() { r.disconnectIfIdle(idleAfter) })
			}
		}
		t.checkIdle()
	}))
}

// checkProducers keeps the replicators of a non-persistent topic connected for as long as it has producers.
func (t *topicReplicators) checkProducers() {
	expected := t.part.Running() && t.part.HasProducers()
	for _, r := range t.byCluster {
		r.exec.PostFunc(func() {
			r.expected = expected
			r.advance()
		})
	}
	if t.idleCheck != nil {
		t.idleCheck.Stop()
		t.idleCheck = nil
	}
	if expected && len(t.byCluster) > 0 {
		t.idleCheck = t.exec.After(shortStay, executor.Func(t.checkProducers))
	}
}
