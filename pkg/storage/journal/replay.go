package journal

import "fmt"

// replay rebuilds the groups from the segments, in order. Damage to a synced batch has three grades:
//
//	a record's data      that entry is marked as damaged
//	a record's header    the groups in the batch header become suspect
//	a batch's header     the groups that the next batch lists for it become suspect, or all if more is missing
//
// The next head clears a suspect, because it has the group's record count, log bounds and cuts. Missing log entries become
// holes, which are harmless once compacted. A group still suspect at the end has lost unknown records, so its earlier ones
// may be stale.
//
// Recycled segments leave gaps. They held nothing live, so the next head overrides the state, and moved records follow. A
// segment with a torn head does not close a gap.
type replay struct {
	scanner
	groups map[uint32]*Group
	new    func(id uint32) *Group

	prev    uint64 // the current segment
	read    uint64 // the last segment before a gap
	chained bool   // no segment is missing between read and the current one
	gap     bool   // a segment is missing, and no head has followed yet
	batch   uint64 // number of the last batch applied
	before  uint64 // its groups, as bits
	end     int64  // where it ends in its segment
	last    int64  // where it begins, or the one before the end mark
	ended   bool   // the segment has its end mark
	device  *holedFile

	suspects map[uint32]*suspicion
	unseen   uint64 // bits of groups that may have lost all of their records
	list     []scannedRecord
	sum      summary // of the present segment
	clean    bool    // the current segment was read without damage
	damage   int
	first    *CorruptError
	hooks    replayHooks
	loseEnd  bool // see Options
	endLost  bool // the end of the newest segment is unreadable
}

// suspicion says that records of a group may have been lost.
type suspicion struct {
	CorruptError
	staleBefore position // nothing was lost after it
}

const (
	noEntries = int64(-1)
	allBits   = ^uint64(0)
)

// replayHooks holds the optional callbacks of a replay.
type replayHooks struct {
	batch  func(r *replay, h *batchHeader, off int64) error // before a batch is applied; r.list has its records
	torn   func(segment uint64, off int64)                  // a torn batch is cut off
	damage func(why *CorruptError)
	sealed func(sum sealedSummary)    // offers a missing summary
	scan   func(segment uint64) error // a segment was replayed from its summary
}

// file is a segment as it was found in the directory.
type file struct {
	number     uint64
	size       int64
	header     segmentHeader
	valid      bool // the header is valid
	gone       bool // see lostNewest
	unopenable bool // the file cannot be opened, so all of it counts as damaged
}

// bounds say how far a segment's batches must go.
type bounds struct {
	sealed bool   // a later segment exists: every batch was synced
	last   uint64 // number of the last batch, 0 if that is not known
	least  uint64 // number of a batch that was synced in the newest segment, 0 if none is known
}

// segment applies what is in the scanner's file.
func (r *replay) segment(f *file, b bounds) error {
	r.follow(f.number)
	off, expected := int64(segmentHeaderLen), f.header.first
	r.clean = f.valid
	if r.clean {
		b, err := r.at(0, segmentHeaderLen)
		if err != nil {
			return err
		}
		r.clean = len(b) == segmentHeaderLen
		if r.clean { // or the file was cut off in its header
			r.sum.begin(b)
		}
	} else {
		why := "header of the segment"
		if f.gone {
			why = "the file of the newest segment is gone"
		}
		r.suspectAll(r.corrupt(0, why), 0)
		first, _, _, err := r.next(off, 0)
		if err != nil {
			return err
		}
		expected = first.number
	}
	r.last, r.end, r.ended = off, off, false
	for !r.ended {
		next, ok, err := r.step(f, b, off, expected)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		off, expected = next, r.batch+1
	}
	last := r.batch
	if r.ended { // an interrupted start may have added the mark
		last--
	}
	if b.sealed && !r.ended && r.batch != b.last || last < b.least {
		r.suspectAll(r.corrupt(r.end, fmt.Sprintf("batches from %d on are missing", expected)), f.size)
		r.endLost = !b.sealed // the summary that shows it may not survive a power loss
	}
	return nil
}

