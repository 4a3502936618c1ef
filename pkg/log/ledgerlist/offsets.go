package ledgerlist

import (
	"cmp"
	"encoding/json"
	"math"
	"time"

	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/storage/ledger"
)

// FormatOffsets is Info.Format once Kafka's clients have used a topic.
const FormatOffsets = "2"

// FormatNumbered is Info.Format once entries from before the log had offsets are given some. Builds without it would hide them.
const FormatNumbered = "4"

// FormatImports is Info.Format once the log is the copy of a Kafka partition. Builds without it would let producers write into
// the copy, and misread its aborted records.
const FormatImports = "6"

// FormatShares is Info.Format once a share group has used the log. Builds without it cannot read the notes of its cursor.
const FormatShares = "7"

// FormatGaps is Info.Format once a topic has been restored. Builds without it would give out offsets a second time.
const FormatGaps = "8"

// Offsets is the part of the list for a log whose messages have Kafka's offsets. The offsets themselves are in the entries.
type Offsets struct {
	FirstLedger ledger.ID `json:"firstLedger"` // the entries of earlier ledgers carry none; 0: the log has no offsets
	// Start is the offset before which records were deleted on request. The ledgers before StartLedger hold only such records.
	Start       int64      `json:"start,omitempty"`
	StartLedger ledger.ID  `json:"startLedger,omitempty"`
	Checkpoint  Checkpoint `json:"checkpoint,omitzero"`
	InUse       bool       `json:"inUse,omitempty"`    // says what formatOffsets does, in a list of a later format
	Imported    bool       `json:"imported,omitempty"` // see FormatImports
	Shared      bool       `json:"shared,omitempty"`   // see FormatShares
	// Compactions are marks: the time at which the log up to each had been compacted.
	Compactions []byte `json:"compactions,omitempty"`

	// Numbered says that the entries before FirstLedger have offsets too: those of the compacted ledger carry them, and Earlier has
	// those of the log. While Numbering, Earlier has only the first ones, and the next opening counts the rest.
	Numbered  bool   `json:"numbered,omitempty"`
	Numbering bool   `json:"numbering,omitempty"`
	Earlier   []byte `json:"earlier,omitempty"`
}

// Checkpoint is what the log's user has derived from the entries up to At. Every put of the list has the newest one. So it is
// fenced and deleted with the list, and no entry after it is ever trimmed.
type Checkpoint struct {
	At         ledger.Position `json:"at"`
	LatestTime int64           `json:"latestTime,omitempty"`
	Markers    int64           `json:"markers,omitempty"` // of transactions, in a row up to At
	Producers  []byte          `json:"producers,omitempty"`
	Chunked    json.RawMessage `json:"chunked,omitempty"` // builds that do not know it drop it
	// Times says which entries have an exact LatestTime. Builds that do not know it write other entries, and they drop it.
	Times []byte `json:"times,omitempty"`
}

// OffsetsInUse reports that Kafka's clients have used the log.
func (i *Info) OffsetsInUse() bool { return i.Format == FormatOffsets || i.Offsets.InUse }

// LeaveGap makes the next owner go on at an offset.
func (i *Info) LeaveGap(resumeAt int64) {
	i.Offsets.InUse = i.OffsetsInUse()
	i.Format, i.ResumeAt = max(i.Format, FormatGaps), max(i.ResumeAt, resumeAt)
	i.ChosenGap = nil
}

// LeaveChosenGap makes the next owner leave out so many offsets, besides those that the list still owes from an earlier restore.
// An owner of an older build goes on at resumeAt.
func (i *Info) LeaveChosenGap(resumeAt, size int64) {
	choice := kafkaoffset.GapChoice{After: i.ResumeAt}
	if i.ChosenGap != nil {
		choice = *i.ChosenGap
	}
	choice.Size += size
	i.LeaveGap(resumeAt)
	i.ChosenGap = &choice
}

// AddGap adds the gap that the list owes, after the offset at which its log ends.
func (i *Info) AddGap(end int64) {
	if i.ChosenGap != nil {
		i.SetGaps(i.Gaps.ResumeWith(end, i.ChosenGap))
	} else {
		i.SetGaps(i.Gaps.Resume(end, i.ResumeAt))
	}
}

// SetGaps replaces the gaps, also one that is owed.
func (i *Info) SetGaps(gaps kafkaoffset.Gaps) { i.Gaps, i.ResumeAt, i.ChosenGap = gaps, 0, nil }

// AfterGaps returns the offset after all that restores have left out, or 0. While a chosen gap is owed, that is exact only for a
// log whose entries carry no offsets.
func (i *Info) AfterGaps() int64 {
	if i.ChosenGap != nil {
		return i.ChosenGap.End(max(i.Gaps.End(), int64(i.NextIndex)))
	}
	return max(i.Gaps.End(), i.ResumeAt)
}

// LacksOffsets reports that the log has entries which are still to be given offsets. All its ledgers must be closed.
func (i *Info) LacksOffsets() bool {
	return !i.OffsetsInUse() && i.HasEntriesBefore(cmp.Or(i.Offsets.FirstLedger, math.MaxInt64))
}

const maxCompactionMarks = 64

// Compacted notes that the log up to horizon is compacted now.
func (o *Offsets) Compacted(horizon ledger.Position) {
	ms, now := DecodeMarks(o.Compactions), time.Now().UnixMilli()
	if o.FirstLedger != 0 && horizon.Entry != ledger.NoEntry && len(ms.Since(horizon)) == 0 {
		o.Compactions = append(ms.Thin(maxCompactionMarks, func(m Mark) int64 { return now - m.Value }), Mark{horizon, now}).Encode()
	}
}

// CompactedAgo returns the position up to which the log has been compacted for at least age. A negative age is never reached.
func (o *Offsets) CompactedAgo(age time.Duration) ledger.Position {
	last := ledger.Earliest
	for _, m := range DecodeMarks(o.Compactions) {
		if age < 0 || time.Since(time.UnixMilli(m.Value)) < age {
			break
		}
		last = m.At
	}
	return last
}

// HasEntriesBefore reports that the log or its compacted ledger has entries from before a ledger.
func (i *Info) HasEntriesBefore(first ledger.ID) bool {
	if len(i.Ledgers) > 0 && i.Ledgers[0].ID < first {
		return true
	}
	c := i.Compacted
	return c != nil && c.Entries > 0 && c.First.Ledger < first
}
