package bookie

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// patientElections keeps the leaders where they are on a machine that has other things to do. With one of three away, a single
// late answer of another makes a leader step down.
func patientElections(o *Options) {
	o.Raft.PreferredTimeout, o.Raft.FollowerTimeout, o.Raft.MetadataTimeout = 1500*time.Millisecond,
		2500*time.Millisecond, 2*time.Second
}

// record reads a group's record.
func (c *cluster) record(id ledger.GroupID) metadata.GroupInfo {
	c.t.Helper()
	it, _ := c.nodes[c.leader(ledger.MetadataGroup)].meta().FSM.Get(metadata.GroupKey(id))
	var info metadata.GroupInfo
	if err := json.Unmarshal(it.Value, &info); err != nil {
		c.t.Fatalf("record of group %d: %v", id, err)
	}
	return info
}

// replaced orders that a bookie takes the place of another in a group.
func (c *cluster) replaced(id ledger.GroupID, out, in string) {
	c.t.Helper()
	before := c.record(id)
	c.commit(putJSON(metadata.GroupKey(id), before.Replaced(out, in)))
}

// fill creates a ledger in a group and appends n entries.
func (c *cluster) fill(group ledger.GroupID, id ledger.ID, n int) {
	c.t.Helper()
	c.want(c.execute(group, ledger.Command{Op: ledger.OpCreate, Ledger: id, Epoch: 1}), bookiepb.Code_OK, -1)
	for i := range n {
		c.want(c.execute(group, command(storagetest.Append(id, 1, ledger.EntryID(i), fmt.Sprint(i)))), bookiepb.Code_OK, int64(i))
	}
}

// holds waits until a bookie serves the n entries of a ledger.
func (c *cluster) holds(node string, group ledger.GroupID, id ledger.ID, n int) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%s serves ledger %d", node, id), func() bool {
		got, _ := c.read(node, &bookiepb.ReadRequest{Group: uint32(group), Ledger: uint64(id), First: 0, Confirmed: int64(n - 1)})
		for i := range got {
			if got[i] != fmt.Sprint(i) {
				c.t.Fatalf("entry %d of ledger %d is %q", i, id, got[i])
			}
		}
		return len(got) == n
	})
}

func (c *cluster) order(id string, mode metadata.BookieMode) {
	c.t.Helper()
	c.commit(putJSON(metadata.BookieModeKey(id), mode))
}

func putJSON(key string, record any) metadata.Txn {
	value, _ := json.Marshal(record) // records always encode
	return metadata.Txn{}.Then(metadata.Put(key, value))
}

// put writes a record through a bookie's own client.
func (s *sim) put(by, key string, record any) {
	s.t.Helper()
	if err := s.nodes[by].client.Commit(s.t.Context(), putJSON(key, record)); err != nil {
		s.t.Fatal(err)
	}
}

// A bookie that stays away is replaced: its replicas are on others, with all that they held, while writers go on. When it
// comes back it holds nothing of the groups that it has left, and can be used again. One that is decommissioned loses its
// replicas the same way, though it lives.
func TestReplicasMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			o.ReplaceAfter = 2 * time.Second
		})
		c.join("d")
		const n = 20
		for group := ledger.GroupID(1); group <= 3; group++ {
			c.fill(group, ledger.ID(100+group), n)
		}
		gone := c.leader(1)
		c.stop(gone)
		for group := ledger.GroupID(1); group <= 3; group++ {
			c.eventually(fmt.Sprintf("group %d is whole without %s", group, gone), func() bool {
				info := c.record(group)
				return len(info.Former) == 0 && !slices.Contains(info.Replicas, gone) && slices.Contains(info.Replicas, "d")
			})
			c.holds("d", group, ledger.ID(100+group), n)
			c.want(c.execute(group, command(storagetest.Append(ledger.ID(100+group), 1, n, fmt.Sprint(n)))), bookiepb.Code_OK, n)
			if got := c.voters(group); !slices.Equal(got, sorted(c.record(group).Replicas)) {
				t.Errorf("group %d is recorded with %v, and has the voters %v", group, c.record(group).Replicas, got)
			}
		}

		c.startReady(gone)
		b := c.nodes[gone]
		c.eventually("what has moved away is forgotten", func() bool {
			for group := ledger.GroupID(1); group <= 3; group++ {
				if b.groups.Get(group) != nil || grouplog.HasData(b.journal.Group(uint32(group))) {
					return false
				}
			}
			return true
		})

		leaver := c.leader(2)
		c.order(leaver, metadata.BookieMode{Decommission: true})
		c.eventually(leaver+" has left all groups", func() bool { return len(c.nodes[leaver].groups.All()) == 0 })
		for group := ledger.GroupID(1); group <= 3; group++ {
			info := c.record(group)
			if slices.Contains(info.Members(), leaver) {
				t.Errorf("%s is in group %d still: %v", leaver, group, info)
			}
			for _, id := range info.Replicas {
				c.holds(id, group, ledger.ID(100+group), n+1)
			}
		}
		if !c.nodes[leaver].Status().Leaving {
			t.Error("its status does not tell that it is decommissioned")
		}
	})
}

