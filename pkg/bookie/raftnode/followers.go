package raftnode

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// leaderAcks records the latest call that each follower has acknowledged. Raft's VerifyLeader also counts non-voters, and
// late answers to earlier calls, which prove nothing:
//
//	leader of term 5          replica                    leader of term 6
//	call 1 ─────────────────▶ answers, in term 5 ┄┄┐
//	                          votes in term 6      ┊     is elected, creates a ledger
//	is there such a ledger?                        ┊
//	answer to call 1 ◀┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┘
//	call 2 ─────────────────▶ answers, in term 6
type leaderAcks struct {
	calls atomic.Uint64 // number started
	mu    sync.Mutex
	by    map[raft.ServerID]leaderAck
}

// leaderAck is a call that a follower answered in the leader's term.
type leaderAck struct{ term, call uint64 }

// Begun returns the number of the latest call.
func (w *leaderAcks) Begun() uint64 { return w.calls.Load() }

func (w *leaderAcks) answered(id raft.ServerID, term, call uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.by == nil {
		w.by = map[raft.ServerID]leaderAck{}
	}
	if last := w.by[id]; term > last.term || term == last.term && call > last.call {
		w.by[id] = leaderAck{term, call}
	}
}

// confirm reports whether a majority of voters, self included, has acknowledged a call later than after in term.
func (w *leaderAcks) confirm(self string, servers []raft.Server, term, after uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	votes, here := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		votes++
		if last := w.by[s.ID]; string(s.ID) == self || last.term == term && last.call > after {
			here++
		}
	}
	return 2*here > votes
}

// followers holds the last answers that a leader got, which raft does not expose. It is for operators only.
type followers struct {
	mu sync.Mutex
	by map[raft.ServerID]lastAnswer
}

type lastAnswer struct {
	At    time.Time
	Index uint64 // where the follower's log ended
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

// Last returns a follower's last answer. If there is none, silence and lag count from the first call of Last.
func (f *followers) Last(id raft.ServerID, leaderIndex uint64) lastAnswer {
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
