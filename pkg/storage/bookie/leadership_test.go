package bookie

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// TestDeadLeaderIsSucceededAtOnce takes the elections by timeout away: only the refused connections are left to tell that
// a bookie died, in which the metadata group and its own ledger group had their leaders.
func TestDeadLeaderIsSucceededAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// the first whose log is long enough wins, however slow it is
		c := newCluster(t, 3, func(o *Options) { o.Raft.Turn = storagetest.Patience / 10 })
		dead := c.leader(ledger.MetadataGroup)
		var groups []ledger.GroupID
		for id, b := range c.nodes {
			for _, n := range b.raftNodes() {
				c.eventually("the group has a leader", func() bool { return n.LeaderHint() != "" || n.Leads() })
				if id == dead {
					if n.Leads() {
						groups = append(groups, n.ID)
					}
					continue
				}
				conf := n.Raft.ReloadableConfig()
				conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour
				if err := n.Raft.ReloadConfig(conf); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.nodes[dead].health.Fail(errors.New("killed"))
		for _, group := range groups {
			c.leader(group, dead)
		}
	})
}

// The lead is offered twice to a replica that hangs, and the leader loses it meanwhile. When it leads again it takes
// proposals. The library's own transfer would leave it refusing them for good: its second attempt waits on a channel that
// nobody reads after the lead is lost.
func TestFailedHandoverResumesProposals(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			o.Journal.WriteTimeout, o.Raft.RPCTimeout = storagetest.Patience, storagetest.Patience
		})
		c.fill(1, 7, 1)
		first := c.leader(1)
		hung := map[string]string{"a": "b", "b": "c", "c": "a"}[first]
		hang := c.nodes[hung].fs.HangIf(simdisk.Kinds(simdisk.OpSync))
		defer hang.Release()
		c.want(c.execute(1, command(storagetest.Append(7, 1, 1, "1"))), bookiepb.Code_OK, 1)
		lead := c.leader(1, hung)
		well := slices.DeleteFunc([]string{"a", "b", "c"}, func(id string) bool { return id == lead || id == hung })[0]
		g := c.nodes[lead].groups.Get(1)
		s := newGroupLeader(c.nodes[lead].Bookie, g)
		for i := range 2 {
			if err := s.transferTo(t.Context(), hung); err == nil {
				t.Fatal("a replica that hangs was elected")
			}
			if i == 0 { // the first attempt is over
				c.want(c.execute(1, command(storagetest.Append(7, 1, 2, "2"))), bookiepb.Code_OK, 2)
			}
		}
		header := storagetest.Header(well)
		term := g.Raft.CurrentTerm()
		ctx, cancel := context.WithTimeout(t.Context(), storagetest.Patience)
		defer cancel()
		if _, err := g.Transport.Serve(ctx, &raft.RequestVoteRequest{
			RPCHeader: header, Term: term + 1, LeadershipTransfer: true,
		}, storagetest.Patience); err != nil {
			t.Fatal(err)
		}
		c.eventually("the lead was lost", func() bool { return g.Raft.CurrentTerm() > term })
		tries := 0
		c.eventually("it leads again and takes proposals", func() bool {
			if g.Raft.State() == raft.Leader {
				return g.IsReady()
			}
			tries++
			if tries%200 == 0 {
				_ = c.nodes[well].groups.Get(1).Transport.SendTimeoutNow(lead) // as if its timeout were over
			}
			return false
		})
		c.want(c.executeAt(lead, 1, command(storagetest.Append(7, 1, 3, "3"))), bookiepb.Code_OK, 3)
	})
}

// An answer that was long on its way confirms nobody: it was given before the one who gave it elected another leader, which
// has created a ledger since. Who was succeeded must not say that there is no such ledger.
func TestStaleAnswerDoesNotConfirmALeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSim(t, rand.New(rand.NewPCG(1, 1)), 3)
		defer s.stopAll()
		old := s.leader(1)
		others := except(s.ids, old)
		next, voter := others[0], others[1]
		for _, id := range others {
			s.net.SetCut(id, old, true)
		}
		time.Sleep(100 * time.Millisecond) // the old leader's calls have come, and their answers wait
		if err := s.nodes[voter].groups.Get(1).Transport.SendTimeoutNow(next); err != nil {
			t.Fatal(err)
		}
		s.eventually("another one leads", s.nodes[next].groups.Get(1).IsReady)
		s.propose(next, createLedger7())
		done := make(chan error, 1)
		g := s.nodes[old].groups.Get(1)
		if !g.IsReady() {
			t.Fatal("the old leader knows already")
		}
		go func() {
			stream := &resultStream{ctx: t.Context()}
			err := (&replica.LedgerService{Groups: s.nodes[old].groups}).Read(&bookiepb.ReadRequest{
				Group: 1, Ledger: 7, MaxEntries: 1, MaxBytes: 1,
			}, stream)
			done <- errors.Join(err, bookierpc.Describe(stream.result.Plain()))
		}()
		synctest.Wait()
		s.net.SetCut(voter, old, false)
		if err := <-done; !errors.Is(err, ledger.ErrBehind) {
			t.Errorf("read from a leader that was succeeded: %v", err)
		}
		s.net.SetCut(next, old, false)
	})
}

