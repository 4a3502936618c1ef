package raftnode

import (
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

// Whom the log was kept for and who has not gone on for a while is given up if it is full; who is being sent a snapshot is not.
func TestLaggingLetsFullFollowersGo(t *testing.T) {
	var l Lagging
	now := time.Now()
	l.sending("sending", 5, 10*time.Minute)
	l.sent("full", 3, true)
	l.sent("roomy", 4, true)
	full := []raft.ServerID{"sending", "full", "unknown"}
	l.Release(full, now.Add(FullFollowerGrace/2))
	if l.Limit(9) != 2 {
		t.Error("one was given up too soon")
	}
	l.Release(full, now.Add(FullFollowerGrace+time.Second))
	if l.Limit(9) != 3 {
		t.Errorf("the log is kept to %d, not to where the one with room is", l.Limit(9))
	}
}

// Who has the log up to here and stores nothing more is asked again for the same entries, after a while. Raft would go back to
// the beginning of its log, and send snapshots in vain, again and again. What it hears meanwhile was said last.
func TestFullFollowerIsAskedAgain(t *testing.T) {
	type answer = raft.AppendEntriesResponse
	for name, tc := range map[string]struct {
		short     bool   // its reserve is given up
		full      answer // to a call with entries
		then      answer // to one without
		calls     int
		wantTaken bool
	}{
		"takes it":                         {full: answer{Success: true}, calls: 1, wantTaken: true},
		"has no room":                      {then: answer{Success: true}, calls: 2},
		"has no room, then another leader": {then: answer{Term: 9}, calls: 2},
		"saves room":                       {short: true, then: answer{Success: true}, calls: 2},
		"has another log":                  {full: answer{NoRetryBackoff: true}, calls: 1, wantTaken: true},
		"has another leader":               {full: answer{Term: 9}, calls: 1, wantTaken: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n, o := storagetest.NewNet(), settings.RaftOptions{RPCTimeout: time.Second}
				service, follower := serviceOfB(t, o)
				follower.fullDisk = &FullDiskFilter{Released: func() bool { return tc.short }, Last: func() uint64 { return 5 }}
				defer lanesOn(n, "b", service.Exchange)()
				var said []answer
				defer answerCalls(follower, func(req *raft.AppendEntriesRequest) answer {
					said = append(said, tc.full)
					if len(req.Entries) == 0 {
						said[len(said)-1] = tc.then
					}
					return said[len(said)-1]
				})()
				entry := &raft.Log{Index: 6, Data: storagetest.Append(7, 1, 0, "x")}
				req := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, LeaderCommitIndex: 6, Entries: []*raft.Log{entry}}
				var resp answer
				if err := newTransport(1, linksToB(t, n), fault.NewHealth(nil), o).AppendEntries("b", "b", req, &resp); err != nil {
					t.Fatal(err)
				}
				if last := said[len(said)-1]; len(said) != tc.calls || resp.Success != last.Success || resp.Term != last.Term {
					t.Errorf("raft hears %+v after %d calls, the last answer was %+v", resp, len(said), last)
				}
				if taken := len(req.Entries) > 0; taken != tc.wantTaken {
					t.Errorf("raft takes the answer for one to its entries: %t", taken)
				}
			})
		})
	}
}

