package bookie

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// A bookie that is to become a member of the metadata group lives, and cannot open its replica. Another one takes its place.
func TestMemberThatCannotJoinIsReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newImpatientSim(t)
		defer s.stopAll()
		bars := map[string]string{}
		for _, id := range []string{"d", "e"} { // a file is where the directory should be
			bars[id] = s.nodes[id].opts.MetadataDir
			if err := errors.Join(os.RemoveAll(bars[id]), os.WriteFile(bars[id], nil, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		out := s.leader(ledger.MetadataGroup)
		if !s.decommission(out, true) {
			t.Fatal("the order was not heard")
		}
		var first string
		s.soon("somebody is to join", func() string { return "" }, func() bool {
			for _, id := range s.record(ledger.MetadataGroup).Replicas {
				if bars[id] != "" {
					first = id
				}
			}
			return first != ""
		})
		for id, path := range bars {
			if id != first {
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
			}
		}
		s.soon("another one has joined", func() string { return fmt.Sprint(s.record(ledger.MetadataGroup)) }, func() bool {
			now := s.record(ledger.MetadataGroup)
			return len(now.Former) == 0 && !slices.Contains(now.Replicas, first) && !slices.Contains(now.Replicas, out)
		})
	})
}

// memberIDs waits until the record of the metadata group is settled without some bookies, and returns it.
func (c *cluster) memberIDs(without ...string) []string {
	c.t.Helper()
	var info metadata.GroupInfo
	c.eventually(fmt.Sprintf("the metadata are without %v", without), func() bool {
		info = c.record(ledger.MetadataGroup)
		return len(info.Former) == 0 && !slices.ContainsFunc(info.Replicas, func(id string) bool {
			return slices.Contains(without, id)
		})
	})
	if got := sorted(c.nodes[c.leader(0)].meta().Servers()); !slices.Equal(got, sorted(info.Replicas)) {
		c.t.Errorf("the record says %v, the voters are %v", info.Replicas, got)
	}
	return info.Replicas
}

func (c *cluster) wantKeys(n int) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("all %d keys are there", n), func() bool {
		list, err := c.metadata(c.leader(0)).List(context.Background(), &bookiepb.ListRequest{Prefix: "/k/"})
		if err != nil || list.Result.Code != bookiepb.Code_OK {
			return false
		}
		if len(list.Items) != n {
			c.t.Fatalf("%d keys, want %d", len(list.Items), n)
		}
		return true
	})
}

// Members of the metadata group are lost for good one after the other, more than the group could lose at once, and are
// replaced. One that comes back has been forgotten, forgets, disturbs nobody, and can be a member again. One that is
// decommissioned leaves too, though it leads.
func TestMetadataMembersMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			o.ReplaceAfter = 2 * time.Second
		})
		c.join("d")
		c.join("e")
		keys := 0
		write := func() {
			for range 5 {
				c.commit(metadata.Txn{}.Then(metadata.Put(fmt.Sprint("/k/", keys), []byte("v"))))
				keys++
			}
		}
		write()
		storagetest.WantSlice(t, "members at first", sorted(c.memberIDs()), "a", "b", "c")

		first := c.leader(0)
		c.stop(first)
		now := c.memberIDs(first)
		write()
		second := now[slices.IndexFunc(now, func(id string) bool { return id < "d" })] // of the founders
		c.stop(second)
		now = c.memberIDs(first, second)
		write()
		c.wantKeys(keys)
		if !slices.Contains(now, "d") || !slices.Contains(now, "e") {
			t.Fatalf("members are %v", now)
		}

		// It looks for a leader among those that it knew, and finds one.
		c.start(first, nil)
		former := c.nodes[first].meta() // nil: it has forgotten already
		c.ready(first)
		c.eventually(first+" forgets the metadata", func() bool { return c.nodes[first].meta() == nil })
		c.eventually(first+" has nothing left of them", func() bool {
			_, err := os.Stat(filepath.Join(c.dir, first, metagroup.BoltFile))
			return os.IsNotExist(err)
		})
		lead := c.leader(0) // a busy machine may have cost an election meanwhile: what counts is whether it has stood for one
		if term := c.nodes[lead].meta().Raft.CurrentTerm(); former != nil && former.Raft.CurrentTerm() > term {
			t.Errorf("a former member has stood for election in term %d, %s leads in term %d", former.Raft.CurrentTerm(), lead, term)
		}
		c.restartFresh(first) // it starts without the metadata that it was initialized with

		// Only the one that came back can take the place of the leader.
		c.order(lead, metadata.BookieMode{Decommission: true})
		now = c.memberIDs(lead, second)
		if !slices.Contains(now, first) {
			t.Fatalf("members are %v, want %s among them", now, first)
		}
		write()
		c.wantKeys(keys)
		c.eventually("the leader that left has forgotten the metadata", func() bool { return c.nodes[lead].meta() == nil })

		// Everything stops and starts: who is a member now runs, and is found by the others.
		live := []string{"a", "b", "c", "d", "e"}
		live = slices.DeleteFunc(live, func(id string) bool { return id == second })
		c.stopAll()
		for _, id := range live {
			c.start(id, nil)
		}
		for _, id := range live {
			c.ready(id)
			if got := c.nodes[id].meta() != nil; got != slices.Contains(now, id) {
				t.Errorf("%s runs the metadata: %t; members are %v", id, got, now)
			}
		}
		c.wantKeys(keys)
		write()
	})
}

