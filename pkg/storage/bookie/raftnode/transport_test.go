package raftnode

import (
	"cmp"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// Whatever a call says, raft survives it, and stores nothing that it would not survive at its next start.
func TestCallsThatRaftWouldNotSurvive(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := raft.NewInmemStore()
		n := startSilent(t, newSilent(), Options{Store: store})
		defer n.Close(t.Context())
		service := &Service{
			Links: n.Transport.Links, Find: func(ledger.GroupID) *Transport { return n.Transport },
			Opts: settings.RaftOptions{RPCTimeout: time.Second},
		}
		call := func(prev uint64, entries ...*raft.Log) *bookiepb.RaftResponse {
			header := storagetest.Header("b")
			a := AppendToPB(&raft.AppendEntriesRequest{
				RPCHeader: header, Term: 1, PrevLogEntry: prev, PrevLogTerm: min(prev, 1), Entries: entries,
			})
			return service.answer(t.Context(), &bookiepb.RaftRequest{
				Id: 1, Group: 1, ClusterId: "test", Body: &bookiepb.RaftRequest_AppendEntries{AppendEntries: a},
			})
		}
		conf := raft.EncodeConfiguration(ConfigurationOf([]string{"a", "b", "c"}))
		good := func(index uint64) *raft.Log {
			return &raft.Log{Index: index, Term: 1, Type: raft.LogConfiguration, Data: conf}
		}
		for name, entries := range map[string][]*raft.Log{
			"a type that is not known":     {good(1), {Index: 2, Term: 1, Type: raft.LogConfiguration + 1}},
			"a type of former times":       {good(1), {Index: 2, Term: 1, Type: raft.LogAddPeerDeprecated, Data: []byte("b")}},
			"another type of former times": {good(1), {Index: 2, Term: 1, Type: raft.LogRemovePeerDeprecated, Data: []byte("b")}},
			"half a configuration":         {good(1), {Index: 2, Term: 1, Type: raft.LogConfiguration, Data: conf[:len(conf)/2]}},
			"no configuration":             {good(1), {Index: 2, Term: 1, Type: raft.LogConfiguration}},
			"a gap":                        {good(1), good(3)},
			"a gap before all":             {good(2)},
		} {
			if resp := call(0, entries...); resp.GetError() == "" {
				t.Errorf("%s: %v", name, resp)
			}
		}
		if last, err := store.LastIndex(); last != 0 || err != nil {
			t.Errorf("%d entries are stored, error %v", last, err)
		}
		for i := range uint64(2) {
			if resp := call(i, good(i+1)); !resp.GetAppendEntries().GetSuccess() {
				t.Errorf("afterwards: %v", resp)
			}
		}
		if head, err := SnapshotHeadFromPB(&bookiepb.InstallSnapshotHead{Configuration: conf[:len(conf)/2]}); err == nil {
			t.Errorf("%+v is taken", head)
		}
	})
}

// What is known to break groups that use the library as it comes, and which tests are about it.
//
//	raft issue             what happens                                       test
//	#697                   a snapshot is sent to a diverged replica for ever  TestSnapshotLivelock, TestDivergedReplicaStartsAgain, TestHealLog
//	#695                   a heartbeat changes the term beside the main loop  TestHeartbeatWaitsForTheLog
//	#503, #614             nobody succeeds a leader whose disk hangs          TestHungDiskOfTheLeader, TestDeadlineStore
//	#612                   a follower gets no entries any more                TestFrozenFollower, TestNoPipeline, TestTransientFaults/frozen_follower
//	#696                   an interrupted transfer leaves proposals refused   TestFailedHandoverResumesProposals
//	no issue               a full disk behind a cut tail: nothing is taken    TestFullDiskBehindACutTail
//	no issue               who has no room is sent snapshots again and again  TestFullFollowerIsAskedAgain
//	no issue               an old answer confirms a leader that was succeeded TestStaleAnswerDoesNotConfirmALeader
//	no issue               one of two removes itself: nobody is elected again TestOneOfTwoRemovesItself
//	no issue               half a vote is taken for one that was given before TestInterruptedVoteIsVoid
//	no issue               a leader goes by members that it could not write   TestChangeThatIsNotWritten

// slowLog holds up the writing of entries.
type slowLog struct {
	*raft.InmemStore
	begun, let chan struct{}
}

func (s *slowLog) StoreLogs(logs []*raft.Log) error {
	s.begun <- struct{}{}
	<-s.let
	return s.InmemStore.StoreLogs(logs)
}

// A heartbeat of a newer term that comes while entries are being written waits until they are: the library's fast path
// would change the term under the main loop, which then stamps entries with a term that it does not lead.
func TestHeartbeatWaitsForTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := &slowLog{raft.NewInmemStore(), make(chan struct{}), make(chan struct{})}
		n := startSilent(t, newSilent(), Options{Store: store})
		defer n.Close(t.Context())
		header := storagetest.Header("b")
		call := func(term uint64, entries ...*raft.Log) <-chan error {
			done := make(chan error, 1)
			go func() {
				_, err := n.Transport.Serve(t.Context(), &raft.AppendEntriesRequest{
					RPCHeader: header, Term: term, Entries: entries,
				}, time.Minute)
				done <- err
			}()
			return done
		}
		first := call(2, &raft.Log{Index: 1, Term: 2, Type: raft.LogNoop})
		<-store.begun
		second := call(3)
		synctest.Wait()
		if term := n.Raft.CurrentTerm(); term != 2 || len(second) != 0 {
			t.Errorf("term %d while entries of term 2 are being written; answered: %t", term, len(second) != 0)
		}
		close(store.let)
		if err := errors.Join(<-first, <-second); err != nil || n.Raft.CurrentTerm() != 3 {
			t.Errorf("afterwards: term %d, %v", n.Raft.CurrentTerm(), err)
		}
	})
}

