package bookie

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

// slowSnapshotFS is a disk on which it takes a while to make a snapshot durable.
type slowSnapshotFS struct{ vfs.FS }

func (s slowSnapshotFS) Create(name string) (vfs.File, error) {
	f, err := s.FS.Create(name)
	if err == nil && strings.HasSuffix(name, groupstate.TempSuffix) {
		f = slowWriteFile{f}
	}
	return f, err
}

type slowWriteFile struct{ vfs.File }

func (f slowWriteFile) WriteAt(p []byte, off int64) (int, error) {
	if off > 0 {
		time.Sleep(4 * time.Second)
	}
	return f.File.WriteAt(p, off)
}

// A replica that was away gets a snapshot, and takes as long to install it as the group, which is being written to all the
// time, takes for some more of them. It needs no second one: its leader's log is not compacted beyond the first meanwhile.
func TestSlowInstallUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSim(t, rand.New(rand.NewPCG(1, 1)), 3)
		defer s.stopAll()
		s.eventually("the preferred replica leads", func() bool {
			g := s.nodes[s.leader(1)].groups.Get(1)
			return g.Info().Replicas[0] == g.Transport.Self
		})
		lead := s.nodes[s.leader(1)].groups.Get(1)
		next := ledger.EntryID(0)
		propose := func(cmd []byte) {
			s.propose(lead.Transport.Self, cmd)
			if t.Failed() {
				t.FailNow()
			}
		}
		write := func() {
			propose(storagetest.Append(7, 1, next, strings.Repeat("x", 8<<10)))
			next++
			time.Sleep(50 * time.Millisecond)
		}
		propose(createLedger7())
		away := lead.Info().Replicas[1]
		s.end(away)
		for lead.Store.Group.FirstIndex() < 10 {
			write()
		}
		s.configure(func(o *Options) { o.FS = slowSnapshotFS{o.FS} })
		s.begin(away)
		behind := func() bool {
			follower := s.nodes[away].groups.Get(1)
			return follower == nil || follower.Raft.AppliedIndex()+20 < lead.Raft.AppliedIndex()
		}
		for start := time.Now(); behind(); write() {
			if time.Since(start) > time.Minute {
				t.Fatalf("it is behind after %v; its leader has applied %d", time.Since(start), lead.Raft.AppliedIndex())
			}
		}
		s.eventually("nothing is kept for it any more", func() bool {
			write()
			return lead.Store.Lagging.Limit(1<<62) == 1<<62
		})
	})
}

// A replica takes a snapshot, which takes long, and is sent a newer one meanwhile. Then it leads. Who has only what the newer one
// covers gets the rest, and not that snapshot again and again.
func TestLeaderWithALateSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSim(t, rand.New(rand.NewPCG(1, 1)), 3)
		defer s.stopAll()
		replicas := s.nodes["a"].groups.Get(1).Info().Replicas
		late, behind := replicas[0], replicas[1]
		at := func(id string) *replica.Replica { return s.nodes[id].groups.Get(1) }
		follows := func(id string) func() bool {
			return func() bool { return at(id).FSM.Applied() == at(s.leader(1)).FSM.Applied() }
		}
		nothing := func() string { return "" }
		s.soon("the preferred replica leads", nothing, func() bool { return at(late).IsReady() })
		s.propose(late, createLedger7())
		s.propose(late, storagetest.Append(7, 1, 0, "entry"))
		hang := s.nodes[late].fs.HangIf(func(op simdisk.Op) bool {
			return op.Kind == simdisk.OpWrite && strings.HasSuffix(op.Name, groupstate.LayerSuffix)
		})
		taken := make(chan error, 1)
		go func() { taken <- at(late).Raft.Snapshot().Error() }()
		<-hang.Reached()
		s.separate(late, true, true)
		lead := s.leader(1, late)
		for i := range ledger.EntryID(5) {
			s.propose(lead, storagetest.Append(7, 1, 1+i, "entry"))
		}
		for range groupstate.SnapshotKept {
			if err := at(lead).Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		s.soon("the other one follows", nothing, follows(behind))
		s.separate(late, false, false)
		s.soon("the snapshot is installed", nothing, func() bool { return at(late).FSM.Applied() == at(lead).FSM.Applied() })
		s.separate(behind, true, true)
		hang.Release()
		s.nodes[late].fs.Heal()
		if err := <-taken; err == nil {
			t.Fatal("the late one is kept: what follows may have no end, and take no time")
		}
		_ = at(lead).Raft.Apply(storagetest.Append(7, 1, 6, "entry"), storagetest.Patience).Error() // it may be giving the lead back
		s.soon("it leads again", nothing, func() bool { return at(late).IsReady() })
		s.separate(behind, false, false)
		s.soon("the other one follows again", nothing, follows(behind))
	})
}
