package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// absenceLooks is how many times a failed call waits for its follower, for absenceLook each.
const (
	absenceLooks = 120
	absenceLook  = 500 * time.Millisecond
)

// absences lets a failed call last until its follower answers a heartbeat. Raft doubles its pause after each failure, up to ten
// seconds, and a bookie that is back would wait that long for its entries.
type absences struct {
	mu       sync.Mutex
	answered map[raft.ServerID]chan struct{}
}

// heard ends the waits for a follower.
func (a *absences) heard(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c, waits := a.answered[id]; waits {
		close(c)
		delete(a.answered, id)
	}
}

// await returns when the follower has answered, closed is closed, or wanted says false; after a minute at the latest.
func (a *absences) await(id raft.ServerID, wanted func() bool, closed <-chan struct{}) {
	a.mu.Lock()
	if a.answered == nil {
		a.answered = map[raft.ServerID]chan struct{}{}
	}
	if a.answered[id] == nil {
		a.answered[id] = make(chan struct{})
	}
	answered := a.answered[id]
	a.mu.Unlock()
	for look := 0; look < absenceLooks && wanted(); look++ {
		select {
		case <-answered:
			return
		case <-closed:
			return
		case <-time.After(absenceLook):
		}
	}
}
