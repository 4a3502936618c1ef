package bookie

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

func (c *cluster) offline(t testing.TB, id string) *offline.Dir {
	t.Helper()
	b := c.nodes[id]
	d, err := offline.Open(t.Context(), offline.Options{DataDir: b.data, MetadataDir: filepath.Join(c.dir, b.id), FS: b.fs})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// verify says what is damaged in the directory of a bookie that does not run.
func (c *cluster) verify(id string) *offline.VerifyReport {
	c.t.Helper()
	d := c.offline(c.t, id)
	r, err := d.Verify(c.t.Context())
	if err = errors.Join(err, d.Close()); err != nil {
		c.t.Fatal(err)
	}
	return r
}

// What is read offline is what the bookies knew when they stopped, on every replica, and nothing was written for it.
func TestOfflineMatchesTheRunningBookie(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.Journal.SegmentSize = 64 << 10 })
		c.create(7)
		const n = 40
		for i := range n {
			c.want(c.execute(1, command(storagetest.Append(7, 1, ledger.EntryID(2*i), fmt.Sprintf("entry %d", 2*i),
				fmt.Sprintf("entry %d", 2*i+1)))), bookiepb.Code_OK, int64(2*i+1))
		}
		c.want(c.execute(1, ledger.Command{Op: ledger.OpClose, Ledger: 7, Epoch: 1, Last: 2*n - 2}), bookiepb.Code_OK, 2*n-2)
		want := map[string]ledger.State{}
		for id, b := range c.nodes {
			c.eventually(id+" has applied all", func() bool {
				st, _ := b.groups.Get(1).FSM.State(7)
				want[id] = st
				return st.Closed
			})
		}
		c.stopAll()
		for id, b := range c.nodes {
			ops := b.disk.Ops()
			d := c.offline(t, id)
			all, _, err := d.Ledgers(t.Context())
			if err != nil || len(all) != 1 || all[0].ID != 7 || all[0].State != want[id] || all[0].Applied.Err != nil {
				t.Errorf("%s: %+v %v, ran with %+v", id, all, err, want[id])
			}
			next := ledger.EntryID(3)
			_, err = d.Dump(t.Context(), offline.DumpRange{Ledger: 7, First: 3, Last: 1 << 40}, func(e *offline.DumpedEntry) error {
				at, _ := b.disk.Open(filepath.Join(b.data, offline.SegmentFile(e.Segment)))
				there := make([]byte, len(e.Payload))
				if _, err := at.ReadAt(there, e.Offset); err != nil || string(there) != string(e.Payload) {
					t.Errorf("%s: %+v, but there is %q, %v", id, e, there, err)
				}
				if e.Entry != next || string(e.Payload) != fmt.Sprintf("entry %d", next) || e.Err != nil {
					t.Errorf("%s: %+v, want entry %d", id, e, next)
				}
				next++
				return at.Close()
			})
			if err != nil || next != 2*n-1 {
				t.Errorf("%s: dumped up to %d: %v", id, next, err)
			}
			if r, err := d.Verify(t.Context()); err != nil || !r.Clean || r.Entries < 2*n ||
				r.Entries > 2*(n+c.retries) || r.Metadata == 0 {
				t.Errorf("%s: %+v, %v", id, r, err)
			}
			if _, err := d.Dump(t.Context(), offline.DumpRange{Ledger: 8, Last: 1}, nil); !errors.Is(err, ledger.ErrNoLedger) {
				t.Errorf("%s: %v", id, err)
			}
			if err := d.Close(); err != nil || b.disk.Ops() != ops {
				t.Errorf("%s: %v, %d operations changed something", id, err, b.disk.Ops()-ops)
			}
		}
	})
}

// Damage in a block of an index, which no start reads, is found, and so are snapshots that are gone.
func TestOfflineVerifiesSnapshots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.create(7)
		for i := range 10 {
			c.want(c.execute(1, command(storagetest.Append(7, 1, ledger.EntryID(i), "entry"))), bookiepb.Code_OK, int64(i))
			if i%4 == 3 {
				if err := c.nodes["a"].groups.Get(1).SnapshotKeeping(t.Context(), 0); err != nil {
					t.Fatal(err)
				}
			}
		}
		b := c.nodes["a"]
		var layers []string
		for _, l := range b.groups.Get(1).FSM.Layers() {
			layers = append(layers, l.Name)
		}
		c.stopAll()
		verify := func() []offline.Damage {
			t.Helper()
			r := c.verify("a")
			if r.Clean != (len(r.Damage) == 0) {
				t.Fatalf("%+v", r)
			}
			return r.Damage
		}
		if got := verify(); len(got) != 0 || len(layers) == 0 {
			t.Fatalf("before: %+v", got)
		}
		dir := groupstate.SnapshotDir(b.data, 1)
		f, err := b.disk.Open(filepath.Join(dir, layers[0]))
		if err != nil {
			t.Fatal(err)
		}
		storagetest.FlipByte(t, f, 1, 4)
		if got := verify(); len(got) != 1 || got[0].Group != 1 || filepath.Base(got[0].File) != layers[0] {
			t.Errorf("a block is damaged: %+v", got)
		}
		d := c.offline(t, "a")
		lost, next := 0, ledger.EntryID(0)
		_, err = d.Dump(t.Context(), offline.DumpRange{Ledger: 7, Last: 9}, func(e *offline.DumpedEntry) error {
			whole := e.Err == nil && string(e.Payload) == "entry"
			if e.Entry != next || !whole && (e.Entry >= 8 || !errors.Is(e.Err, ledger.ErrUnreadable)) {
				t.Errorf("a block is damaged: %+v, want entry %d", e, next)
			}
			next++
			if !whole {
				lost++
			}
			return nil
		})
		if err := errors.Join(err, d.Close()); err != nil || next != 10 || lost == 0 {
			t.Errorf("a block is damaged: %d entries of 10, %d of them lost: %v", next, lost, err)
		}
		storagetest.FlipByte(t, f, 1, 4)
		if err := groupstate.RemoveSnapshots(b.disk, dir); err != nil {
			t.Fatal(err)
		}
		if got := verify(); len(got) != 1 || got[0].Group != 1 {
			t.Errorf("snapshots are gone: %+v", got)
		}
	})
}

