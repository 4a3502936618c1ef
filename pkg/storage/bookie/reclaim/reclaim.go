package reclaim

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

const (
	// LiveRatio is the live fraction below which a segment is compacted: at worst three bytes are copied to free one.
	LiveRatio = 0.75
	// FullDiskLiveRatio replaces LiveRatio on a full disk, where interleaved ledgers may keep every segment just above it. A higher
	// value would gain nothing, because batches leave the ends of segments empty.
	FullDiskLiveRatio = 0.85
	// BatchBytes is about how many bytes are copied at once.
	BatchBytes = 1 << 20
	// BatchesPerSegment is the least number of batches in a segment, which bounds the waste at its end.
	BatchesPerSegment = 16
	// RecordOverhead and pieceOverhead are the header bytes of a kept record and of each piece in it.
	RecordOverhead, pieceOverhead = 48, 8 + ledger.AppendHeaderLen
)

// Holder is a group whose records lie in the journal.
type Holder struct {
	Group  *journal.Group
	View   func() *groupstate.State // nil: the state is unknown, so all records are live
	Repair func(index uint64)       // reports a damaged record
}

// Sweeper frees journal segments by mark and sweep. Marking releases the kept records without live entries, and adds up the
// rest by segment. Sweeping copies the live parts of sparse segments forward and recycles them.
//
// The live part of an applied record only shrinks, so a stale state keeps too much, never too little. Records still in the
// Raft log are live as a whole: see replica.Replica.CompactDeleted.
type Sweeper struct {
	Journal   *journal.Journal
	FS        vfs.FS
	Dir       string // of the journal
	Rate      int64  // bytes a second that are copied
	LiveRatio float64
	Batch     int64 // bytes that are copied at once
}

type sweepResult struct {
	Released int   // records
	Segments int   // recycled
	Copied   int64 // bytes
}

// Sweep runs one round. The result counts what it did, even with an error.
func (s *Sweeper) Sweep(ctx context.Context, holders []Holder) (out sweepResult, err error) {
	live := map[uint64]int64{}
	holders = slices.Clone(holders)
	var unknown error
	defer func() { err = errors.Join(err, unknown) }()
	for i := range holders {
		h := &holders[i]
		n, err := h.mark(live)
		if err != nil { // keep all of this group, and go on with the others
			unknown = errors.Join(unknown, err)
			h.View = nil
			n, _ = h.mark(live) // reads no index
		}
		out.Released += n
	}
	numbers := s.Journal.Segments()
	var sparse []uint64
	share := map[uint64]float64{}
	for _, n := range numbers[:max(len(numbers)-1, 0)] {
		size, err := s.size(n)
		if err != nil { // go on with the other segments
			unknown = errors.Join(unknown, err)
			continue
		}
		share[n] = float64(live[n]) / float64(size)
		if share[n] < s.LiveRatio {
			sparse = append(sparse, n)
		}
	}
	slices.SortFunc(sparse, func(a, b uint64) int { return cmp.Compare(share[a], share[b]) })
	for _, n := range sparse {
		err := s.free(ctx, n, live[n] > 0, holders, &out)
		if err != nil && (ctx.Err() != nil || s.Journal.Err() != nil || errors.Is(err, journal.ErrNoSpace)) {
			return out, err
		}
		unknown = errors.Join(unknown, err)
	}
	return out, nil
}

// free copies what is live in a segment to the end of the journal, and recycles the segment.
func (s *Sweeper) free(ctx context.Context, segment uint64, live bool, holders []Holder, out *sweepResult) error {
	for i := 0; live && i < len(holders); i++ {
		moves, prunes, err := holders[i].live(segment)
		if err != nil {
			return err
		}
		copied, err := s.copy(ctx, &holders[i], moves, prunes)
		out.Copied += copied
		if err != nil {
			return err
		}
	}
	err := s.Journal.Recycle(segment)
	if err == nil {
		out.Segments++
	}
	if errors.Is(err, journal.ErrInUse) { // damaged or new records remain; a later round retries
		return nil
	}
	return err
}

func (s *Sweeper) size(segment uint64) (size int64, err error) {
	f, err := s.FS.Open(filepath.Join(s.Dir, journal.SegmentName(segment)))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err = f.Size()
	return max(size, 1), err
}

// mark releases unneeded records and returns their number. It adds up the rest by segment, in four bytes a record.
func (h *Holder) mark(live map[uint64]int64) (int, error) {
	applied, needed, err := h.LiveBytes(0)
	if err != nil {
		return 0, err
	}
	var dead []uint64
	h.Group.EachRecord(func(r journal.RecordInfo) bool {
		switch n := needed.Of(r.Index); {
		case r.InLog || r.Index > applied && r.Place.Length > RecordOverhead: // raft's own entries are empty, and not applied
			live[r.Place.Segment] += int64(r.Place.Length)
		case n == 0:
			dead = append(dead, r.Index)
		default:
			live[r.Place.Segment] += min(n+RecordOverhead, int64(r.Place.Length))
		}
		return true
	})
	h.Group.Release(dead)
	return len(dead), nil
}

