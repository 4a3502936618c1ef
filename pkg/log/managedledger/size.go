package managedledger

import (
	"slices"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// Stats estimate the size of a part of a ledger from its mean entry size, as in Pulsar. Nothing may be deleted or refused by such
// an estimate: sizeindex.go has exact sizes.

// BytesAfter estimates the size of the entries after p. Any goroutine.
func (m *ManagedLedger) BytesAfter(p ledger.Position) int64 { return m.shared.Snapshot().BytesAfter(p) }

// EstimateSizes samples the ledgers whose size is unknown, for stats: their owner crashed, and a bookie of an older build fenced them.
func (m *ManagedLedger) EstimateSizes() {
	m.assertCurrent()
	m.sizes.estimateNext()
}

// AwaitEstimates is EstimateSizes, and calls done on the executor when the sampling has ended. A ledger that could not be read stays
// without an estimate, which is no error.
func (m *ManagedLedger) AwaitEstimates(done func(error)) {
	m.sizes.waiting = append(m.sizes.waiting, done)
	m.EstimateSizes()
}

// sizeEstimator samples one ledger at a time, and publishes the estimate in a new view. It runs on the topic's executor.
type sizeEstimator struct {
	env      *Env
	state    *state
	shared   *sharedlog.Log
	sampling bool
	waiting  []func(error)
}

func (e *sizeEstimator) estimateNext() {
	s := e.shared.Snapshot()
	closed := s.Segments[:len(s.Segments)-1]
	i := slices.IndexFunc(closed, func(seg sharedlog.Segment) bool { return seg.Bytes+seg.Estimate == 0 })
	if i >= 0 && !e.sampling && e.state.live() {
		e.sampling = true
		e.sample(closed[i], 0, 0)
	}
	e.answerIfIdle()
}

func (e *sizeEstimator) answerIfIdle() {
	if e.sampling {
		return
	}
	waiting := e.waiting
	e.waiting = nil
	for _, done := range waiting {
		done(nil)
	}
}

// sample reads the first entries of each quarter of a ledger, starting at from; bytes is the estimate for those before it.
func (e *sizeEstimator) sample(seg sharedlog.Segment, from, bytes int64) {
	if from == seg.Entries {
		e.shared.ChangeClosed(seg.Ref.ID, func(seg *sharedlog.Segment) {
			if seg.Bytes == 0 { // else it was measured meanwhile
				seg.Estimate = max(1, bytes)
			}
		})
		e.sampling = false
		e.estimateNext()
		return
	}
	const sampled = 16
	quarter := min((seg.Entries+3)/4, seg.Entries-from)
	n := min(max(quarter, sampled), seg.Entries-from) // one read may cover several quarters of a short ledger
	e.shared.Read(e.shared.Snapshot(), entrycache.Span{
		Ledger: seg.Ref.ID, First: ledger.EntryID(from), Max: ledger.Limits{Entries: int(min(sampled, n)), Bytes: 16 << 10},
	},
		func(entries []ledger.Entry, err error) {
			size := sharedlog.PayloadBytes(entries)
			ledger.ReleaseEntries(entries)
			e.env.Executor.PostFunc(func() {
				e.sampling = err == nil && len(entries) > 0 && e.state.live()
				if e.sampling {
					n := max(quarter, int64(len(entries)))
					e.sample(seg, from+n, bytes+size*n/int64(len(entries)))
				}
				e.answerIfIdle()
			})
		})
}