// A replica that got a snapshot and no entry since has an empty log. Without the snapshot nothing is left of its group.
func TestOfflineMissesAllOfAGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.TrailingLogBytes = -1 })
		c.create(7)
		c.write(7, 0, 10)
		c.compact("a")
		newest, _ := c.nodes["a"].groups.Get(1).Snapshots.Newest()
		c.stop("a")
		c.edit("a", func(g *journal.Group) {
			if err := errors.Join(g.Reset(newest.Index), g.SetStable([]byte(grouplog.BootstrapKey), []byte{1})); err != nil {
				t.Fatal(err)
			}
		})
		look := func(lost bool) {
			t.Helper()
			d := c.offline(t, "a")
			r, err := d.Verify(t.Context())
			_, groups, err2 := d.Ledgers(t.Context())
			if err := errors.Join(err, err2, d.Close()); err != nil || r.Clean == lost || len(groups) != 1 ||
				(groups[0].Err != nil) != lost {
				t.Errorf("lost %t: %+v, %+v, %v", lost, r, groups, err)
			}
		}
		look(false)
		if err := groupstate.RemoveSnapshots(c.nodes["a"].disk, groupstate.SnapshotDir(c.nodes["a"].data, 1)); err != nil {
			t.Fatal(err)
		}
		look(true)
	})
}

// A segment that is gone leaves no damaged bytes behind. What was in it is missed all the same, in the log and out of it.
func TestOfflineMissesSegments(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.TrailingLogBytes, o.Journal.SegmentSize = -1, 16<<10 })
		c.create(7)
		c.write(7, 0, 100)
		c.compact("a")
		c.write(7, 100, 100)
		c.stop("a")
		b := c.nodes["a"]
		d := c.offline(t, "a")
		segments := d.Segments()
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		for _, s := range segments {
			if s.State != journal.SegmentLive {
				continue
			}
			path := filepath.Join(b.data, offline.SegmentFile(s.Number))
			if err := b.disk.Rename(path, path+".away"); err != nil {
				t.Fatal(err)
			}
			if r := c.verify("a"); r.Clean || r.Damage[0].Group != 1 || r.Damage[0].Reason == "" {
				t.Errorf("segment %d of %d is gone: %+v", s.Number, len(segments), r)
			}
			if err := b.disk.Rename(path+".away", path); err != nil {
				t.Fatal(err)
			}
		}
		if r := c.verify("a"); !r.Clean || len(segments) < 4 {
			t.Errorf("all %d segments are there: %+v", len(segments), r)
		}
	})
}

// Damage in what was deleted since is no reason to look for help: nothing needs it, and the journal holds it until its segment
// goes. In a ledger that is there, it is one, also where it hides whose record it hit.
func TestOfflineDamageInWhatWasDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newSoleReplica(t)
		b := c.nodes["a"]
		places := map[ledger.ID]journal.Place{}
		c.create(10)
		c.write(10, 0, 3)
		for id := range want {
			c.serves("a", id, want[id])
		}
		for _, id := range []ledger.ID{7, 10} {
			_, places[id] = c.locate("a", id, 2)
		}
		c.delete(10)
		c.compact("a")
		c.stop("a")
		harm := func(p journal.Place, at int64) {
			t.Helper()
			f, err := b.disk.Open(filepath.Join(b.data, offline.SegmentFile(p.Segment)))
			if err != nil {
				t.Fatal(err)
			}
			storagetest.FlipByte(t, f, p.Offset+at, 4)
		}
		inData := places[10].DataOffset() - places[10].Offset + 50
		harm(places[10], inData)
		if r := c.verify("a"); !r.Clean || len(r.Damage) == 0 {
			t.Errorf("what is damaged was deleted: %+v", r)
		}
		for _, at := range []int64{inData, 8} {
			harm(places[7], at)
			if r := c.verify("a"); r.Clean {
				t.Errorf("an entry is damaged: %+v", r)
			}
			harm(places[7], at)
		}
	})
}