// newcomer is a bookie that is joining the metadata group of three others, for good.
func newcomer(t *testing.T, change func(*Options)) (*cluster, *testBookie) {
	c := newCluster(t, 3, change)
	c.join("d")
	d := c.nodes["d"]
	c.memberIDs()
	// The metadata never say this, so it stays what it is.
	it := metadata.Item{
		Key: metadata.GroupKey(0), Value: []byte(`{"id":0,"replicas":["a","b","d"],"former":["c"]}`), Version: 1 << 40,
	}
	d.member.follow(map[string]metadata.Item{it.Key: it})
	c.eventually("d runs a replica", func() bool { return d.meta() != nil })
	return c, d
}

// A newcomer that has no open replica opens one, again and again: it may have failed, and nobody else is chosen meanwhile.
func TestOpeningOfANewcomerIsTriedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, d := newcomer(t, nil)
		before := d.member.group.Swap(nil)
		if err := before.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.eventually("d runs a replica again", func() bool { return d.meta() != nil && d.meta() != before })
	})
}

// Power is lost while a newcomer makes its log, or the log is damaged before anybody counts on it: it begins anew.
func TestNewcomerWithADamagedLogStarts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, d := newcomer(t, nil)
		c.stop("d")
		if err := os.WriteFile(filepath.Join(c.dir, "d", metagroup.BoltFile), make([]byte, 16<<10), 0o644); err != nil {
			t.Fatal(err)
		}
		c.start("d", nil)
		if d.meta() == nil {
			t.Error("it runs no replica")
		}
	})
}

// Another process has not let go yet of what a newcomer has, which may have a vote by now. It begins with that later, and not
// without it.
func TestNewcomerKeepsWhatItCannotOpenYet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, d := newcomer(t, nil)
		c.stop("d")
		other, err := metagroup.OpenBolt(filepath.Join(c.dir, "d"))
		if err != nil {
			t.Fatal(err)
		}
		if err := other.Set([]byte("acknowledged"), []byte("yes")); err != nil {
			t.Fatal(err)
		}
		c.start("d", nil)
		if err := other.Close(); err != nil {
			t.Fatal(err)
		}
		c.eventually("it runs a replica", func() bool { return d.meta() != nil })
		if b, err := d.meta().Bolt.Get([]byte("acknowledged")); err != nil || string(b) != "yes" {
			t.Errorf("it has forgotten what it had: %q, %v", b, err)
		}
	})
}