// A full disk takes the reserve and no more; when that does not help, the write is refused and the process lives. When
// there is room the reserve is taken again.
func TestReserve(t *testing.T) {
	disk := simdisk.NewMem()
	disk.SetCapacity(100 << 10)
	if err := disk.MkdirAll("/m"); err != nil {
		t.Fatal(err)
	}
	o := &settings.Options{FS: disk, DataDir: "/m", Reserve: 16 << 10, MinFreeSpace: 10 << 10}
	r := datadir.OpenReserve(o, slog.New(slog.DiscardHandler))
	if free, _ := disk.FreeSpace("/m"); r.Missing() > 0 || free != 84<<10 || r.Exhausted() {
		t.Fatalf("held %t, %d bytes free", r.Missing() == 0, free)
	}

	h := fault.NewHealth(nil)
	helps := true
	bolt := storagetest.NewFullStore(func() bool {
		return r.Missing() == 0 || !helps
	}, &fs.PathError{Op: "write", Path: "raft.db", Err: syscall.ENOSPC})
	s := &GuardedStore{Store: WithReserve(bolt, r), Health: h, Stop: make(chan struct{})}
	disk.SetCapacity(16 << 10) // somebody else has filled it
	if err := s.StoreLogs(storagetest.Logs(1, 1, 1)); err != nil || r.Missing() == 0 {
		t.Fatalf("with the reserve: %v, held %t", err, r.Missing() == 0)
	}
	if r.Exhausted() {
		t.Error("nothing of it is used yet")
	}
	r.Take()
	if r.Missing() == 0 {
		t.Error("taken again though there is no room beside it")
	}
	disk.SetCapacity(3 << 10)
	helps = false
	if err := s.StoreLogs(storagetest.Logs(2, 2, 1)); !errors.Is(err, journal.ErrNoSpace) {
		t.Errorf("without space: %v", err)
	}
	if !r.Exhausted() || !h.OK() {
		t.Errorf("exhausted %t, alive %t", r.Exhausted(), h.OK())
	}
	disk.SetCapacity(26 << 10)
	helps = true
	r.Take()
	if r.Missing() > 0 {
		t.Error("there is room, and it is not taken")
	}

	// It is there after a restart, and given up at once when the disk is full.
	if again := datadir.OpenReserve(o, slog.New(slog.DiscardHandler)); again.Missing() > 0 {
		t.Error("not found after a restart")
	}
	disk.SetCapacity(17 << 10)
	if full := datadir.OpenReserve(o, slog.New(slog.DiscardHandler)); full.Missing() == 0 {
		t.Error("kept though the disk is full at the start")
	}

	// A sync that fails for want of space may have lost what was written: that is fatal.
	bolt.Err, helps = &fs.PathError{Op: "sync", Path: "raft.db", Err: syscall.ENOSPC}, false
	s.Store = WithReserve(bolt, r)
	if err := s.StoreLogs(storagetest.Logs(3, 3, 1)); err == nil || h.OK() {
		t.Errorf("after a failed sync: %v, alive %t", err, h.OK())
	}
}

// A quota that is used up is a full disk to the metadata as well: their writes are refused, and the process lives.
func TestQuotaOfTheMetadata(t *testing.T) {
	full := &fs.PathError{Op: "write", Path: "raft.db", Err: syscall.EDQUOT}
	h := fault.NewHealth(nil)
	s := &GuardedStore{
		Store: WithReserve(storagetest.NewFullStore(func() bool { return true }, full), &datadir.Reserve{}), Health: h,
	}
	if err := s.StoreLogs(storagetest.Logs(1, 1, 1)); !errors.Is(err, journal.ErrNoSpace) || !h.OK() {
		t.Errorf("%v; alive %t", err, h.OK())
	}
}

// Entries that take the place of others, which are gone already, are what raft cannot go on without: they take the reserve.
// Others do not.
func TestReserveIsForWhatReplacesACutTail(t *testing.T) {
	disk := simdisk.NewMem()
	disk.SetCapacity(100 << 10)
	if err := disk.MkdirAll("/m"); err != nil {
		t.Fatal(err)
	}
	r := datadir.OpenReserve(&settings.Options{FS: disk, DataDir: "/m", Reserve: 16 << 10}, slog.New(slog.DiscardHandler))
	log := storagetest.NewFullStore(func() bool { return r.Missing() == 0 }, journal.ErrNoSpace)
	if err := log.InmemStore.StoreLogs(storagetest.Logs(1, 9, 1)); err != nil {
		t.Fatal(err)
	}
	s := &GuardedStore{Store: log, Health: fault.NewHealth(nil), Reserve: r, Stop: make(chan struct{})}
	if err := s.StoreLogs(storagetest.Logs(10, 10, 1)); !errors.Is(err, journal.ErrNoSpace) || r.Missing() > 0 {
		t.Errorf("what can wait: %v, held %t", err, r.Missing() == 0)
	}
	if err := s.DeleteRange(5, 9); err != nil {
		t.Fatal(err)
	}
	disk.SetCapacity(16 << 10)
	if err := s.StoreLogs(storagetest.Logs(5, 6, 2)); err != nil || r.Missing() == 0 {
		t.Errorf("what cannot wait: %v, held %t", err, r.Missing() == 0)
	}
}

