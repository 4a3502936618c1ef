package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// aheadBytes bounds what a call to a follower that lags is filled up to.
	aheadBytes = 4 << 20
	// aheadEntries bounds the same by number.
	aheadEntries = 4096
)

// sizedLog is a log that knows how large an entry is before it is read.
type sizedLog interface {
	GetLog(index uint64, log *raft.Log) error
	Size(index uint64) (int, bool) // false: there is no such entry
}

// readAhead lets a follower that lags catch up by as many bytes in a call as are good for the network and the disk.
//
// Raft counts the entries of a call, not their bytes. Few of the largest proposals make a message, so MaxAppendEntries is
// small, and a follower that lags by thousands of small proposals would get a handful of them for each round trip and
// each fsync of its own. Here the transport adds the entries that follow, out of the same log. Raft looks at the entries
// of a request again after the call, to learn up to where the follower has the log, so it goes on behind the added ones.
// The library's pipeline is no way out: it is for followers that have caught up, and sends no more in a message.
//
// Only a call with all the entries that raft puts into one is filled up, and only when the call before it, to the same
// follower, succeeded up to where this one begins: a follower whose log differs is not sent megabytes in vain.
//
// A leader never removes entries of its log, but raft goes on with calls for a moment after it stepped down:
//
//	call in term 5                     main loop
//	reads entry 10
//	                                   term 6 begins: not the leader any more
//	                                   entry 11 is replaced by that of another leader
//	reads entry 11
//	still the leader of term 5? no: what was read ahead is dropped
//
// Entries may take longer on a narrow line than a call may: raft would send the same ones again, for ever. So the calls after one that
// got no answer have half as many at most, and those after a success with so many twice as many again.
type readAhead struct {
	log   sizedLog
	full  int                    // entries of a call that raft has more for, probably
	leads func(term uint64) bool // whether the replica leads now, in this term

	mu   sync.Mutex
	upTo map[raft.ServerID]uint64 // the last entry of the last call with entries; none when that failed
	most map[raft.ServerID]int    // entries per call for a follower that left one unanswered; none: aheadEntries
}

func newReadAhead(log sizedLog, full int, r *raft.Raft) *readAhead {
	return &readAhead{
		log: log, full: full, upTo: map[raft.ServerID]uint64{}, most: map[raft.ServerID]int{},
		leads: func(term uint64) bool { return r.State() == raft.Leader && r.CurrentTerm() == term },
	}
}

// extend adds entries to a call, or takes some away. It may be called on a nil ahead.
func (a *readAhead) extend(to raft.ServerID, args *raft.AppendEntriesRequest) {
	if a == nil {
		return
	}
	most := a.bound(to)
	args.Entries = args.Entries[:min(len(args.Entries), most)]
	if len(args.Entries) < a.full || !a.follows(to, args.PrevLogEntry) {
		return
	}
	entries, bytes := args.Entries, 0
	for _, e := range entries {
		bytes += len(e.Data)
	}
	for next := entries[len(entries)-1].Index + 1; len(entries) < most; next++ {
		n, ok := a.log.Size(next)
		if bytes += n; !ok || bytes > aheadBytes {
			break
		}
		e := &raft.Log{}
		if a.log.GetLog(next, e) != nil {
			break // raft meets it, too, when it comes so far
		}
		entries = append(entries, e)
	}
	if a.leads(args.Term) {
		args.Entries = entries
	}
}

// bound is how many entries a call may have.
func (a *readAhead) bound(to raft.ServerID) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	if most, ok := a.most[to]; ok {
		return most
	}
	return aheadEntries
}

func (a *readAhead) follows(to raft.ServerID, prev uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	last, ok := a.upTo[to]
	return ok && last == prev
}

// ended notes how a call ended. It may be called on a nil ahead.
func (a *readAhead) ended(to raft.ServerID, args *raft.AppendEntriesRequest, success bool) {
	if a == nil || len(args.Entries) == 0 {
		return // heartbeats say nothing about the log
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !success {
		delete(a.upTo, to)
		return
	}
	a.upTo[to] = args.Entries[len(args.Entries)-1].Index
	if most, ok := a.most[to]; ok && len(args.Entries) >= most {
		a.most[to] = 2 * most
	}
	if a.most[to] >= aheadEntries {
		delete(a.most, to)
	}
}

// unanswered notes that a call got no answer. It may be called on a nil ahead.
func (a *readAhead) unanswered(to raft.ServerID, args *raft.AppendEntriesRequest) {
	if a == nil || len(args.Entries) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.most[to] = max(1, len(args.Entries)/2)
}

// laggingPatience is how long a replica that was sent a snapshot may take for its next step.
const laggingPatience = time.Minute

// Lagging remembers which replicas are being sent a snapshot, or have got one and follow its leader's log from there on. The
// log is not compacted beyond where they are: under load it would be before a large snapshot is installed, and they would
// be sent the next one, again and again, for as long as the load lasts. It costs memory for the records' places only: what
// leaves the log stays in the journal anyway.
type Lagging struct {
	mu sync.Mutex
	by map[raft.ServerID]lag
}

type lag struct {
	at    uint64    // the log is needed from this index on: raft asks for the term of the entry before those that it sends
	until time.Time // it is given up
}

// sending says that a replica is being sent a snapshot, which takes some time at most.
func (l *Lagging) sending(id raft.ServerID, index uint64, most time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.by == nil {
		l.by = map[raft.ServerID]lag{}
	}
	l.by[id] = lag{index, time.Now().Add(most)}
}

// sent says how that ended.
func (l *Lagging) sent(id raft.ServerID, index uint64, success bool) {
	if success {
		l.sending(id, index, laggingPatience)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.by, id)
}

// appended says that a replica has taken entries up to an index. more: there are some that it does not have yet.
func (l *Lagging) appended(id raft.ServerID, index uint64, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch _, known := l.by[id]; {
	case !known:
	case more:
		l.by[id] = lag{index, time.Now().Add(laggingPatience)}
	default:
		delete(l.by, id)
	}
}

// LetGo stops keeping the log for followers that have their snapshot and made no progress for FullFollowerGrace.
func (l *Lagging) LetGo(ids []raft.ServerID, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		if at, known := l.by[id]; known && now.After(at.until.Add(FullFollowerGrace-laggingPatience)) {
			delete(l.by, id)
		}
	}
}

// Least lowers an index up to which the log may be compacted to what the slowest replica has.
func (l *Lagging) Least(index uint64) uint64 {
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
