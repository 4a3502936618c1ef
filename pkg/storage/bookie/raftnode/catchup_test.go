package raftnode

import (
	"context"
	"math/rand"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// aheadLog is a log in memory.
type aheadLog struct {
	sizes []int                   // of entries 1, 2, …
	bytes []byte                  // as long as the largest
	read  func(index uint64) bool // false: it cannot be read
}

func (l aheadLog) Size(index uint64) (int, bool) {
	if index < 1 || index > uint64(len(l.sizes)) {
		return 0, false
	}
	return l.sizes[index-1], true
}

func (l aheadLog) GetLog(index uint64, log *raft.Log) error {
	n, ok := l.Size(index)
	if !ok || l.read != nil && !l.read(index) {
		return raft.ErrLogNotFound
	}
	*log = raft.Log{Index: index, Term: 3, Data: l.bytes[:n]}
	return nil
}

// request is a call as raft makes it: up to full entries behind prev.
func (l aheadLog) request(prev uint64, full int) *raft.AppendEntriesRequest {
	args := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: prev}
	for i := prev + 1; i <= uint64(len(l.sizes)) && len(args.Entries) < full; i++ {
		e := &raft.Log{}
		if l.GetLog(i, e) != nil {
			break
		}
		args.Entries = append(args.Entries, e)
	}
	return args
}

func testAhead(l aheadLog, full int) *readAhead {
	return &readAhead{log: l, full: full, upTo: map[raft.ServerID]uint64{}, limit: map[raft.ServerID]int{},
		leads: func(term uint64) bool { return term == 3 }, committed: func() uint64 { return 0 }}
}

// TestReadAheadSendsTheWholeLog: a follower that takes everything gets each entry once, in order, in calls that are never
// beyond the bound but for what raft put there.
func TestReadAheadSendsTheWholeLog(t *testing.T) {
	for seed := range int64(100) {
		rng := rand.New(rand.NewSource(seed))
		l := aheadLog{bytes: make([]byte, 2<<20)}
		for range rng.Intn(3000) {
			l.sizes = append(l.sizes, rng.Intn(1<<(1+rng.Intn(21))))
		}
		full := 1 + rng.Intn(8)
		a := testAhead(l, full)
		prev, calls := uint64(0), 0
		for prev < uint64(len(l.sizes)) {
			args := l.request(prev, full)
			own := len(args.Entries)
			a.extend("b", args)
			bytes := 0
			for i, e := range args.Entries {
				if e.Index != prev+uint64(i)+1 {
					t.Fatalf("seed %d: entry %d where %d belongs", seed, e.Index, prev+uint64(i)+1)
				}
				bytes += len(e.Data)
				if i >= own && bytes > aheadBytes {
					t.Fatalf("seed %d: %d bytes were filled up", seed, bytes)
				}
			}
			end := args.Entries[len(args.Entries)-1].Index
			if n, ok := l.Size(end + 1); ok && calls > 0 && bytes+n <= aheadBytes && len(args.Entries) < aheadEntries {
				t.Fatalf("seed %d: a call of %d bytes has room for the %d of entry %d", seed, bytes, n, end+1)
			}
			a.ended("b", args, true, nil)
			prev = end
			calls++
		}
	}
}

// TestReadAheadOnlyAfterSuccess: whose log is not known to be the same gets no more than raft gives him, and each follower
// stands for himself.
func TestReadAheadOnlyAfterSuccess(t *testing.T) {
	l := aheadLog{sizes: make([]int, 100)}
	a := testAhead(l, 4)
	try := func(to raft.ServerID, prev uint64, success bool, want int) {
		t.Helper()
		args := l.request(prev, 4)
		a.extend(to, args)
		a.ended(to, args, success, nil)
		if len(args.Entries) != want {
			t.Errorf("%d entries behind %d, want %d", len(args.Entries), prev, want)
		}
	}
	try("b", 10, false, 4) // nothing is known
	try("b", 8, false, 4)
	try("b", 5, true, 4)
	try("c", 9, true, 4)  // another one
	try("b", 50, true, 4) // not where the last call ended
	try("b", 54, true, 46)
	try("c", 13, false, 87)
	try("c", 13, true, 4) // that failed
	heartbeat := &raft.AppendEntriesRequest{Term: 3}
	a.extend("c", heartbeat)
	a.ended("c", heartbeat, false, nil)
	if len(heartbeat.Entries) != 0 {
		t.Error("a heartbeat brought entries")
	}
	try("c", 17, true, 83)
	try("c", 97, true, 3) // the end of the log
}