// A newcomer that was a member before has forgotten its votes and its log. It helps nobody to be elected before it has seen
// itself become a member again; without that, a member that was dead when it was removed would get its vote.
func TestNewcomerAbstains(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, d := newcomer(t, nil)
		ask := func(command any) error {
			ctx, cancel := context.WithTimeout(t.Context(), storagetest.Patience)
			defer cancel()
			r, err := d.transport(0).Serve(ctx, command, storagetest.Patience)
			if v, ok := r.(*raft.RequestVoteResponse); ok && !v.Granted {
				return fmt.Errorf("refused: %+v", v)
			}
			return err
		}
		header := storagetest.Header("c")
		vote := &raft.RequestVoteRequest{RPCHeader: header, Term: 99, LastLogIndex: 5, LastLogTerm: 1}
		for _, command := range []any{
			vote, &raft.RequestPreVoteRequest{
				RPCHeader: header, Term: 99, LastLogIndex: 5, LastLogTerm: 1,
			}, &raft.TimeoutNowRequest{RPCHeader: header},
		} {
			if err := ask(command); err == nil || err.Error() != raftnode.ErrAbstains.Error() {
				t.Errorf("%T: %v", command, err)
			}
		}
		// After a restart it is what it was.
		c.stop("d")
		c.start("d", nil)
		c.eventually("d runs a replica again", func() bool { return d.meta() != nil })
		if err := ask(vote); err == nil || err.Error() != raftnode.ErrAbstains.Error() {
			t.Errorf("after a restart: %v", err)
		}
		if st := d.Status().GetMetadata(); isComplete(st) {
			t.Errorf("its leader would give it a vote: %v", st)
		}
		d.meta().Joined()
		if err := ask(vote); err != nil {
			t.Errorf("once it has a say: %v", err)
		}
	})
}

// Once it has a say, a newcomer stands for election when the leader is silent, whatever the timeouts of ledger groups are.
func TestNewcomerStandsForElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, d := newcomer(t, func(o *Options) {
			o.Raft.PreferredTimeout, o.Raft.FollowerTimeout = 4*o.Raft.MetadataTimeout, 4*o.Raft.MetadataTimeout
		})
		d.meta().Joined()
		if got := d.meta().Raft.ReloadableConfig().ElectionTimeout; got != d.opts.Raft.MetadataTimeout {
			t.Errorf("it waits for %s, want %s", got, d.opts.Raft.MetadataTimeout)
		}
	})
}

// A change is not begun when what it leads to would hang on members that do not follow.
func TestChangeKeepsTheQuorum(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		lead := c.leader(0)
		g := c.nodes[lead].meta()
		s := c.nodes[lead].member.reconfigurer(g)
		others := slices.DeleteFunc([]string{"a", "b", "c"}, func(id string) bool { return id == lead })
		servers := storagetest.Servers("a b c x+")
		add, remove := placement.Step{Kind: placement.StepPromote, ID: "x"}, placement.Step{Kind: placement.StepRemove, ID: others[0]}
		// A fourth vote that nobody answers for: 3 of 4 is enough.
		c.eventually("three of four", func() bool { return s.keepsQuorum(t.Context(), servers, add) == nil })
		c.stop(others[0])
		if err := s.keepsQuorum(t.Context(), servers, add); err == nil {
			t.Error("two of four pass")
		}
		if err := s.keepsQuorum(t.Context(), servers, remove); err != nil {
			t.Errorf("the silent one is to go: %v", err)
		}
		if err := s.keepsQuorum(t.Context(), servers, placement.Step{Kind: placement.StepRemove, ID: others[1]}); err == nil {
			t.Error("the one that is left beside the leader is to go, and that passes")
		}
	})
}

// The metadata move from the only member to another one. The first does not remove itself while there are two: should it lose the
// lead before the other has heard of that, neither could ever be elected.
func TestOneOfTwoMembersDoesNotRemoveItself(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := prepareSim(t, rand.New(rand.NewPCG(1, 1)), 2, 1)
		defer s.stopAll()
		for _, id := range s.ids {
			s.begin(id)
			s.ready(id)
		}
		if !s.decommission("a", true) {
			t.Fatal("the order was not heard")
		}
		s.soon("the metadata have moved", func() string { return fmt.Sprint(s.record(ledger.MetadataGroup)) }, func() bool {
			now := s.record(ledger.MetadataGroup)
			return !now.Changing() && slices.Equal(now.Replicas, []string{"b"})
		})
		b, last := s.nodes["b"].meta(), raft.Log{}
		for i := b.Raft.LastIndex(); last.Type != raft.LogConfiguration; i-- {
			if err := b.Bolt.GetLog(i, &last); err != nil {
				t.Fatal(err)
			}
		}
		if term := b.Raft.CurrentTerm(); last.Term != term {
			t.Errorf("a was removed in term %d, and b leads in term %d", last.Term, term)
		}
	})
}

