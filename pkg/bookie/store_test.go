package bookie

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/bubble"
	"geminga/pkg/journal"
	"geminga/pkg/vfs"
)

func openJournal(t *testing.T, fs vfs.FS) *journal.Journal {
	t.Helper()
	j, err := journal.Open(journal.Options{Dir: "/j", FS: fs, SegmentSize: 1 << 20, SyncData: true, WriteDeadline: time.Second, TailSize: testTail})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = j.Close() })
	return j
}

func testLogs(from, to, term uint64) []*raft.Log {
	var out []*raft.Log
	for i := from; i <= to; i++ {
		out = append(out, &raft.Log{
			Index: i, Term: term, Type: raft.LogCommand, Data: fmt.Append(nil, "data", i), Extensions: []byte("ext"),
			AppendedAt: time.Unix(1000, int64(i)),
		})
	}
	return out
}

// testStore has its snapshots on a disk of their own. Nothing of its log is known to be committed.
func testStore(t *testing.T, g *journal.Group, recentBytes int) journalStore {
	t.Helper()
	snaps, err := openSnapshotStore(vfs.NewMem(), "/snapshots", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return newJournalStore(g, recentBytes, snaps, func() uint64 { return 0 })
}

// takeSnapshot adds one of an empty state.
func takeSnapshot(t *testing.T, s journalStore, index, term uint64) {
	t.Helper()
	sink, err := s.snapshots.Create(1, index, term, configurationOf([]string{"a"}), 1, nil)
	if err == nil {
		err = newFSM(newHealth(nil)).stateLocked().Persist(sink)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A replica takes a snapshot while it is sent a newer one. Its log is compacted behind the former when raft has emptied it for the
// latter already, and has gone on: what was acknowledged since is not lost.
func TestLateCompactionSparesWhatCameSince(t *testing.T) {
	s := testStore(t, openJournal(t, vfs.NewMem()).Group(3), 1)
	if err := s.StoreLogs(testLogs(1, 10, 1)); err != nil {
		t.Fatal(err)
	}
	takeSnapshot(t, s, 5, 1)
	takeSnapshot(t, s, 80, 2) // installed
	late := s
	late.committed = func() uint64 {
		if err := errors.Join(s.DeleteRange(1, 10), s.StoreLogs(testLogs(81, 83, 2))); err != nil {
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

// A process that cannot read for the moment does not know which part of its log is committed, nor whether it is that of a snapshot. It was
// taken for another one, and all of it was gone, or for the same.
func TestLogThatCannotBeReadStays(t *testing.T) {
	for _, fault := range []error{vfs.ErrTooManyOpen, vfs.ErrInjected} {
		mem := vfs.NewMem()
		j := openTestJournal(t, mem)
		before := testStore(t, j.Group(3), 1)
		if err := errors.Join(before.StoreLogs(testLogs(1, 10, 1)), j.Close()); err != nil {
			t.Fatal(err)
		}
		fs := vfs.NewInject(mem)
		s := newJournalStore(openJournal(t, fs).Group(3), 1, before.snapshots, func() uint64 { return 0 })
		guarded := &guardedStore{store: s, health: newHealth(nil), stop: make(chan struct{})}
		takeSnapshot(t, s, 5, 1)
		unread := func(what string, try func() error) {
			t.Helper()
			fs.FailIf(vfs.Kinds(vfs.OpRead), fault)
			defer fs.Heal()
			if err := try(); !judge(err).transient() || !errors.Is(err, fault) || s.group.FirstIndex() != 1 || s.group.LastIndex() != 10 {
				t.Errorf("%s: %v, the log is [%d, %d]", what, err, s.group.FirstIndex(), s.group.LastIndex())
			}
		}
		takeSnapshot(t, s, 8, 2) // installed, of other entries
		newest, _ := s.snapshots.newest()
		unread("installed", func() error {
			locked := &lockedSnapshots{SnapshotStore: s.snapshots, log: s, diverged: func(err error) { t.Error(err) }}
			_, _, err := locked.Open(newest.ID)
			return err
		})
		unread("opened", func() error { return settle(s, s.snapshots) })
		unread("emptied", func() error { return s.clear(0) })
		unread("gone on", func() error { return guarded.StoreLogs(testLogs(81, 83, 2)) })
		if err := errors.Join(guarded.health.err(), settle(s, s.snapshots)); err != nil {
			t.Fatal(err)
		}
		_, committed := s.group.HeldAt(5)
		if _, other := s.group.HeldAt(6); s.group.LastIndex() != 0 || !committed || other {
			t.Errorf("the log ends at %d, entry 5 is kept: %t, entry 6: %t", s.group.LastIndex(), committed, other)
		}
	}
}

// The last entry that a snapshot covers is damaged. If the snapshot was taken here, the log before it is committed nevertheless.
func TestDamageDoesNotGiveTheLogUp(t *testing.T) {
	for own, want := range map[bool]uint64{true: 5, false: 0} {
		mem := vfs.NewMem()
		j := openTestJournal(t, mem)
		before, f := testStore(t, j.Group(3), 1), newFSM(newHealth(nil))
		logs := randomLog(rand.New(rand.NewPCG(1, 1)), 10)
		if own {
			f.files = before.snapshots
		}
		f.ApplyBatch(logs[:5])
		if err := errors.Join(before.StoreLogs(logs), writeSnapshot(before.snapshots, f, 5, 1), j.Close()); err != nil {
			t.Fatal(err)
		}
		fs := vfs.NewInject(mem)
		s := newJournalStore(openJournal(t, fs).Group(3), 1, before.snapshots, func() uint64 { return 0 })
		fs.FailIf(vfs.Kinds(vfs.OpRead), vfs.ErrUnreadable)
		if err := s.clear(0); err != nil {
			t.Fatal(err)
		}
		last := uint64(0)
		s.group.Held(func(h journal.Held) bool {
			last = h.Index
			return true
		})
		if last != want || s.group.LastIndex() != 0 {
			t.Errorf("taken here: %t: entries are kept up to %d, the log ends at %d", own, last, s.group.LastIndex())
		}
	}
}

// Between the installation of a snapshot and the end of the log before it, the log may have entries that were never committed under the
// indexes of others that the snapshot names. They are not handed out in their place, though their own checksums are right.
func TestLogBeforeAnInstalledSnapshotIsNotRead(t *testing.T) {
	for _, recentBytes := range []int{1, 1 << 20} {
		s := testStore(t, openJournal(t, vfs.NewMem()).Group(3), recentBytes)
		s.committed = func() uint64 { return 4 }
		if err := s.StoreLogs(testLogs(1, 10, 1)); err != nil {
			t.Fatal(err)
		}
		takeSnapshot(t, s, 4, 1)
		if b, err := s.body(run{index: 7, length: 4}); string(b) != "data" {
			t.Fatalf("%q, %v", b, err)
		}
		takeSnapshot(t, s, 80, 2) // installed
		if b, err := s.body(run{index: 7, length: 4}); !errors.Is(err, journal.ErrNotFound) {
			t.Errorf("an entry that may never have been committed: %q, %v", b, err)
		}
		if b, err := s.body(run{index: 3, length: 4}); string(b) != "data" {
			t.Errorf("one that was: %q, %v", b, err)
		}
		kept := journal.Kept{Index: 7, Term: 2, Data: []byte("right")}
		if err := errors.Join(s.DeleteRange(1, 10), s.group.Keep([]journal.Kept{kept})); err != nil {
			t.Fatal(err)
		}
		if b, err := s.body(run{index: 7, length: 5}); string(b) != "right" {
			t.Errorf("%q, %v", b, err)
		}
	}
}

// What raft expects of a log store and a stable store, one line each.
func TestJournalStoreKeepsRaftsContract(t *testing.T) {
	s := testStore(t, openJournal(t, vfs.NewMem()).Group(3), 12)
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
	must(s.StoreLogs(testLogs(1, 10, 1)))
	bounds(1, 10)
	must(s.GetLog(7, &got))
	want := testLogs(7, 7, 1)[0]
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
	must(s.StoreLog(testLogs(8, 8, 2)[0]))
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
	must(s.StoreLogs(testLogs(50, 52, 3))) // behind a snapshot that raft installed
	bounds(50, 52)
	must(s.DeleteRange(50, 52)) // a conflict in all of it
	bounds(0, 0)
	must(s.StoreLogs(testLogs(50, 52, 4)))
	takeSnapshot(t, s, 52, 4)
	takeSnapshot(t, s, 52, 4)
	must(s.DeleteRange(50, 52)) // compaction of all of it
	bounds(0, 0)
	must(s.StoreLogs(testLogs(60, 65, 4)))
	takeSnapshot(t, s, 80, 5) // installed, far beyond
	must(s.DeleteRange(60, 65))
	bounds(0, 0)
	must(s.group.Keep([]journal.Kept{{Index: 70, Term: 5, Pieces: []journal.Piece{{Length: 4}}, Data: []byte("data")}}))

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
	s := testStore(t, openJournal(t, vfs.NewMem()).Group(1), 40)
	for term := uint64(1); term < 200; term++ {
		first, _ := s.FirstIndex()
		last, _ := s.LastIndex()
		newest, _ := s.snapshots.newest()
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
			if err := s.StoreLogs(testLogs(last+1, last+1+uint64(rng.IntN(8)), term)); err != nil {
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
			if wantErr := (journalStore{group: s.group, recent: &recent{}}).GetLog(i, &want); err != wantErr {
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
		mem := vfs.NewMem()
		j, err := journal.Open(journal.Options{Dir: "/j", FS: mem, SegmentSize: 64 << 10, SyncData: true, TailSize: testTail})
		if err != nil {
			t.Fatal(err)
		}
		mem.PowerOffAfter(n)
		first := bootstrap(testStore(t, j.Group(1), 12), []string{"a", "b"})
		_ = j.Close() // its power is off
		j = openJournal(t, mem.Crash(uint64(n)))
		s := testStore(t, j.Group(1), 12)
		if err := bootstrap(s, []string{"a", "b"}); err != nil {
			t.Fatalf("after a crash at operation %d: %v", n, err)
		}
		var log raft.Log
		term, _ := s.GetUint64([]byte(termKey))
		if err := s.GetLog(1, &log); err != nil || term != 1 || len(raft.DecodeConfiguration(log.Data).Servers) != 2 {
			t.Fatalf("crash at operation %d: entry %+v, term %d, %v", n, log, term, err)
		}
		if first == nil {
			break // no crash any more
		}
	}
	s := testStore(t, openJournal(t, vfs.NewMem()).Group(1), 12)
	if err := bootstrap(s, []string{"a"}); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteRange(1, 1); err != nil { // no snapshot covers it
		t.Fatal(err)
	}
	if err := bootstrap(s, []string{"a"}); !errors.Is(err, ErrDamaged) {
		t.Errorf("bootstrapped again over a lost log: %v", err)
	}
}

// failingStore fails as the test says.
type failingStore struct {
	store
	err error
}

func (s *failingStore) StoreLogs([]*raft.Log) error      { return s.err }
func (s *failingStore) Set([]byte, []byte) error         { return s.err }
func (s *failingStore) SetUint64([]byte, uint64) error   { return s.err }
func (s *failingStore) GetLog(uint64, *raft.Log) error   { return s.err }
func (s *failingStore) DeleteRange(uint64, uint64) error { return s.err }

// A replica whose store failed says nothing any more: raft goes on with a lie, and the transport keeps it inside.
func TestFailedReplicaIsSilent(t *testing.T) {
	broken := errors.New("broken")
	var reported error
	h := newHealth(func(err error) { reported = err })
	s := &guardedStore{store: &failingStore{err: broken}, health: h, stop: make(chan struct{})}
	if err := s.SetUint64([]byte(termKey), 5); err != nil {
		t.Errorf("raft would panic: %v", err)
	}
	if !errors.Is(reported, broken) || !errors.Is(reported, ErrStore) || h.ok() {
		t.Errorf("reported %v", reported)
	}
	var log raft.Log
	if err := s.GetLog(9, &log); err != nil || log.Index != 9 || log.Type != raft.LogNoop {
		t.Errorf("raft would panic: %v %+v", err, log)
	}
	if err := s.StoreLogs(nil); err == nil {
		t.Error("a failed store takes writes")
	}
	if err := s.DeleteRange(1, 2); err == nil {
		t.Error("a failed store deletes")
	}
	links := newLinks(identity{clusterID: "c", bookieID: "a"}, nil, newConns(nil), nil)
	defer links.close()
	tr := newTransport(1, links, h, RaftOptions{RPCTimeout: time.Second})
	if err := tr.RequestVote("b", "b", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{}); !errors.Is(err, errStopped) {
		t.Errorf("a failed replica asked for a vote: %v", err)
	}
	if _, err := tr.serve(t.Context(), &raft.RequestVoteRequest{}, nil, time.Second); !errors.Is(err, errStopped) {
		t.Errorf("a failed replica answered: %v", err)
	}
}

// torn loses its power before it has written down for whom a vote is.
type torn struct{ *raft.InmemStore }

func (s torn) Set(key, val []byte) error {
	if string(key) == voteKey && len(val) > 0 {
		return errors.New("the power is off")
	}
	return s.InmemStore.Set(key, val)
}

// A replica ends in the middle of a vote. The candidate of the vote before does not get this one when it starts again, as it lacks
// entries that this replica has: it would lead without them.
func TestHalfAVoteIsForNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := raft.NewInmemStore()
		first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configurationOf([]string{"a", "b", "c"}))}
		err := errors.Join(disk.StoreLogs(append([]*raft.Log{first}, testLogs(2, 9, 5)...)), disk.SetUint64([]byte(termKey), 5),
			disk.SetUint64([]byte(voteTermKey), 5), disk.Set([]byte(voteKey), []byte("b")))
		if err != nil {
			t.Fatal(err)
		}
		ask := func(s store, candidate string, last uint64) (granted bool) {
			links := testLinks(t, Member{})
			n := node{health: newHealth(nil), log: links.log, wait: time.Second, stop: make(chan struct{})}
			n.startSilent(t, links, &guardedStore{store: s, health: n.health, stop: n.stop})
			defer n.close(t.Context())
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(candidate), Addr: []byte(candidate)}
			r, _ := n.transport.serve(t.Context(), &raft.RequestVoteRequest{RPCHeader: header, Term: 6, LastLogIndex: last, LastLogTerm: 5}, nil, time.Minute)
			vote, ok := r.(*raft.RequestVoteResponse) // or it has failed
			return ok && vote.Granted
		}
		if ask(torn{disk}, "c", 9) {
			t.Error("a vote was given that is not written down")
		}
		if ask(disk, "b", 8) {
			t.Error("b got the vote, though it lacks an entry")
		}
	})
}

// An answer that raft gives while the replica fails does not leave it.
func TestAnswerAfterFailureIsDropped(t *testing.T) {
	h := newHealth(nil)
	links := newLinks(identity{clusterID: "c", bookieID: "a"}, nil, newConns(nil), nil)
	defer links.close()
	tr := newTransport(1, links, h, RaftOptions{RPCTimeout: time.Second})
	go func() {
		rpc := <-tr.Consumer()
		h.fail(errors.New("the vote was not persisted"))
		rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
	}()
	if resp, err := tr.serve(t.Context(), &raft.RequestVoteRequest{}, nil, time.Second); err == nil {
		t.Errorf("a vote left: %+v", resp)
	}
}

// A full disk passes: an append is refused, a term is kept when there is room again.
func TestFullDiskPasses(t *testing.T) {
	h := newHealth(nil)
	inner := &spaceStore{full: 3}
	s := &guardedStore{store: inner, health: h, stop: make(chan struct{})}
	if err := s.StoreLogs(nil); !errors.Is(err, journal.ErrNoSpace) || !h.ok() {
		t.Errorf("append on a full disk: %v", err)
	}
	if err := s.SetUint64([]byte(termKey), 1); err != nil || !h.ok() || inner.kept != 1 {
		t.Errorf("term on a disk that was full for a while: %v, kept %d", err, inner.kept)
	}
}

type spaceStore struct {
	store
	full, kept int
}

func (s *spaceStore) StoreLogs([]*raft.Log) error { return s.try() }

func (s *spaceStore) SetUint64([]byte, uint64) error {
	err := s.try()
	if err == nil {
		s.kept++
	}
	return err
}

func (s *spaceStore) try() error {
	if s.full > 0 {
		s.full--
		return journal.ErrNoSpace
	}
	return nil
}

// A process that has no descriptor left to read with has no damaged log. What is applied waits for one, and so does a snapshot.
func TestReadWithoutADescriptor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &guardedStore{store: &busyStore{}, health: newHealth(nil), stop: make(chan struct{})}
		log := new(raft.Log)
		if err := s.GetLog(7, log); err != nil || log.Index != 7 || string(log.Data) != "read" {
			t.Errorf("%+v: %v", log, err)
		}
		if err := s.health.err(); err != nil {
			t.Error(err)
		}
		snapshots := raft.NewInmemSnapshotStore()
		_, trans := raft.NewInmemTransport("a")
		sink, err := snapshots.Create(1, 7, 0, raft.Configuration{}, 1, trans)
		if err != nil {
			t.Fatal(err)
		}
		locked := &lockedSnapshots{SnapshotStore: snapshots, log: &busyStore{}, diverged: s.health.fail, patient: s.patient}
		if _, r, err := locked.Open(sink.ID()); err != nil || r.Close() != nil || !s.health.ok() {
			t.Errorf("a snapshot that was installed: %v, %v", err, s.health.err())
		}
	})
}