// A leader hears only from a replica without a vote. Raft takes that for a confirmation as often as it is asked, and who asks it
// at once again does nothing else until the leader steps down: in virtual time that would never be.
func TestVerifyDoesNotSpinOnNonVoters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSim(t, rand.New(rand.NewPCG(1, 1)), 3)
		defer s.stopAll()
		lead := s.leader(1)
		others := except(s.ids, lead)
		g := s.nodes[lead].groups.Get(1)
		if err := g.Raft.DemoteVoter(raft.ServerID(others[0]), 0, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		s.net.SetCut(others[1], lead, true)
		defer s.net.SetCut(others[1], lead, false)
		began := g.Transport.Followers.Calls()
		err := g.Verify(t.Context())
		if n := g.Transport.Followers.Calls() - began; n > 1000 {
			t.Errorf("%d calls until it was known whether it leads: %v", n, err)
		}
	})
}

// resultStream keeps the result of a read.
type resultStream struct {
	grpc.ServerStreamingServer[bookiepb.ReadResponse]
	ctx    context.Context
	result *bookiepb.Result
}

func (s *resultStream) Context() context.Context { return s.ctx }

func (s *resultStream) SendMsg(m any) error {
	s.result = m.(*bookiepb.ReadBody).Result
	return nil
}

// The follower whose turn is first may be a late one. Its campaign then fails, and the other does not wait for its own turn.
func TestFollowerWithTheLongerLogStandsIn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.Raft.RefusedAfter, o.LeadAfter = -1, -1 })
		dead := c.leader(1)
		others := slices.DeleteFunc(c.nodes[dead].node(1).Voters(), func(id string) bool { return id == dead })
		short, long := others[0], others[1]
		c.stop(short)
		c.want(c.execute(1, ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1}), bookiepb.Code_OK, -1)
		if c.leader(1) != dead {
			dead, long = long, dead
		}
		if err := c.nodes[long].node(1).SetElectionTimeout(func() time.Duration { return time.Hour }); err != nil {
			t.Fatal(err)
		}
		c.nodes[dead].health.Fail(errors.New("killed"))
		c.start(short, nil)
		c.eventually("the replica runs", func() bool { return c.nodes[short].node(1) != nil })
		c.nodes[short].node(1).Campaign("", time.Second)
		if got := c.leader(1, dead); got != long {
			t.Errorf("%s leads, want %s", got, long)
		}
	})
}

// No election timeout fires within a test's patience here.
func TestStartingReplicaCampaignsOnlyWithoutALeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			o.Raft.PreferredTimeout, o.Raft.FollowerTimeout = 2*storagetest.Patience, 2*storagetest.Patience
		})
		c.fill(1, 7, 1)
		first := c.leader(1)
		if preferred := c.record(1).Replicas[0]; first != preferred {
			t.Fatalf("%s leads instead of %s", first, preferred)
		}
		c.stop(first) // it hands over
		next := c.nodes[c.leader(1)].node(1)
		term := next.Raft.CurrentTerm()
		c.start(first, nil)
		c.eventually("it follows", func() bool {
			n := c.nodes[first].node(1)
			return n != nil && n.Leader() != ""
		})
		if now := next.Raft.CurrentTerm(); now != term || !next.Leads() {
			t.Errorf("its return has raised the term from %d to %d", term, now)
		}
	})
}

func TestStartWithoutThePreferredReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(*Options) {})
		c.fill(1, 7, 1)
		replicas := c.record(1).Replicas
		c.stop(replicas[1]) // its log stays shorter, so the votes cannot split
		c.fill(1, 8, 1)
		c.stopAll()
		c.configure(func(o *Options) { o.Raft.FollowerTimeout = 2 * storagetest.Patience })
		c.start(replicas[1], nil)
		c.start(replicas[2], nil)
		if got := c.leader(1); got != replicas[2] {
			t.Errorf("%s leads without the last entries", got)
		}
	})
}

// Raft alone would need up to three timeouts of a follower, which are twice those of the preferred leader.
func TestSilentLeaderIsSucceededAfterOneTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSim(t, rand.New(rand.NewPCG(1, 1)), 3)
		defer s.stopAll()
		isolate := func(id string, cut bool) {
			for _, other := range except(s.ids, id) {
				s.net.SetCut(id, other, cut)
				s.net.SetCut(other, id, cut)
			}
		}
		for range 3 {
			old := s.leader(1)
			isolate(old, true)
			time.Sleep(790 * time.Millisecond) // the timeouts are 400 and 800 ms
			if !slices.ContainsFunc(except(s.ids, old), func(id string) bool { return s.nodes[id].groups.Get(1).IsReady() }) {
				t.Errorf("nobody has succeeded %s", old)
			}
			isolate(old, false)
			time.Sleep(10 * time.Second) // the preferred leader is back
		}

		id := s.leader(1)
		leader, follower := s.nodes[id].groups.Get(1), except(s.ids, id)[0]
		term := leader.Raft.CurrentTerm()
		s.net.SetCut(id, follower, true)
		time.Sleep(5 * time.Second)
		s.net.SetCut(id, follower, false)
		time.Sleep(time.Second)
		if !leader.IsReady() || leader.Raft.CurrentTerm() != term {
			t.Errorf("a follower that alone heard nothing has deposed its leader: term %d, then %d", term, leader.Raft.CurrentTerm())
		}
	})
}
