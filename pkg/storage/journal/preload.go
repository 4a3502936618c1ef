package journal

import (
	"iter"

	"geminga/pkg/storage/vfs"
)

const (
	// maxExtents keeps a preload short on a disk that seeks.
	maxExtents = 32
	// maxExtentGap is how many bytes between two extents are read rather than skipped.
	maxExtentGap = 8 << 10
)

// PlannedRead is a call of BorrowPiece or of ReadUnchecked that will soon be made.
type PlannedRead struct {
	Index           uint64
	Piece           Piece
	Bulk, Unchecked bool
}

// Preload brings the bytes for the first few reads into the page cache, and returns for how many. That is 0 if the first one needs
// no help. The reader of one ledger among many would otherwise wait for the disk once for each batch.
func (g *Group) Preload(reads iter.Seq[PlannedRead]) (loaded int) {
	var seg *segment
	var list extentList
	for r := range reads {
		number, extent, ok := g.extentOf(r)
		if ok && seg == nil {
			seg = g.j.acquireUncached(number, extent)
		}
		if !ok || seg == nil || seg.number != number || !list.add(extent) {
			break
		}
		loaded++
	}
	if seg != nil {
		g.j.prefetch(seg.file.(vfs.PageCache), list.bytes, list.extents...)
		g.j.segs.release(seg)
	}
	return loaded
}

// extentOf returns what a read takes from the page cache, or false if it gets its bytes in another way.
func (g *Group) extentOf(r PlannedRead) (segment uint64, _ vfs.Extent, ok bool) {
	p, err := g.holds(r.Index)
	at := p.public()
	if err != nil || g.j.tail.read(at.Segment, at.Offset, nil) {
		return 0, vfs.Extent{}, false
	}
	record := vfs.Extent{From: at.Offset, To: at.Offset + int64(at.Length)}
	inData := func(from, to int) vfs.Extent {
		return vfs.Extent{From: at.DataOffset() + int64(from), To: min(record.To, at.DataOffset()+int64(to))}
	}
	if r.Unchecked && p.length&prunedBit == 0 {
		inWindow := g.j.ahead.hasCredit() && g.j.segs.isSealed(at.Segment)
		return at.Segment, inData(int(r.Piece.Offset), int(r.Piece.end())), !inWindow
	}
	if !r.Piece.smallIn(at) {
		return at.Segment, record, !r.Bulk || !g.j.readsDirectly(at)
	}
	if b := g.j.blocks.get(at); b != nil {
		from, found := r.Piece.within(b.pieces, int(b.length))
		return at.Segment, inData(b.around(from, from+int(r.Piece.Length))), found
	}
	return at.Segment, record, true
}

// acquireUncached returns a segment whose page cache lacks the end of an extent, or nil.
func (j *Journal) acquireUncached(number uint64, e vfs.Extent) *segment {
	seg, err := j.segs.acquire(number)
	if err != nil {
		return nil
	}
	if cache, ok := seg.file.(vfs.PageCache); ok && !cache.Cached(e.To-1) {
		return seg
	}
	j.segs.release(seg)
	return nil
}

// prefetch waits for its turn at the disk. The kernel reads about a step ahead, however long an extent is.
func (j *Journal) prefetch(cache vfs.PageCache, bytes int, extents ...vfs.Extent) {
	j.metrics.waited(j.gate.Read(min(bytes, readGateStep), func(int) { cache.Prefetch(extents...) }))
}

// extentList is one request to the disk.
type extentList struct {
	extents []vfs.Extent
	bytes   int
}

// add reports false if the list has no room. There always is for the first extent.
func (l *extentList) add(e vfs.Extent) bool {
	kept, bytes := l.extents, l.bytes
	if n := len(kept); n > 0 && kept[n-1].From <= e.From && e.From <= kept[n-1].To+maxExtentGap {
		e = vfs.Extent{From: kept[n-1].From, To: max(e.To, kept[n-1].To)}
		kept, bytes = kept[:n-1], bytes-kept[n-1].Len()
	}
	bytes += e.Len()
	if l.bytes > 0 && bytes > max(l.bytes, readGateStep) || len(kept) == maxExtents {
		return false
	}
	l.extents = append(l.extents[:len(kept)], e)
	l.bytes = bytes
	return true
}
