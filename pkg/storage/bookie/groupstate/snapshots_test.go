package groupstate

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

// The state as of an index is that between its command and the next, whoever asks before or waits for it.
func TestStateAtAnIndex(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := NewFSM(fault.NewHealth(nil))
		apply := func(index uint64, c ledger.Command) {
			f.ApplyBatch([]*raft.Log{{Index: index, Type: raft.LogCommand, Data: c.AppendTo(nil)}})
		}
		apply(1, ledger.Command{Op: ledger.OpCreate, Ledger: 1, Epoch: 1})
		got := make([]int, 4)
		done := make(chan uint64, 3)
		for _, index := range []uint64{1, 2, 3} {
			go func() {
				s, err := f.At(t.Context(), index)
				if err == nil {
					got[index] = s.Machine.Len()
				}
				done <- index
			}()
			synctest.Wait()
		}
		f.ApplyBatch([]*raft.Log{ // 3 has no command
			{Index: 2, Type: raft.LogCommand, Data: (&ledger.Command{Op: ledger.OpCreate, Ledger: 2, Epoch: 1}).AppendTo(nil)},
			{Index: 4, Type: raft.LogCommand, Data: (&ledger.Command{Op: ledger.OpCreate, Ledger: 3, Epoch: 1}).AppendTo(nil)},
		})
		for range 3 {
			<-done
		}
		if got[1] != 1 || got[2] != 2 || got[3] != 2 {
			t.Errorf("%v ledgers by index", got)
		}
		if _, err := f.At(t.Context(), 3); !errors.Is(err, errPassed) {
			t.Error(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := f.At(ctx, 9); !errors.Is(err, context.DeadlineExceeded) || len(f.waiters) != 0 {
			t.Error(err, f.waiters)
		}
	})
}

