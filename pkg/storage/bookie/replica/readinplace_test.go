package replica

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// withLargeEntries writes ledgers 7 and 8 in turn, so that each record has one command of each. Nothing is in memory afterwards.
func withLargeEntries(t *testing.T, records int, sizes func() []int) (s *solo, of7 []string) {
	s = newSolo(t, nil)
	s.create(7)
	s.create(8)
	for range records {
		var entries, others []string
		for _, size := range sizes() {
			entries = append(entries, fmt.Sprintf("7/%d/%s", len(of7)+len(entries), strings.Repeat("x", size)))
			others = append(others, "8"+entries[len(entries)-1][1:])
		}
		first := ledger.EntryID(len(of7))
		s.propose(append(storagetest.Append(7, 1, first, entries...), storagetest.Append(8, 1, first, others...)...))
		of7 = append(of7, entries...)
	}
	s.restart()
	return s, of7
}

func TestRandomReadsOfLargeEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		s, want := withLargeEntries(t, 60, func() (sizes []int) {
			for range 1 + random.IntN(3) {
				sizes = append(sizes, random.IntN([]int{10, 2 * minInPlace, maxInPlace}[random.IntN(3)]))
			}
			return sizes
		})
		for range 300 {
			first := random.IntN(len(want))
			last, entries, bytes := first+random.IntN(len(want)-first), 1+random.IntN(100), 1+random.IntN(1<<20)
			got, _ := s.read(&bookiepb.ReadRequest{
				Group: 1, Ledger: 7, First: int64(first), Confirmed: int64(last), MaxEntries: uint32(entries), MaxBytes: uint32(bytes),
			})
			allowed := want[first:min(last+1, first+entries)]
			if len(got) == 0 || len(got) > len(allowed) || !slices.Equal(got, allowed[:len(got)]) {
				t.Fatalf("%d entries from %d to %d: got %d, or other ones", entries, first, last, len(got))
			}
			if size := len(strings.Join(got, "")); len(got) > 1 && size > bytes {
				t.Fatalf("%d bytes, with a limit of %d", size, bytes)
			}
		}
		s.serves(7, want)
	})
}

func sixteenKiB() []int { return []int{16 << 10} }

func TestLargeEntriesAreReadWithoutTheOtherLedgersOfTheirRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, want := withLargeEntries(t, 20, sixteenKiB)
		var read atomic.Int64
		s.fs.FailIf(func(op simdisk.Op) bool {
			if op.Kind == simdisk.OpRead && path.Ext(op.Name) == ".seg" {
				read.Add(op.To - op.From)
			}
			return false
		}, fs.ErrInvalid)
		s.serves(7, want)
		if payload := int64(len(strings.Join(want, ""))); read.Load() < payload || read.Load() > payload*101/100 {
			t.Errorf("read %d bytes for %d", read.Load(), payload)
		}
	})
}

func TestNoDamagedOrMisplacedLargeEntryIsServed(t *testing.T) {
	const harmed = 3
	flip := func(at int) func(command, _, _ []byte) {
		return func(command, _, _ []byte) { command[(at+len(command))%len(command)] ^= 1 }
	}
	for name, harm := range map[string]func(command, ofOtherLedger, earlier []byte){
		"the command's first byte": flip(0),
		"the entry's length":       flip(ledger.AppendHeaderLen),
		"its checksum":             flip(ledger.AppendHeaderLen + 5),
		"its middle":               flip(8 << 10),
		"its last byte":            flip(-1),
		"another ledger's command": func(command, ofOtherLedger, _ []byte) { copy(command, ofOtherLedger) },
		"an earlier command":       func(command, _, earlier []byte) { copy(command, earlier) },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s, want := withLargeEntries(t, 6, sixteenKiB)
			command, store := s.stored(7, harmed)
			other, _ := s.stored(8, harmed)
			earlier, _ := s.stored(7, harmed-1)
			harm(command, other, earlier)
			store()
			if got, _ := s.read(&bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 5}); !slices.Equal(got, want[:harmed]) {
				t.Errorf("got %d entries, want the %d before the damage", len(got), harmed)
			}
			got, result := s.read(&bookiepb.ReadRequest{Group: 1, Ledger: 7, First: harmed, Confirmed: 5})
			if len(got) > 0 || result.GetCode() != bookiepb.Code_UNREADABLE {
				t.Errorf("got %d entries and %v", len(got), result)
			}
		})
	}
}

// stored returns the command of an entry as its file has it, and a function that writes it back.
func (s *solo) stored(id ledger.ID, entry ledger.EntryID) (command []byte, store func()) {
	run := s.locate(id, entry)
	place, _ := s.replica().Store.Group.PlaceOf(run.Index)
	file, err := s.fs.Open(path.Join("/j", journal.SegmentName(place.Segment)))
	if err != nil {
		s.t.Fatal(err)
	}
	command = make([]byte, run.Command().Length)
	at := place.DataOffset() + int64(run.Command().Offset)
	if _, err := file.ReadAt(command, at); err != nil {
		s.t.Fatal(err)
	}
	return command, func() {
		if _, err := file.WriteAt(command, at); err != nil {
			s.t.Fatal(err)
		}
	}
}
