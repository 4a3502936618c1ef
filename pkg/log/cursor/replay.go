package cursor

import (
	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// ReadAt reads the entries at positions for redelivery, skipping those that are deleted or do not exist. Nearby ascending
// positions share a request, and the entries between them go into the cache. After a failure done gets the entries read so far,
// and the caller asks again for the rest; it gets the error only if there are none.
//
// Several may be under way, also beside a Read. done may run inline, and never runs after Close; the slice and payloads are as in
// Read.
func (c *Cursor) ReadAt(positions []ledger.Position, done func([]ledger.Entry, error)) {
	c.assertCurrent()
	if c.closed {
		done(nil, logerror.ErrClosed)
		return
	}
	r := c.replay // usually only one is under way
	c.replay = nil
	if r == nil {
		r = &replay{c: c}
	}
	r.asked = append(r.asked[:0], positions...)
	r.positions, r.out, r.done = r.asked, r.out[:0], done
	r.next()
}

// WillReadAt hints that delivered entries will be read again, so that the cache keeps them if it can.
func (c *Cursor) WillReadAt(positions []ledger.Position) {
	c.assertCurrent()
	if c.log.EntryCache != nil {
		c.log.EntryCache.ExpectReads(positions)
	}
}

// replay is one ReadAt.
type replay struct {
	c         *Cursor
	asked     []ledger.Position // reused
	positions []ledger.Position // of these, left to read
	out       []ledger.Entry    // reused
	done      func([]ledger.Entry, error)
	entrySize int // the mean of the last fetch; kept for the next ReadAt
}

const (
	replayBytes   = 5 << 20
	maxReplayKept = 4096 // a replay with room for more entries is not reused

	// A fetch includes a gap of unrequested entries if that is cheaper than another request.
	replayGap           = 128
	replayGapBytes      = 32 << 10
	replayWithGapsBytes = 256 << 10
)

func (r *replay) next() {
	c := r.c
	for len(r.positions) > 0 {
		s := c.state.snapshot()
		n := r.wanted(s)
		if n == 0 {
			r.positions = r.positions[1:]
			continue
		}
		was := len(r.out)
		r.out = c.log.LookupAt(r.out, r.positions[:n])
		got := len(r.out) - was
		r.positions = r.positions[got:]
		if got < n {
			r.fetch(s, r.run(s))
			return
		}
	}
	r.finish(nil)
}

// wanted counts the leading positions that exist and are not deleted.
func (r *replay) wanted(s sharedlog.Snapshot) int {
	n := 0
	for n < len(r.positions) && s.Exists(r.positions[n]) && !r.c.IsDeleted(r.positions[n]) {
		n++
	}
	return n
}

// run returns the leading positions that are consecutive and wanted. The first must be wanted.
func (r *replay) run(s sharedlog.Snapshot) entrycache.Span {
	first := r.positions[0]
	n := 1
	for n < len(r.positions) && r.positions[n] == (ledger.Position{Ledger: first.Ledger, Entry: first.Entry + ledger.EntryID(n)}) &&
		s.Exists(r.positions[n]) && !r.c.IsDeleted(r.positions[n]) {
		n++
	}
	return entrycache.Span{Ledger: first.Ledger, First: first.Entry, Max: ledger.Limits{Entries: n, Bytes: replayBytes}}
}

func (r *replay) fetch(s sharedlog.Snapshot, run entrycache.Span) {
	want := r.extendOverGaps(s, run)
	r.c.log.Fetch(s, want, func(entries []ledger.Entry, err error) {
		r.c.executor.PostFunc(func() { r.fetched(entries, err) })
	})
}

// extendOverGaps extends a run to later positions while the gaps between them are small.
func (r *replay) extendOverGaps(s sharedlog.Snapshot, run entrycache.Span) entrycache.Span {
	end := run.First + ledger.EntryID(run.Max.Entries)
	gap := ledger.EntryID(min(replayGap, replayGapBytes/max(1, r.entrySize)))
	for _, p := range r.positions[run.Max.Entries:] {
		if p.Ledger != run.Ledger || p.Entry < end || p.Entry-end > gap || !s.Exists(p) {
			break
		}
		if !r.c.IsDeleted(p) {
			end = p.Entry + 1
		}
	}
	if n := int(end - run.First); n > run.Max.Entries {
		run.Max = ledger.Limits{Entries: n, Bytes: replayWithGapsBytes}
	}
	return run
}

// fetched picks the requested entries out of a response, which starts with one of them.
func (r *replay) fetched(entries []ledger.Entry, err error) {
	if err != nil {
		ledger.ReleaseEntries(entries)
		r.finish(err)
		return
	}
	if r.hasGaps(entries) {
		r.c.log.Cache(entries, 0)
	}
	size := 0
	for _, e := range entries {
		size += len(e.Payload.Data)
		r.take(e)
	}
	r.entrySize = size / len(entries)
	r.next()
}

// hasGaps reports that there are entries that were not asked for.
func (r *replay) hasGaps(entries []ledger.Entry) bool {
	return len(entries) > len(r.positions) || r.positions[len(entries)-1] != entries[len(entries)-1].Position
}

// take adds an entry to the result if it was requested and is not deleted, and otherwise releases it.
func (r *replay) take(e ledger.Entry) {
	asked := len(r.positions) > 0 && r.positions[0] == e.Position
	if asked {
		r.positions = r.positions[1:]
	}
	if !asked || r.c.IsDeleted(e.Position) {
		e.Payload.Release()
		return
	}
	r.out = append(r.out, e)
}

func (r *replay) finish(err error) {
	if r.c.closed {
		ledger.ReleaseEntries(r.out)
		return
	}
	if len(r.out) > 0 {
		err = nil
	}
	r.c.log.CountRead(r.out, err)
	r.done(r.out, err)
	if cap(r.out) <= maxReplayKept {
		clear(r.out)
		r.done = nil
		r.c.replay = r
	}
}
