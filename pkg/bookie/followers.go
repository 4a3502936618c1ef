package bookie

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followers is what a leader has heard from the other replicas of its group, which raft keeps to itself. It is for operators:
// nothing is decided by it.
type followers struct {
	mu sync.Mutex
	by map[raft.ServerID]lastAnswer
}

type lastAnswer struct {
	at    time.Time
	index uint64 // where the follower's log ended
}

func (f *followers) answered(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	index := resp.LastLog // before this call
	if n := len(args.Entries); n > 0 && resp.Success {
		index = args.Entries[n-1].Index
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.by[id] = lastAnswer{time.Now(), index}
}

// last returns a follower's last answer. One that has given none is silent, and lags, from the first time that it is asked for.
func (f *followers) last(id raft.ServerID, leaderIndex uint64) lastAnswer {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, ok := f.by[id]; !ok {
		f.by[id] = lastAnswer{time.Now(), leaderIndex}
	}
	return f.by[id]
}

// reset forgets the answers of an earlier term.
func (f *followers) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.by)
}

// followerState is another replica of a group that this bookie leads.
type followerState struct {
	group, bookie string
	lag           uint64 // log records
	silent        bool
}

func (b *Bookie) followerStates() (all []followerState) {
	for _, n := range b.raftNodes() {
		if !n.isReady() {
			continue
		}
		end := n.raft.LastIndex()
		for _, id := range n.servers() {
			if id != b.self.bookieID {
				last := n.transport.followers.last(raft.ServerID(id), end)
				all = append(all, followerState{groupName(n.id), id, end - min(end, last.index), time.Since(last.at) > b.opts.Raft.FollowerTimeout})
			}
		}
	}
	return all
}
