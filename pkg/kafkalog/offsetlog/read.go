package offsetlog

import (
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// Position is an offset to read from. One that Fetched.After has returned also knows where its entry is, which saves a search.
type Position struct {
	Offset int64

	hint hint
}

// hint says where the first entry is that has a message at or after an offset.
type hint struct {
	log       *Log
	offset    int64
	at        ledger.Position // in the log, unless…
	compacted ledger.ID       // …it is in this compacted ledger,
	index     int64           // at this index
}

// Fetched is the result of a Read. The entries belong to the receiver.
type Fetched struct {
	Entries            []ledger.Entry
	Start, Stable, End int64

	limit int64 // Stable or End
	from  hint  // of Entries[0]
	gap   bool  // the only entry is no stored one

	view  *managedledger.View // nil: the entries are not stored as they are here
	index int64               // of Entries[0] in the view
}

// Location returns where the entries are stored. It reports false for those that the read has made or changed: a gap, a message
// joined from chunks, or entries from before the topic had offsets.
func (f *Fetched) Location() (sharedlog.Location, bool) {
	if f.view == nil || f.gap {
		return sharedlog.Location{}, false
	}
	return f.view.Locate(f.index)
}

// IsGap reports that the only entry is no stored one: compaction or a restore has left nothing from the offset to the end.
func (f *Fetched) IsGap() bool { return f.gap }

// After returns the position after the first n entries. They must not have been released yet.
func (f *Fetched) After(n int) Position {
	h := f.from
	if n > 0 {
		last := &f.Entries[n-1]
		_, h.offset, _ = kafkabatch.Offsets(last.Payload.Data)
		h.index += int64(n)
		if !f.gap {
			h.at = following(last.Position)
		} else {
			h.log = nil
		}
	}
	return Position{Offset: h.offset, hint: h}
}

func following(p ledger.Position) ledger.Position {
	return ledger.Position{Ledger: p.Ledger, Entry: p.Entry + 1}
}

// Release releases the payloads of all entries.
func (f *Fetched) Release() { ledger.ReleaseEntries(f.Entries) }

// Start gives done the first offset of the log.
func (l *Log) Start(done func(start int64, err error)) {
	r := &request{log: l, onlyStart: true, run: func(r *request) { done(r.start, nil) }, failed: func(err error) { done(0, err) }}
	r.begin()
}

// StartUnnoticed is Start for the topic itself. It does not count as a use of the log.
func (l *Log) StartUnnoticed(done func(start int64, err error)) {
	r := &request{log: l, onlyStart: true, unnoticed: true, run: func(r *request) { done(r.start, nil) }}
	r.failed = func(err error) { done(0, err) }
	r.begin()
}

// Read gives done the entries from a position on, up to about maxBytes and at least one. At the end of the log it gives none; it
// never waits. The first entry may begin before the offset, or after it if compaction has removed that.
//
// With committed, the log ends at the last stable offset. Aborted entries are not left out. In place of the last chunk of a
// message comes an entry with the whole message, unless a chunk is missing.
func (l *Log) Read(from Position, maxBytes int, committed bool, done func(Fetched, error)) {
	l.begin(func(r *request) {
		f := Fetched{
			Start: r.start, Stable: r.tail.Stable, End: r.tail.End, limit: r.tail.Limit(committed), from: hint{offset: from.Offset},
		}
		switch {
		case from.Offset < f.Start || from.Offset > f.End:
			done(f, ErrOutOfRange)
		case from.Offset == f.End:
			f.from.log, f.from.at = l, following(r.tail.Last)
			done(f, nil)
		case from.Offset >= f.limit:
			done(f, nil)
		default:
			r.find(from, func(i int64) { r.fetch(f, i, maxBytes, done) })
		}
	}, func(err error) { done(Fetched{from: hint{offset: from.Offset}}, err) })
}

// find gives then the first entry that has a message at or after a position, or the view's length.
func (r *request) find(p Position, then func(i int64)) {
	c, h := r.view.Compacted, &p.hint
	if h.log == r.log && h.offset == p.Offset {
		if h.compacted == 0 {
			if i, ok := r.view.Find(h.at); ok {
				then(max(i, r.first))
				return
			}
		} else if c != nil && c.ID == h.compacted && !r.view.InLog(h.index-1) {
			then(h.index)
			return
		}
	}
	oldest := r.log.oldest.Load()
	if c == nil && oldest != nil && oldest.offset == p.Offset && oldest.at == r.view.Position(r.first) {
		then(r.first)
		return
	}
	r.search(p, then)
}

// search is find without a hint.
func (r *request) search(p Position, then func(i int64)) {
	p.Offset = r.log.gaps.Highest(p.Offset)
	// Each entry has an offset at least, so a reader near the end finds its place among the newest entries, which are cached.
	end, _ := r.view.Find(following(r.tail.Last))
	low, precedes := end-r.log.gaps.Count(p.Offset, r.tail.End), func(info kafkabatch.Info) bool { return info.Next <= p.Offset }
	local := r.view.AfterStore()
	if local <= max(low, r.first) || local >= r.view.Len() {
		r.bisect(low, precedes, then)
		return
	}
	r.probe(local, func(info kafkabatch.Info) { // one whose records the bookies have must not wait for an object store
		if info.Next > 0 && info.First <= p.Offset {
			low = local
		}
		r.bisect(low, precedes, then)
	})
}

// fetch completes f with the entries from number i on.
func (r *request) fetch(f Fetched, i int64, maxBytes int, done func(Fetched, error)) {
	finish := func(entries []ledger.Entry) {
		n := len(entries)
		for ; n > 0; n-- { // those that were confirmed after the end was read would lie beyond it
			if first, _, _ := kafkabatch.Offsets(entries[n-1].Payload.Data); first < f.limit {
				break
			}
		}
		ledger.ReleaseEntries(entries[n:])
		f.Entries = entries[:n]
		if n == 0 { // compaction has removed the rest, and the consumer has to get to the end
			f.Entries, f.gap = []ledger.Entry{{Payload: ledger.Payload{Data: kafkabatch.GapEntry(f.limit)}}}, true
		}
		done(f, nil)
	}
	if i == r.view.Len() {
		finish(nil)
		return
	}
	f.from.log = r.log
	if r.view.InLog(i) {
		f.from.at = r.view.Position(i)
	} else {
		f.from.compacted, f.from.index = r.view.Compacted.ID, i
	}
	limits := ledger.Limits{Entries: maxEntries, Bytes: max(1, maxBytes)}
	join := func(entries []ledger.Entry) {
		if !kafkabatch.IsLastChunk(entries[0].Payload.Data) {
			f.view, f.index = &r.view, i
		}
		r.joinChunks(i, entries, finish)
	}
	if entries := r.view.Cached(i, limits); len(entries) > 0 {
		join(entries)
		return
	}
	r.readStored(i, limits, func(entries []ledger.Entry) {
		r.cacheForOthers(i, entries)
		join(entries)
	})
}

// nearReads is how many reads of the same size a reader may be behind to count as near.
const nearReads = 4

// cacheForOthers keeps entries from the bookies for the readers that will soon ask for them.
func (r *request) cacheForOthers(i int64, entries []ledger.Entry) {
	between := r.log.readers.Load()
	if between == nil {
		return
	}
	first, _, _ := kafkabatch.Offsets(entries[0].Payload.Data)
	_, next, _ := kafkabatch.Offsets(entries[len(entries)-1].Payload.Data)
	if others := (*between)(first-nearReads*(next-first), next) - 1; others > 0 {
		r.view.Cache(i, entries, others)
	}
}
