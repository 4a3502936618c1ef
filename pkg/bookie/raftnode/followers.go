package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderAcks knows to which of a leader's calls the other replicas have answered in its term. Raft confirms a leader by any
// answer that comes after the question, and by those of replicas without a vote. Neither proves anything:
//
//	leader of term 5          replica                    leader of term 6
//	call 1 ─────────────────▶ answers, in term 5 ┄┄┐
//	                          votes in term 6      ┊     is elected, creates a ledger
//	is there such a ledger?                        ┊
//	answer to call 1 ◀┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┘
//	call 2 ─────────────────▶ answers, in term 6
type leaderAcks struct {
	mu    sync.Mutex
	calls uint64 // begun
	by    map[raft.ServerID]leaderAck
}

// leaderAck is the last call that a replica has answered in the term of the call.
type leaderAck struct{ term, call uint64 }

// calling numbers a call that begins.
func (w *leaderAcks) calling() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls++
	return w.calls
}

// Begun is the number of the last call that has begun.
func (w *leaderAcks) Begun() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.calls
}

// answered notes that a replica was in a leader's term when it got a call.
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

// confirm reports whether most of those that have a vote, self among them, were in a term after a call had begun.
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

// Last returns a follower's last answer. One that has given none is silent, and lags, from the first time that it is asked for.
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
