package raftnode

import (
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/testkit/bubble"
)

const callTime = time.Millisecond / 2

// scheduled is a leader whose goroutines call followers as raft's do, in virtual time.
type scheduled struct {
	*schedule
	closed chan struct{}
	wg     sync.WaitGroup

	mu     sync.Mutex
	end    uint64
	voters []string // the leader first
	peers  map[string]*peer
}

type peer struct {
	has, commit uint64
	calls       int
	delay       time.Duration
	fault       error
}

func newScheduled(t *testing.T, voters int, others ...string) *scheduled {
	l := &scheduled{closed: make(chan struct{}), voters: []string{"leader"}, peers: map[string]*peer{}}
	l.schedule = &schedule{committed: l.commitIndex, voters: func() []string { return l.voters }}
	for i := 1; i < voters; i++ {
		l.voters = append(l.voters, fmt.Sprint("f", i))
		l.peers[l.voters[i]] = &peer{delay: callTime + time.Duration(i)}
	}
	for _, id := range others {
		l.peers[id] = &peer{delay: callTime / 2}
	}
	l.store(raft.LogNoop, 0)
	for id, p := range l.peers {
		l.wg.Go(func() { l.replicate(raft.ServerID(id), p) })
	}
	t.Cleanup(func() {
		close(l.closed)
		l.wg.Wait()
	})
	time.Sleep(2 * callTime)
	return l
}

func (l *scheduled) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *scheduled) commitIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	ends := []uint64{l.end}
	for _, id := range l.voters[1:] {
		ends = append(ends, l.peers[id].has)
	}
	slices.Sort(ends)
	return ends[(len(ends)-1)/2]
}

func (l *scheduled) store(kind raft.LogType, size int) (index uint64) {
	l.locked(func() {
		l.end++
		index = l.end
	})
	l.stored([]*raft.Log{{Index: index, Type: kind, Data: make([]byte, size)}})
	return index
}

func (l *scheduled) replicate(id raft.ServerID, p *peer) {
	for {
		args := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: p.has}
		if p.has == 0 {
			args.Entries = make([]*raft.Log, 1)
		}
		slot, _ := l.await(id, args, l.closed)
		if slot == nil {
			return
		}
		var was peer
		args.LeaderCommitIndex = l.commitIndex()
		l.locked(func() {
			p.calls++
			was, args.Entries = *p, make([]*raft.Log, l.end-p.has)
		})
		select {
		case <-time.After(was.delay):
		case <-l.closed:
			return
		}
		l.ended(id, slot, args, was.fault == nil)
		if was.fault == nil {
			l.locked(func() { p.has, p.commit = p.has+uint64(len(args.Entries)), args.LeaderCommitIndex })
		}
	}
}

func (l *scheduled) peer(id string) (p peer) {
	l.locked(func() { p = *l.peers[id] })
	return p
}

// commitsIn stores an entry, and fails unless it is committed within limit.
func (l *scheduled) commitsIn(t *testing.T, limit time.Duration) {
	t.Helper()
	index := l.store(raft.LogCommand, 100)
	time.Sleep(limit)
	if l.commitIndex() < index {
		t.Fatalf("entry %d is not committed after %v", index, limit)
	}
}

func TestOnlyAMajorityGetsEachEntryAtOnce(t *testing.T) {
	for _, voters := range []int{2, 3, 4, 5, 7} {
		bubble.Test(t, func(t *testing.T) {
			l := newScheduled(t, voters, "no vote")
			const entries = 1000
			for range entries {
				l.commitsIn(t, 4*callTime)
			}
			time.Sleep(lateDelay + commitDelay + 4*callTime)
			prompt := 0
			for id := range l.peers {
				p := l.peer(id)
				if p.has != l.end || p.commit != l.end {
					t.Errorf("%d voters: %s has %d and knows %d committed, of %d", voters, id, p.has, p.commit, l.end)
				}
				if p.calls > entries/10 {
					prompt++
				}
			}
			if prompt != voters/2 {
				t.Errorf("%d voters: %d followers were called for each entry", voters, prompt)
			}
		})
	}
}

// Whichever follower hangs or fails, and whenever, a commit waits for it no longer than the leader's patience, and only once.
func TestLateFollowerStandsIn(t *testing.T) {
	for seed := range int64(50) {
		bubble.Test(t, func(t *testing.T) {
			rng, l := rand.New(rand.NewSource(seed)), newScheduled(t, 3)
			for range 10 {
				for range rng.Intn(40) {
					l.commitsIn(t, 4*callTime)
				}
				time.Sleep(time.Duration(rng.Intn(2)) * time.Duration(rng.Int63n(int64(2*choiceLasts))))
				p, delay := l.peers[l.voters[1+rng.Intn(2)]], time.Duration(0)
				l.locked(func() {
					delay = p.delay
					if rng.Intn(2) == 0 {
						p.delay = time.Second
					} else {
						p.fault = errors.New("down")
					}
				})
				l.commitsIn(t, patience+4*callTime)
				for range 20 {
					l.commitsIn(t, 4*callTime)
				}
				l.locked(func() { p.delay, p.fault = delay, nil })
				time.Sleep(2 * time.Second)
			}
		})
	}
}

func TestPromptFollowerThatHangsWithoutEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newScheduled(t, 3)
		l.commitsIn(t, 4*callTime)
		l.locked(func() { l.peers["f1"].delay = time.Minute })
		time.Sleep(3 * commitDelay) // it is in the call that brings the commit index
		l.commitsIn(t, patience+4*callTime)
	})
}

func TestWhatEndsALateFollowersWait(t *testing.T) {
	for name, event := range map[string]func(*scheduled){
		"a change of configuration": func(l *scheduled) { l.store(raft.LogConfiguration, 10) },
		"many bytes":                func(l *scheduled) { l.store(raft.LogCommand, lateBytes) },
		"a handover":                func(l *scheduled) { l.hurry() },
		"time":                      func(*scheduled) { time.Sleep(lateDelay) },
	} {
		bubble.Test(t, func(t *testing.T) {
			l := newScheduled(t, 3)
			l.commitsIn(t, 4*callTime)
			if l.peer("f2").has == l.end {
				t.Fatal("the slower follower is not late")
			}
			event(l)
			time.Sleep(2 * callTime)
			if l.peer("f2").has != l.end {
				t.Errorf("after %s it has %d of %d", name, l.peer("f2").has, l.end)
			}
		})
	}
}

func TestHeartbeatsAndProbesNeverWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newScheduled(t, 3)
		l.commitsIn(t, 4*callTime)
		for _, args := range []raft.AppendEntriesRequest{
			{Term: 1}, {Term: 1, PrevLogEntry: 7}, {Term: 0, PrevLogEntry: 1}, {Term: 2, PrevLogEntry: 1},
		} {
			began := time.Now()
			if _, current := l.await("f2", &args, nil); current || time.Since(began) > 0 {
				t.Errorf("%+v: current %t after %v", args, current, time.Since(began))
			}
		}
	})
}
