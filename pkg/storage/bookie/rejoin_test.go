package bookie

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// A bookie has begun a group alone, has left it since, and is placed there again. It gets the first entries, by which it is the
// only one that votes, and then hears of no leader, also when it starts again: it must not lead, or it would acknowledge what
// nobody else ever gets. That leader had just started again, and did not know at first what is committed; and one that has left
// the group, and does not know that, has said what was committed in its time.
func TestFormerSoleVoterDoesNotElectItself(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := prepareSim(t, rand.New(rand.NewPCG(1, 1)), 5, 1)
		defer s.stopAll()
		for _, id := range s.ids {
			s.begin(id)
			s.ready(id)
		}
		s.soon("all groups have three replicas", s.placed, func() bool { return s.placed() == "" })
		m := &moved{sim: s, id: 1, meta: "a"}
		if founders := m.record(m.id).Founders; !slices.Equal(founders, []string{"a"}) {
			t.Fatalf("group %d was begun by %v", m.id, founders)
		}
		_, rest, out := m.roles()
		m.move("a", out[0])
		m.forgotten("a")
		lead, _, _ := m.roles()
		m.cut(lead, "a", true)
		m.order(rest[0], "a")
		a := s.nodes["a"]
		m.soon("it runs an empty replica", func() string { return "" }, func() bool { return a.groups.Get(m.id) != nil })
		from := s.nodes[lead].groups.Get(m.id)
		service := &raftnode.Service{Links: a.links, Find: a.transport, Opts: a.opts.Raft}
		serve := func(call *raft.AppendEntriesRequest) error {
			req := &bookiepb.RaftRequest{
				Group: uint32(m.id), ClusterId: "test", Body: &bookiepb.RaftRequest_AppendEntries{AppendEntries: raftnode.AppendToPB(call)},
			}
			_, err := service.Serve(t.Context(), req)
			return err
		}
		members := a.groups.Get(m.id).Info().Members()
		left := m.ids[slices.IndexFunc(m.ids, func(id string) bool { return !slices.Contains(members, id) })]
		header := storagetest.Header(left)
		if err := serve(&raft.AppendEntriesRequest{
			RPCHeader: header, Term: 1, LeaderCommitIndex: 1,
		}); !errors.Is(err, raftnode.ErrLeft) {
			t.Fatalf("who has left is answered: %v", err)
		}
		for _, committed := range []uint64{0, from.Raft.CommitIndex()} {
			for _, call := range beginning(t, from, 1) {
				call.LeaderCommitIndex = committed
				if err := serve(call); err != nil && committed != 0 {
					t.Fatal(err)
				}
			}
		}
		for range 2 {
			for range 100 {
				time.Sleep(50 * time.Millisecond)
				if g := s.nodes["a"].groups.Get(m.id); g != nil && g.Leads() {
					t.Fatal("it has elected itself")
				}
			}
			s.end("a")
			s.begin("a")
			m.soon("it runs its replica again", func() string { return "" }, func() bool { return s.nodes["a"].groups.Get(m.id) != nil })
		}
		m.cut(lead, "a", false)
		m.settled()
		time.Sleep(time.Minute)
		if votes := s.nodes["a"].node(m.id).Voters(); len(votes) != 3 {
			t.Errorf("it knows the votes %v", votes)
		}
	})
}

// moved is a group whose replicas a test moves, in a cluster where it cuts lines.
type moved struct {
	*sim
	meta string // leads the metadata, and has no replica of the group
	id   ledger.GroupID
}

func newMoved(t *testing.T) *moved {
	m := &moved{sim: newSim(t, rand.New(rand.NewPCG(2, 1)), 5), id: 1}
	m.meta = m.leader(ledger.MetadataGroup)
	for slices.Contains(m.record(m.id).Replicas, m.meta) {
		m.id++
	}
	return m
}

// roles returns the preferred replica of the group, which leads it, the others, and the bookies that have none, m.meta last.
func (m *moved) roles() (lead string, rest, out []string) {
	m.t.Helper()
	in := m.record(m.id).Replicas
	m.soon("the preferred replica leads", func() string { return m.leader(m.id) }, func() bool { return m.leader(m.id) == in[0] })
	out = slices.DeleteFunc(slices.Clone(m.ids), func(x string) bool { return x == m.meta || slices.Contains(in, x) })
	return in[0], in[1:], append(out, m.meta)
}

func (m *moved) cut(x, y string, on bool) {
	m.net.SetCut(x, y, on)
	m.net.SetCut(y, x, on)
}