// newMember returns a member of the metadata group, version 1, and its files: its log is in the last one.
func newMember(t *testing.T) (*simdisk.Inject, string, *member) {
	t.Helper()
	fs, dir := simdisk.NewInject(simdisk.NewMem()), t.TempDir()
	bolt := filepath.Join(dir, metagroup.BoltFile)
	s := &member{deps: metagroup.Deps{Opts: &Options{FS: fs, DataDir: "/data", MetadataDir: dir}}}
	err := errors.Join(fs.MkdirAll("/data"), os.WriteFile(bolt, []byte("a log"), 0o644), s.saveState(datadir.MemberActive, 1))
	if err != nil {
		t.Fatal(err)
	}
	return fs, bolt, s
}

// A leader of the metadata whose disk is full to the end takes nothing any more. Another one leads then, and all goes on.
func TestFullMetadataLeaderMakesWay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		lead := c.leader(0)
		b := c.nodes[lead]
		b.setFree(100 << 10)
		if !b.reserve.Release() {
			t.Fatal("there was no reserve")
		}
		b.setFree(100 << 10)
		c.leader(0, lead)
		c.eventually("the metadata take something", func() bool {
			return c.commit(metadata.Txn{}.Then(metadata.Put("/k", []byte("v")))).Result.Code == bookiepb.Code_OK
		})
	})
}

// A replica is forgotten once it is durable that there need not be one, whatever fails on the way: a bookie that still
// believes to be a member and finds nothing there does not start.
func TestLeavingIsSavedBeforeFilesAreDeleted(t *testing.T) {
	for n := int64(1); ; n++ {
		fs, bolt, s := newMember(t)
		injected := fs.FailIf(simdisk.Nth(n, func(simdisk.Op) bool { return true }), nil)
		err := s.deleteReplica(2)
		fs.Heal()
		now, rerr := datadir.ReadMembership(fs, "/data", &datadir.Cluster{})
		if rerr != nil {
			t.Fatal(rerr)
		}
		if _, serr := os.Stat(bolt); os.IsNotExist(serr) != (err == nil) || serr != nil && now.State != datadir.MemberLeft {
			t.Errorf("operation %d fails: %v, state %q, log: %v", n, err, now.State, serr)
		}
		if isClosed(injected.Reached()) {
			continue
		}
		if err != nil || n < 5 {
			t.Errorf("nothing failed at operation %d: %v", n, err)
		}
		return
	}
}

// The same when it could not be written down that a seat was given up, and the bookie is to have it again.
func TestMemberRejoinsOnAFullDisk(t *testing.T) {
	fs, bolt, s := newMember(t)
	fs.FailIf(simdisk.Kinds(simdisk.OpWrite), syscall.ENOSPC)
	if s.deleteReplica(2) == nil || s.join(3) == nil {
		t.Fatal("the disk has room")
	}
	fs.Heal()
	now, err := datadir.ReadMembership(fs, "/data", &datadir.Cluster{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(bolt); err != nil && now.State == datadir.MemberActive {
		t.Errorf("a bookie that believes to be a member has nothing: %v", err)
	}
}

// unwritten is a change that found the disk full.
type unwritten struct{ raft.Future }

func (unwritten) Error() error { return journal.ErrNoSpace }

// The leader of the metadata cannot write a change of their members, because its disk is full. Its replica starts again, and not
// the bookie.
func TestChangeOfMembersThatIsNotWritten(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		lead := c.nodes[c.leader(ledger.MetadataGroup)]
		was := lead.meta()
		if err := was.Reconfigure(t.Context(), func() raft.Future { return unwritten{} }); !errors.Is(err, journal.ErrNoSpace) {
			t.Fatal(err)
		}
		c.eventually("its replica runs again", func() bool {
			now := lead.meta()
			return now != nil && now != was && now.Health.OK() && !now.Behind()
		})
		if err := lead.health.Err(); err != nil {
			t.Error(err)
		}
		c.ready(lead.id)
	})
}
