package raftnode

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/sys/jobs"
)

const (
	// lateDelay and lateBytes bound what waits for a follower that the majority does not need.
	lateDelay = 50 * time.Millisecond
	lateBytes = 1 << 20
	// patience is how long a prompt follower may take before the others get the entries too.
	patience = 5 * time.Millisecond
	// choiceLasts is how long the prompt followers stay, so that a faster one gets its chance.
	choiceLasts = time.Second
	// commitDelay is how long a new commit index waits for entries to travel with.
	commitDelay = 50 * time.Millisecond
	// idleDelay is how long a call without any news waits. It is how a follower that has restarted learns the commit index.
	idleDelay = 400 * time.Millisecond
)

// schedule decides when a leader calls a follower whose log is known to match (decision 041). As many followers as a majority
// needs are prompt: they get each entry at once. The others are late: they get many in one call, for one sync.
//
// It only delays calls, as a network may, so safety does not depend on it. Heartbeats never wait.
type schedule struct {
	committed func() uint64
	voters    func() []string

	mu       sync.Mutex
	term     uint64
	last     uint64 // end of the log
	bytes    int    // stored so far
	hurryTo  uint64 // no entry up to this one waits
	prompt   []raft.ServerID
	chosenAt time.Time // zero while there are too few prompt followers; then none is late
	by       map[raft.ServerID]*slot
}

// slot is what the schedule knows of a follower in one term.
type slot struct {
	wake    chan struct{} // capacity 1
	overdue *time.Timer   // runs while a prompt follower lacks entries

	matched uint64    // its log matches up to here; 0 if the last call failed
	told    uint64    // the commit index that it has
	offered uint64    // the end of the log when its last call began
	bytes   int       // schedule.bytes then
	since   time.Time // when the first entry behind offered was stored
}

// stored notes new entries of the log. Like the other methods it does nothing on a nil receiver.
func (s *schedule) stored(logs []*raft.Log) {
	if s == nil || len(logs) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	before, now := s.last, time.Now()
	for _, l := range logs {
		s.last, s.bytes = l.Index, s.bytes+len(l.Data)
		if l.Type != raft.LogCommand { // the voters may change
			s.hurryTo, s.chosenAt = l.Index, now.Add(-choiceLasts)
		}
	}
	if !s.chosenAt.IsZero() && now.Sub(s.chosenAt) >= choiceLasts {
		s.reopenLocked()
	}
	for id, f := range s.by {
		first := f.offered >= before
		if first {
			f.since = now
		}
		if f.matched >= before && slices.Contains(s.prompt, id) {
			f.overdue.Reset(patience)
		}
		if first || s.urgentLocked(id, f) {
			jobs.Signal(f.wake)
		}
	}
}

// hurry sends all followers what the log has now.
func (s *schedule) hurry() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hurryTo = s.last
	s.reopenLocked()
}

// reopenLocked forgets the prompt followers. Those that answer first take their places.
func (s *schedule) reopenLocked() {
	s.prompt, s.chosenAt = s.prompt[:0], time.Time{}
	for _, f := range s.by {
		jobs.Signal(f.wake)
	}
}

// urgentLocked reports whether the entries that a follower lacks must not wait.
func (s *schedule) urgentLocked(id raft.ServerID, f *slot) bool {
	return s.chosenAt.IsZero() || slices.Contains(s.prompt, id) || f.matched < max(s.hurryTo, f.offered) ||
		s.bytes-f.bytes >= lateBytes
}

// await returns when a call is due, or closed is. The slot is nil for a call that the schedule does not follow. current says that
// the follower's log matches up to the call's start, so that newer entries may be added to it.
func (s *schedule) await(id raft.ServerID, args *raft.AppendEntriesRequest, closed <-chan struct{}) (f *slot, current bool) {
	if s == nil || isHeartbeat(args) {
		return nil, false
	}
	if f = s.slotOf(id, args.Term); f == nil {
		return nil, false
	}
	var timer *time.Timer
	for began := time.Now(); ; {
		wait, matches := s.begin(id, f, args.PrevLogEntry, began)
		if wait <= 0 {
			return f, matches
		}
		if timer == nil {
			timer = time.NewTimer(wait)
			defer timer.Stop()
		} else {
			timer.Reset(wait)
		}
		select {
		case <-f.wake:
		case <-timer.C:
		case <-closed:
			return nil, false
		}
	}
}

// slotOf returns nil for a term that is over.
func (s *schedule) slotOf(id raft.ServerID, term uint64) *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if term < s.term {
		return nil
	}
	if term > s.term {
		s.reopenLocked()
		s.term, s.by, s.hurryTo = term, map[raft.ServerID]*slot{}, 0
	}
	if s.by[id] == nil {
		s.by[id] = &slot{wake: make(chan struct{}, 1), overdue: time.AfterFunc(time.Hour, s.hurry)}
		s.by[id].overdue.Stop()
	}
	return s.by[id]
}

// begin returns how much longer a call must wait. If it need not, it counts as begun.
func (s *schedule) begin(id raft.ServerID, f *slot, prev uint64, began time.Time) (wait time.Duration, matches bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	matches = prev != 0 && f.matched == prev && s.by[id] == f
	switch {
	case !matches:
	case s.last <= prev && f.told < prev:
		wait = commitDelay - time.Since(began)
	case s.last <= prev:
		wait = idleDelay - time.Since(began)
	case !s.urgentLocked(id, f):
		wait = lateDelay - time.Since(f.since)
	}
	if wait <= 0 {
		f.offered, f.bytes = s.last, s.bytes
	}
	return wait, matches
}

// ended notes the outcome of a call for which await has returned f.
func (s *schedule) ended(id raft.ServerID, f *slot, args *raft.AppendEntriesRequest, accepted bool) {
	if f == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.overdue.Stop()
	if !accepted {
		f.matched = 0
		if slices.Contains(s.prompt, id) {
			s.reopenLocked()
		}
		return
	}
	f.matched = args.PrevLogEntry + uint64(len(args.Entries))
	f.told, f.offered = min(args.LeaderCommitIndex, f.matched), max(f.offered, f.matched)
	if s.chosenAt.IsZero() && s.by[id] == f && f.matched > s.committed() {
		s.chooseLocked(id)
	}
	if f.matched < s.last && slices.Contains(s.prompt, id) {
		f.overdue.Reset(patience)
	}
}

// chooseLocked makes a follower prompt whose answer has brought a commit nearer, if it has a vote.
func (s *schedule) chooseLocked(id raft.ServerID) {
	voters := s.voters()
	if slices.Contains(s.prompt, id) || !slices.Contains(voters, string(id)) {
		return
	}
	s.prompt = append(s.prompt, id)
	if len(s.prompt) >= len(voters)/2 {
		s.chosenAt = time.Now()
	}
}

// scheduledStore tells a schedule of the entries that are stored.
type scheduledStore struct {
	Store
	schedule *schedule
}

func (s scheduledStore) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

func (s scheduledStore) StoreLogs(logs []*raft.Log) error {
	err := s.Store.StoreLogs(logs)
	if err == nil {
		s.schedule.stored(logs)
	}
	return err
}
