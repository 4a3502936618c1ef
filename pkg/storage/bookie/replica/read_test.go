package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// TestReadOfManyRunsReadsRecordsOnce: the entries of many commands that went into one record are read from the file
// together, whatever part of them is asked for, and those of another ledger between them are not served.
func TestReadOfManyRunsReadsRecordsOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const commands = 64
		s := newSolo(t, nil)
		for _, id := range []ledger.ID{7, 8} {
			s.create(id)
		}
		var want []string
		var request []byte
		for i := range commands {
			one, two := fmt.Sprint("entry ", 2*i), fmt.Sprint("entry ", 2*i+1)
			want = append(want, one, two)
			request = append(request, storagetest.Append(7, 1, ledger.EntryID(2*i), one, two)...)
			request = append(request, storagetest.Append(8, 1, ledger.EntryID(i), "of another")...)
		}
		s.propose(request)
		s.restart() // what is in memory is gone
		for _, part := range []struct{ first, entries, reads int64 }{
			{0, 2 * commands, 8}, {33, 60, 8}, {5, 1, 4}, {2*commands - 1, 1, 4},
		} {
			before := s.fs.Count(simdisk.OpRead)
			got, res := s.read(&bookiepb.ReadRequest{
				Group: 1, Ledger: 7, First: part.first, Confirmed: 2*commands - 1, MaxEntries: uint32(part.entries),
			})
			if res.GetCode() != bookiepb.Code_OK || res.GetLast() != 2*commands-1 {
				t.Fatalf("result %v", res)
			}
			if !slices.Equal(got, want[part.first:part.first+part.entries]) {
				t.Errorf("%d entries from %d: %q", part.entries, part.first, got)
			}
			if n := s.fs.Count(simdisk.OpRead) - before; n > part.reads {
				t.Errorf("%d reads of files for %d entries from %d", n, part.entries, part.first)
			}
		}
	})
}

func TestReadFetchesNoLargeEntryThatItCannotSend(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size = 100 << 10
		s := newSolo(t, nil)
		s.create(7)
		for i := range ledger.EntryID(3) {
			s.execute(storagetest.Append(7, 1, i, strings.Repeat("x", size)), i)
		}
		s.restart() // what is in memory is gone
		read := func(maxBytes uint32) (entries int, reads int64) {
			before := s.fs.Count(simdisk.OpRead)
			got, _ := s.read(&bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 2, MaxEntries: 3, MaxBytes: maxBytes})
			return len(got), s.fs.Count(simdisk.OpRead) - before
		}
		read(3 * size) // the index is read once
		_, forOne := read(size)
		if entries, reads := read(2*size - 1); entries != 1 || reads != forOne {
			t.Errorf("%d entries with %d reads of files, want one with %d", entries, reads, forOne)
		}
		if entries, _ := read(2 * size); entries != 2 {
			t.Errorf("%d entries where two fit", entries)
		}
	})
}