// TestReadAheadIsDroppedByADeposedLeader: what was read while the lead was lost may be of another log.
func TestReadAheadIsDroppedByADeposedLeader(t *testing.T) {
	l := aheadLog{sizes: make([]int, 100)}
	leads := true
	l.read = func(index uint64) bool {
		leads = leads && index != 42
		return true
	}
	a := testAhead(l, 4)
	a.leads = func(uint64) bool { return leads }
	a.upTo["b"] = 0
	args := &raft.AppendEntriesRequest{Term: 3, Entries: []*raft.Log{{Index: 1}, {Index: 2}, {Index: 3}, {Index: 4}}}
	a.extend("b", args)
	if len(args.Entries) != 4 {
		t.Errorf("%d entries are sent by who leads no more", len(args.Entries))
	}
	leads, l.read = true, func(index uint64) bool { return index < 30 }
	a.log = l
	a.extend("b", args)
	if n := len(args.Entries); n != 29 {
		t.Errorf("%d entries, want those before the one that cannot be read", n)
	}
}

// narrowConn is a connection over a line that takes its time.
type narrowConn struct {
	net.Conn
	rate int // bytes a second
}

func (c narrowConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * time.Second / time.Duration(c.rate))
	return c.Conn.Write(p)
}

// A follower that lags is behind a line on which as many large entries as raft puts into a call, or as many small ones as are
// added, do not arrive in the time that a call may take. It catches up nevertheless.
func TestLaggingFollowerOnASlowLink(t *testing.T) {
	catchesUp(t, 24, 5<<20, 6<<20, 24)
	catchesUp(t, 4000, 4<<10, 512<<10, 100)
}

func catchesUp(t *testing.T, last uint64, size, rate, calls int) {
	const full = 8
	bubble.Test(t, func(t *testing.T) {
		n := storagetest.NewNet()
		o := settings.RaftOptions{RPCTimeout: 5 * time.Second}
		service, follower := serviceOfB(t, o)
		defer lanesOn(n, "b", service.Exchange)()
		defer answerCalls(follower, func(*raft.AppendEntriesRequest) raft.AppendEntriesResponse {
			return raft.AppendEntriesResponse{Term: 3, Success: true}
		})()
		here := testLinks(t, datadir.Member{ID: "b", Address: "b:1"})
		here.Conns.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := n.Dialer("a")(ctx, addr)
			return narrowConn{conn, rate}, err
		}
		leader := newTransport(1, here, fault.NewHealth(nil), o)
		l := aheadLog{bytes: make([]byte, size)}
		for range last {
			l.sizes = append(l.sizes, len(l.bytes))
		}
		leader.ahead.Store(testAhead(l, full))
		prev := uint64(0)
		for range calls { // as raft does it
			args, resp := l.request(prev, full), raft.AppendEntriesResponse{}
			if leader.AppendEntries("b", "b", args, &resp) == nil && resp.Success && len(args.Entries) > 0 {
				prev = args.Entries[len(args.Entries)-1].Index
			}
		}
		if prev != last {
			t.Errorf("it has %d of %d entries", prev, last)
		}
	})
}

// What a replica lacks is kept while it makes progress, and no longer.
func TestLaggingIsGivenUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := &Lagging{}
		want := func(what string, index uint64) {
			t.Helper()
			if got := l.Limit(100); got != index {
				t.Errorf("%s: up to %d may go, not %d", what, got, index)
			}
		}
		l.appended("b", 5, true)
		want("who was sent no snapshot", 100)
		l.sending("b", 50, time.Hour)
		l.sending("c", 60, time.Hour)
		time.Sleep(30 * time.Minute)
		want("while one is sent", 49)
		l.sent("b", 50, false)
		want("b is gone", 59)
		l.sent("c", 60, true)
		time.Sleep(laggingTimeout / 2)
		l.appended("c", 80, true)
		time.Sleep(laggingTimeout / 2)
		want("c goes on", 79)
		time.Sleep(laggingTimeout)
		want("c does not", 100)
		l.sending("b", 50, time.Hour)
		l.sent("b", 50, true)
		l.appended("b", 99, false)
		want("b has all", 100)
	})
}

func TestACallIsLimitedByBytes(t *testing.T) {
	small, half, large := &raft.Log{Data: []byte("x")}, &raft.Log{Data: make([]byte, callBytes/2)}, &raft.Log{Data: make([]byte, callBytes+1)}
	for want, entries := range [][]*raft.Log{nil, {large, small}, {small, half, half}, {small, small, small, large}} {
		if got := len(limitBytes(entries)); got != want {
			t.Errorf("a call has %d entries, want %d", got, want)
		}
	}
}
