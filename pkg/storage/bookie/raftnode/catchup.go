package raftnode

import (
	"cmp"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// aheadBytes and aheadEntries bound one call to a lagging follower.
	aheadBytes   = 4 << 20
	aheadEntries = 4096
	// callBytes bounds every call that has more than one entry. Without it, a few of the largest entries would exceed a message.
	callBytes = 16 << 20
)

type sizedLog interface {
	GetLog(index uint64, log *raft.Log) error
	Size(index uint64) (int, bool) // false: there is no such entry
}

// readAhead adds entries to the AppendEntries calls for a lagging follower. Raft limits a call by count, not bytes, so
// MaxAppendEntries is small, and catching up on small proposals would be slow; its pipeline only serves followers that have
// caught up. Raft reads the request again after the call, and so continues behind the added entries.
//
//   - Only a full call that continues a successful one is extended, so a diverged follower gets no useless megabytes.
//   - Leadership is checked after reading, because a newer leader may have replaced the entries meanwhile.
//   - A timeout halves the limit and a success doubles it, so that calls on a slow link can finish.
type readAhead struct {
	log       sizedLog
	full      int                    // MaxAppendEntries
	leads     func(term uint64) bool // whether the replica leads now, in this term
	committed func() uint64

	mu    sync.Mutex
	upTo  map[raft.ServerID]uint64 // last index of the previous call, if it succeeded
	limit map[raft.ServerID]int    // limit after a timeout; default aheadEntries
}

func newReadAhead(log sizedLog, full int, r *raft.Raft) *readAhead {
	return &readAhead{
		log: log, full: full, upTo: map[raft.ServerID]uint64{}, limit: map[raft.ServerID]int{},
		committed: r.CommitIndex, leads: func(term uint64) bool { return r.State() == raft.Leader && r.CurrentTerm() == term },
	}
}

// extend grows or shrinks a call. Like ended, it does nothing on a nil receiver.
func (a *readAhead) extend(to raft.ServerID, args *raft.AppendEntriesRequest) {
	if a == nil {
		return
	}
	a.mu.Lock()
	limit := cmp.Or(a.limit[to], aheadEntries)
	last, succeeded := a.upTo[to]
	a.mu.Unlock()
	args.Entries = args.Entries[:min(len(args.Entries), limit)]
	if len(args.Entries) < a.full || !succeeded || last != args.PrevLogEntry {
		return
	}
	a.fill(args, limit)
}

// limitBytes returns the first entries that fit into a call, and at least one.
func limitBytes(entries []*raft.Log) []*raft.Log {
	bytes := 0
	for i, e := range entries {
		bytes += len(e.Data)
		if bytes > callBytes && i > 0 {
			return entries[:i]
		}
	}
	return entries
}

// refresh adds to a call what was stored and committed while it waited. The follower's log must match up to the call's start.
func (a *readAhead) refresh(to raft.ServerID, args *raft.AppendEntriesRequest) {
	a.mu.Lock()
	limit := cmp.Or(a.limit[to], aheadEntries)
	a.mu.Unlock()
	args.Entries = args.Entries[:min(len(args.Entries), limit)]
	a.fill(args, limit)
}

func (a *readAhead) fill(args *raft.AppendEntriesRequest, limit int) {
	entries, bytes, committed := args.Entries, 0, a.committed()
	for _, e := range entries {
		bytes += len(e.Data)
	}
	for next := args.PrevLogEntry + uint64(len(entries)) + 1; len(entries) < limit; next++ {
		n, ok := a.log.Size(next)
		bytes += n
		if !ok || bytes > aheadBytes && len(entries) > 0 {
			break
		}
		e := &raft.Log{}
		if a.log.GetLog(next, e) != nil {
			break // raft handles the error when it gets there
		}
		entries = append(entries, e)
	}
	if a.leads(args.Term) {
		args.Entries, args.LeaderCommitIndex = entries, committed
	}
}

func (a *readAhead) ended(to raft.ServerID, args *raft.AppendEntriesRequest, success bool, err error) {
	if a == nil || len(args.Entries) == 0 {
		return // heartbeats say nothing about the log
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.limit[to] = max(1, len(args.Entries)/2)
	}
	if !success {
		delete(a.upTo, to)
		return
	}
	a.upTo[to] = args.Entries[len(args.Entries)-1].Index
	if limit, ok := a.limit[to]; ok && len(args.Entries) >= limit {
		a.limit[to] = 2 * limit
	}
	if a.limit[to] >= aheadEntries {
		delete(a.limit, to)
	}
}

// laggingTimeout is how long the log is kept for a follower that makes no progress after a snapshot.
const laggingTimeout = time.Minute

// Lagging holds back log compaction for followers that catch up from a snapshot. Under load they would otherwise need the
// next snapshot as soon as they had installed one. It costs little: compacted records stay in the journal anyway.
type Lagging struct {
	mu sync.Mutex
	by map[raft.ServerID]lag
}

type lag struct {
	at    uint64    // first index needed, including the entry whose term raft sends along
	until time.Time // expiry
}

// sending keeps the log from index on, for at most the time given.
func (l *Lagging) sending(id raft.ServerID, index uint64, limit time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.by == nil {
		l.by = map[raft.ServerID]lag{}
	}
	l.by[id] = lag{index, time.Now().Add(limit)}
}

func (l *Lagging) sent(id raft.ServerID, index uint64, success bool) {
	if success {
		l.sending(id, index, laggingTimeout)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.by, id)
}

// appended records a follower's progress, and releases the log unless there is more to send.
func (l *Lagging) appended(id raft.ServerID, index uint64, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch _, known := l.by[id]; {
	case !known:
	case more:
		l.by[id] = lag{index, time.Now().Add(laggingTimeout)}
	default:
		delete(l.by, id)
	}
}

// Release stops keeping the log for followers that have their snapshot and made no progress for FullFollowerGrace.
func (l *Lagging) Release(ids []raft.ServerID, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		if at, known := l.by[id]; known && now.After(at.until.Add(FullFollowerGrace-laggingTimeout)) {
			delete(l.by, id)
		}
	}
}

// Limit lowers a compaction index to what the slowest follower allows.
func (l *Lagging) Limit(index uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, at := range l.by {
		if time.Now().After(at.until) {
			delete(l.by, id)
			continue
		}
		index = min(index, max(at.at, 1)-1)
	}
	return index
}

// FullFollowerGrace is how long the log keeps an entry for a follower whose disk is full. Followers with room have it by then.
const FullFollowerGrace = 10 * time.Second