// Somebody removes a segment while the bookie runs. What was in it does not come back: the log can be emptied, and the replica repaired.
func TestSegmentIsRemoved(t *testing.T) {
	mem := vfs.NewMem()
	j := openTestJournal(t, mem)
	before := testStore(t, j.Group(3), 1)
	if err := errors.Join(before.StoreLogs(testLogs(1, 10, 1)), j.Close()); err != nil {
		t.Fatal(err)
	}
	if err := openTestJournal(t, mem).Close(); err != nil { // the next one does not open the first segment
		t.Fatal(err)
	}
	s := newJournalStore(openJournal(t, mem).Group(3), 1, before.snapshots, func() uint64 { return 0 })
	takeSnapshot(t, s, 5, 1)
	takeSnapshot(t, s, 8, 1)
	if err := mem.Remove("/j/000000000001.seg"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.group.ReadHeld(8); !errors.Is(err, journal.ErrCorrupt) {
		t.Error(err)
	}
	if err := s.clear(0); err != nil || s.group.LastIndex() != 0 {
		t.Errorf("the log ends at %d: %v", s.group.LastIndex(), err)
	}
}

// busyStore reads at the third try.
type busyStore struct {
	store
	tries int
}

func (s *busyStore) GetLog(index uint64, log *raft.Log) error {
	if s.tries++; s.tries < 3 {
		return fmt.Errorf("open a segment: %w", vfs.ErrTooManyOpen)
	}
	*log = raft.Log{Index: index, Data: []byte("read")}
	return nil
}

func TestDeadlineStore(t *testing.T) {
	release := make(chan struct{})
	defer close(release)
	s := deadlineStore{&hangingStore{release: release}, 10 * time.Millisecond}
	if err := s.StoreLogs(nil); err == nil {
		t.Error("no deadline")
	}
}

type hangingStore struct {
	store
	release chan struct{}
}

func (s *hangingStore) StoreLogs([]*raft.Log) error { <-s.release; return nil }

// What the log had may have passed for what a snapshot names: who looks for missing entries is told when it is emptied.
func TestClearedLogIsTold(t *testing.T) {
	j := openTestJournal(t, vfs.NewMem())
	defer func() { _ = j.Close() }() // the test is over
	began, told := 0, 0
	s := testStore(t, j.Group(1), 1)
	s.clearing = func() func(bool) {
		if began++; j.Group(1).LastIndex() != 2 {
			t.Errorf("told when the log ended at %d", j.Group(1).LastIndex())
		}
		return func(bool) {
			if told++; j.Group(1).LastIndex() != 0 {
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

// serve is what the service does with a call of a peer.
func (t *transport) serve(ctx context.Context, command any, data io.Reader, timeout time.Duration) (any, error) {
	if err := t.hears(command); err != nil {
		return nil, err
	}
	return t.deliver(ctx, command, data, timeout)
}
