package raftnode

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/ledger"
)

// refusalTime is how long an entry stays refused that is not committed. Others have committed it long before, or the
// group cannot do without this replica.
const refusalTime = time.Second

// FullDiskFilter keeps what is left of a full disk for the next start. While the reserve is given up, a replica takes of the
// entries that need lasting space only what its group cannot do without:
//
//	at or below the leader's commit index   a majority has it without this replica: refused as long as there is no room
//	above it, and newly sent                probably a majority has it in a moment: refused for now
//	above it for a second                   taken. If all disks are full, a group could else never commit what its log ends
//	                                        with, and no leader would ever be ready
//
// A log has no holes, so what follows a refused entry is refused with it, deletions too. The replica goes on with a
// snapshot, which takes no room for entries (replica.fullFollowerWait).
type FullDiskFilter struct {
	Released func() bool   // the reserve is given up
	Last     func() uint64 // where the log ends

	mu    sync.Mutex
	index uint64 // the first entry that was refused though it was not committed
	since time.Time
}

// cut removes refused entries from a call and reports whether there were any. A nil filter refuses nothing.
func (t *FullDiskFilter) cut(req *raft.AppendEntriesRequest) bool {
	if t == nil || !t.Released() {
		return false
	}
	last := t.Last()
	i := slices.IndexFunc(req.Entries, func(e *raft.Log) bool {
		return e.Index > last && e.Type == raft.LogCommand && Growing(e.Data)
	})
	if i < 0 || t.needed(req.Entries[i].Index, req.LeaderCommitIndex, time.Now()) {
		return false
	}
	req.Entries = req.Entries[:i]
	return true
}

// needed reports whether an entry is to be taken, by what its leader has committed.
func (t *FullDiskFilter) needed(index, committed uint64, now time.Time) bool {
	if index <= committed {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.index <= committed || t.index > index {
		t.index, t.since = index, now
	}
	return now.Sub(t.since) >= refusalTime
}

// Growing is grows of encoded commands.
func Growing(data []byte) bool {
	for len(data) > 0 {
		c, rest, err := ledger.NextCommand(data)
		if err != nil || c.Op == ledger.OpAppend || c.Op == ledger.OpCreate {
			return true
		}
		data = rest
	}
	return false
}
