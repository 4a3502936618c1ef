package journal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"testing"

	"geminga/pkg/sys/sharedbuf"
)

// filledOnDisk returns a group on the real disk, where reads can be direct, with records of all sizes at unaligned places.
func filledOnDisk(t *testing.T) (*Group, []Record) {
	t.Helper()
	j := mustOpen(t, Options{Dir: t.TempDir(), SyncData: true, SegmentSize: 2 << 20, TailSize: minTailSize})
	t.Cleanup(func() { mustClose(t, j) })
	random := rand.NewChaCha8([32]byte{})
	var records []Record
	for i := range 2 * maxLent {
		r := Record{Index: uint64(i + 1), Term: 1, Data: make([]byte, 100+i*i*2999)}
		_, _ = random.Read(r.Data)
		records = append(records, r)
		must(t, j.Group(1).Append([]Record{r}))
	}
	return j.Group(1), records
}

func TestBorrowedBytesLastUntilTheirRelease(t *testing.T) {
	g, records := filledOnDisk(t)
	type loan struct {
		got, want []byte
		buf       *sharedbuf.Buffer
	}
	var loans []loan
	for _, bulk := range []bool{false, true} {
		for _, r := range records {
			n := uint32(len(r.Data))
			for _, p := range []Piece{
				{Offset: n / 2, Length: n / 9}, {Offset: 0, Length: n}, {Offset: n / 4, Length: n - n/4}, {Offset: 7, Length: 1},
			} {
				got, buf, err := g.BorrowPiece(r.Index, p, bulk)
				must(t, err)
				loans = append(loans, loan{got, r.Data[p.Offset:p.end()], buf})
			}
			if _, buf, err := g.BorrowPiece(r.Index, Piece{Offset: 1, Length: n}, bulk); buf != nil || !errors.Is(err, ErrNotFound) {
				t.Errorf("beyond record %d: %v", r.Index, err)
			}
			k, buf, err := g.BorrowCopy(r.Index)
			must(t, err)
			loans = append(loans, loan{k.Data, r.Data, buf})
		}
	}
	for i, l := range loans {
		if !bytes.Equal(l.got, l.want) {
			t.Errorf("loan %d of %d bytes differs", i, len(l.want))
		}
		l.buf.Release()
	}
}

func TestBorrowingFindsDamage(t *testing.T) {
	g, records := filledOnDisk(t)
	for _, r := range records[8:14] {
		p, _ := g.PlaceOf(r.Index)
		f, err := os.OpenFile(g.j.segs.path(p.Segment), os.O_WRONLY, 0)
		must(t, err)
		last := len(r.Data) - 1
		_, err = f.WriteAt([]byte{^r.Data[last]}, p.DataOffset()+int64(last))
		must(t, errors.Join(err, f.Close()))
		if _, _, err := g.BorrowPiece(r.Index, Piece{Length: uint32(last)}, true); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a piece of record %d: %v", r.Index, err)
		}
		if _, _, err := g.BorrowCopy(r.Index); !errors.Is(err, ErrCorrupt) {
			t.Errorf("record %d: %v", r.Index, err)
		}
	}
}
