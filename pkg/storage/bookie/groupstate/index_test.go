package groupstate

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// where is an entry's place as a model knows it: its proposal, and which entry of the run it is.
type where struct {
	index uint64
	nth   ledger.EntryID
}

// indexRig is a replica's machine and index over a memory file system, beside a model of what the index must say.
type indexRig struct {
	t     *testing.T
	rng   *rand.Rand
	mem   *simdisk.Mem
	store *SnapshotStore
	fsm   *FSM
	log   []*raft.Log // all that was applied
	model map[ledger.ID][]where
	ended map[ledger.ID]bool
}

func newIndexRig(t *testing.T, seed uint64) *indexRig {
	r := &indexRig{
		t: t, rng: rand.New(rand.NewPCG(seed, 3)), mem: simdisk.NewMem(), model: map[ledger.ID][]where{}, ended: map[ledger.ID]bool{},
	}
	r.open()
	return r
}

// open is what a start does before the log is replayed.
func (r *indexRig) open() {
	r.store = openSnapshots(r.t, r.mem)
	restored, _ := restoreNewest(r.t, r.store)
	r.fsm = cmp.Or(restored, NewFSM(fault.NewHealth(nil)))
	r.fsm.Files = r.store
}

// propose applies some commands of a random kind. Ids live again after they were deleted, which no broker would do.
func (r *indexRig) propose() {
	index := uint64(len(r.log) + 1)
	var data []byte
	for range 1 + r.rng.IntN(5) {
		id := ledger.ID(r.rng.IntN(6))
		have, exists := r.model[id]
		last := ledger.EntryID(len(have)) - 1
		switch k := r.rng.IntN(30); {
		case !exists:
			data = (&ledger.Command{Op: ledger.OpCreate, Ledger: id, Epoch: 1}).AppendTo(data)
			r.model[id] = nil
		case k == 0:
			data = (&ledger.Command{Op: ledger.OpDelete, Ledger: id}).AppendTo(data)
			delete(r.model, id)
			delete(r.ended, id)
		case k == 1 && !r.ended[id]:
			to := ledger.EntryID(r.rng.IntN(len(have)+1)) - 1
			data = (&ledger.Command{Op: ledger.OpClose, Ledger: id, Epoch: 1, Last: to}).AppendTo(data)
			r.model[id], r.ended[id] = have[:to+1], true
		case !r.ended[id]:
			n := 1 + r.rng.IntN(4)
			payloads := make([]string, n)
			for i := range payloads {
				payloads[i] = fmt.Sprint(id, last+1+ledger.EntryID(i))
				r.model[id] = append(r.model[id], where{index, ledger.EntryID(i)})
			}
			data = append(data, storagetest.Append(id, 1, last+1, payloads...)...)
		}
	}
	log := &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: data}
	r.log = append(r.log, log)
	r.fsm.Apply(log)
}

func (r *indexRig) snapshot() error {
	return storagetest.WriteSnapshot(r.store, r.fsm.View(), r.fsm.applied.Load(), 1)
}

func (r *indexRig) mustSnapshot() {
	r.t.Helper()
	if err := r.snapshot(); err != nil {
		r.t.Fatal(err)
	}
}

// replay applies what came behind the newest snapshot.
func (r *indexRig) replay() { r.fsm.ApplyBatch(r.log[r.fsm.applied.Load():]) }

// compare looks every entry up, and those around.
func (r *indexRig) compare(what string) {
	r.t.Helper()
	for id := range ledger.ID(7) {
		have := r.model[id]
		for e := range ledger.EntryID(len(have) + 2) {
			at, err := r.fsm.Find(id, e)
			if want := int(e) < len(have); err != nil || at.Found != want {
				r.t.Fatalf("%s: find(%d, %d) = %t, %v, want %t", what, id, e, at.Found, err, want)
			}
			if at.Found && (where{at.Run.Index, e - at.Run.First}) != have[e] {
				r.t.Fatalf("%s: entry %d:%d is in run %+v, want %+v", what, id, e, at.Run, have[e])
			}
		}
	}
	if err := r.fsm.View().check(); err != nil {
		r.t.Fatalf("%s: %v", what, err)
	}
}

