package journal

import (
	"errors"
	"slices"
	"sync"

	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/sharedbuf"
)

const (
	// minDirect is the smallest record that is read past the page cache. Smaller ones need the kernel's read-ahead.
	minDirect = 128 << 10
	// The last maxLent records of up to maxLentLength that were read that way stay in memory.
	maxLent, maxLentLength = 8, 2 << 20
)

// BorrowPiece is ReadPiece into a buffer that the caller releases, which is nil after an error. The bytes must not be changed.
// bulk says that the caller reads on in large steps, so that the page cache would be filled for nothing.
func (g *Group) BorrowPiece(index uint64, piece Piece, bulk bool) ([]byte, *sharedbuf.Buffer, error) {
	p, err := g.holds(index)
	if err != nil {
		return nil, nil, err
	}
	at := p.public()
	if k, buf := g.j.lent.get(at); buf != nil {
		return pieceOf(&k, buf, piece)
	}
	size := int(at.Length)
	if piece.smallIn(at) {
		size = int(piece.Length) + 2*blockLen
	} else if bulk {
		if k, buf := g.readDirect(index, at); buf != nil {
			g.j.lent.put(at, k, buf)
			return pieceOf(&k, buf, piece)
		}
	}
	buf := sharedbuf.Get(size)
	data, err := g.ReadPiece(index, piece, buf.Bytes())
	if err != nil {
		buf.Release()
		return nil, nil, err
	}
	return data, buf, nil
}

func pieceOf(k *RecordCopy, buf *sharedbuf.Buffer, piece Piece) ([]byte, *sharedbuf.Buffer, error) {
	data, ok := k.Piece(piece)
	if !ok {
		buf.Release()
		return nil, nil, ErrNotFound
	}
	return data, buf, nil
}

// BorrowCopy is ReadCopy into a buffer that the caller releases, which may be nil.
func (g *Group) BorrowCopy(index uint64) (RecordCopy, *sharedbuf.Buffer, error) {
	p, err := g.holds(index)
	if err != nil {
		return RecordCopy{}, nil, err
	}
	if k, buf := g.readDirect(index, p.public()); buf != nil {
		return k, buf, nil
	}
	buf := sharedbuf.Get(int(p.public().Length))
	h, b, err := g.read(index, p.public(), buf.Bytes())
	if err == nil {
		return h.toCopy(b), buf, nil
	}
	buf.Release()
	if !errors.Is(err, errGone) {
		return RecordCopy{}, nil, err
	}
	k, err := g.ReadCopy(index) // it may have been moved
	return k, nil, err
}

// readDirect reads and checks a large record past the page cache. The buffer is nil if it does not, for whatever reason: an
// ordinary read then finds and reports what is wrong.
func (g *Group) readDirect(index uint64, p Place) (RecordCopy, *sharedbuf.Buffer) {
	j := g.j
	if !j.readsDirectly(p) || j.tail.read(p.Segment, p.Offset, nil) {
		return RecordCopy{}, nil
	}
	seg, err := j.segs.acquire(p.Segment)
	if err != nil {
		return RecordCopy{}, nil
	}
	defer j.segs.release(seg)
	from := int(p.Offset % vfs.ReadAlign)
	to := from + int(p.Length)
	size := (to + vfs.ReadAlign - 1) / vfs.ReadAlign * vfs.ReadAlign
	buf := sharedbuf.Get(size) // Go aligns memory of this size to pages
	var h recordHeader
	record := buf.Bytes()[from:to]
	if j.readInTurn(seg.file, buf.Bytes()[:size], p.Offset-int64(from)) < to ||
		h.flaw(record, p, true) != "" || h.group != g.id || h.index != index {
		buf.Release()
		return RecordCopy{}, nil
	}
	j.metrics.read(false)
	return h.toCopy(record), buf
}

func (j *Journal) readsDirectly(p Place) bool {
	return p.Length >= minDirect && !j.opts.Buffered && j.opts.SyncData
}

// readInTurn is vfs.ReadDirect in the steps that the gate allows.
func (j *Journal) readInTurn(f vfs.File, buf []byte, off int64) (n int) {
	j.metrics.waited(j.gate.Read(len(buf), func(atOnce int) {
		for step := range slices.Chunk(buf, atOnce) {
			got := vfs.ReadDirect(f, step, off+int64(n))
			n += got
			if got < len(step) {
				return
			}
		}
	}))
	return n
}

// lentRecords stands in for the page cache: a read often ends within a record, and the next begins there. A Place is never
// written twice, so they cannot go stale.
type lentRecords struct {
	mu      sync.Mutex
	records [maxLent]lentRecord
	next    int
}

type lentRecord struct {
	place  Place
	record RecordCopy
	buf    *sharedbuf.Buffer
}

// get returns a reference to the buffer, or nil.
func (l *lentRecords) get(p Place) (RecordCopy, *sharedbuf.Buffer) {
	if p.Length < minDirect {
		return RecordCopy{}, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.records {
		if r := &l.records[i]; r.place == p {
			r.buf.Retain()
			return r.record, r.buf
		}
	}
	return RecordCopy{}, nil
}

func (l *lentRecords) put(p Place, k RecordCopy, buf *sharedbuf.Buffer) {
	if p.Length > maxLentLength {
		return
	}
	buf.Retain()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records[l.next].buf.Release()
	l.records[l.next], l.next = lentRecord{p, k, buf}, (l.next+1)%maxLent
}
