package journal

import "time"

// headSize bounds the bytes that the header and the head of a segment take.
func headSize(groups []*Group) int64 {
	size := int64(batchHeaderLen)
	for _, g := range groups {
		size += g.stateSize()
	}
	return segmentHeaderLen + padded(size)
}

// writeHead writes the header of the current segment and its first batch, which holds the state of every group: the
// bounds of its log and its stable values. With it no older segment is needed for anything but the entries in it.
func (w *writer) writeHead(groups []*Group, size int64) error {
	buf := make([]byte, size) // an upper bound
	h := segmentHeader{id: w.id, segment: w.seg.number, first: w.batch, stamp: time.Now().UnixNano()}
	if w.opts.SyncData {
		h.flags = segmentSynced
	}
	h.put(buf)
	w.sum.begin(buf)
	e := encoder{buf: buf[segmentHeaderLen:], n: batchHeaderLen, base: segmentHeaderLen, seed: w.seed, sum: &w.sum}
	b := batchHeader{number: w.batch, before: w.before, flags: flagHead}
	if w.groups.unsure {
		b.flags |= flagUnsure
	}
	oldest := w.segs.oldest()
	for _, g := range groups {
		n := g.encodeState(&e, oldest)
		b.count += uint32(n)
		if n > 0 {
			b.groups |= groupBit(g.id)
		}
	}
	e.buf = e.buf[:padded(int64(e.n))] // the next batch begins where this one ends
	e.finish(&b)
	w.before = b.groups
	head := w.tail.reserve(segmentHeaderLen + len(e.buf))
	copy(head, buf)
	if err := w.put(head, int(b.count), true); err != nil {
		return err
	}
	w.metrics.began()
	return nil
}

// blankLocked reports whether the group is empty.
func (g *Group) blankLocked() bool {
	return g.ops == 0 && g.lost == nil && g.log.first == 0 && g.compacted.n == 0 && len(g.stable) == 0
}

// omittedLocked reports whether a head may omit the group.
func (g *Group) omittedLocked() bool {
	return g.blankLocked() && len(g.cuts) == 0 && g.staleBefore == 0
}

// stateSize bounds what encodeState will take.
func (g *Group) stateSize() int64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.omittedLocked() {
		return 0
	}
	size := int64(recordHeaderLen + stateLen(g.cuts))
	for key, val := range g.stable {
		size += recordHeaderLen + int64(len(key)) + int64(len(val))
	}
	return size
}

// encodeState writes the group's state, without cuts older than segment oldest, and returns the number of records.
func (g *Group) encodeState(e *encoder, oldest uint64) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.forget(oldest)
	if g.omittedLocked() {
		return 0
	}
	state := encodeState(g.staleBefore, g.cuts)
	h := recordHeader{
		sum: dataSum(state, nil), group: g.id, kind: kindState, index: g.log.first, term: g.log.last(), stamp: int64(g.ops),
	}
	if g.lost != nil {
		h.typ = stateLost
	}
	if len(state) == 0 {
		h.sum = 0
	}
	e.record(h, state, nil)
	for _, key := range sortedKeys(g.stable) {
		val, k := g.stable[key], []byte(key)
		e.record(recordHeader{sum: dataSum(val, k), group: g.id, kind: kindStable}, val, k)
	}
	return 1 + len(g.stable)
}
