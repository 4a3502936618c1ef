package managedledger

import (
	"encoding/json"
	"fmt"

	"geminga/pkg/ledger"
)

// cursorInfo is the value of a durable cursor's metadata key. The state is in the last records of the ledger, if one is
// named, else the one in here, a whole record.
type cursorInfo struct {
	Epoch  ledger.Epoch   `json:"epoch"`
	Ledger ledger.ID      `json:"ledger,omitempty"`
	Group  ledger.GroupID `json:"group,omitempty"`
	State  []byte         `json:"state,omitempty"`
	// Left is the ledger that was named before the state came in here. Whoever opens the cursor has it deleted, should it still be there.
	Left *DeletingLedger `json:"left,omitempty"`
	// CreatedAt is in Unix milliseconds; 0 in the records of older builds.
	CreatedAt  int64             `json:"createdAt,omitempty"`
	Properties map[string]string `json:"properties,omitempty"`
}

// ledgers lists what the bookies may have of the cursor.
func (i *cursorInfo) ledgers() (refs []ledger.Ref) {
	if i.Ledger != 0 {
		refs = append(refs, i.ref())
	}
	if i.Left != nil {
		refs = append(refs, i.Left.ref())
	}
	return refs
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
