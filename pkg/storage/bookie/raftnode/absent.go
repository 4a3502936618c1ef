package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// absentAfter is for how long a follower must have answered nothing, not even with an error.
	absentAfter = time.Second
	// absenceLooks is how many times a failed call waits for its follower, for absenceLook each.
	absenceLooks = 120
	absenceLook  = 500 * time.Millisecond
)

// absences lets a failed call to an absent follower last until that answers a heartbeat. Raft doubles its pause after each
// failure, up to ten seconds, and a bookie that is back would wait that long for its entries.
type absences struct {
	mu sync.Mutex
	by map[raft.ServerID]absence
}

type absence struct {
	heardAt time.Time
	ended   chan struct{} // nil if nobody waits
}

// heard ends the waits for a follower.
func (a *absences) heard(id raft.ServerID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ended := a.by[id].ended; ended != nil {
		close(ended)
	}
	a.by[id] = absence{heardAt: time.Now()}
}

// await returns when the follower has answered, closed is closed, or wanted says false; after a minute at the latest.
func (a *absences) await(id raft.ServerID, wanted func() bool, closed <-chan struct{}) {
	a.mu.Lock()
	f := a.by[id]
	if f.ended == nil {
		f.ended = make(chan struct{})
		a.by[id] = f
	}
	a.mu.Unlock()
	if time.Since(f.heardAt) < absentAfter {
		return
	}
	for look := 0; look < absenceLooks && wanted(); look++ {
		select {
		case <-f.ended:
			return
		case <-closed:
			return
		case <-time.After(absenceLook):
		}
	}
}
