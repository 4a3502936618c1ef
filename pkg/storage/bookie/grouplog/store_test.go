package grouplog

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// The log of a replica disagrees with a snapshot that it is sent. Until it has ended, to start again, some still read from it:
// they do not get what the log has where the snapshot has something else.
func TestDivergedReplicaIsReadAsItWas(t *testing.T) {
	create := (&ledger.Command{Op: ledger.OpCreate, Ledger: 7, Epoch: 1}).AppendTo(nil)
	logOf := func(term uint64, payload string) []*raft.Log {
		return []*raft.Log{
			{Index: 1, Term: 1, Type: raft.LogCommand, Data: create},
			{Index: 2, Term: term, Type: raft.LogCommand, Data: storagetest.Append(7, 1, 0, payload)},
		}
	}
	s, f, leader := testStore(t, storagetest.OpenJournal(t, simdisk.NewMem()).Group(3), 1), groupstate.NewFSM(fault.NewHealth(nil)),
		groupstate.NewFSM(fault.NewHealth(nil))
	own := logOf(1, "never committed")
	if err := s.StoreLogs(own); err != nil {
		t.Fatal(err)
	}
	f.ApplyBatch(own[:1])
	leader.ApplyBatch(logOf(2, "what all agreed"))
	if err := storagetest.WriteSnapshot(s.snapshots, leader.View(), 2, 2); err != nil {
		t.Fatal(err)
	}
	newest, _ := s.snapshots.Newest()
	locked := &raftnode.LockedSnapshots{SnapshotStore: s.snapshots, Log: s, Diverged: f.Health.Fail}
	_, state, err := locked.Open(newest.ID)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Restore(state); !errors.Is(err, fault.ErrLogDiverged) {
		t.Errorf("the snapshot is taken over: %v", err)
	}
	if at, err := f.Find(7, 0); err != nil || at.Found {
		body, _ := s.Body(at.Run)
		t.Errorf("entry 0 reads %q, %v", body, err)
	}
}

// A replica that was placed into a group begins with nothing, and never founds the group; founders found it once.
func TestNewcomerDoesNotBootstrap(t *testing.T) {
	j := storagetest.OpenJournal(t, simdisk.NewMem())
	s := testStore(t, j.Group(1), 1)
	if err := Bootstrap(s, nil); err != nil {
		t.Fatal(err)
	}
	if last, _ := s.LastIndex(); last != 0 || HasData(j.Group(1)) {
		t.Fatalf("it wrote something: last %d", last)
	}
	if err := s.StoreLogs(storagetest.Logs(1, 5, 1)); err != nil {
		t.Fatal(err)
	}
	if err := Bootstrap(s, nil); !errors.Is(err, fault.ErrDamaged) {
		t.Errorf("its term is not known: %v", err)
	}
	if err := s.SetUint64([]byte(raftnode.TermKey), 1); err != nil {
		t.Fatal(err)
	}
	if err := Bootstrap(s, nil); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteRange(1, 5); err != nil {
		t.Fatal(err)
	}
	if err := Bootstrap(s, nil); err == nil {
		t.Error("a replica that had entries and lost them began again")
	}
}

