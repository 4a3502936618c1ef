package ledgerlist

import (
	"slices"

	"geminga/pkg/storage/ledger"
)

// FormatStores is Info.Format once a ledger of the topic has been in an object store. Builds without it would look for that
// ledger on the bookies, and cannot read pages.
const FormatStores = "5"

// NoGroup is the group of a ledger that the bookies do not have.
const NoGroup = ledger.MetadataGroup

// Copy says where the entries of a ledger are in an object store. It is recorded only when they are all there and verified.
type Copy struct {
	Store   string `json:"store"`   // its name in the settings
	Cluster string `json:"cluster"` // the UUID of the cluster in whose folder the objects are
	Series  string `json:"series"`  // tells these objects from those of other uploads of the ledger
	At      int64  `json:"at"`      // when it was complete, in Unix milliseconds
	// Sum is a checksum of all entries, by which another copy can be proven to be the same. It is 0 if an older build has made or
	// stored the Copy.
	Sum uint32 `json:"sum,omitempty"`
	// FirstOffset is that of the first entry if HasOffset, so that the start of a log is known while the store is down.
	FirstOffset int64 `json:"firstOffset,omitempty"`
	HasOffset   bool  `json:"hasOffset,omitempty"`
	// Last is for the same purpose.
	Last LastMessage `json:"last,omitzero"`
	// The next two are for backups. Uploads counts how often the series was extended. Of is set unless the backup has read the
	// ledger from the bookies, and names the series that the ledger had in its list.
	Uploads int    `json:"uploads,omitempty"`
	Of      string `json:"of,omitempty"`
}

// LastMessage describes the last entry of an upload. One that is a marker, or belongs to a transaction, is not noted.
type LastMessage struct {
	Entries    int64 `json:"entries"` // of the ledger, up to and with that one
	BatchIndex int32 `json:"batchIndex"`
}

// Copied reports that a store has the ledger.
func (l *Ledger) Copied() bool { return l.Copy.Series != "" }

// OnBookies reports that the bookies have the ledger.
func (l *Ledger) OnBookies() bool { return l.Group != NoGroup }

// Find returns the ledger with an id, or nil.
func (i *Info) Find(id ledger.ID) *Ledger {
	if at, found := slices.BinarySearchFunc(i.Ledgers, id, CompareID); found {
		return &i.Ledgers[at]
	}
	return nil
}

// UseStores makes the builds that know no object stores refuse the list.
func (i *Info) UseStores() {
	i.Offsets.InUse = i.OffsetsInUse()
	i.Format = max(i.Format, FormatStores)
}

// Restored marks a list that has come from a backup.
type Restored struct {
	Backup string `json:"backup,omitempty"` // its id
	At     int64  `json:"at,omitempty"`     // of the restore, in Unix milliseconds
	// Through is the highest id among the restored ledgers. Another topic of this cluster may have ledgers with the same ids.
	Through  ledger.ID `json:"through"`
	Outcomes Outcomes  `json:"outcomes,omitzero"`
	// Renamed says that the topic had another name in the backup.
	Renamed bool `json:"renamed,omitempty"`
	// OffsetGap is the size of the gap that the restore has asked for, if it has.
	OffsetGap *int64 `json:"offsetGap,omitempty"`
	// Opened says that an owner has read the last restored entries, and has stored what it has learned from them.
	Opened bool `json:"opened,omitempty"`
}

// Outcomes decide the transactions that a backup has caught before their end had reached the topic. Those that are not named here
// are aborted.
type Outcomes struct {
	Committed [][2]uint64 `json:"committed,omitempty"`
}

// Commits reports whether the transaction with these halves of an id is committed.
func (o *Outcomes) Commits(most, least uint64) bool {
	return slices.Contains(o.Committed, [2]uint64{most, least})
}

// RestoredThrough returns Restored.Through, or 0.
func (i *Info) RestoredThrough() ledger.ID {
	if i.Restored == nil {
		return 0
	}
	return i.Restored.Through
}

// Postpone makes all entries seem to have been stored so many milliseconds later.
func (i *Info) Postpone(millis int64) {
	for at := range i.Ledgers {
		i.Ledgers[at].ClosedAt += millis
	}
	for _, encoded := range []*[]byte{&i.Arrivals, &i.Offsets.Compactions} {
		marks := DecodeMarks(*encoded)
		for at := range marks {
			marks[at].Value += millis
		}
		*encoded = marks.Encode()
	}
}