// newSilent returns a node for startSilent.
func newSilent() *Node {
	return &Node{Health: fault.NewHealth(nil), Log: slog.New(slog.DiscardHandler), Wait: time.Second, Stop: make(chan struct{})}
}

// tryStart starts a node that never stands for election.
func tryStart(t *testing.T, n *Node, o Options) error {
	o.ID, o.Timeout = 1, NeverCampaign
	o.FSM, o.Snapshots = cmp.Or[raft.FSM](o.FSM, &raft.MockFSM{}), cmp.Or[raft.SnapshotStore](o.Snapshots,
		raft.NewInmemSnapshotStore())
	return n.Start(testLinks(t, datadir.Member{}), settings.RaftOptions{
		PreferredTimeout: time.Second, RPCTimeout: time.Second, MaxAppendEntries: 1,
	}, o)
}

func startSilent(t *testing.T, n *Node, o Options) *Node {
	t.Helper()
	if err := tryStart(t, n, o); err != nil {
		t.Fatal(err)
	}
	return n
}

// The library's pipeline has stopped for ever after an append that was rejected: it is not used.
func TestNoPipeline(t *testing.T) {
	tr := &Transport{}
	if p, err := tr.AppendEntriesPipeline("b", "b"); p != nil || !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("%v %v", p, err)
	}
}

// What a call says beyond what is applied stays as it is, is compared when it continues something else, and commits nothing
// behind it.
func TestStripApplied(t *testing.T) {
	const term, applied = 5, 100
	for _, c := range []struct {
		name               string
		term, prev, commit uint64
		entries            int
		wantPrev           uint64
		wantFirst          uint64 // 0: none
		wantCommit         uint64
	}{
		{"continues what is applied", 5, 100, 103, 3, 0, 101, 103},
		{"begins before, and goes on", 5, 90, 103, 13, 0, 101, 103},
		{"says nothing new", 5, 90, 103, 10, 0, 0, 100},
		{"says less", 6, 90, 93, 4, 0, 0, 93},
		{"no entries", 5, 90, 120, 0, 0, 0, 90},
		{"the very first, sent again", 5, 0, 120, 3, 0, 0, 3},
		{"the very first, and more", 5, 0, 120, 103, 0, 101, 103},
		{"the very first, of an old leader", 4, 0, 120, 3, 0, 1, 3},
		{"heartbeat", 5, 0, 0, 0, 0, 0, 0},
		{"beyond", 5, 110, 111, 2, 110, 111, 111},
		{"beyond, and more is committed", 5, 110, 150, 2, 110, 111, 112},
		{"of an old leader", 4, 90, 103, 13, 90, 91, 103},
	} {
		t.Run(c.name, func(t *testing.T) {
			tr := &Transport{progress: func() (uint64, uint64) { return term, applied }}
			req := &raft.AppendEntriesRequest{Term: c.term, PrevLogEntry: c.prev, PrevLogTerm: c.prev % 7, LeaderCommitIndex: c.commit}
			for i := range c.entries {
				index := c.prev + 1 + uint64(i)
				req.Entries = append(req.Entries, &raft.Log{Index: index, Term: index % 7})
			}
			tr.stripApplied(req)
			first, last := uint64(0), c.prev+uint64(c.entries)
			if len(req.Entries) > 0 {
				first = req.Entries[0].Index
				if end := req.Entries[len(req.Entries)-1].Index; end != last {
					t.Errorf("ends at %d, want %d", end, last)
				}
			}
			if req.PrevLogEntry != c.wantPrev || req.PrevLogTerm != c.wantPrev%7 || first != c.wantFirst ||
				req.LeaderCommitIndex != c.wantCommit {
				t.Errorf("continues %d of term %d from %d on, commit %d", req.PrevLogEntry, req.PrevLogTerm, first, req.LeaderCommitIndex)
			}
		})
	}
}

// A snapshot that says nothing new is not taken, and a leader of an older term learns of the newer one from raft.
func TestStaleSnapshot(t *testing.T) {
	const term, applied = 5, 100
	for _, c := range []struct {
		name        string
		term, index uint64
		raft, fails bool
	}{
		{"new", 5, 101, true, false},
		{"new, of an older term", 4, 101, true, false},
		{"known", 5, 100, false, false},
		{"known, of an older term", 4, 100, true, false},
		{"long known, of an older term", 4, 7, true, false},
		{"known, of a newer term", 6, 100, false, true},
	} {
		tr := &Transport{progress: func() (uint64, uint64) { return term, applied }, health: fault.NewHealth(nil)}
		resp, err := tr.answerStaleSnapshot(&raft.InstallSnapshotRequest{Term: c.term, LastLogIndex: c.index})
		if (err != nil) != c.fails || (resp == nil && err == nil) != c.raft {
			t.Errorf("%s: %+v, %v", c.name, resp, err)
		}
		if resp != nil && (!resp.Success || resp.Term != term) {
			t.Errorf("%s: %+v", c.name, resp)
		}
	}
}