// The disk of a newcomer fills up while it copies a group. Another bookie takes its place, or the one that was to go, and
// the newcomer forgets what it got.
func TestFullNewcomerIsReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			smallMarks(o)
			o.SnapshotLogBytes, o.TrailingLogBytes = 2<<20, 1<<20
		})
		c.create(7)
		big := strings.Repeat("x", 256<<10)
		for i := range ledger.EntryID(64) {
			c.want(c.execute(1, command(storagetest.Append(7, 1, i, big))), bookiepb.Code_OK, int64(i))
		}
		out, _ := c.follower()
		c.join("d")
		c.nodes["d"].setFree(12 << 20)
		c.join("e")
		c.replaced(1, out, "d")
		c.eventually("the group is whole elsewhere", func() bool {
			info := c.record(1)
			return len(info.Former) == 0 && !slices.Contains(info.Replicas, "d")
		})
		c.eventually("d has forgotten it", func() bool { return !grouplog.HasData(c.nodes["d"].journal.Group(1)) })
	})
}

// A newcomer that has nothing yet gets no vote, however little there is: should it never get that, the group could commit
// nothing.
func TestEmptyNewcomerGetsNoVote(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, noTrailingLog)
		c.fill(1, 7, 5)
		c.compact("a")
		c.join("b")
		injected := c.nodes["b"].fs.FailIf(createsSnapshot, nil)
		c.replaced(1, "a", "b")
		<-injected.Reached()
		s := newGroupLeader(c.nodes["a"].Bookie, c.nodes["a"].groups.Get(1))
		if err := s.caughtUp(t.Context(), "b"); !errors.Is(err, errNotYet) {
			t.Errorf("it has caught up: %v", err)
		}
		c.want(c.execute(1, command(storagetest.Append(7, 1, 5, "5"))), bookiepb.Code_OK, 5)
		c.nodes["b"].fs.Heal()
		c.eventually("b has it alone", func() bool { return len(c.record(1).Former) == 0 })
		c.holds("b", 1, 7, 6)
	})
}

// While writers go on, the log of some replica is always a moment behind. A move that is over waits that moment: it would never
// be settled before they stop.
func TestMoveIsSettledUnderLoad(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		c.fill(1, 7, 1)
		for id := range c.nodes {
			c.awaitComplete(id)
		}
		lead := c.nodes[c.leader(1)]
		id, _ := c.follower()
		slow := c.nodes[id].fs.HangIf(simdisk.Kinds(simdisk.OpWrite))
		defer slow.Release()
		c.want(c.execute(1, command(storagetest.Append(7, 1, 1, "1"))), bookiepb.Code_OK, 1)
		<-slow.Reached()
		info, done := c.record(1), make(chan error, 1)
		go func() { done <- newGroupLeader(lead.Bookie, lead.groups.Get(1)).allComplete(t.Context(), &info) }()
		looks := 0
		c.eventually("it waits for a while", func() bool {
			looks++
			return looks > 10 || len(done) > 0
		})
		slow.Release()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// A leader whose disk is full cannot write that a replica is removed. It must not go by that: what it changes next would be two
// votes at once, and the group might have two majorities.
func TestChangeThatIsNotWritten(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patientElections)
		c.fill(1, 7, 1)
		lead := c.nodes[c.leader(1)]
		out, _ := c.follower()
		g := lead.groups.Get(1)
		lead.fs.FailIf(simdisk.Kinds(simdisk.OpWrite), vfs.ErrNoSpace)
		err := newGroupLeader(lead.Bookie, g).change(t.Context(), placement.Step{Kind: placement.StepRemove, ID: out})
		lead.fs.Heal()
		if !errors.Is(err, journal.ErrNoSpace) {
			t.Fatalf("on a full disk: %v", err)
		}
		_, _ = g.Await(t.Context(), func() error { return g.Result(g.Raft.VerifyLeader()) }) // its main loop has gone on
		if votes := g.Voters(); g.Health.OK() && len(votes) != 3 {
			t.Errorf("it goes by the votes of %v", votes)
		}
		c.eventually("it runs again", func() bool {
			now := lead.groups.Get(1)
			return now != nil && now.Health.OK()
		})
		c.want(c.execute(1, command(storagetest.Append(7, 1, 1, "1"))), bookiepb.Code_OK, 1)
		if votes := lead.groups.Get(1).Voters(); len(votes) != 3 {
			t.Errorf("it has the votes of %v", votes)
		}
		c.holds(lead.id, 1, 7, 2)
	})
}

func (c *cluster) voters(group ledger.GroupID) []string {
	return sorted(c.nodes[c.leader(group)].groups.Get(group).Servers())
}

func sorted(ids []string) []string { return slices.Sorted(slices.Values(ids)) }

func except(ids []string, drop ...string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(drop, id) })
}

