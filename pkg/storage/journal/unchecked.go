package journal

import "geminga/pkg/storage/vfs"

// ReadUnchecked fills buf with the bytes of a record's data from an offset on, from memory or through the page cache. It verifies
// nothing, so the caller must have checksums of its own. It reports false for a pruned record and after any error: ReadPiece then
// reads the bytes, or names what is wrong.
func (g *Group) ReadUnchecked(index uint64, offset uint32, buf []byte) bool {
	p, err := g.holds(index)
	at := p.public()
	skip := recordHeaderLen + int64(offset)
	if err != nil || p.length&prunedBit != 0 || skip+int64(len(buf)) > int64(at.Length) {
		return false
	}
	if g.j.tail.read(at.Segment, at.Offset+skip, buf) {
		g.j.metrics.read(true)
		return true
	}
	seg, err := g.j.segs.acquire(at.Segment)
	if err != nil {
		return false
	}
	defer g.j.segs.release(seg)
	last := at.Offset + skip + int64(len(buf)) - 1
	w := window{at.Segment, last - last%windowLen}
	g.j.ahead.before(w, len(buf), func() {
		// Cached pages beyond the writer would be in the way of its direct writes.
		if cache, ok := seg.file.(vfs.PageCache); ok && g.j.segs.isSealed(w.segment) && !cache.Cached(w.offset+windowLen-1) {
			g.j.prefetch(cache, windowLen, vfs.Extent{From: w.offset, To: w.offset + windowLen})
		}
	})
	if _, err := seg.file.ReadAt(buf, at.Offset+skip); err != nil {
		return false
	}
	g.j.metrics.read(false)
	return true
}