// sent reads the newest snapshot as another replica gets it.
func (r *indexRig) sent() []byte {
	r.t.Helper()
	m, _ := r.store.Newest()
	meta, s, err := r.store.Open(m.ID)
	if err != nil {
		r.t.Fatal(err)
	}
	b, err := io.ReadAll(s)
	if err = errors.Join(err, s.Close()); err != nil || int64(len(b)) != meta.Size {
		r.t.Fatalf("%d bytes of a snapshot of %d: %v", len(b), meta.Size, err)
	}
	return b
}

// The index finds each entry in the run that appended it, whatever appends, truncations, deletions, second lives, snapshots,
// restarts and snapshots of other replicas went before; and replicas with the same log have the same state, byte for byte,
// however their layers lie.
func TestIndexAgainstModel(t *testing.T) {
	merged := 0
	for seed := range uint64(25) {
		a, b := newIndexRig(t, seed), newIndexRig(t, seed)
		for step := range 400 {
			what := fmt.Sprintf("seed %d, step %d", seed, step)
			a.propose()
			b.log, b.model = a.log, a.model
			b.fsm.Apply(a.log[step])
			switch a.rng.IntN(24) {
			case 0, 1, 2:
				a.mustSnapshot()
				merged += len(a.fsm.Layers())
			case 3:
				b.mustSnapshot()
			case 4:
				a.open()
				a.replay()
			case 5:
				b.open()
				b.replay()
			case 6: // b is sent a snapshot
				a.mustSnapshot()
				m, _ := a.store.Newest()
				sink, err := b.store.Create(1, m.Index, 1, raftnode.ConfigurationOf([]string{"a"}), 1, nil)
				if err == nil {
					_, err = sink.Write(a.sent())
				}
				if err = errors.Join(err, sink.Close()); err != nil {
					t.Fatal(what, err)
				}
				b.open()
			}
			if step%20 == 0 {
				a.compare(what + ", a")
				b.compare(what + ", b")
				if !bytes.Equal(encodeFSM(t, a.fsm), encodeFSM(t, b.fsm)) {
					t.Fatalf("%s: the replicas differ", what)
				}
			}
		}
		if n := len(a.fsm.Layers()); n > 12 {
			t.Errorf("seed %d: %d layers", seed, n)
		}
		a.files()
		b.files()
	}
	if merged < 1000 {
		t.Errorf("there were hardly any layers: %d", merged)
	}
}

// files checks that no layer is left that nothing names.
func (r *indexRig) files() {
	r.t.Helper()
	r.mustSnapshot()
	named := map[string]bool{}
	for _, info := range r.store.intact {
		for _, l := range info.layers {
			named[l.name] = true
		}
	}
	var there []string
	names, _ := r.mem.List("/s")
	for _, n := range names {
		if strings.HasSuffix(n, LayerSuffix) {
			there = append(there, n)
		}
	}
	if want := slices.Sorted(maps.Keys(named)); !slices.Equal(there, want) {
		r.t.Errorf("layers %v, named are %v", there, want)
	}
}

// A crash at any operation of snapshots that share layers leaves the one before or the new one, with all its layers.
func TestLayersCrash(t *testing.T) {
	finished := false
	for n := int64(1); !finished; n++ {
		r := newIndexRig(t, 11)
		r.mem.PowerOffAfter(n)
		done := uint64(0)
		for range 6 {
			for range 12 {
				r.propose()
			}
			if finished = r.snapshot() == nil; !finished {
				break
			}
			done = r.fsm.applied.Load()
		}
		r.mem = r.mem.Crash(uint64(n))
		r.open()
		if got := r.fsm.applied.Load(); len(r.store.damaged) > 0 || got < done || got > done+12 {
			t.Fatalf("crash at %d: snapshot of %d (%d damaged), %d was done", n, got, len(r.store.damaged), done)
		}
		r.replay()
		r.compare(fmt.Sprintf("crash at %d", n))
		r.files()
		if n > 2000 {
			t.Fatal("it never ends")
		}
	}
}

// A bit that flips in a layer is noticed: when the store opens, or when what it hits is looked up, or at the latest when
// all is verified. No entry is found in a wrong place, and no damaged layer is sent.
func TestDamagedLayer(t *testing.T) {
	r := newIndexRig(t, 5)
	for range 600 {
		r.propose()
	}
	r.mustSnapshot()
	name := filepath.Join("/s", r.store.intact[0].layers[0].name)
	file, err := r.mem.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	size, _ := file.Size()
	unopened, unread := 0, 0
	for range 300 {
		at, bit := r.rng.Int64N(size), byte(1)<<r.rng.IntN(8)
		storagetest.FlipByte(t, file, at, bit)
		if s := openSnapshots(t, r.mem); len(s.damaged) == 1 {
			unopened++
		} else {
			unread++
			r.unread(s)
		}
		storagetest.FlipByte(t, file, at, bit)
	}
	if unopened == 0 || unread == 0 {
		t.Errorf("%d not opened, %d found when read", unopened, unread)
	}
	if err := file.Truncate(size - 1); err != nil {
		t.Fatal(err)
	}
	if s := openSnapshots(t, r.mem); len(s.damaged) != 1 {
		t.Error("a layer that is cut was opened")
	}
}

