package ledgerlist

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/log/logerror"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/storage/ledger"
)

// Info is the value of a topic's metadata key: the list of its ledgers, in order. The broker that puts it with a newer epoch owns
// the topic.
//
//	[ closed 50000 ] [ closed 17 ] [ open ]              usual
//	[ closed 50000 ] [ open ] [ open ]                   the successor is ready: it is empty until the one before is full
//
// A ledger that is open in the list may be closed or fenced in its group; the group then knows the last entry. A ledger
// that is closed in the list has exactly Entries entries, even if its group holds more.
type Info struct {
	Epoch      ledger.Epoch      `json:"epoch"`
	Ledgers    []Ledger          `json:"ledgers"`
	Properties map[string]string `json:"properties,omitempty"`
	// CreatedAt is in Unix milliseconds; 0 in the list of a topic that a build without schemas created.
	CreatedAt int64 `json:"createdAt,omitempty"`
	// Terminated says that the topic takes no more messages.
	Terminated bool `json:"terminated,omitempty"`
	// Compacted is the result of the last compaction, and Compacting the ledger of one that has not ended.
	Compacted  *Compacted     `json:"compacted,omitempty"`
	Compacting DeletingLedger `json:"compacting,omitzero"`
	// Deleting are ledgers that were in the list and that the bookies may still have.
	Deleting []DeletingLedger `json:"deleting,omitempty"`
	// Summary is what the last owner has left with its clean close; the next owner removes it. See ManagedLedger.SetSummary.
	Summary json.RawMessage `json:"summary,omitempty"`
	// Times is the time index. Builds that do not know it drop it, which only makes the next search by time slower.
	Times []byte `json:"times,omitempty"`
	// Arrivals are the marks of the arrivalIndex. Builds that do not know them drop them, which makes entries seem younger.
	Arrivals []byte `json:"arrivals,omitempty"`
	// Sizes are the marks of the sizeIndex. Builds that do not know them drop them, which only costs reads.
	Sizes []byte `json:"sizes,omitempty"`
	// NextIndex is the index of the next message, for a log whose entries are all trimmed.
	NextIndex uint64 `json:"nextIndex,omitempty"`
	// Offsets are dropped by builds that do not know them. That does no harm until Kafka's clients have seen them, and then Format
	// is set.
	Offsets Offsets `json:"offsets,omitzero"`
	// Transactions is nil unless a transaction has used the log. Format is then formatTransactions or a later one.
	Transactions *Transactions `json:"transactions,omitempty"`
	// Replication is what Keeper.Replication gave. Builds that do not know it drop it, and may then store an entry of another
	// cluster twice.
	Replication json.RawMessage `json:"replication,omitempty"`
	// Pages has the id of the last ledger of each page. Ledgers lacks those in pages until AddPages has been called.
	Pages []ledger.ID `json:"pages,omitempty"`
	// Restored is nil unless the list has come from a backup.
	Restored *Restored `json:"restored,omitempty"`
	// Gaps are the offsets that restores have left out. ResumeAt is where the gap of the last restore ends, until an owner has read
	// where it begins and has added it.
	Gaps     kafkaoffset.Gaps `json:"gaps,omitempty"`
	ResumeAt int64            `json:"resumeAt,omitempty"`
	// ChosenGap takes the place of ResumeAt while that is set. Builds that do not know it drop it, and leave the larger gap.
	ChosenGap *kafkaoffset.GapChoice `json:"chosenGap,omitempty"`
	// Format is empty for a list that every build may use. Builds without this field match its name to Epoch, as JSON names are
	// compared without case, and so refuse the list: a text is no number.
	Format string `json:"EPOCH,omitempty"`
}

// DeletingLedger is a ledger that nobody needs any more.
type DeletingLedger struct {
	ID    ledger.ID      `json:"id"`
	Group ledger.GroupID `json:"group"`
}

// Ref names the ledger for the bookies.
func (d DeletingLedger) Ref() ledger.Ref { return ledger.Ref{ID: d.ID, Group: d.Group} }

// Ledger is one ledger of the list. Entries, Bytes and ClosedAt, in Unix milliseconds, are valid once it is closed;
// Bytes is 0 if unknown.
type Ledger struct {
	ID      ledger.ID      `json:"id"`
	Group   ledger.GroupID `json:"group"`
	Entries int64          `json:"entries"`
	Bytes   int64          `json:"bytes"`
	Closed  bool           `json:"closed"`

	ClosedAt int64 `json:"closedAt,omitempty"`
	Copy     Copy  `json:"copy,omitzero"`
}