// follow advances to the next segment.
func (r *replay) follow(number uint64) {
	if !r.gap {
		r.read = r.prev
	}
	r.gap = r.gap || r.prev != number-1
	r.chained = !r.gap
	r.prev = number
}

// step applies the batch that is expected at off, or finds the next valid one. It returns false at the segment's end.
func (r *replay) step(f *file, b bounds, off int64, expected uint64) (int64, bool, error) {
	h, ok, err := r.scanner.batch(off)
	if err != nil {
		return 0, false, err
	}
	if !ok || h.number != expected {
		return r.skip(f, b, off, expected)
	}
	list, whole, known, err := r.records(&h, off, r.list[:0])
	r.list = list
	if err != nil {
		return 0, false, err
	}
	end := h.end(off)
	if !whole && !b.sealed {
		later, err := r.provedSynced(f, end, expected+1)
		if err == nil && !later {
			err = r.torn(f, b, off, end, expected)
		}
		if err != nil || !later {
			return 0, false, err
		}
	}
	if r.hooks.batch != nil {
		if err := r.hooks.batch(r, &h, off); err != nil {
			return 0, false, err
		}
	}
	r.summarise(&h)
	r.apply(&h, whole, known, off)
	r.batch, r.before, r.end, r.ended = h.number, h.groups, end, h.flags&flagEnd != 0
	if !r.ended {
		r.last = off
	}
	return end, true, nil
}

// torn handles an incomplete last batch.
func (r *replay) torn(f *file, b bounds, off, end int64, number uint64) error {
	if err := r.checkEndReadable(b, off, end); err != nil {
		return err
	}
	if r.hooks.torn != nil && number > b.least {
		r.hooks.torn(f.number, off)
	}
	return nil
}

// checkEndReadable returns an error if the newest segment ends in an unreadable range and has no summary. That may be a torn
// write, or acknowledged votes and entries. Going on needs Options.LoseEnd, because a power loss may do this to several bookies
// at once, which could then not rebuild from each other.
func (r *replay) checkEndReadable(b bounds, from, to int64) error {
	err := r.device.checkReadable(from, to)
	if err == nil || b.sealed || b.least > 0 {
		return nil
	}
	if r.loseEnd {
		r.endLost = true
		r.suspectAll(r.corrupt(from, "what was written last cannot be read"), r.scanner.size)
		return nil
	}
	if r.hooks.damage != nil { // a Reader only reports it
		r.hooks.damage(r.corrupt(from, "what was written last cannot be read"))
		return nil
	}
	return fmt.Errorf("journal: the end of %s cannot be read, which may have been answered for: %w",
		segmentName(r.scanner.segment), err)
}

// summarise adds the current batch to the segment's summary.
func (r *replay) summarise(h *batchHeader) {
	for i := range r.list {
		f := &r.list[i]
		r.sum.record(&f.recordHeader, f.val, []byte(f.key))
	}
	r.sum.batch(h.flags)
}

// summarised replays a segment from its summary.
func (r *replay) summarised(f *file, s *summaryReader) error {
	r.reset(nil, f.number, f.size)
	r.follow(f.number)
	r.clean, r.ended = false, false
	for !r.ended {
		h, off, list, _ := s.next(r.list[:0])
		r.list = list
		r.apply(&h, true, true, off)
		r.batch, r.before, r.end, r.ended = h.number, h.groups, h.end(off), h.flags&flagEnd != 0
	}
	if r.hooks.scan != nil {
		return r.hooks.scan(f.number)
	}
	return nil
}

// provedSynced reports whether a later batch proves that those before off were synced.
func (r *replay) provedSynced(f *file, off int64, min uint64) (bool, error) {
	if f.valid && f.header.flags&segmentSynced == 0 {
		return false, nil
	}
	_, _, ok, err := r.next(off, min)
	return ok, err
}

