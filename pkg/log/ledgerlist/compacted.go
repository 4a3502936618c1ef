package ledgerlist

import (
	"geminga/pkg/storage/ledger"
)

// Compacted is the ledger that holds what compaction has kept of the log up to Horizon. Trimming does not touch it, and
// keeps the log after Horizon for the next compaction. It is immutable.
type Compacted struct {
	ID        ledger.ID       `json:"id"`
	Group     ledger.GroupID  `json:"group"`
	Entries   int64           `json:"entries"`
	Bytes     int64           `json:"bytes"`
	Horizon   ledger.Position `json:"horizon"`
	First     ledger.Position `json:"first,omitzero"` // of the first entry that was kept; zero if an earlier build has left it out
	Last      ledger.Position `json:"last"`           // of the last entry that was kept; ledger.Earliest: none
	LastIndex int32           `json:"lastIndex"`      // of the last message that was kept of it; -1: no batch
	// StartOffset is the first offset of all that was compacted, if any of that had offsets.
	StartOffset int64 `json:"startOffset,omitempty"`
	HasOffsets  bool  `json:"hasOffsets,omitempty"`
	// Times are marks with the latest time of the entries up to each. Builds that do not know them drop them, which only costs reads.
	Times []byte `json:"times,omitempty"`
	// Copy is set, and Group is NoGroup, if the ledger has come from a backup.
	Copy Copy `json:"copy,omitzero"`
}

// Ref names the ledger for the bookies.
func (c *Compacted) Ref() ledger.Ref { return ledger.Ref{ID: c.ID, Group: c.Group} }

// DropCompacted moves the compacted ledger to Deleting, and that of a compaction under way.
func (i *Info) DropCompacted() {
	i.DropCompacting()
	if c := i.Compacted; c != nil && c.Group != NoGroup {
		i.Deleting = append(i.Deleting, DeletingLedger{ID: c.ID, Group: c.Group})
	}
	i.Compacted = nil
}

// DropCompacting moves the ledger of a compaction that has not ended to Deleting.
func (i *Info) DropCompacting() {
	if i.Compacting != (DeletingLedger{}) {
		i.Deleting, i.Compacting = append(i.Deleting, i.Compacting), DeletingLedger{}
	}
}

// Ledger returns it as an item of a list.
func (c *Compacted) Ledger() Ledger {
	return Ledger{ID: c.ID, Group: c.Group, Entries: c.Entries, Bytes: c.Bytes, Closed: true, Copy: c.Copy}
}