// unread checks a store with a damaged block.
func (r *indexRig) unread(s *SnapshotStore) {
	r.t.Helper()
	var files []string
	_, err := s.Verify(func(file string, _ uint64, _ string) { files = append(files, file) })
	if err != nil || !slices.Contains(files, s.intact[0].layers[0].name) {
		r.t.Fatalf("offline: %v, %v", files, err)
	}
	_, state, err := s.Open(s.intact[0].ID)
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, state); !errors.Is(err, fault.ErrDamaged) {
		r.t.Fatalf("it was sent: %v", err)
	}
	f := NewFSM(fault.NewHealth(nil))
	if err := f.Restore(state); err != nil {
		r.t.Fatal(err)
	}
	if err := f.View().check(); !errors.Is(err, fault.ErrDamaged) {
		r.t.Fatalf("verified: %v", err)
	}
	for id, have := range r.model {
		for e := range have {
			at, err := f.Find(id, ledger.EntryID(e))
			if err == nil && (!at.Found || (where{at.Run.Index, ledger.EntryID(e) - at.Run.First}) != have[e]) {
				r.t.Fatalf("entry %d:%d: %+v", id, e, at)
			}
			if err != nil && !errors.Is(err, fault.ErrDamaged) {
				r.t.Fatal(err)
			}
		}
	}
}

// A snapshot says that nothing was lacking when it was taken, to a start of the replica that took it and to nobody else.
func TestSnapshotSaysWhetherItsReplicaWasWhole(t *testing.T) {
	for _, whole := range []bool{false, true} {
		r := newIndexRig(t, 8)
		r.fsm.Complete = func() bool { return whole }
		for range 50 {
			r.propose()
		}
		r.mustSnapshot()
		sent := r.sent()
		m, _ := r.store.Newest()
		_, own, err := r.store.Open(m.ID)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			from io.ReadCloser
			want bool
		}{{own, whole}, {io.NopCloser(bytes.NewReader(sent)), false}} {
			f := NewFSM(fault.NewHealth(nil))
			var said []bool
			f.Replacing = func() func(bool) {
				if f.applied.Load() != 0 {
					t.Error("told when the state was replaced already")
				}
				return func(whole bool) { said = append(said, whole) }
			}
			if err := f.Restore(c.from); err != nil || !slices.Equal(said, []bool{c.want}) {
				t.Errorf("whole %t, want %t: said %v, %v", whole, c.want, said, err)
			}
		}
	}
}

// An index is made anew while its group is busy. Snapshots that come meanwhile do not keep it from being used, for that would go
// on for ever, nor does one that is still being written bring the damaged layers back.
func TestIndexIsRebuiltUnderLoad(t *testing.T) {
	for _, ends := range []bool{true, false} {
		r := newIndexRig(t, 3)
		more := func(n int) {
			for range n {
				r.propose()
			}
		}
		more(300)
		r.mustSnapshot()
		old := r.fsm.View()
		mended, err := old.Index.Layers[0].Salvaged() // as if some of it had been damaged
		if err != nil || len(old.Index.Layers) != 1 {
			t.Fatal(old.Index.Layers, err)
		}
		more(3)
		sink, err := r.store.Create(1, r.fsm.applied.Load(), 1, raftnode.ConfigurationOf([]string{"a"}), 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		during := r.fsm.View()
		if ends {
			err = during.Persist(sink)
		}
		more(3)
		if !r.fsm.ReplaceLayers(old.Generation, old.Index.Layers, []*runindex.Layer{mended}, 0) {
			t.Error("it is made in vain")
		}
		if !ends {
			err = during.Persist(sink)
		}
		if err != nil || r.fsm.Layers()[0] != mended {
			t.Errorf("the damaged layer is back, %v", err)
		}
		r.compare("mended")
		more(20)
		r.files()
		r.open()
		r.replay()
		r.compare("after a restart")
	}
}