// skip handles a missing batch: the end of the segment, a torn write, or damage.
func (r *replay) skip(f *file, b bounds, off int64, expected uint64) (int64, bool, error) {
	h, at, ok, err := r.next(off, expected)
	if err != nil {
		return 0, false, err
	}
	if !b.sealed && f.valid && f.header.flags&segmentSynced == 0 {
		ok = false
	}
	if ok && b.last != 0 && h.number > b.last {
		ok = false
	}
	if !ok {
		return 0, false, r.checkEndReadable(b, off, off+batchHeaderLen)
	}
	why := r.corrupt(off, fmt.Sprintf("batches %d to %d cannot be read", expected, h.number-1))
	switch {
	case h.number == expected: // nothing is missing, but a summary cannot express the gap
		r.clean = false
	case h.number == expected+1 && (r.chained || expected != f.header.first):
		r.suspectBits(h.before, why, at)
	default:
		r.suspectAll(why, at)
	}
	r.batch = h.number - 1
	return at, true, nil
}

func (r *replay) corrupt(off int64, reason string) *CorruptError {
	return &CorruptError{Segment: r.scanner.segment, Offset: off, Reason: reason}
}

func (r *replay) note(why *CorruptError) {
	r.damage++
	r.clean = false
	if r.first == nil {
		r.first = why
	}
	if r.hooks.damage != nil {
		r.hooks.damage(why)
	}
}

// suspect notes that a group may have lost records before an offset, or a stable value if that is noEntries.
func (r *replay) suspect(g *Group, why CorruptError, before int64) {
	s := r.suspects[g.id]
	if s == nil {
		why.Group = g.id
		s = &suspicion{CorruptError: why}
		r.suspects[g.id] = s
	}
	if before >= 0 {
		s.staleBefore = positionOf(r.scanner.segment, before)
	}
}

func (r *replay) suspectAll(why *CorruptError, before int64) {
	r.note(why)
	r.unseen = allBits
	for _, g := range r.groups {
		r.suspect(g, *why, before)
	}
}

func (r *replay) suspectBits(bits uint64, why *CorruptError, before int64) {
	r.note(why)
	r.unseen |= bits // an unknown group may share a bit with a known one
	for _, g := range r.groups {
		if bits&groupBit(g.id) != 0 {
			r.suspect(g, *why, before)
		}
	}
}

func (r *replay) group(id uint32) *Group {
	g := r.groups[id]
	if g == nil {
		g = r.new(id)
		r.groups[id] = g
		if r.unseen&groupBit(id) != 0 {
			r.suspect(g, *r.corrupt(0, "records of unknown groups were lost before"), 0)
		}
	}
	return g
}

// apply applies a batch. whole and known are the results of scanner.records.
func (r *replay) apply(h *batchHeader, whole, known bool, off int64) {
	head := h.flags&flagHead != 0
	if head && r.chained && !whole {
		r.note(r.corrupt(off, "state of the groups"))
		return // it only repeats the state so far
	}
	for i := range r.list {
		r.record(&r.list[i], head)
	}
	r.gap = r.gap && !head // a damaged head makes its groups suspect instead
	switch {
	case head && known:
		r.headDone(h)
	case head:
		r.suspectAll(r.corrupt(off, "state of the groups"), h.end(off))
	case !known:
		r.suspectBits(h.groups, r.corrupt(off, "header of a record"), h.end(off))
	}
}

// headDone drops the groups that a complete head does not name.
func (r *replay) headDone(h *batchHeader) {
	named := map[uint32]bool{}
	for i := range r.list {
		named[r.list[i].group] = true
	}
	for id := range r.groups {
		if !named[id] {
			delete(r.groups, id)
			delete(r.suspects, id)
		}
	}
	r.unseen = 0
	if h.flags&flagUnsure != 0 {
		r.unseen = allBits
	}
}