// Ref names the ledger for the bookies.
func (l *Ledger) Ref() ledger.Ref { return ledger.Ref{ID: l.ID, Group: l.Group} }

// CompareID is for a binary search of the list.
func CompareID(l Ledger, id ledger.ID) int { return cmp.Compare(l.ID, id) }

// Decode reads the value of a topic's key.
func Decode(b []byte) (Info, error) {
	var info Info
	if err := json.Unmarshal(b, &info); err != nil {
		return Info{}, fmt.Errorf("%w: ledger list: %w", logerror.ErrCorrupt, err)
	}
	known := []string{"", FormatOffsets, FormatTransactions, FormatNumbered, FormatStores, FormatImports, FormatShares, FormatGaps}
	if !slices.Contains(known, info.Format) {
		return Info{}, fmt.Errorf("%w: ledger list: format %q is of a later build", logerror.ErrCorrupt, info.Format)
	}
	for i, l := range info.Ledgers {
		if i > 0 && (l.ID <= info.Ledgers[i-1].ID || l.Closed && !info.Ledgers[i-1].Closed) || l.Entries < 0 {
			return Info{}, fmt.Errorf("%w: ledger list: ledger %d out of place", logerror.ErrCorrupt, l.ID)
		}
	}
	return info, nil
}

// Encode is the reverse of DecodeInfo.
func (i *Info) Encode() ([]byte, error) { return json.Marshal(i) }

// Clone returns a copy whose lists of ledgers may be changed.
func (i *Info) Clone() Info {
	c := *i
	c.Ledgers = slices.Clone(i.Ledgers)
	c.Deleting = slices.Clone(i.Deleting)
	return c
}

// CloseAt closes a ledger after its last entry; an empty one is moved to Deleting instead.
func (i *Info) CloseAt(id ledger.ID, last ledger.EntryID, bytes int64) (empty bool) {
	at := slices.IndexFunc(i.Ledgers, func(l Ledger) bool { return l.ID == id })
	if at < 0 {
		return false
	}
	if last == ledger.NoEntry {
		i.Remove(func(l Ledger) bool { return l.ID == id })
		return true
	}
	l := &i.Ledgers[at]
	l.Entries, l.Bytes, l.Closed, l.ClosedAt = int64(last)+1, bytes, true, time.Now().UnixMilli()
	return false
}

// DateClosed gives the closed ledgers that have no ClosedAt the present time, so that they begin to age.
func (i *Info) DateClosed() {
	for at, l := range i.Ledgers {
		if l.Closed && l.ClosedAt == 0 {
			i.Ledgers[at].ClosedAt = time.Now().UnixMilli()
		}
	}
}

// DropOpen removes all open ledgers but keep: they were prepared and are empty.
func (i *Info) DropOpen(keep ledger.ID) {
	i.Remove(func(l Ledger) bool { return !l.Closed && l.ID != keep })
}

// Trim removes closed ledgers. The ids ascend.
func (i *Info) Trim(ids []ledger.ID) {
	i.Remove(func(l Ledger) bool {
		_, named := slices.BinarySearch(ids, l.ID)
		return l.Closed && named
	})
	if i.Offsets.Numbered && i.Ledgers[0].ID >= i.Offsets.FirstLedger {
		i.Offsets.Earlier = nil
	}
}

// Remove takes ledgers out of the list, and moves those that the bookies have to Deleting.
func (i *Info) Remove(is func(Ledger) bool) {
	i.Ledgers = slices.DeleteFunc(i.Ledgers, func(l Ledger) bool {
		if !is(l) {
			return false
		}
		if l.OnBookies() {
			i.Deleting = append(i.Deleting, DeletingLedger{ID: l.ID, Group: l.Group})
		}
		return true
	})
}

// LastID returns the last ledger's id, 0 for an empty list.
func (i *Info) LastID() ledger.ID {
	if len(i.Ledgers) == 0 {
		return 0
	}
	return i.Ledgers[len(i.Ledgers)-1].ID
}

// AddOpen appends an open ledger unless it is there.
func (i *Info) AddOpen(ref ledger.Ref) {
	for _, l := range i.Ledgers {
		if l.ID == ref.ID {
			return
		}
	}
	i.Ledgers = append(i.Ledgers, Ledger{ID: ref.ID, Group: ref.Group})
}
