package bookie

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// The disk of a group's leader hangs in fsync. Another replica leads, and the process of the old one says that it must
// end. Without the deadline of the journal nobody would ever be elected: heartbeats would go on.
func TestHungDiskOfTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// The deadline is also that of everybody else, on a machine that may be busy.
		c := newCluster(t, 3, func(o *Options) { o.Journal.WriteTimeout = 3 * time.Second })
		c.create(7)
		old := c.leader(1)
		hang := c.nodes[old].fs.HangIf(simdisk.Kinds(simdisk.OpSync))
		defer hang.Release()
		res := make(chan *bookiepb.Result, 1)
		go func() { res <- c.executeAt(old, 1, command(storagetest.Append(7, 1, 0, "x"))) }()
		if err := c.failure(old); !errors.Is(err, fault.ErrStore) || !errors.Is(err, journal.ErrPoisoned) {
			t.Errorf("failed with %v", err)
		}
		if r := <-res; r.Code != bookiepb.Code_UNKNOWN {
			t.Errorf("the append on the hung disk: %v", r)
		}
		next := c.leader(1, old)
		res2 := c.executeAt(next, 1, command(storagetest.Append(7, 1, 0, "x")))
		c.want(res2, bookiepb.Code_OK, 0)
		hang.Release()
	})
}

// Faults that a cluster gets over share one. Each has a ledger of its own.
func TestTransientFaults(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.Journal.WriteTimeout = 20 * time.Second })
		c.run(t, []subtest{
			{"frozen follower", testFrozenFollower}, {"lagging follower gets large messages", testLaggingFollower},
		})
	})
}

func TestRestarts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.run(t, []subtest{
			{"leader stops, retry gives no duplicates", testLeaderStops}, {"power cut of all", testPowerCutOfAll},
		})
	})
}

// A follower's disk stands still for a while, shorter than the deadline: the group goes on without it, and it catches
// up by itself.
func testFrozenFollower(t *testing.T, c *cluster) {
	c.create(101)
	lead := c.leader(1)
	follower := map[string]string{"a": "b", "b": "c", "c": "a"}[lead]
	hang := c.nodes[follower].fs.HangIf(simdisk.Kinds(simdisk.OpSync))
	defer hang.Release()
	for i := range 30 {
		res := c.execute(1, command(storagetest.Append(101, 1, ledger.EntryID(i), "x")))
		if res.Code != bookiepb.Code_OK {
			t.Fatalf("append %d: %v", i, res)
		}
	}
	c.nodes[follower].fs.Heal()
	hang.Release()
	c.eventually("the follower catches up", func() bool {
		got, res := c.read(follower, &bookiepb.ReadRequest{Group: 1, Ledger: 101, First: 0, Confirmed: 29})
		return res.Code == bookiepb.Code_OK && len(got) == 30
	})
}

// A follower is away while large entries queue up for it. What it gets when it is back fits into messages.
func testLaggingFollower(t *testing.T, c *cluster) {
	c.create(102)
	lead := c.leader(1)
	follower := map[string]string{"a": "b", "b": "c", "c": "a"}[lead]
	c.stop(follower)
	const n = 10 // 8 of them are above the default limit of gRPC
	large := strings.Repeat("0123456789abcdef", 520<<10/16)
	for i := range n {
		c.want(c.execute(1, command(storagetest.Append(102, 1, ledger.EntryID(i), large))), bookiepb.Code_OK, int64(i))
	}
	c.start(follower, nil)
	c.eventually("the follower catches up", func() bool {
		got, res := c.read(follower, &bookiepb.ReadRequest{Group: 1, Ledger: 102, First: n - 2, Confirmed: n - 1})
		return res.Code == bookiepb.Code_OK && len(got) == 2 && got[1] == large
	})
}

