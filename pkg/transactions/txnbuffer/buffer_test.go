package txnbuffer

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/transactions/txn"
)

type entry struct {
	at     ledger.Position
	stamp  []byte
	id     txn.ID
	marker bool
	commit bool
}

// simulation is a topic's log with a Buffer, and the outcomes that the log holds.
type simulation struct {
	t        *testing.T
	buffer   *Buffer
	inFlight []entry
	log      []entry
	next     ledger.Position
	outcomes map[txn.ID]bool

	snapshot   []byte
	snapshotAt ledger.Position
}

func newSimulation(t *testing.T) *simulation {
	s := &simulation{t: t, buffer: New(), next: ledger.Position{Ledger: 1}, outcomes: map[txn.ID]bool{}}
	s.save()
	return s
}

func (s *simulation) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *simulation) write(id txn.ID) {
	s.must(s.buffer.Begin(id, txn.Producer{}))
	s.inFlight = append(s.inFlight, entry{stamp: s.buffer.Write(nil, id), id: id})
}

func (s *simulation) end(id txn.ID, commit bool) {
	stamp, _ := s.buffer.End(txn.End{ID: id, Commit: commit})
	s.inFlight = append(s.inFlight, entry{stamp: stamp, id: id, marker: true, commit: commit})
}

func (s *simulation) store(n int) {
	for _, e := range s.inFlight[:n] {
		e.at = s.next
		s.next.Entry++
		s.log = append(s.log, e)
		s.apply(e)
		if e.marker {
			s.outcomes[e.id] = e.commit
		}
	}
	s.inFlight = s.inFlight[n:]
}

func (s *simulation) apply(e entry) {
	_, err := s.buffer.Stored(e.stamp, e.at, func() int64 { return int64(e.at.Entry) })
	s.must(err)
}

func (s *simulation) save() { s.snapshot, s.snapshotAt = s.buffer.Snapshot(), s.next }

func (s *simulation) index(at ledger.Position) int {
	i, _ := slices.BinarySearchFunc(s.log, at, func(e entry, at ledger.Position) int { return e.at.Compare(at) })
	return i
}

// crash loses what is in flight, and everything in memory.
func (s *simulation) crash() {
	b, err := Restore(s.snapshot)
	s.must(err)
	s.buffer, s.inFlight = b, nil
	if len(s.log) > 0 {
		b.Trim(s.log[0].at.Ledger)
		for _, at := range b.Pages() {
			s.must(b.LoadPage(s.log[s.index(at)].stamp))
		}
	}
	for _, e := range s.log[s.index(s.snapshotAt):] {
		s.apply(e)
	}
	b.Resume()
}

// trim deletes the oldest ledger if no open transaction needs it. As in a topic, a snapshot is stored with that.
func (s *simulation) trim() {
	if len(s.log) == 0 {
		return
	}
	first, open := s.log[0].at.Ledger+1, s.buffer.Open()
	if keep := s.index(ledger.Position{Ledger: first}); keep < len(s.log) && (len(open) == 0 || open[0].First.Ledger >= first) {
		s.save()
		s.log = s.log[keep:]
		s.buffer.Trim(s.log[0].at.Ledger)
	}
}

func (s *simulation) check() {
	s.t.Helper()
	var open []txn.ID
	for _, e := range s.log {
		commit, ended := s.outcomes[e.id]
		want := Committed
		switch {
		case e.marker:
			want = Marker
		case !ended && !slices.Contains(open, e.id):
			if all := s.buffer.Open(); len(all) <= len(open) || all[len(open)].ID != e.id || all[len(open)].First != e.at {
				s.t.Fatalf("open transactions %v, number %d should be %s from %s", all, len(open), e.id, e.at)
			}
			open = append(open, e.id)
		case ended && !commit:
			want = IsAborted
		}
		if got := s.buffer.Aborted().Judge(e.stamp, e.at); got != want {
			s.t.Fatalf("entry %s of %s has the verdict %d, want %d", e.at, e.id, got, want)
		}
	}
	writing := slices.ContainsFunc(s.inFlight, func(e entry) bool { return !e.marker })
	if len(s.buffer.Open()) != len(open) || s.buffer.Writing() != writing {
		s.t.Fatalf("open %v, writing %t; want %v, %t", s.buffer.Open(), s.buffer.Writing(), open, writing)
	}
}

