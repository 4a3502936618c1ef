package cursor

import (
	"fmt"
	"math"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// readLast reads the last record, which tells where its chain begins.
func (o *opening) readLast(last ledger.EntryID) {
	ref := o.store.info.ref()
	if last == ledger.NoEntry {
		o.finish(fmt.Errorf("%w: cursor %s is empty", logerror.ErrCorrupt, ref))
		return
	}
	o.read(last, last, func(entries []ledger.Entry) {
		n, err := recordDistance(entries[0].Payload.Data)
		if err == nil && n > uint64(last) {
			err = fmt.Errorf("%w: record %d of cursor ledger %s is %d records from a whole one", logerror.ErrCorrupt, last, ref, n)
		}
		if err != nil {
			o.finish(err)
			return
		}
		o.state = recovery{ledger: ref.ID}
		if n == 0 {
			o.applyChain(entries, last)
			return
		}
		o.readChain(last-ledger.EntryID(n), last)
	})
}

// chainPage is how much of a chain is read at a time.
const chainPage = 8 << 20

// readChain reads the records from next to last and rebuilds the state.
func (o *opening) readChain(next, last ledger.EntryID) {
	o.read(next, last, func(entries []ledger.Entry) { o.applyChain(entries, last) })
}

func (o *opening) applyChain(entries []ledger.Entry, last ledger.EntryID) {
	s := o.c.log.Snapshot()
	for _, e := range entries {
		if err := o.state.apply(e.Payload.Data, e.Position.Entry, s); err != nil {
			o.finish(err)
			return
		}
	}
	if next := entries[len(entries)-1].Position.Entry + 1; next <= last {
		o.readChain(next, last)
		return
	}
	o.recovered()
}

// read reads some records from first on; they are valid only during done.
func (o *opening) read(first, last ledger.EntryID, done func([]ledger.Entry)) {
	ref := o.store.info.ref()
	want := entrycache.Span{Ledger: ref.ID, First: first, Max: ledger.Limits{Entries: int(last-first) + 1, Bytes: chainPage}}
	if first == last {
		want.Max.Bytes = math.MaxInt32
	}
	o.c.log.Bookies.Read(ref, first, last, want.Max, func(entries []ledger.Entry, err error) {
		o.c.executor.PostFunc(func() {
			err = want.Verify(entries, err)
			if o.done != nil && !o.retry(err) {
				done(entries)
			}
			o.store.activity.ReadBytes += sharedlog.PayloadBytes(entries)
			ledger.ReleaseEntries(entries)
		})
	})
}

// recovered stores the epoch. The same put takes a small state out of the fenced ledger, so that no later owner reads it again.
func (o *opening) recovered() {
	o.c.state.restore(o.state.ackState)
	o.state = recovery{}
	if info := &o.store.info; info.Ledger != 0 {
		if state := o.store.quietState(); state != nil {
			info.State, info.Left, info.Ledger, info.Group = state, info.named(), 0, 0
		}
	}
	o.putEpoch()
}