// Damage on one replica: reads of the entry say so and never that it does not exist, and another replica has it. When
// the damaged bookie starts again, the replica stops or serves, but the bookie runs.
func TestUnreadableIsNotAbsent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.Journal.SegmentSize = 64 << 10 })
		c.create(7)
		const n = 40
		marker := "the quick brown fox"
		for i := range n {
			p := strings.Repeat(fmt.Sprintf("%s %d ", marker, i), 200)
			c.want(c.execute(1, command(storagetest.Append(7, 1, ledger.EntryID(i), p))), bookiepb.Code_OK, int64(i))
		}
		lead := c.leader(1)
		victim := map[string]string{"a": "b", "b": "c", "c": "a"}[lead]
		c.eventually("the victim has applied all", func() bool {
			st, ok := c.nodes[victim].groups.Get(1).FSM.State(7)
			return ok && st.Last == n-1
		})
		c.stop(victim)
		damage(t, c.nodes[victim].disk, fmt.Sprintf("%s 3 ", marker))
		c.start(victim, nil)
		// Either the journal finds it when it opens the group, or raft when it replays it. Until the others have helped, the
		// replica says nothing about what there is; it repairs itself.
		c.eventually("the damage is repaired", func() bool {
			got, res := c.read(victim, &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 0, Confirmed: n - 1})
			if res.Code == bookiepb.Code_NO_ENTRY || res.Code == bookiepb.Code_NO_LEDGER {
				t.Fatalf("a damaged replica says %v", res)
			}
			for i := range got {
				if got[i] != strings.Repeat(fmt.Sprintf("%s %d ", marker, i), 200) {
					t.Fatalf("entry %d is wrong", i)
				}
			}
			return len(got) == n
		})
		if g := c.nodes[victim].groups.Get(1); g.Store.Group.FirstIndex() == 1 {
			t.Error("the damaged log is still there")
		}
		if err := c.nodes[victim].health.Err(); err != nil {
			t.Fatalf("one damaged replica took the bookie down: %v", err)
		}
		got, res := c.read(c.leader(1), &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 0, Confirmed: n - 1})
		if len(got) != n || res.Code != bookiepb.Code_OK {
			t.Fatalf("the others have %d entries, %v", len(got), res)
		}
	})
}

// Damage that appears under a running replica.
func TestUnreadableWhileRunning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.Journal.SegmentSize = 64 << 10 })
		c.create(7)
		g := c.nodes["a"].groups.Get(1)
		c.want(c.execute(1, command(storagetest.Append(7, 1, 0, "good", "spoilt", "good"))), bookiepb.Code_OK, 2)
		// As if the record came back from the disk with other bytes: the index points at what does not check.
		_, x, thaw := g.FSM.Freeze()
		x.Tail[7][0].Offset -= 3
		thaw()
		_, res := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 1, Confirmed: 2})
		c.want(res, bookiepb.Code_UNREADABLE, 2)
		_, res = c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, First: 3, Confirmed: 3})
		c.want(res, bookiepb.Code_NO_ENTRY, 2)
	})
}

// damage flips a bit of each marker in the files of the journal: what a replica fetched from another may be there twice.
func damage(t *testing.T, fs vfs.FS, marker string) {
	t.Helper()
	dir := "/data/journal"
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	done := 0
	for _, name := range names {
		f, err := fs.Open(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		size, _ := f.Size()
		b := make([]byte, size)
		_, _ = f.ReadAt(b, 0) // a short read leaves zeros
		for at := 0; ; done++ {
			i := bytes.Index(b[at:], []byte(marker))
			if i < 0 {
				break
			}
			at += i
			if _, err := f.WriteAt([]byte{b[at] ^ 0x40}, int64(at)); err != nil {
				t.Fatal(err)
			}
			_ = f.Sync()
			at++
		}
		_ = f.Close()
	}
	if done == 0 {
		t.Fatal("marker not found in the journal")
	}
}

// wiped takes a bookie's disk, and initializes it again under its old id. It returns the options to open it with.
func (c *cluster) wiped(n *testBookie) Options {
	c.t.Helper()
	id, metadataDir := n.id, filepath.Join(c.dir, n.id+"2")
	c.stop(id)
	n.disk = simdisk.NewMem()
	n.fs = simdisk.NewInject(n.disk)
	_, err := Init(InitOptions{
		DataDir: "/data", MetadataDir: metadataDir, FS: n.fs, BookieID: id, ClusterID: "test", Metadata: c.members,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	o := c.options(n, c.listen(n.addr))
	o.MetadataDir = metadataDir
	return o
}

// A bookie that lost its disk and was initialized again under its old id is refused by its peers, whether it asks or
// is asked, and learns it when it registers.
func TestWipedBookieIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		victim := c.nodes["c"]
		o := c.wiped(victim)
		var err error
		victim.Bookie, err = Open(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.failure("c"); !errors.Is(err, fault.ErrIdentity) || !strings.Contains(err.Error(), "new id") {
			t.Errorf("failed with %v", err)
		}
		if victim.meta().Raft.LastIndex() > 1 {
			t.Errorf("the metadata leader sent entries to a wiped member")
		}
		c.create(7)
	})
}

// A wiped bookie that is started again and again answers for a moment each time, before it has learnt that its id is taken. That
// is no life of the one that is lost: its replicas would never be replaced.
func TestWipedBookieIsSilent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		victim := c.nodes["c"]
		o := c.wiped(victim)
		o.Dial = func(context.Context, string) (net.Conn, error) { return nil, fault.ErrUnavailable } // so it learns nothing
		var err error
		victim.Bookie, err = Open(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		c.eventually("the answer is not taken for that of the lost one", func() bool {
			_, err := c.nodes["a"].statusOf(t.Context(), "c")
			if err == nil {
				t.Fatal("a wiped bookie counts as alive")
			}
			return errors.Is(err, fault.ErrIdentity)
		})
	})
}

