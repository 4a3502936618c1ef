package replicator

import (
	"slices"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/replication"
)

const (
	// maxMarkers bounds those that wait in one replicator, and those without a receipt.
	maxMarkers = 1000
	// markerPoll is how often waiting markers are looked at. The subscription may also move without the replicator, as by TTL.
	markerPoll = 100 * time.Millisecond
)

// queuedMarker waits until the other cluster has all entries up to a position.
type queuedMarker struct {
	replication.Marker
	log    string // the other cluster's, as the topic knew it; a Response is for any
	after  ledger.Position
	queued time.Time
	done   func(ok bool) // on the replicator's executor
}

type markerQueue struct {
	waiting []queuedMarker
	polling bool
}

func (q *markerQueue) len() int { return len(q.waiting) }

// awaitLog reports that markers wait for a session whose log is not identified yet.
func (q *markerQueue) awaitLog(s *session) bool { return s.log == "" && q.len() > 0 }

// expire gives up the markers that were queued up to a time.
func (q *markerQueue) expire(upTo time.Time) {
	for len(q.waiting) > 0 && !q.waiting[0].queued.After(upTo) {
		q.waiting[0].done(false)
		q.waiting = slices.Delete(q.waiting, 0, 1)
	}
}

// queue has a marker sent. Its done may be nil. Any goroutine.
func (r *replicator) queue(m queuedMarker) {
	m.queued = time.Now()
	if m.done == nil {
		m.done = func(bool) {}
	}
	r.exec.PostFunc(func() {
		if r.stopped || r.markers.len() == maxMarkers {
			m.done(false)
			return
		}
		r.markers.waiting = append(r.markers.waiting, m)
		r.advance()
	})
}

func (r *replicator) sendMarkers() {
	q, s := &r.markers, r.session
	if q.len() == 0 {
		return
	}
	q.expire(time.Now().Add(-r.manager.opts.SnapshotTimeout))
	if s != nil && s.log != "" {
		acknowledged := r.consumer.Acknowledged()
		q.waiting = slices.DeleteFunc(q.waiting, func(m queuedMarker) bool {
			if m.Type != replication.Response && m.log != s.log {
				m.done(false)
				return true
			}
			due := !acknowledged.Less(m.after) && len(s.markers) < maxMarkers
			if due {
				r.lastUsed = time.Now()
				s.sendMarker(&m.Marker, m.done)
			}
			return due
		})
	}
	if q.len() > 0 && s != nil && !q.polling {
		q.polling = true
		r.exec.After(markerPoll, executor.Func(func() {
			q.polling = false
			r.advance()
		}))
	}
}
