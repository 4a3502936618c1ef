package websocket

import (
	"math"
	"strings"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/client"
)

const (
	// maxRemembered bounds the messages without an acknowledgement, which the size of the window does not in pull mode,
	// nor for those that were negatively acknowledged.
	maxRemembered = 50_000
	// redeliveryTick is the least time between two searches for what is due.
	redeliveryTick = 100 * time.Millisecond
)

// window decides when a socket may be sent another message, and has those delivered again that are due. It counts by id, so
// a message that comes twice takes one place, and one that has timed out takes none.
type window struct {
	size      int
	pull      bool // only permits let messages through
	anonymous bool // a reader's: it remembers no ids, and any frame frees a place

	ackTimeout, nackDelay time.Duration
	redeliver             func([]client.MessageID)
	changed               chan struct{}

	mu      sync.Mutex
	used    int // places
	permits int64
	unacked map[messageKey]*unacked
	timer   *time.Timer
	firesAt time.Time // zero: the timer does not run
	stopped bool
}

// messageKey needs no topic: the numbers of ledgers are unique in a cluster.
type messageKey struct {
	client.Position
	index int32
}

func keyOf(id client.MessageID) messageKey { return messageKey{id.Position, id.BatchIndex} }

type unacked struct {
	id client.MessageID
	// places is 1, or 0 after a negative acknowledgement. It is more only for non-persistent topics, whose messages all have one id.
	places int
	due    time.Time // zero: never
}

func newWindow(size int) *window { return &window{size: size, changed: make(chan struct{}, 1)} }

func (w *window) hasRoom() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pull {
		return w.permits > 0 && len(w.unacked) < maxRemembered
	}
	return w.used < w.size && len(w.unacked) < maxRemembered
}

func (w *window) add(id client.MessageID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pull {
		w.permits--
	}
	if w.anonymous {
		w.used++
		return
	}
	u := w.remember(id)
	if u.places == 0 || strings.HasPrefix(id.Topic, naming.NonPersistent) {
		u.places++
		w.used++
	}
	u.due = time.Time{}
	if w.ackTimeout > 0 {
		w.schedule(u, w.ackTimeout)
	}
}

func (w *window) remember(id client.MessageID) *unacked {
	u := w.unacked[keyOf(id)]
	if u == nil {
		u = &unacked{id: id}
		if w.unacked == nil {
			w.unacked = map[messageKey]*unacked{}
		}
		w.unacked[keyOf(id)] = u
	}
	return u
}

func (w *window) free() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used = max(0, w.used-1)
	wake(w.changed)
}

func (w *window) permit(n int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.permits = min(w.permits+n, math.MaxInt64/2)
	wake(w.changed)
}

func (w *window) release(u *unacked) {
	if u.places > 0 {
		u.places--
		w.used--
	}
	wake(w.changed)
}

// remove returns the id as it was delivered, with its topic.
func (w *window) remove(id client.MessageID) (_ client.MessageID, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	u := w.unacked[keyOf(id)]
	if u == nil {
		return id, false
	}
	w.release(u)
	if u.places == 0 {
		delete(w.unacked, keyOf(id))
	}
	return u.id, true
}

// postpone frees the place of a message, and has it come again. An id without a topic is the peer's, and must be known.
func (w *window) postpone(id client.MessageID, delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if id.Topic == "" && w.unacked[keyOf(id)] == nil {
		return
	}
	u := w.remember(id)
	w.release(u)
	if u.places == 0 {
		w.schedule(u, delay)
	}
}

func (w *window) schedule(u *unacked, after time.Duration) {
	u.due = time.Now().Add(after)
	w.fireBy(u.due)
}

func (w *window) fireBy(at time.Time) {
	if w.stopped || !w.firesAt.IsZero() && !at.Before(w.firesAt) {
		return
	}
	if w.timer != nil {
		w.timer.Stop()
	}
	wait := max(time.Until(at), redeliveryTick)
	if !w.firesAt.IsZero() { // it may be brought forward, but never put off
		wait = min(wait, time.Until(w.firesAt))
	}
	w.firesAt, w.timer = time.Now().Add(wait), time.AfterFunc(wait, w.fire)
}

func (w *window) fire() {
	w.mu.Lock()
	var due []client.MessageID
	var next time.Time
	now := time.Now()
	for key, u := range w.unacked {
		switch {
		case u.due.IsZero():
		case !u.due.After(now):
			due, w.used = append(due, u.id), w.used-u.places
			delete(w.unacked, key)
		case next.IsZero() || u.due.Before(next):
			next = u.due
		}
	}
	w.firesAt = time.Time{}
	if !next.IsZero() {
		w.fireBy(next)
	}
	w.mu.Unlock()
	if len(due) > 0 {
		w.redeliver(due)
		wake(w.changed)
	}
}

func (w *window) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	if w.timer != nil {
		w.timer.Stop()
	}
}