// Raft calls are taken from the bookies of this cluster only. Raft itself would take a term and entries from anybody.
func TestStrangersAreRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		a := c.nodes["a"]
		term := a.groups.Get(1).Raft.CurrentTerm()
		for name, id := range map[string]datadir.Identity{
			"nobody":          {},
			"another cluster": {ClusterID: "other", BookieID: "a", Instance: a.self.Instance},
			"unknown id":      {ClusterID: "test", BookieID: "stranger", Instance: "i"},
			"wrong instance":  {ClusterID: "test", BookieID: "a", Instance: "i"},
		} {
			raftClient := bookiepb.NewRaftClient(c.conn("a"))
			conn, err := c.loopback.Dial(t.Context(), a.Address())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			lane := bookiepb.NewLane(conn)
			if hello, err := lane.Call(id.Hello()); err == nil && hello.GetError() == "" {
				t.Errorf("%s: %v %v", name, hello, err)
			}
			err = errors.Join(lane.PutRequest(&bookiepb.RaftRequest{Group: 1, ClusterId: "test", Body: &bookiepb.RaftRequest_AppendEntries{
				AppendEntries: &bookiepb.AppendEntries{
					Header: &bookiepb.RaftHeader{ProtocolVersion: 3, Id: []byte(id.BookieID), Addr: []byte(id.BookieID)}, Term: term + 100,
				},
			}}), lane.Flush()) // the other end may be closed by now
			if resp, rerr := lane.ReadResponse(); rerr == nil {
				t.Errorf("%s: %v, after %v", name, resp, err)
			}
			snapshot, err := raftClient.InstallSnapshot(id.Outgoing(t.Context()))
			if err != nil {
				t.Fatal(err)
			}
			_ = snapshot.Send(&bookiepb.SnapshotChunk{Group: 1, ClusterId: "test", Head: &bookiepb.InstallSnapshotHead{Term: term + 100}})
			if resp, err := snapshot.CloseAndRecv(); status.Code(err) != codes.FailedPrecondition {
				t.Errorf("%s: snapshot: %v %v", name, resp, err)
			}
		}
		if now := a.groups.Get(1).Raft.CurrentTerm(); now != term {
			t.Errorf("term %d, before %d", now, term)
		}
	})
}

// The disk is nearly full: entries are refused before they are proposed, closes and deletes go on; room brings it back.
func TestReadOnlyWhenNearlyFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) {
			o.MinFreeSpace = 8 << 20
			o.Journal.SegmentSize = 1 << 20
		})
		b := c.nodes["a"]
		c.create(7)
		b.disk.SetCapacity(7 << 20)
		b.disks.check()
		c.want(c.execute(1, command(storagetest.Append(7, 1, 0, "x"))), bookiepb.Code_READ_ONLY, -1)
		c.want(c.execute(1, ledger.Command{Op: ledger.OpClose, Ledger: 7, Epoch: 1, Last: -1}), bookiepb.Code_OK, -1)
		b.disk.SetCapacity(100 << 20)
		b.disks.check()
		c.create(8)
	})
}

// A bookie gets a replica of a new group when its disk is full to the last byte. It serves on, and opens the replica when there
// is room.
func TestFullDiskPostponesAReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, smallMarks)
		c.fill(1, 7, 1)
		b := c.nodes["a"]
		b.fs.FailIf(simdisk.Kinds(simdisk.OpWrite), vfs.ErrNoSpace)
		b.groups.Ensure(metadata.GroupInfo{ID: 9, Replicas: []string{"a"}})
		if err := b.health.Err(); err != nil {
			t.Fatalf("the whole bookie failed: %v", err)
		}
		c.holds("a", 1, 7, 1)
		b.fs.Heal()
		c.fill(9, 8, 1)
	})
}

