package cursor

import (
	"slices"
	"sync/atomic"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// maxCapturedBytes is what fits into a key, where a state is in base64.
const maxCapturedBytes = (metadata.MaxValueSize - 128<<10) / 4 * 3

// LedgerOf returns the ledger that holds the state of a stored cursor, or false if its key does.
func LedgerOf(record metadata.Item) (ledger.Ref, bool) {
	info, err := decodeInfo(record.Value)
	return info.ref(), err == nil && info.Ledger != 0
}

// Capture describes a stored cursor for a backup.
type Capture struct {
	Record metadata.Item
	// Last is the last entry of the cursor's ledger that counts, and Read returns some entries of that ledger from first to Last.
	Last ledger.EntryID
	Read func(first ledger.EntryID) ([]ledger.Entry, error)

	Ledgers  []ledgerlist.Ledger // of the topic in the backup
	Outcomes ledgerlist.Outcomes
}

// Value returns a value for the cursor's key that needs no ledger and belongs to no owner. complete is false if some
// acknowledgements had no room in it. It blocks.
func (c *Capture) Value() (value []byte, complete bool, _ error) {
	info, err := decodeInfo(c.Record.Value)
	if err != nil {
		return nil, false, err
	}
	state, log := recovery{ledger: info.Ledger}, snapshotOf(c.Ledgers)
	if info.Ledger == 0 {
		err = state.apply(info.State, 0, log)
	} else {
		err = c.applyChain(&state, log)
	}
	if err != nil {
		return nil, false, err
	}
	state.normalize()
	limits := recordLimits{ranges: UnackedRangesLimit, batches: UnackedRangesLimit, bytes: maxCapturedBytes}
	record, _, over := appendRecord(nil, recordLink{}, state.content(), limits)
	captured := storedInfo{State: record, CreatedAt: info.CreatedAt, Properties: info.Properties, LogOnly: info.LogOnly}
	if len(state.notes) > 0 {
		captured.Restored = &ledgerlist.Outcomes{Committed: c.Outcomes.Committed}
		if earlier := info.Restored; earlier != nil {
			captured.Restored.Committed = slices.Concat(earlier.Committed, c.Outcomes.Committed)
		}
	}
	value, err = captured.encode()
	return value, over == overflow{}, err
}

func snapshotOf(ledgers []ledgerlist.Ledger) sharedlog.Snapshot {
	closed := make([]sharedlog.Segment, len(ledgers))
	for i := range ledgers {
		closed[i] = sharedlog.SegmentOf(&ledgers[i])
	}
	var end atomic.Int64
	end.Store(int64(ledger.NoEntry))
	return sharedlog.NewView(closed, ledger.Ref{ID: ledger.Latest.Ledger}, &end).Snapshot()
}

func (c *Capture) applyChain(state *recovery, log sharedlog.Snapshot) error {
	entries, err := c.Read(c.Last)
	if err != nil {
		return err
	}
	distance, err := recordDistance(entries[0].Payload.Data)
	ledger.ReleaseEntries(entries)
	for next := c.Last - ledger.EntryID(distance); err == nil && next <= c.Last; next += ledger.EntryID(len(entries)) {
		entries, err = c.Read(next)
		for i := 0; err == nil && i < len(entries); i++ {
			err = state.apply(entries[i].Payload.Data, entries[i].Position.Entry, log)
		}
		ledger.ReleaseEntries(entries)
	}
	return err
}

// Restored returns how the transactions in the cursor's notes end, if those have come from a backup, and otherwise nil.
func (c *Cursor) Restored() *ledgerlist.Outcomes { return c.restored }

// ForgetRestored is called once the ends of those transactions have been given to the cursor. It takes effect when they
// are stored, since a write that is under way has only some of them.
func (c *Cursor) ForgetRestored() {
	c.persist(true, func(err error) {
		if err == nil {
			c.restored, c.store.propertiesChanged = nil, true
		}
	})
}

// ReadsFromStore reports that the next entry to read is only in an object store.
func (c *Cursor) ReadsFromStore() bool { return c.log.Snapshot().StoreOnly(c.state.read) }
