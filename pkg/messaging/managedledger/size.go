package managedledger

import (
	"slices"

	"geminga/pkg/storage/ledger"
)

// Stats estimate the size of a part of a ledger from its mean entry size, as in Pulsar. Nothing may be deleted or refused by such
// an estimate: sizeindex.go has exact sizes.

// bytes returns the size of segment i.
func (s snapshot) bytes(i int) int64 {
	if i == len(s.segments)-1 {
		return s.openBytes.Load()
	}
	return s.segments[i+1].offset - s.segments[i].offset
}

// exactBytes returns the size of segment i, or unknownSize. It is for the topic's executor, on which the last one does not grow.
func (s snapshot) exactBytes(i int) int64 {
	if i < len(s.segments)-1 && s.segments[i].bytes == 0 {
		return unknownSize
	}
	return s.bytes(i)
}

// bytesFrom returns the size of the segments from i on.
func (s snapshot) bytesFrom(i int) int64 {
	return s.open().offset + s.openBytes.Load() - s.segments[i].offset
}

// endMark returns the size mark of the current ledger's last entry.
func (s snapshot) endMark() mark { return mark{s.lastOf(len(s.segments) - 1), s.openBytes.Load()} }

// bytesSince returns what this owner has added since an endMark, as far as it is not trimmed.
func (s snapshot) bytesSince(end mark) int64 {
	i := s.find(end.at.Ledger)
	if s.segments[i].ref.ID != end.at.Ledger {
		return s.bytesFrom(i)
	}
	return s.bytesFrom(i) - end.value
}

func (s snapshot) bytesAfter(p ledger.Position) int64 {
	if !p.Less(s.last()) {
		return 0
	}
	p = s.next(p)
	i := s.find(p.Ledger)
	passed := int64(float64(s.bytes(i)) * float64(p.Entry) / float64(max(1, s.size(i))))
	return s.bytesFrom(i) - passed
}

// BytesAfter estimates the size of the entries after p. Any goroutine.
func (m *ManagedLedger) BytesAfter(p ledger.Position) int64 { return m.shared.snapshot().bytesAfter(p) }

// EstimateSizes samples the ledgers whose size is unknown because their owner crashed, for stats.
func (m *ManagedLedger) EstimateSizes() {
	m.assertCurrent()
	m.sizes.estimateNext()
}

// sizeEstimator samples one ledger at a time, and publishes the estimate in a new view. It runs on the topic's executor.
type sizeEstimator struct {
	env      *Env
	state    *state
	shared   *sharedLog
	sampling bool
}

func (e *sizeEstimator) estimateNext() {
	s := e.shared.snapshot()
	closed := s.segments[:len(s.segments)-1]
	i := slices.IndexFunc(closed, func(seg segment) bool { return seg.bytes+seg.estimate == 0 })
	if i >= 0 && !e.sampling && e.state.live() {
		e.sampling = true
		e.sample(closed[i], 0, 0)
	}
}

// sample reads the first entries of each quarter of a ledger, starting at from; bytes is the estimate for those before it.
func (e *sizeEstimator) sample(seg segment, from, bytes int64) {
	if from == seg.entries {
		e.shared.changeClosed(seg.ref.ID, func(seg *segment) {
			if seg.bytes == 0 { // else it was measured meanwhile
				seg.estimate = max(1, bytes)
			}
		})
		e.sampling = false
		e.estimateNext()
		return
	}
	const sampled = 16
	quarter := min((seg.entries+3)/4, seg.entries-from)
	n := min(max(quarter, sampled), seg.entries-from) // one read may cover several quarters of a short ledger
	e.env.Bookies.Read(seg.ref, ledger.EntryID(from), ledger.EntryID(from+n-1), ledger.Limits{Entries: sampled, Bytes: 16 << 10}, func(entries []ledger.Entry, err error) {
		size := payloadBytes(entries)
		ledger.ReleaseEntries(entries)
		e.env.Executor.PostFunc(func() {
			if e.sampling = err == nil && len(entries) > 0 && e.state.live(); e.sampling {
				n := max(quarter, int64(len(entries)))
				e.sample(seg, from+n, bytes+size*n/int64(len(entries)))
			}
		})
	})
}
