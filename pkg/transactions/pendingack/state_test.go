package pendingack

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txn"
)

const (
	batchSize = 70 // more than one word
	entries   = 6
)

func at(entry int) ledger.Position { return ledger.Position{Ledger: 1, Entry: ledger.EntryID(entry)} }

// ackOf acknowledges the messages from first to before end of a batch, as Java's client writes that.
func ackOf(entry, first, end int) Ack {
	left := make(Left, (batchSize+63)/64)
	for i := range batchSize {
		if i < first || i >= end {
			left[i/64] |= 1 << (i % 64)
		}
	}
	return Ack{At: at(entry), Left: left.trimmed(), Size: batchSize}
}

// model has the transaction of each message, by its number in the topic.
type model struct {
	individual [entries * batchSize]txn.ID
	holder     txn.ID
	upTo       int
}

func (m *model) conflicts(id txn.ID, first, end int) bool {
	for i := first; i < end; i++ {
		if o := m.individual[i]; o != id && o != (txn.ID{}) || m.holder != id && i < m.upTo {
			return true
		}
	}
	return false
}

func (m *model) step(r *rand.Rand, s *State) (note []byte, err error, refused bool) { //nolint:revive // the error is a result to compare
	id, entry := txn.ID{Most: 3, Least: 1 + r.Uint64N(4)}, r.IntN(entries)
	first := []int{0, 1, 63, 64, batchSize - 1}[r.IntN(5)]
	end, base := []int{first + 1, batchSize}[r.IntN(2)], entry*batchSize
	switch op := r.IntN(10); {
	case op < 6:
		note, err = s.Add(id, []Ack{ackOf(entry, first, end)})
		if refused = m.conflicts(id, base+first, base+end); !refused {
			for i := first; i < end; i++ {
				m.individual[base+i] = id
			}
		}
	case op < 7:
		note, err = s.AddCumulative(id, ackOf(entry, 0, end))
		if refused = m.conflicts(id, 0, base+end); !refused {
			m.holder, m.upTo = id, max(m.upTo, base+end)
		}
	default:
		note = s.End(id)
		for i, o := range m.individual {
			if o == id {
				m.individual[i] = txn.ID{}
			}
		}
		if m.holder == id {
			m.holder, m.upTo = txn.ID{}, 0
		}
	}
	return note, err, refused
}

func (m *model) check(t *testing.T, s *State) {
	t.Helper()
	for i, owner := range m.individual {
		left, ok := s.Deliverable(at(i/batchSize), nil)
		bit := i % batchSize
		if got := ok && (left == nil || left.word(bit/64)>>(bit%64)&1 != 0); got != (owner == txn.ID{}) {
			t.Fatalf("message %d is deliverable: %t, and pending in %s", i, got, owner)
		}
	}
	if holder, c := s.Cumulative(); holder != m.holder || m.upTo > 0 && c.At != at((m.upTo-1)/batchSize) {
		t.Fatalf("cumulative %v of %s, want %d messages of %s", c, holder, m.upTo, m.holder)
	}
}

func TestRandomOperationsWithACrashAfterEach(t *testing.T) {
	for seed := range uint64(50) {
		r, m := rand.New(rand.NewPCG(seed, 0)), &model{}
		var s State
		var stored []byte
		for step := range 200 {
			note, err, refused := m.step(r, &s)
			if refused != errors.Is(err, ErrConflict) {
				t.Fatalf("seed %d, step %d: %v, want a conflict: %t", seed, step, err, refused)
			}
			stored = append(stored, note...)
			if r.IntN(10) == 0 {
				stored = s.Encode()
			}
			m.check(t, &s)
			recovered, err := Decode(stored)
			if err != nil || !bytes.Equal(recovered.Encode(), s.Encode()) || recovered.weight != s.weight {
				t.Fatalf("seed %d, step %d: recovered %+v, %v; want %+v", seed, step, recovered, err, s)
			}
			if seed%2 == 0 {
				s = recovered
			}
		}
		for _, id := range s.IDs() {
			s.End(id)
		}
		if s.weight != 0 || len(s.entries) != 0 || len(s.Encode()) != 0 {
			t.Fatalf("seed %d: %+v is left", seed, s)
		}
	}
}

func TestRequestIsTakenWholeOrNotAtAll(t *testing.T) {
	var s State
	_, _ = s.Add(txn.ID{Least: 1}, []Ack{{At: at(1)}})
	if _, err := s.Add(txn.ID{Least: 2}, []Ack{{At: at(0)}, {At: at(1)}}); !errors.Is(err, ErrConflict) {
		t.Fatal(err)
	}
	if _, ok := s.Deliverable(at(0), nil); !ok || s.Len() != 1 {
		t.Error("a part of the refused request is pending")
	}
}

func TestLimitsBoundWhatIsStored(t *testing.T) {
	var s State
	id := func(i int) txn.ID { return txn.ID{Most: 1 << 63, Least: 1<<63 + uint64(i%MaxTransactions)} }
	for i := range MaxWeight {
		if _, err := s.Add(id(i), []Ack{{At: ledger.Position{Ledger: 1 << 62, Entry: 1<<62 + ledger.EntryID(i)}}}); err != nil {
			t.Fatal(i, err)
		}
	}
	if n := len(s.Encode()); n > 5<<19 {
		t.Errorf("%d bytes", n)
	}
	if _, err := s.Add(id(0), []Ack{{At: at(0)}}); !errors.Is(err, ErrTooMany) {
		t.Errorf("one more entry: %v", err)
	}
	if _, err := s.Add(txn.ID{Least: 1}, nil); !errors.Is(err, ErrTooMany) {
		t.Errorf("one more transaction: %v", err)
	}
	s.End(id(0))
	if _, err := s.Add(txn.ID{Least: 1}, []Ack{{At: at(0)}}); err != nil {
		t.Errorf("after an end: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(appendAcks(appendAcks(nil, noteIndividual, txn.ID{Least: 1}, []Ack{ackOf(1, 2, 3)}), noteCumulative,
		txn.ID{Least: 2}, []Ack{{At: at(0)}}))
	f.Add([]byte{1, 0, 1, 1, 1, 1, 0xff, 0xff, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, notes []byte) {
		if s, err := Decode(notes); err == nil {
			if _, err := Decode(s.Encode()); err != nil {
				t.Error(err)
			}
		}
	})
}
