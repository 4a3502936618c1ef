package bookie

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// TestReadOfManyRunsReadsRecordsOnce: the entries of many commands that went into one record are read from the file
// together, whatever part of them is asked for, and those of another ledger between them are not served.
func TestReadOfManyRunsReadsRecordsOnce(t *testing.T) {
	const commands = 64
	c := newCluster(t, 1, func(o *Options) { o.ScrubBytesPerSecond, o.ReclaimInterval = -1, 1<<40 })
	for _, id := range []ledger.ID{7, 8} {
		c.create(id)
	}
	var want []string
	var request []byte
	for i := range commands {
		one, two := fmt.Sprint("entry ", 2*i), fmt.Sprint("entry ", 2*i+1)
		want = append(want, one, two)
		request = append(request, storagetest.Append(7, 1, ledger.EntryID(2*i), one, two)...)
		request = append(request, storagetest.Append(8, 1, ledger.EntryID(i), "of another")...)
	}
	s := c.openStream(t.Context(), c.leader(1), 1)
	if err := s.Send(&bookiepb.AppendRequest{Commands: request}); err != nil {
		t.Fatal(err)
	}
	for got := 0; got < 2*commands; {
		resp, err := s.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range resp.Results {
			if r.Code != bookiepb.Code_OK {
				t.Fatal(r)
			}
		}
		got += len(resp.Results)
	}
	c.restartFresh("a") // what is in memory is gone
	c.leader(1)
	for _, part := range []struct{ first, entries, reads int64 }{
		{0, 2 * commands, 8}, {33, 60, 8}, {5, 1, 4}, {2*commands - 1, 1, 4},
	} {
		before := c.nodes["a"].fs.Count(simdisk.OpRead)
		got, res := c.read("a", &bookiepb.ReadRequest{
			Group: 1, Ledger: 7, First: part.first, Confirmed: 2*commands - 1, MaxEntries: uint32(part.entries),
		})
		c.want(res, bookiepb.Code_OK, 2*commands-1)
		if !slices.Equal(got, want[part.first:part.first+part.entries]) {
			t.Errorf("%d entries from %d: %q", part.entries, part.first, got)
		}
		if n := c.nodes["a"].fs.Count(simdisk.OpRead) - before; n > part.reads {
			t.Errorf("%d reads of files for %d entries from %d", n, part.entries, part.first)
		}
	}
}

func TestReadFetchesNoLargeEntryThatItCannotSend(t *testing.T) {
	const size = 100 << 10
	c := newCluster(t, 1, func(o *Options) { o.ScrubBytesPerSecond, o.ReclaimInterval = -1, 1<<40 })
	c.create(7)
	for i := range ledger.EntryID(3) {
		command, _, _ := ledger.NextCommand(storagetest.Append(7, 1, i, strings.Repeat("x", size)))
		c.want(c.execute(1, command), bookiepb.Code_OK, int64(i))
	}
	c.restartFresh("a") // what is in memory is gone
	c.leader(1)
	read := func(maxBytes uint32) (entries int, reads int64) {
		before := c.nodes["a"].fs.Count(simdisk.OpRead)
		got, _ := c.read("a", &bookiepb.ReadRequest{Group: 1, Ledger: 7, Confirmed: 2, MaxEntries: 3, MaxBytes: maxBytes})
		return len(got), c.nodes["a"].fs.Count(simdisk.OpRead) - before
	}
	read(3 * size) // the index is read once
	_, forOne := read(size)
	if entries, reads := read(2*size - 1); entries != 1 || reads != forOne {
		t.Errorf("%d entries with %d reads of files, want one with %d", entries, reads, forOne)
	}
	if entries, _ := read(2 * size); entries != 2 {
		t.Errorf("%d entries where two fit", entries)
	}
}
