package managedledger

import (
	"encoding/json"
	"fmt"

	"geminga/pkg/storage/ledger"
)

// cursorInfo is the value of a durable cursor's metadata key. If it names a ledger, the state is in that ledger's last
// records; otherwise State holds it, as a full record.
type cursorInfo struct {
	Epoch  ledger.Epoch   `json:"epoch"`
	Ledger ledger.ID      `json:"ledger,omitempty"`
	Group  ledger.GroupID `json:"group,omitempty"`
	State  []byte         `json:"state,omitempty"`
	// Left is the ledger that held the state before it moved into State. Opening the cursor deletes it, in case it still exists.
	Left *DeletingLedger `json:"left,omitempty"`
	// CreatedAt is in Unix milliseconds; 0 in the records of older builds.
	CreatedAt  int64             `json:"createdAt,omitempty"`
	Properties map[string]string `json:"properties,omitempty"`
	// LogOnly says that the cursor has never read compacted. The records of older builds do not tell.
	LogOnly bool `json:"logOnly,omitempty"`
}

// ledgers lists the cursor's ledgers that may exist.
func (i *cursorInfo) ledgers() (refs []ledger.Ref) {
	if i.Ledger != 0 {
		refs = append(refs, i.ref())
	}
	if i.Left != nil {
		refs = append(refs, i.Left.ref())
	}
	return refs
}

// named returns the ledger that holds the state, or nil.
func (i *cursorInfo) named() *DeletingLedger {
	if i.Ledger == 0 {
		return nil
	}
	return &DeletingLedger{ID: i.Ledger, Group: i.Group}
}

func (i *cursorInfo) ref() ledger.Ref { return ledger.Ref{ID: i.Ledger, Group: i.Group} }

func (i *cursorInfo) encode() ([]byte, error) { return json.Marshal(i) }

func decodeCursorInfo(b []byte) (cursorInfo, error) {
	var info cursorInfo
	if err := json.Unmarshal(b, &info); err != nil {
		return cursorInfo{}, fmt.Errorf("%w: cursor: %w", ErrCorrupt, err)
	}
	return info, nil
}