func encodeFSM(t *testing.T, f *FSM) []byte {
	t.Helper()
	snap, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := snap.(*State).encode(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// allRuns is the whole index.
func allRuns(t *testing.T, f *FSM) []runindex.LedgerRun {
	t.Helper()
	var out []runindex.LedgerRun
	if err := f.View().Each(0, func(id ledger.ID, r runindex.Run) error {
		out = append(out, runindex.LedgerRun{Ledger: id, Run: r})
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return out
}

// A machine and its index that were restored from a snapshot, and went on from there, are those that replayed
// everything; also when the snapshot is encoded only after the machine went on.
func TestSnapshotAndReplayIsReplay(t *testing.T) {
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 1))
		logs := storagetest.RandomLog(rng, 120)
		whole, some := NewFSM(fault.NewHealth(nil)), NewFSM(fault.NewHealth(nil))
		cut := rng.IntN(len(logs) + 1)
		some.ApplyBatch(logs[:cut])
		early := encodeFSM(t, some)
		snap, err := some.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		some.ApplyBatch(logs[cut:])
		var late bytes.Buffer
		if err := snap.(*State).encode(&late); err != nil || !bytes.Equal(late.Bytes(), early) {
			t.Fatalf("seed %d: what came after a snapshot at %d is in it (%v)", seed, cut, err)
		}
		back := NewFSM(fault.NewHealth(nil))
		if err := back.Restore(io.NopCloser(&late)); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		back.ApplyBatch(logs[cut:])
		whole.ApplyBatch(logs)
		if !bytes.Equal(encodeFSM(t, back), encodeFSM(t, whole)) || back.applied.Load() != whole.applied.Load() {
			t.Fatalf("seed %d: snapshot at %d and replay differ from replay", seed, cut)
		}
		if !slices.Equal(allRuns(t, back), allRuns(t, whole)) {
			t.Fatalf("seed %d: the index differs", seed)
		}
	}
}

// No bit of a snapshot can flip, and no part of it be missing, without being noticed; and nothing changes then.
func TestDamagedStateIsNotRestored(t *testing.T) {
	f := NewFSM(fault.NewHealth(nil))
	f.ApplyBatch(storagetest.RandomLog(rand.New(rand.NewPCG(1, 1)), 30))
	good := encodeFSM(t, f)
	for i := range len(good) * 8 {
		b := bytes.Clone(good)
		b[i/8] ^= 1 << (i % 8)
		if err := f.Restore(io.NopCloser(bytes.NewReader(b))); err == nil {
			t.Fatalf("bit %d", i)
		}
	}
	for n := range good {
		if err := f.Restore(io.NopCloser(bytes.NewReader(good[:n]))); err == nil {
			t.Fatalf("%d bytes of %d", n, len(good))
		}
	}
	if !bytes.Equal(encodeFSM(t, f), good) {
		t.Fatal("a refused snapshot changed something")
	}
}

func openSnapshots(t *testing.T, fs vfs.FS) *SnapshotStore {
	t.Helper()
	s, err := OpenSnapshotStore(fs, "/s", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func restoreNewest(t *testing.T, s *SnapshotStore) (*FSM, raft.SnapshotMeta) {
	t.Helper()
	m, ok := s.Newest()
	if !ok {
		return nil, m
	}
	meta, r, err := s.Open(m.ID)
	if err != nil {
		t.Fatal(err)
	}
	f := NewFSM(fault.NewHealth(nil))
	if err := f.Restore(r); err != nil {
		t.Fatal(err)
	}
	return f, *meta
}

// A snapshot from another replica has the whole index in it. The next one is due as soon as after one that was taken here: the
// log grew to 8 times that index first, and the index stayed in memory.
func TestSnapshotIsDueAfterAnInstalledOne(t *testing.T) {
	f := NewFSM(fault.NewHealth(nil))
	f.ApplyBatch(storagetest.Interleaved(2, 4, 1000, 10))
	cost := map[bool]int64{}
	for _, own := range []bool{true, false} {
		s := openSnapshots(t, simdisk.NewMem())
		f.Files = nil
		if own {
			f.Files = s
		}
		if err := storagetest.WriteSnapshot(s, f.View(), f.applied.Load(), 1); err != nil {
			t.Fatal(err)
		}
		cost[own] = s.Cost()
	}
	if cost[false] > cost[true]+100 {
		t.Errorf("it is taken for one of %d bytes, not %d", cost[false], cost[true])
	}
}

// A crash at any operation leaves the snapshot before or the new one, whole, and never less than was reported.
func TestSnapshotStoreCrash(t *testing.T) {
	logs := storagetest.RandomLog(rand.New(rand.NewPCG(7, 7)), 60)
	for n := int64(1); ; n++ {
		mem := simdisk.NewMem()
		s := openSnapshots(t, mem)
		f := NewFSM(fault.NewHealth(nil))
		mem.PowerOffAfter(n)
		done, finished := uint64(0), true
		for i := 0; i < 60; i += 20 {
			f.ApplyBatch(logs[i : i+20])
			if err := storagetest.WriteSnapshot(s, f.View(), uint64(i+20), 1); err != nil {
				finished = false
				break
			}
			done = uint64(i + 20)
		}
		s = openSnapshots(t, mem.Crash(uint64(n)))
		back, meta := restoreNewest(t, s)
		if len(s.damaged) > 0 || meta.Index < done || meta.Index > done+20 {
			t.Fatalf("crash at %d: snapshot %d (%d damaged), %d was done", n, meta.Index, len(s.damaged), done)
		}
		if back != nil && (back.applied.Load() != meta.Index || len(meta.Configuration.Servers) != 2) {
			t.Fatalf("crash at %d: %+v restored up to %d", n, meta, back.applied.Load())
		}
		if finished {
			if n < 10 || len(s.intact) != SnapshotKept || s.Floor() != 40 {
				t.Fatalf("after %d operations %d snapshots, floor %d", n, len(s.intact), s.Floor())
			}
			return
		}
	}
}

// A bit that flips anywhere in a file is noticed when the store opens, and the snapshot before is the newest then.
func TestDamagedSnapshotIsLeftOut(t *testing.T) {
	mem := simdisk.NewMem()
	s := openSnapshots(t, mem)
	f := NewFSM(fault.NewHealth(nil))
	logs := storagetest.RandomLog(rand.New(rand.NewPCG(9, 9)), 40)
	for i := 0; i < 40; i += 20 {
		f.ApplyBatch(logs[i : i+20])
		if err := storagetest.WriteSnapshot(s, f.View(), uint64(i+20), 1); err != nil {
			t.Fatal(err)
		}
	}
	m, _ := s.Newest()
	file, err := mem.Open(filepath.Join("/s", m.ID))
	if err != nil {
		t.Fatal(err)
	}
	size, _ := file.Size()
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		at, bit := rng.Int64N(size), byte(1)<<rng.IntN(8)
		storagetest.FlipByte(t, file, at, bit)
		s := openSnapshots(t, mem)
		if m, _ := s.Newest(); m.Index != 20 || len(s.damaged) != 1 || s.damaged[0].Index != 40 {
			t.Fatalf("byte %d of %d, bit %d: newest is %d, %d damaged", at, size, bit, m.Index, len(s.damaged))
		}
		storagetest.FlipByte(t, file, at, bit)
	}
	if err := storagetest.WriteSnapshot(openSnapshots(t, mem), f.View(), 40, 1); err != nil {
		t.Fatal(err)
	}
}

// A snapshot of another version that is whole is no damage, which would be replaced: the store does not open, and nothing
// is removed.
func TestSnapshotOfAnotherVersion(t *testing.T) {
	mem := simdisk.NewMem()
	f := NewFSM(fault.NewHealth(nil))
	f.ApplyBatch(storagetest.RandomLog(rand.New(rand.NewPCG(9, 9)), 20))
	s := openSnapshots(t, mem)
	if err := storagetest.WriteSnapshot(s, f.View(), 20, 1); err != nil {
		t.Fatal(err)
	}
	m, _ := s.Newest()
	file, err := mem.Open(filepath.Join("/s", m.ID))
	if err != nil {
		t.Fatal(err)
	}
	h, err := readFile(file, &m, readStateHead)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, h.src.Size())
	if _, err := h.src.ReadAt(b, 0); err != nil {
		t.Fatal(err)
	}
	size, _ := file.Size()
	b[len(stateMagic)]--
	b = binary.BigEndian.AppendUint32(b[:len(b)-stateTrailer], ledger.Checksum(b[:len(b)-stateTrailer]))
	if _, err := file.WriteAt(b, size-int64(len(b))); err != nil {
		t.Fatal(err)
	}
	ops := mem.Ops()
	if _, err := OpenSnapshotStore(mem, "/s", slog.New(slog.DiscardHandler)); !errors.Is(err, errStateVersion) ||
		fault.JudgeFinal(err) == fault.Rebuild {
		t.Fatalf("opened: %v", err)
	}
	if _, err := decodeState(b); !errors.Is(err, errStateVersion) {
		t.Fatalf("restored: %v", err)
	}
	names, _ := mem.List("/s")
	if !slices.Contains(names, m.ID) || mem.Ops() > ops+1 { // it makes the directory
		t.Fatalf("%d operations changed something: %v", mem.Ops()-ops, names)
	}
}