// The metadata have a disk of their own, and that is full. The reserve, on another one, would not help: a replica without it
// takes no entries that its group can do without.
func TestReserveIsNotForOtherDisks(t *testing.T) {
	disk := simdisk.NewMem()
	disk.SetCapacity(100 << 10)
	if err := disk.MkdirAll("/m"); err != nil {
		t.Fatal(err)
	}
	r := datadir.OpenReserve(&settings.Options{
		FS: disk, DataDir: "/m", Reserve: 16 << 10, MinFreeSpace: 10 << 10,
	}, slog.New(slog.DiscardHandler))
	full := &fs.PathError{Op: "write", Path: "raft.db", Err: syscall.ENOSPC}
	s := WithReserve(storagetest.NewFullStore(func() bool { return true }, full), r)
	if err := s.StoreLogs(storagetest.Logs(1, 1, 1)); !errors.Is(err, journal.ErrNoSpace) || r.Missing() > 0 || r.Released() {
		t.Errorf("%v; held %t, short %t", err, r.Missing() == 0, r.Released())
	}
}

// What a majority has, or will have in a moment, is not stored on a full disk; what the group cannot commit without this
// replica is. What takes no room always is.
func TestFullDiskFilter(t *testing.T) {
	big, small := storagetest.Append(7, 1, 0, "x"), (&ledger.Command{Op: ledger.OpDelete, Ledger: 7}).AppendTo(nil)
	const end = 10 // of the log
	for _, tt := range []struct {
		name  string
		calls []filteredCall
	}{
		{"room", []filteredCall{{short: false, committed: 20, data: [][]byte{big, big}, keeps: 2}}},
		{"committed", []filteredCall{
			{short: true, committed: 20, data: [][]byte{big, small}},
			{after: time.Hour, short: true, committed: 20, data: [][]byte{big, small}},
		}},
		{"deletes", []filteredCall{{short: true, committed: 20, data: [][]byte{small, small, big, small}, keeps: 2}}},
		{"here already", []filteredCall{{short: true, committed: 20, first: end - 1, data: [][]byte{big, big, small, big}, keeps: 3}}},
		{"committed soon", []filteredCall{
			{short: true, committed: end, data: [][]byte{big}},
			{after: refusalTime / 2, short: true, committed: end + 1, data: [][]byte{big}},
			{after: refusalTime / 2, short: true, committed: end + 1, first: end + 2, data: [][]byte{big}},
		}},
		{"never committed without it", []filteredCall{
			{short: true, committed: end, data: [][]byte{big}},
			{after: refusalTime / 2, short: true, committed: end, data: [][]byte{big, big}},
			{after: refusalTime / 2, short: true, committed: end, data: [][]byte{big, big}, keeps: 2},
		}},
		{"another leader's", []filteredCall{
			{short: true, committed: end, first: end + 2, data: [][]byte{big}},
			{after: refusalTime, short: true, committed: end, data: [][]byte{big}},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var short atomic.Bool
				th := &FullDiskFilter{Released: short.Load, Last: func() uint64 { return end }}
				for i, call := range tt.calls {
					time.Sleep(call.after)
					short.Store(call.short)
					req := call.request(end + 1)
					if cut := th.cut(req); len(req.Entries) != call.keeps || cut != (call.keeps < len(call.data)) {
						t.Errorf("call %d: %d of %d entries are left, cut %t", i, len(req.Entries), len(call.data), cut)
					}
				}
			})
		})
	}
}

type filteredCall struct {
	after     time.Duration
	short     bool
	committed uint64
	first     uint64 // zero: what follows the log
	data      [][]byte
	keeps     int
}

func (c filteredCall) request(next uint64) *raft.AppendEntriesRequest {
	req := &raft.AppendEntriesRequest{LeaderCommitIndex: c.committed}
	if c.first == 0 {
		c.first = next
	}
	for i, data := range c.data {
		req.Entries = append(req.Entries, &raft.Log{Index: c.first + uint64(i), Type: raft.LogCommand, Data: data})
	}
	return req
}
