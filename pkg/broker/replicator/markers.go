package replicator

import (
	"slices"
	"time"

	"geminga/pkg/messaging/replication"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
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
	after  ledger.Position
	queued time.Time
	done   func(ok bool) // on the replicator's executor
}

type markerQueue struct {
	waiting []queuedMarker
	polling bool
}

func (q *markerQueue) len() int { return len(q.waiting) }

// expire gives up the markers that were queued up to a time.
func (q *markerQueue) expire(upTo time.Time) {
	for len(q.waiting) > 0 && !q.waiting[0].queued.After(upTo) {
		q.waiting[0].done(false)
		q.waiting = slices.Delete(q.waiting, 0, 1)
	}
}

// queue has a marker sent behind the entries up to a position. done may be nil. Any goroutine.
func (r *replicator) queue(m replication.Marker, after ledger.Position, done func(ok bool)) {
	if done == nil {
		done = func(bool) {}
	}
	r.exec.PostFunc(func() {
		if r.stopped || r.markers.len() == maxMarkers {
			done(false)
			return
		}
		r.markers.waiting = append(r.markers.waiting, queuedMarker{m, after, time.Now(), done})
		r.advance()
	})
}

func (r *replicator) sendMarkers() {
	q, s := &r.markers, r.session
	if q.len() == 0 {
		return
	}
	q.expire(time.Now().Add(-r.manager.opts.SnapshotTimeout))
	if s != nil {
		acknowledged := r.consumer.Acknowledged()
		q.waiting = slices.DeleteFunc(q.waiting, func(m queuedMarker) bool {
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