// fullJournalDisk is a file system whose journal directory is a disk of its own.
type fullJournalDisk struct {
	vfs.FS
	dir  string
	full atomic.Bool
}

func (d *fullJournalDisk) FreeSpace(dir string) (uint64, error) {
	if dir == d.dir && d.full.Load() {
		return 0, nil
	}
	return 1 << 40, nil
}

// A journal on a disk of its own counts as much as the data directory's.
func TestReadOnlyWhenTheJournalsDiskIsNearlyFull(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disk := &fullJournalDisk{dir: "/data/journal"}
		c := newCluster(t, 1, func(o *Options) { disk.FS, o.FS, o.MinFreeSpace = o.FS, disk, 8<<20 })
		b := c.nodes["a"]
		c.create(7)
		disk.full.Store(true)
		b.disks.check()
		c.want(c.execute(1, command(storagetest.Append(7, 1, 0, "x"))), bookiepb.Code_READ_ONLY, -1)
		disk.full.Store(false)
		b.disks.check()
		c.want(c.execute(1, command(storagetest.Append(7, 1, 0, "x"))), bookiepb.Code_OK, 0)
	})
}

// It runs in real time, because a goroutine that waits for the frozen machine's lock keeps virtual time from moving.
func TestGroupStalledReportsFailure(t *testing.T) {
	c := newCluster(t, 1, func(o *Options) { o.StallTimeout = 100 * time.Millisecond })
	g := c.nodes["a"].groups.Get(1)
	_, _, thaw := g.FSM.Freeze() // the machine stands still
	defer thaw()
	go c.executeAt("a", 1, ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1})
	if err := c.failure("a"); !errors.Is(err, fault.ErrStalled) {
		t.Errorf("failed with %v", err)
	}
}

func TestSingleBookieOutwaitsItsDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.Journal.WriteTimeout, o.StallTimeout = 200*time.Millisecond, time.Second })
		b := c.nodes["a"]
		hang := b.fs.HangIf(simdisk.Kinds(simdisk.OpSync))
		defer hang.Release()
		go c.executeAt("a", 1, ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1})
		<-hang.Reached()
		select {
		case err := <-b.Failed():
			t.Fatal(err)
		case <-time.After(3500 * time.Millisecond): // enough samples of the watchdog to exceed StallTimeout
		}
		hang.Release()
		c.create(8)
	})
}

// A disk that hangs takes all that is done with it along: reads, names, and the question what is free. A single bookie waits for
// it, but can be stopped: whoever starts it again waits for that.
func TestHungDiskDoesNotKeepTheProcess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		b := c.nodes["a"]
		hang := b.fs.HangIf(func(simdisk.Op) bool { return true })
		defer hang.Release()
		go func() { c.executeAt("a", 1, ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1}) }()
		<-hang.Reached()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		closed := make(chan error, 1)
		go func() { closed <- b.Close(ctx) }()
		select {
		case <-closed:
		case <-time.After(storagetest.Patience):
			t.Error("the bookie waits for its disk")
		}
		b.Bookie = nil
		hang.Release()
		c.eventually("it ends when the disk goes on", func() bool {
			lock, err := b.disk.Lock(filepath.Join(b.data, datadir.LockFile))
			return err == nil && lock.Close() == nil
		})
	})
}

// Who looks after the reserve may hang first: that a disk is lost is said nevertheless.
func TestHungReserve(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.Reserve, o.Journal.WriteTimeout = 1<<20, 3*time.Second })
		b := c.nodes["a"]
		hang := b.fs.HangIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpPreallocate && op.Name == datadir.ReserveFile })
		defer hang.Release()
		b.setFree(0)
		b.reserve.Release()
		b.disk.SetCapacity(1 << 50)
		<-hang.Reached()
		b.fs.FailIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpSync && strings.HasSuffix(op.Name, ".seg") }, nil)
		go func() { _ = b.journal.Group(1).SetStable([]byte("any"), nil) }()
		if err := c.failure("a"); !errors.Is(err, journal.ErrPoisoned) {
			t.Error(err)
		}
	})
}
