package replication

import "geminga/pkg/storage/ledger"

// Watermark is how far a topic has got with the entries of one other cluster, which come in the order of their positions there.
// The exported fields are stored.
type Watermark struct {
	Stored ledger.Position `json:"stored"`
	// LatestTime is the highest publish time among the entries up to the watermark.
	LatestTime uint64 `json:"latestTime,omitempty"`
	Log        string `json:"log,omitempty"` // see KeyLog
	// Since is where the entries of the other cluster's present log begin here, if it has had an earlier one.
	Since ledger.Position `json:"since,omitzero"`
	// Ended says that no replicator of the other cluster has come since an administrator reset the watermark, or a move ended.
	Ended bool `json:"ended,omitempty"`

	admitted ledger.Position // with the entries in flight
	inFlight int
}

// Verdict says what to do with an entry.
type Verdict uint8

// The verdicts. Restart is Append for an entry whose position has been seen before, but which cannot be the same entry: the
// source was set up anew, and counts its ledgers from the start.
const (
	Append Verdict = iota
	Duplicate
	Restart
)

// Admit judges an entry. Unless it is a Duplicate, it must be added to the log, and Complete must follow.
func (w *Watermark) Admit(p ledger.Position, published uint64) (v Verdict) {
	if w.inFlight == 0 {
		w.admitted = w.Stored
	}
	if !w.admitted.Less(p) {
		if published <= w.LatestTime {
			return Duplicate
		}
		v = Restart
	}
	w.admitted, w.LatestTime = p, max(w.LatestTime, published)
	w.Ended = false
	w.inFlight++
	return v
}

// Complete takes the oldest admitted entry, which is stored now.
func (w *Watermark) Complete(p ledger.Position) {
	w.Stored = p
	w.inFlight--
}

// Recover takes an entry that an earlier owner has stored here.
func (w *Watermark) Recover(p, local ledger.Position, published uint64) {
	if !w.Stored.Less(p) {
		w.Since = local
	}
	w.Stored, w.LatestTime = p, max(w.LatestTime, published)
}

// Reset makes every position a new one.
func (w *Watermark) Reset() {
	w.Stored, w.admitted, w.LatestTime = ledger.Earliest, ledger.Earliest, 0
}