// LiveBytes returns the live bytes of each record from low to applied. Later records are live as a whole.
func (h *Holder) LiveBytes(low uint64) (applied uint64, needed runindex.Weights, err error) {
	needed = runindex.Weights{}
	if h.View == nil {
		return 0, needed, nil
	}
	state := h.View()
	err = state.Each(low, func(_ ledger.ID, r runindex.Run) error {
		needed.Add(r.Index, int64(r.Length)+pieceOverhead)
		return nil
	})
	return state.Applied, needed, err
}

// live returns a segment's records to move whole, and the runs of those to prune.
func (h *Holder) live(segment uint64) (moves []journal.RecordInfo, prunes [][]runindex.LedgerRun, err error) {
	var state *groupstate.State
	if h.View != nil {
		state = h.View()
	}
	parts := map[uint64]journal.RecordInfo{}
	h.Group.EachRecord(func(r journal.RecordInfo) bool {
		switch {
		case r.Place.Segment != segment:
		case state == nil, r.InLog, r.Index > state.Applied:
			moves = append(moves, r)
		default:
			parts[r.Index] = r
		}
		return true
	})
	if len(parts) == 0 {
		return moves, nil, nil
	}
	var needs []runindex.LedgerRun
	err = state.Each(slices.Min(slices.Collect(maps.Keys(parts))), func(id ledger.ID, r runindex.Run) error {
		if _, ok := parts[r.Index]; ok {
			needs = append(needs, runindex.LedgerRun{Ledger: id, Run: r})
		}
		return nil
	})
	for _, l := range runindex.ByRecord(needs) {
		if r := parts[l.Index]; RecordOverhead+l.Bytes()+int64(len(l.Runs))*pieceOverhead >= int64(r.Place.Length) {
			moves = append(moves, r)
		} else {
			prunes = append(prunes, l.Runs)
		}
	}
	return moves, prunes, err
}

func (s *Sweeper) copy(ctx context.Context, h *Holder, moves []journal.RecordInfo, prunes [][]runindex.LedgerRun) (int64, error) {
	total := int64(0)
	for len(moves) > 0 {
		n, size := 0, int64(0)
		for n < len(moves) && (n == 0 || size < s.Batch) {
			size += int64(moves[n].Place.Length)
			n++
		}
		if err := h.reportDamage(h.Group.Move(moves[:n])); err != nil {
			return total, err
		}
		moves = moves[n:]
		total += size
		if s.pace(ctx, size) != nil {
			return total, ctx.Err()
		}
	}
	for len(prunes) > 0 {
		var list []journal.RecordCopy
		size := int64(0)
		for len(prunes) > 0 && size < s.Batch {
			k, err := h.prune(prunes[0])
			switch {
			case err == nil:
				list = append(list, k)
				size += int64(len(k.Data))
			case !fault.IsLost(err):
				return total, err
			}
			prunes = prunes[1:]
		}
		if err := h.Group.Keep(list); err != nil {
			return total, err
		}
		total += size
		if s.pace(ctx, size) != nil {
			return total, ctx.Err()
		}
	}
	return total, nil
}

func (s *Sweeper) pace(ctx context.Context, size int64) error {
	return jobs.Pause(ctx, jobs.AtRate(size, s.Rate))
}

// reportDamage reports the damaged records in err for repair, and returns the other errors.
func (h *Holder) reportDamage(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var rest []error
		for _, e := range joined.Unwrap() {
			rest = append(rest, h.reportDamage(e))
		}
		return errors.Join(rest...)
	}
	var why *journal.CorruptError
	if !errors.As(err, &why) {
		return err
	}
	if h.Repair != nil {
		h.Repair(why.Index)
	}
	return nil
}

func (h *Holder) prune(needs []runindex.LedgerRun) (journal.RecordCopy, error) {
	k := journal.RecordCopy{Index: needs[0].Run.Index}
	held, err := h.Group.ReadCopy(k.Index)
	if errors.Is(err, journal.ErrCorrupt) && h.Repair != nil {
		h.Repair(k.Index)
	}
	if err != nil {
		return k, err
	}
	for i := range needs {
		p := needs[i].Run.Command()
		b, ok := held.Piece(p)
		if !ok { // a fetched record has no command headers
			p = needs[i].Run.Piece()
			b, ok = held.Piece(p)
		}
		if !ok {
			return k, journal.ErrNotFound
		}
		k.Pieces, k.Data = append(k.Pieces, p), append(k.Data, b...)
	}
	return k, nil
}