// testStore has its snapshots on a disk of their own. Nothing of its log is known to be committed.
func testStore(t *testing.T, g *journal.Group, recentBytes int) Store {
	t.Helper()
	snaps, err := groupstate.OpenSnapshotStore(simdisk.NewMem(), "/snapshots", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return NewStore(g, recentBytes, snaps, func() uint64 { return 0 })
}

// takeSnapshot adds one of an empty state.
func takeSnapshot(t *testing.T, s Store, index, term uint64) {
	t.Helper()
	sink, err := s.snapshots.Create(1, index, term, raftnode.ConfigurationOf([]string{"a"}), 1, nil)
	if err == nil {
		err = groupstate.NewFSM(fault.NewHealth(nil)).View().Persist(sink)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A replica takes a snapshot while it is sent a newer one. Its log is compacted behind the former when raft has emptied it for
// the latter already, and has gone on: what was acknowledged since is not lost.
func TestLateCompactionKeepsNewEntries(t *testing.T) {
	s := testStore(t, storagetest.OpenJournal(t, simdisk.NewMem()).Group(3), 1)
	if err := s.StoreLogs(storagetest.Logs(1, 10, 1)); err != nil {
		t.Fatal(err)
	}
	takeSnapshot(t, s, 5, 1)
	takeSnapshot(t, s, 80, 2) // installed
	late := s
	late.committed = func() uint64 {
		if err := errors.Join(s.DeleteRange(1, 10), s.StoreLogs(storagetest.Logs(81, 83, 2))); err != nil {
			t.Error(err)
		}
		return 82 // applied already
	}
	if err := late.DeleteRange(1, 5); err != nil {
		t.Fatal(err)
	}
	var got raft.Log
	for i := uint64(81); i <= 83; i++ {
		if err := s.GetLog(i, &got); err != nil {
			t.Errorf("entry %d: %v", i, err)
		}
	}
}

// A process that cannot read for the moment does not know which part of its log is committed, nor whether it is that of a
// snapshot. It was taken for another one, and all of it was gone, or for the same.
func TestLogThatCannotBeReadStays(t *testing.T) {
	for _, injected := range []error{vfs.ErrTooManyOpen, simdisk.ErrInjected} {
		mem := simdisk.NewMem()
		j := storagetest.OpenSmallJournal(t, mem)
		before := testStore(t, j.Group(3), 1)
		if err := errors.Join(before.StoreLogs(storagetest.Logs(1, 10, 1)), j.Close()); err != nil {
			t.Fatal(err)
		}
		fs := simdisk.NewInject(mem)
		s := NewStore(storagetest.OpenJournal(t, fs).Group(3), 1, before.snapshots, func() uint64 { return 0 })
		guarded := &raftnode.GuardedStore{Store: s, Health: fault.NewHealth(nil), Stop: make(chan struct{})}
		takeSnapshot(t, s, 5, 1)
		unread := func(what string, try func() error) {
			t.Helper()
			fs.FailIf(simdisk.Kinds(simdisk.OpRead), injected)
			defer fs.Heal()
			if err := try(); !fault.Judge(err).Retryable() || !errors.Is(err, injected) || s.Group.FirstIndex() != 1 ||
				s.Group.LastIndex() != 10 {
				t.Errorf("%s: %v, the log is [%d, %d]", what, err, s.Group.FirstIndex(), s.Group.LastIndex())
			}
		}
		takeSnapshot(t, s, 8, 2) // installed, of other entries
		newest, _ := s.snapshots.Newest()
		unread("installed", func() error {
			locked := &raftnode.LockedSnapshots{SnapshotStore: s.snapshots, Log: s, Diverged: func(err error) { t.Error(err) }}
			_, _, err := locked.Open(newest.ID)
			return err
		})
		unread("opened", func() error { return fitToSnapshots(s, s.snapshots) })
		unread("emptied", func() error { return s.Clear(0) })
		unread("gone on", func() error { return guarded.StoreLogs(storagetest.Logs(81, 83, 2)) })
		if err := errors.Join(guarded.Health.Err(), fitToSnapshots(s, s.snapshots)); err != nil {
			t.Fatal(err)
		}
		_, committed := s.Group.PlaceOf(5)
		if _, other := s.Group.PlaceOf(6); s.Group.LastIndex() != 0 || !committed || other {
			t.Errorf("the log ends at %d, entry 5 is kept: %t, entry 6: %t", s.Group.LastIndex(), committed, other)
		}
	}
}

// The last entry that a snapshot covers is damaged. If the snapshot was taken here, the log before it is committed nevertheless.
func TestDamageDoesNotGiveTheLogUp(t *testing.T) {
	for own, want := range map[bool]uint64{true: 5, false: 0} {
		mem := simdisk.NewMem()
		j := storagetest.OpenSmallJournal(t, mem)
		before, f := testStore(t, j.Group(3), 1), groupstate.NewFSM(fault.NewHealth(nil))
		logs := storagetest.RandomLog(rand.New(rand.NewPCG(1, 1)), 10)
		if own {
			f.Files = before.snapshots
		}
		f.ApplyBatch(logs[:5])
		if err := errors.Join(before.StoreLogs(logs), storagetest.WriteSnapshot(before.snapshots, f.View(), 5, 1),
			j.Close()); err != nil {
			t.Fatal(err)
		}
		fs := simdisk.NewInject(mem)
		s := NewStore(storagetest.OpenJournal(t, fs).Group(3), 1, before.snapshots, func() uint64 { return 0 })
		fs.FailIf(simdisk.Kinds(simdisk.OpRead), vfs.ErrUnreadable)
		if err := s.Clear(0); err != nil {
			t.Fatal(err)
		}
		last := uint64(0)
		s.Group.EachRecord(func(h journal.RecordInfo) bool {
			last = h.Index
			return true
		})
		if last != want || s.Group.LastIndex() != 0 {
			t.Errorf("taken here: %t: entries are kept up to %d, the log ends at %d", own, last, s.Group.LastIndex())
		}
	}
}

// Between the installation of a snapshot and the end of the log before it, the log may have entries that were never committed
// under the indexes of others that the snapshot names. They are not handed out in their place, though their own checksums are
// right.
func TestLogBeforeAnInstalledSnapshotIsNotRead(t *testing.T) {
	for _, recentBytes := range []int{1, 1 << 20} {
		s := testStore(t, storagetest.OpenJournal(t, simdisk.NewMem()).Group(3), recentBytes)
		s.committed = func() uint64 { return 4 }
		if err := s.StoreLogs(storagetest.Logs(1, 10, 1)); err != nil {
			t.Fatal(err)
		}
		takeSnapshot(t, s, 4, 1)
		if b, err := s.Body(runindex.Run{Index: 7, Length: 4}); string(b) != "data" {
			t.Fatalf("%q, %v", b, err)
		}
		takeSnapshot(t, s, 80, 2) // installed
		if b, err := s.Body(runindex.Run{Index: 7, Length: 4}); !errors.Is(err, journal.ErrNotFound) {
			t.Errorf("an entry that may never have been committed: %q, %v", b, err)
		}
		if b, err := s.Body(runindex.Run{Index: 3, Length: 4}); string(b) != "data" {
			t.Errorf("one that was: %q, %v", b, err)
		}
		kept := journal.RecordCopy{Index: 7, Term: 2, Data: []byte("right")}
		if err := errors.Join(s.DeleteRange(1, 10), s.Group.Keep([]journal.RecordCopy{kept})); err != nil {
			t.Fatal(err)
		}
		if b, err := s.Body(runindex.Run{Index: 7, Length: 5}); string(b) != "right" {
			t.Errorf("%q, %v", b, err)
		}
	}
}

// What raft expects of a log store and a stable store, one line each.
func TestJournalStoreKeepsRaftsContract(t *testing.T) {
	s := testStore(t, storagetest.OpenJournal(t, simdisk.NewMem()).Group(3), 12)
	bounds := func(first, last uint64) {
		t.Helper()
		f, err1 := s.FirstIndex()
		l, err2 := s.LastIndex()
		if f != first || l != last || err1 != nil || err2 != nil {
			t.Fatalf("log is [%d, %d] (%v, %v), want [%d, %d]", f, l, err1, err2, first, last)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var got raft.Log
	bounds(0, 0)
	if err := s.GetLog(1, &got); err != raft.ErrLogNotFound {
		t.Fatalf("missing entry: %v", err)
	}
	must(s.StoreLogs(storagetest.Logs(1, 10, 1)))
	bounds(1, 10)
	must(s.GetLog(7, &got))
	want := storagetest.Logs(7, 7, 1)[0]
	if got.Index != 7 || got.Term != 1 || got.Type != want.Type || string(got.Data) != "data7" ||
		string(got.Extensions) != "ext" || !got.AppendedAt.Equal(want.AppendedAt) {
		t.Fatalf("entry 7 is %+v", got)
	}
	for _, i := range []uint64{0, 11} {
		if err := s.GetLog(i, &got); err != raft.ErrLogNotFound {
			t.Fatalf("entry %d: %v", i, err)
		}
	}
	must(s.DeleteRange(8, 10)) // a conflict
	bounds(1, 7)
	must(s.StoreLog(storagetest.Logs(8, 8, 2)[0]))
	must(s.GetLog(8, &got))
	if got.Term != 2 {
		t.Fatalf("entry 8 is of term %d", got.Term)
	}
	takeSnapshot(t, s, 4, 1)
	must(s.DeleteRange(1, 4)) // compaction
	bounds(1, 8)              // the log is needed should that snapshot be damaged
	takeSnapshot(t, s, 5, 1)
	must(s.DeleteRange(1, 5))
	bounds(5, 8)
	must(s.GetLog(5, &got))
	takeSnapshot(t, s, 5, 1) // a copy
	must(s.DeleteRange(1, 5))
	bounds(6, 8)
	if err := s.GetLog(5, &got); err != raft.ErrLogNotFound {
		t.Fatalf("compacted entry: %v", err)
	}
	must(s.DeleteRange(20, 30))
	bounds(6, 8)
	if err := s.DeleteRange(7, 7); err == nil {
		t.Fatal("a hole in the middle")
	}
	must(s.StoreLogs(storagetest.Logs(50, 52, 3))) // behind a snapshot that raft installed
	bounds(50, 52)
	must(s.DeleteRange(50, 52)) // a conflict in all of it
	bounds(0, 0)
	must(s.StoreLogs(storagetest.Logs(50, 52, 4)))
	takeSnapshot(t, s, 52, 4)
	takeSnapshot(t, s, 52, 4)
	must(s.DeleteRange(50, 52)) // compaction of all of it
	bounds(0, 0)
	must(s.StoreLogs(storagetest.Logs(60, 65, 4)))
	takeSnapshot(t, s, 80, 5) // installed, far beyond
	must(s.DeleteRange(60, 65))
	bounds(0, 0)
	must(s.Group.Keep([]journal.RecordCopy{{Index: 70, Term: 5, Pieces: []journal.Piece{{Length: 4}}, Data: []byte("data")}}))

	if v, err := s.Get([]byte("k")); err != nil || len(v) != 0 {
		t.Errorf("missing key: %q %v", v, err)
	}
	if n, err := s.GetUint64([]byte("n")); err != nil || n != 0 {
		t.Errorf("missing number: %d %v", n, err)
	}
	must(s.Set([]byte("k"), []byte("v")))
	must(s.SetUint64([]byte("n"), 1<<40))
	if v, err := s.Get([]byte("k")); err != nil || string(v) != "v" {
		t.Errorf("key: %q %v", v, err)
	}
	if n, err := s.GetUint64([]byte("n")); err != nil || n != 1<<40 {
		t.Errorf("number: %d %v", n, err)
	}
}

// The memory of recent entries gives what the journal would give, through appends, cuts and any limit.
func TestRecentAgainstJournal(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	s := testStore(t, storagetest.OpenJournal(t, simdisk.NewMem()).Group(1), 40)
	for term := uint64(1); term < 200; term++ {
		first, _ := s.FirstIndex()
		last, _ := s.LastIndex()
		newest, _ := s.snapshots.Newest()
		switch {
		case last > newest.Index+5 && rng.IntN(4) == 0:
			if err := s.DeleteRange(last-uint64(rng.IntN(4)), last); err != nil {
				t.Fatal(err)
			}
		case last > 20 && rng.IntN(4) == 0:
			takeSnapshot(t, s, first+5, term)
			if err := s.DeleteRange(first, first+5); err != nil {
				t.Fatal(err)
			}
		default:
			if err := s.StoreLogs(storagetest.Logs(last+1, last+1+uint64(rng.IntN(8)), term)); err != nil {
				t.Fatal(err)
			}
		}
		if s.recent.bytes > 40 {
			t.Fatalf("%d bytes are kept", s.recent.bytes)
		}
		last, _ = s.LastIndex()
		for i := range last + 3 {
			var got, want raft.Log
			err := s.GetLog(i, &got)
			if wantErr := (Store{Group: s.Group, recent: &tailCache{}}).GetLog(i, &want); err != wantErr {
				t.Fatalf("entry %d: %v, want %v", i, err, wantErr)
			}
			if err == nil && (got.Term != want.Term || got.Index != want.Index || string(got.Data) != string(want.Data)) {
				t.Fatalf("entry %d: %+v, want %+v", i, got, want)
			}
		}
	}
}

// The first configuration is written once. A crash at any moment in between is made good; a lost log is not.
func TestBootstrapOnce(t *testing.T) {
	for n := int64(1); ; n++ {
		mem := simdisk.NewMem()
		j, err := journal.Open(journal.Options{
			Dir: "/j", FS: mem, SegmentSize: 64 << 10, SyncData: true, TailSize: storagetest.TailSize,
		})
		if err != nil {
			t.Fatal(err)
		}
		mem.PowerOffAfter(n)
		first := Bootstrap(testStore(t, j.Group(1), 12), []string{"a", "b"})
		_ = j.Close() // its power is off
		j = storagetest.OpenJournal(t, mem.Crash(uint64(n)))
		s := testStore(t, j.Group(1), 12)
		if err := Bootstrap(s, []string{"a", "b"}); err != nil {
			t.Fatalf("after a crash at operation %d: %v", n, err)
		}
		var log raft.Log
		term, _ := s.GetUint64([]byte(raftnode.TermKey))
		if err := s.GetLog(1, &log); err != nil || term != 1 || len(raft.DecodeConfiguration(log.Data).Servers) != 2 {
			t.Fatalf("crash at operation %d: entry %+v, term %d, %v", n, log, term, err)
		}
		if first == nil {
			break // no crash any more
		}
	}
	s := testStore(t, storagetest.OpenJournal(t, simdisk.NewMem()).Group(1), 12)
	if err := Bootstrap(s, []string{"a"}); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteRange(1, 1); err != nil { // no snapshot covers it
		t.Fatal(err)
	}
	if err := Bootstrap(s, []string{"a"}); !errors.Is(err, fault.ErrDamaged) {
		t.Errorf("bootstrapped again over a lost log: %v", err)
	}
}

// Somebody removes a segment while the bookie runs. What was in it does not come back: the log can be emptied, and the replica
// repaired.
func TestSegmentIsRemoved(t *testing.T) {
	mem := simdisk.NewMem()
	j := storagetest.OpenSmallJournal(t, mem)
	before := testStore(t, j.Group(3), 1)
	if err := errors.Join(before.StoreLogs(storagetest.Logs(1, 10, 1)), j.Close()); err != nil {
		t.Fatal(err)
	}
	if err := storagetest.OpenSmallJournal(t, mem).Close(); err != nil { // the next one does not open the first segment
		t.Fatal(err)
	}
	s := NewStore(storagetest.OpenJournal(t, mem).Group(3), 1, before.snapshots, func() uint64 { return 0 })
	takeSnapshot(t, s, 5, 1)
	takeSnapshot(t, s, 8, 1)
	if err := mem.Remove("/j/000000000001.seg"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Group.ReadCopy(8); !errors.Is(err, journal.ErrCorrupt) {
		t.Error(err)
	}
	if err := s.Clear(0); err != nil || s.Group.LastIndex() != 0 {
		t.Errorf("the log ends at %d: %v", s.Group.LastIndex(), err)
	}
}

// What the log had may have passed for what a snapshot names: who looks for missing entries is told when it is emptied.
func TestClearingTheLogIsReported(t *testing.T) {
	j := storagetest.OpenSmallJournal(t, simdisk.NewMem())
	defer func() { _ = j.Close() }() // the test is over
	began, told := 0, 0
	s := testStore(t, j.Group(1), 1)
	s.Clearing = func() func(bool) {
		began++
		if j.Group(1).LastIndex() != 2 {
			t.Errorf("told when the log ended at %d", j.Group(1).LastIndex())
		}
		return func(bool) {
			told++
			if j.Group(1).LastIndex() != 0 {
				t.Errorf("told while the log still ends at %d", j.Group(1).LastIndex())
			}
		}
	}
	for _, index := range []uint64{1, 2, 5} { // behind an installed snapshot of 4
		if err := s.StoreLog(&raft.Log{Index: index, Term: 1, Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	if began != 1 || told != 1 {
		t.Errorf("told %d times, and that it was over %d times", began, told)
	}
}