func TestRandomOperationsWithCrashes(t *testing.T) {
	for seed := range seeds.Share(uint64(60)) {
		r, s := rand.New(rand.NewPCG(seed, 0)), newSimulation(t)
		t.Log("seed", seed)
		decided, newest := map[txn.ID]bool{}, uint64(1)
		for range 300 {
			id := txn.ID{Least: newest - r.Uint64N(min(newest, 6))}
			commit, isDecided := decided[id]
			switch op := r.IntN(20); {
			case op < 3:
				newest++
			case op < 11 && !isDecided:
				s.write(id)
			case op < 14: // also again, as after a lost answer
				decided[id] = commit || !isDecided && r.IntN(2) == 0
				s.end(id, decided[id])
			case op < 16:
				s.save()
			case op < 18:
				s.next = ledger.Position{Ledger: s.next.Ledger + 1}
			default:
				s.trim()
			}
			s.store(r.IntN(len(s.inFlight) + 1))
			s.check()
			if seed%2 == 0 || r.IntN(20) == 0 {
				s.crash()
				s.check()
			}
		}
	}
}

func TestRandomOutcomesKeepSnapshotsSmallAndAreTrimmed(t *testing.T) {
	const n = 3 * pageChunks * chunkBits
	s, r, aborted := newSimulation(t), rand.New(rand.NewPCG(1, 0)), int64(0)
	for i := range uint64(n) {
		commit := r.IntN(3) == 0
		s.write(txn.ID{Least: i + 1})
		s.end(txn.ID{Least: i + 1}, commit)
		if !commit {
			aborted++
		}
		s.store(len(s.inFlight))
		if i%25_000 == 0 {
			s.next = ledger.Position{Ledger: s.next.Ledger + 1}
			s.save()
			if len(s.snapshot) > 21<<10 {
				t.Fatalf("the snapshot has %d bytes after %d transactions", len(s.snapshot), i)
			}
			s.crash()
		}
	}
	s.check()
	if s.buffer.Aborted().Len() != aborted || len(s.buffer.Pages()) < 2 {
		t.Fatalf("%d aborted in %d pages, want %d", s.buffer.Aborted().Len(), len(s.buffer.Pages()), aborted)
	}
	for range 6 { // the first page among them
		s.trim()
	}
	s.crash()
	s.check()

	last := s.log[len(s.log)-2]
	s.buffer.Trim(s.next.Ledger + 1)
	if left, size := s.buffer.Aborted().Len(), len(s.buffer.Snapshot()); left != 0 || size > 8 {
		t.Errorf("%d aborted transactions and %d bytes are left", left, size)
	}
	if got := s.buffer.Aborted().Judge(last.stamp, last.at); got != Trimmed {
		t.Errorf("an entry that was read before its ledger was trimmed has the verdict %d", got)
	}
}

func TestLateEndLeavesTheProducersNextTransactionAlone(t *testing.T) {
	b, producer := New(), txn.Producer{Kafka: true, ID: 7, Epoch: 2}
	first := txn.End{ID: txn.ID{Least: 1}, Producer: producer}
	_ = b.Begin(first.ID, producer)
	if _, control := b.End(txn.End{ID: first.ID}); control != producer {
		t.Errorf("the marker is for %v", control)
	}
	_ = b.Begin(txn.ID{Least: 2}, producer)
	if _, control := b.End(first); control.Kafka {
		t.Error("the repeated marker is a control batch")
	}
	if id, epoch, ok := b.OfProducer(7); id.Least != 2 || epoch != 2 || !ok {
		t.Errorf("the producer is in %s at epoch %d: %t", id, epoch, ok)
	}
}

func TestLimitOfOpenTransactions(t *testing.T) {
	s := newSimulation(t)
	for i := range uint64(MaxOpen) {
		s.write(txn.ID{Most: 1 << 63, Least: 1<<63 + i})
	}
	if err := s.buffer.Begin(txn.ID{Least: 1}, txn.Producer{}); !errors.Is(err, ErrTooMany) {
		t.Errorf("one more: %v", err)
	}
	s.store(MaxOpen)
	if len(s.buffer.Snapshot()) > 1<<20 {
		t.Errorf("the snapshot has %d bytes", len(s.buffer.Snapshot()))
	}
}

func FuzzRestore(f *testing.F) {
	f.Add([]byte{2, 1, 2, 1, 0, 0, 0, 1, 0, 1, 1, 5, 0, 1, 1, 2, 0, 0, 0, 0, 0, 0, 0})
	f.Add([]byte{0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = New().Stored(data, ledger.Position{}, func() int64 { return 0 })
		b, err := Restore(data)
		if err != nil {
			return
		}
		if again, err := Restore(b.Snapshot()); err != nil || !bytes.Equal(again.Snapshot(), b.Snapshot()) {
			t.Errorf("the snapshot changes: %v", err)
		}
	})
}