// record applies one record.
func (r *replay) record(f *scannedRecord, head bool) {
	g := r.group(f.group)
	if !f.good {
		r.note(&CorruptError{f.group, f.index, r.scanner.segment, f.off, "checksum of the record", nil})
	}
	switch f.kind {
	case kindState:
		r.state(g, f)
		return
	case kindStable:
		if f.good {
			g.stable[f.key] = f.val
		} else {
			r.suspect(g, *r.corrupt(f.off, "checksum of a stable value"), noEntries)
		}
		if head {
			return
		}
	case kindEntry:
		last := g.log.last()
		if !g.table.append(f.index, r.place(f)) {
			r.suspect(g, *r.corrupt(f.off, fmt.Sprintf("index %d after %d", f.index, last)), f.off)
		}
	case kindMove, kindKeep:
		r.copied(g, f)
	case kindReset:
		if s := r.suspects[f.group]; s != nil {
			g.markStale(s.staleBefore)
			delete(r.suspects, f.group)
		}
		g.applyLocked(f.kind, f.index, r.position(f))
		return
	default:
		g.applyLocked(f.kind, f.index, r.position(f))
	}
	g.ops++
}

func (r *replay) position(f *scannedRecord) position { return positionOf(r.scanner.segment, f.off) }

// place is where a record is.
func (r *replay) place(f *scannedRecord) place {
	p := place{segment: uint32(r.scanner.segment), offset: uint32(f.off), length: uint32(f.size())}
	if !f.good {
		p.length |= damagedBit
	}
	if f.kind == kindKeep && f.extra > 0 {
		p.length |= prunedBit
	}
	return p
}

// copied applies a move or keep record. It ignores a damaged copy of an intact record. An impossible index reveals a loss.
func (r *replay) copied(g *Group, f *scannedRecord) {
	switch last := g.log.last(); {
	case f.kind == kindKeep && g.log.first != 0 && f.index >= g.log.first:
		r.suspect(g, *r.corrupt(f.off, fmt.Sprintf("index %d is kept and in the log", f.index)), f.off)
		g.compact(f.index)
	case f.kind == kindMove && last != 0 && f.index > last:
		r.suspect(g, *r.corrupt(f.off, fmt.Sprintf("index %d is moved, the log ends at %d", f.index, last)), f.off)
		g.extend(f.index)
	}
	if old, _, ok := g.at(f.index); f.good || !ok || !old.whole() {
		g.move(f.index, r.place(f))
	}
}

// state applies what a head says about a group.
func (r *replay) state(g *Group, f *scannedRecord) {
	first, last, ops := f.index, f.term, uint64(f.stamp)
	staleBefore, cuts, ok := decodeState(f.val)
	if !f.good || !ok {
		r.suspect(g, *r.corrupt(f.off, "state of the group"), f.off)
		return
	}
	same := g.ops == ops && g.log.first == first && g.log.last() == last
	suspect := r.suspects[g.id] != nil
	if r.chained && !same && !suspect {
		r.note(r.corrupt(f.off, fmt.Sprintf("group %d had %d records, %d are left", g.id, ops, g.ops)))
	}
	switch {
	case suspect || r.chained && !same:
		g.dropDead(cuts)
	case !r.chained: // earlier cuts are already applied
		g.dropDead(cuts.since(r.read))
	}
	g.cuts = cuts
	g.adoptStale(staleBefore)
	enough := g.adopt(first, last)
	g.ops, g.lost = ops, nil
	clear(g.stable)
	delete(r.suspects, g.id)
	if f.typ&stateLost != 0 || !enough {
		g.lost = &CorruptError{Group: g.id, Segment: r.scanner.segment, Reason: "records were lost before"}
	}
}

// finish marks the remaining suspects as damaged.
func (r *replay) finish() {
	for id, s := range r.suspects {
		g := r.groups[id]
		if g.lost == nil {
			g.lost = &s.CorruptError
		}
		g.markStale(s.staleBefore)
	}
	for _, g := range r.groups {
		if g.lost != nil {
			continue
		}
		seen := CorruptError{Reason: "records were lost"}
		if r.first != nil {
			seen.Segment, seen.Offset = r.first.Segment, r.first.Offset
		}
		g.findHolesLocked(seen)
	}
}