// leave cuts a bookie off from all others but one.
func (m *moved) leave(lost, but string, on bool) {
	for _, x := range m.ids {
		if x != lost && x != but {
			m.cut(lost, x, on)
		}
	}
}

// order has a bookie take the place of another.
func (m *moved) order(out, in string) {
	m.t.Helper()
	before := m.record(m.id)
	m.put(m.meta, metadata.GroupKey(m.id), before.Replaced(out, in))
}

func (m *moved) settled() {
	m.t.Helper()
	m.soon("the move is over", func() string {
		return fmt.Sprint(m.record(m.id))
	}, func() bool { return len(m.record(m.id).Former) == 0 })
}

// move is order, and the end of it.
func (m *moved) move(out, in string) {
	m.t.Helper()
	m.order(out, in)
	m.settled()
}

func (m *moved) forgotten(id string) {
	m.t.Helper()
	b := m.nodes[id]
	m.soon("it has forgotten the group", func() string { return "" }, func() bool {
		return !b.groups.Has(m.id) && !grouplog.HasData(b.journal.Group(uint32(m.id)))
	})
}

// electNobody fails if one of two bookies leads within some time, though the group has another leader.
func (m *moved) electNobody(lost, back string) {
	m.t.Helper()
	for range 100 {
		time.Sleep(50 * time.Millisecond)
		for _, id := range []string{lost, back} {
			if g := m.nodes[id].groups.Get(m.id); g != nil && g.IsReady() {
				m.t.Errorf("%s leads: %s, which has left, and %s, which has forgotten the group, have elected it", id, lost, back)
				return
			}
		}
	}
}

// One replica is cut off but from another one, and both are replaced. The second has forgotten the group when it is placed there
// again, and the first still asks it for its vote: it must not lead, or it would acknowledge what nobody else ever gets.
func TestEmptyReplicaElectsNoRemovedMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMoved(t)
		defer m.stopAll()
		lead, rest, out := m.roles()
		lost, back := rest[0], rest[1]
		m.leave(lost, back, true)
		defer m.leave(lost, back, false)
		m.move(lost, out[0])
		m.move(back, out[1])
		m.forgotten(back)
		m.cut(lead, back, true) // it hears of nobody better for a while
		m.order(out[1], back)
		m.electNobody(lost, back)
		m.cut(lead, back, false)
		m.settled()
	})
}

// The same when the second one has got the beginning of the log: there the group has the replicas that it is to have, and it had
// others since. Neither must lead with the vote of the other.
func TestPartialReplicaElectsNoRemovedMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMoved(t)
		defer m.stopAll()
		lead, rest, out := m.roles()
		other, back, lost := rest[0], rest[1], out[0]
		m.move(other, lost)
		m.leave(lost, back, true)
		defer m.leave(lost, back, false)
		m.move(lost, other)
		m.move(back, out[1])
		m.forgotten(back)
		m.cut(lead, back, true) // after what it gets here
		m.order(out[1], back)
		b := m.nodes[back]
		m.soon("it runs an empty replica", func() string { return "" }, func() bool { return b.groups.Get(m.id) != nil })
		for _, call := range beginning(t, m.nodes[lead].groups.Get(m.id), m.nodes[lost].groups.Get(m.id).Raft.LastIndex()) {
			if _, err := b.transport(m.id).Serve(t.Context(), call, storagetest.Patience); err != nil {
				t.Fatal(err)
			}
		}
		m.electNobody(lost, back)
		m.cut(lead, back, false)
		m.settled()
	})
}

// beginning makes the first calls with which a leader sends its log, up to an index: first one entry, then the others.
func beginning(t *testing.T, g *replica.Replica, last uint64) []*raft.AppendEntriesRequest {
	t.Helper()
	var logs []*raft.Log
	for i := uint64(1); i <= last; i++ {
		l := &raft.Log{}
		if err := g.Store.GetLog(i, l); err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	header := storagetest.Header(g.Transport.Self)
	call := func(from, to int) *raft.AppendEntriesRequest {
		req := &raft.AppendEntriesRequest{RPCHeader: header, Term: g.Raft.CurrentTerm(), Entries: logs[from:to]}
		if from > 0 {
			req.PrevLogEntry, req.PrevLogTerm = logs[from-1].Index, logs[from-1].Term
		}
		return req
	}
	return []*raft.AppendEntriesRequest{call(0, 1), call(1, len(logs))}
}
