package journal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/simdisk"
)

const manyBlocks = 40*blockLen + 77

// withLargeRecord returns a group whose record 4 is only in its file, and a count of the bytes read.
func withLargeRecord(t *testing.T, mem *simdisk.Mem, pruned []Piece) (*Group, []byte, *atomic.Int64) {
	fs, read := simdisk.NewInject(mem), new(atomic.Int64)
	fs.FailIf(func(op simdisk.Op) bool {
		read.Add(op.To - op.From)
		return false
	}, vfs.ErrUnreadable)
	j := mustOpen(t, testOptions(fs))
	t.Cleanup(func() { mustClose(t, j) })
	g, rec := j.Group(1), record(1, 4, manyBlocks)
	_, _ = rand.NewChaCha8([32]byte{}).Read(rec.Data)
	must(t, g.Append([]Record{rec}))
	if pruned != nil {
		_, err := g.ReadPiece(4, Piece{0, 1}, nil) // the sums of the whole record must not serve its pruned copy
		must(t, errors.Join(err, g.CompactPrefix(4)))
		k := RecordCopy{Index: 4, Pieces: pruned}
		for _, p := range pruned {
			k.Data = append(k.Data, rec.Data[p.Offset:p.end()]...)
		}
		must(t, g.Keep([]RecordCopy{k}))
	}
	return g, rec.Data, read
}

func TestSmallPiecesReadOnlyTheirBlocks(t *testing.T) {
	for _, pruned := range [][]Piece{nil, {{100, 9 * blockLen}, {20*blockLen + 5, 15 * blockLen}}} {
		g, data, read := withLargeRecord(t, simdisk.NewMem(), pruned)
		random := rand.New(rand.NewPCG(1, 2))
		for i := range 1000 {
			p := Piece{random.Uint32N(manyBlocks), 1 + random.Uint32N(3*blockLen)}
			if i%10 == 0 {
				p.Offset = manyBlocks - p.Length
			}
			there := pruned == nil && p.end() <= manyBlocks
			for _, kept := range pruned {
				there = there || p.Offset >= kept.Offset && p.end() <= kept.end()
			}
			got, err := g.ReadPiece(4, p, nil)
			if there && (err != nil || !bytes.Equal(got, data[p.Offset:p.end()])) || !there && !errors.Is(err, ErrNotFound) {
				t.Fatalf("%v of %v: %d bytes, %v", p, pruned, len(got), err)
			}
			if n := read.Swap(0); i > 0 && n > int64(p.Length)+2*blockLen {
				t.Fatalf("%d bytes were read for %v", n, p)
			}
		}
	}
}

func TestDamageAfterTheFirstPieceIsFound(t *testing.T) {
	mem := simdisk.NewMem()
	g, data, _ := withLargeRecord(t, mem, nil)
	at := placeOf(t, g, 4)
	for end := uint32(manyBlocks); end > blockLen; end -= 3001 {
		p := Piece{end - blockLen, blockLen}
		for _, hit := range []uint32{p.Offset, end - 1} {
			if got, err := g.ReadPiece(4, p, nil); err != nil || !bytes.Equal(got, data[p.Offset:end]) {
				t.Fatalf("%v: %d bytes, %v", p, len(got), err)
			}
			flip(t, mem, g.j.segs.path(at.Segment), at.DataOffset()+int64(hit), 4)
			_, err := g.ReadPiece(4, p, nil)
			if why, ok := errors.AsType[*CorruptError](err); !ok || why.Group != 1 || why.Index != 4 {
				t.Fatalf("%v with damage at %d: %v", p, hit, err)
			}
			flip(t, mem, g.j.segs.path(at.Segment), at.DataOffset()+int64(hit), 4)
		}
	}
}

func TestBlockSumsForgetTheOldest(t *testing.T) {
	var s blockSums
	b := &blocks{sums: make([]uint32, blockSumsBytes/4/10)}
	for i := range int64(100) {
		s.put(Place{Offset: i}, b)
		if s.get(Place{Offset: max(0, i-10)}) == nil || s.get(Place{Offset: i - 20}) != nil {
			t.Fatalf("%d and %d records after %d", len(s.newer), len(s.older), i)
		}
	}
}