// The preferred replica gets the lead back after it was away, and an append that comes meanwhile is not lost.
func TestLeadGoesBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patientElections(o)
			o.LeadAfter = 100 * time.Millisecond
		})
		for group := ledger.GroupID(1); group <= 3; group++ {
			c.fill(group, ledger.ID(100+group), 1)
		}
		first := c.record(1).Replicas[0]
		c.stop(first)
		c.leader(1, first)
		c.start(first, nil)
		i := int64(0)
		c.eventually("the preferred replica leads again", func() bool {
			i++
			c.want(c.execute(1, command(storagetest.Append(101, 1, ledger.EntryID(i), fmt.Sprint(i)))), bookiepb.Code_OK, i)
			return c.nodes[first].groups.Get(1) != nil && c.nodes[first].groups.Get(1).IsReady()
		})
		c.holds(first, 1, 101, int(i)+1)

		// It gives the lead to another one when it is to take no entries.
		c.order(first, metadata.BookieMode{ReadOnly: true})
		c.leader(1, first)
		c.eventually("it knows of its successor", func() bool { return !c.nodes[first].groups.Get(1).Leads() })
		i++
		c.want(c.execute(1, command(storagetest.Append(101, 1, ledger.EntryID(i), fmt.Sprint(i)))), bookiepb.Code_OK, i)
	})
}

// newImpatientSim is a cluster of five in which a bookie that is silent, or comes no further, is replaced after ten seconds.
func newImpatientSim(t *testing.T) *sim {
	s := newSim(t, rand.New(rand.NewPCG(1, 1)), 5)
	s.configure(func(o *Options) { o.ReplaceAfter, o.Raft.SnapshotTimeout = 10*time.Second, 10*time.Second })
	for _, id := range s.ids {
		s.end(id)
		s.begin(id)
	}
	for _, id := range s.ids {
		s.ready(id)
	}
	return s
}

// A newcomer answers the metadata's leader, and is out of the reach of its group's leader. Another bookie takes its place.
func TestNewcomerOutOfReachIsReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newImpatientSim(t)
		defer s.stopAll()
		meta, group := s.leader(ledger.MetadataGroup), ledger.GroupID(0)
		var info metadata.GroupInfo
		for group == 0 || slices.Contains(info.Replicas, meta) {
			group++
			info = s.record(group)
		}
		in := s.ids[slices.IndexFunc(s.ids, func(id string) bool { return id != meta && !slices.Contains(info.Replicas, id) })]
		out := info.Replicas[0]
		cut := func(yes bool) { // whoever of them leads
			for _, id := range info.Replicas {
				s.net.SetCut(id, in, yes)
				s.net.SetCut(in, id, yes)
			}
		}
		cut(true)
		defer cut(false)
		s.put(meta, metadata.GroupKey(group), info.Replaced(out, in))
		s.soon("the group is whole elsewhere", func() string { return fmt.Sprint(s.record(group)) }, func() bool {
			now := s.record(group)
			return len(now.Former) == 0 && !slices.Contains(now.Replicas, in)
		})
	})
}

// Nobody asks for ever for a bookie that is lost and whose replicas are elsewhere. One that was only away is a bookie like any
// other again, whether it starts anew or never knew that it was missed; one that has lost its disk is refused as before.
func TestAddressOfALostBookieIsCleared(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := prepareSim(t, rand.New(rand.NewPCG(1, 1)), 5, 3)
		defer s.stopAll()
		s.configure(func(o *Options) { o.ReplaceAfter = 6 * time.Second })
		s.revive()
		for _, id := range s.ids {
			s.ready(id)
		}
		listed := func(id string) bool {
			it, _ := s.nodes[s.leader(0)].meta().FSM.Get(metadata.BookieKey(id))
			var info metadata.BookieInfo
			if err := json.Unmarshal(it.Value, &info); err != nil || info.Instance == "" {
				t.Fatalf("record of %s: %s, %v", id, it.Value, err)
			}
			return !hasNoAddress(info)
		}
		none := func() string { return "" }

		s.end("e")
		s.soon("e is struck off", none, func() bool { return !listed("e") })
		s.begin("e")
		s.ready("e")
		if !listed("e") {
			t.Error("e is back and not listed")
		}

		s.separate("d", true, true)
		s.soon("d is struck off", none, func() bool { return !listed("d") })
		s.separate("d", false, false)
		s.soon("d is listed again", none, func() bool { return listed("d") })
		s.soon("d holds groups again", none, func() bool { return len(s.nodes["d"].groups.All()) > 0 })

		s.end("e")
		s.soon("e is struck off again", none, func() bool { return !listed("e") })
		b := s.nodes["e"]
		b.disk = simdisk.NewMem()
		b.fs = simdisk.NewInject(b.disk)
		s.init(b)
		s.begin("e")
		if err := <-b.Failed(); !errors.Is(err, fault.ErrIdentity) {
			t.Errorf("e has lost its disk and fails with %v", err)
		}
	})
}
