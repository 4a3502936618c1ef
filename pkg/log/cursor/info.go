package cursor

import (
	"encoding/json"
	"fmt"
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// storedInfo is the value of a durable cursor's metadata key. If it names a ledger, the state is in that ledger's last
// records; otherwise State holds it, as a full record.
type storedInfo struct {
	Epoch  ledger.Epoch   `json:"epoch"`
	Ledger ledger.ID      `json:"ledger,omitempty"`
	Group  ledger.GroupID `json:"group,omitempty"`
	State  []byte         `json:"state,omitempty"`
	// Left is the ledger that held the state before it moved into State. Opening the cursor deletes it, in case it still exists.
	Left *ledgerlist.DeletingLedger `json:"left,omitempty"`
	// CreatedAt is in Unix milliseconds; 0 in the records of older builds.
	CreatedAt  int64             `json:"createdAt,omitempty"`
	Properties map[string]string `json:"properties,omitempty"`
	// LogOnly says that the cursor has never read compacted. The records of older builds do not tell.
	LogOnly bool `json:"logOnly,omitempty"`
	// Restored is set while the state has notes that come from a backup.
	Restored *ledgerlist.Outcomes `json:"restored,omitempty"`
}

// ledgers lists the cursor's ledgers that may exist.
func (i *storedInfo) ledgers() (refs []ledger.Ref) {
	if i.Ledger != 0 {
		refs = append(refs, i.ref())
	}
	if i.Left != nil {
		refs = append(refs, i.Left.Ref())
	}
	return refs
}

// named returns the ledger that holds the state, or nil.
func (i *storedInfo) named() *ledgerlist.DeletingLedger {
	if i.Ledger == 0 {
		return nil
	}
	return &ledgerlist.DeletingLedger{ID: i.Ledger, Group: i.Group}
}

func (i *storedInfo) ref() ledger.Ref { return ledger.Ref{ID: i.Ledger, Group: i.Group} }

func (i *storedInfo) encode() ([]byte, error) { return json.Marshal(i) }

func decodeInfo(b []byte) (storedInfo, error) {
	var info storedInfo
	if err := json.Unmarshal(b, &info); err != nil {
		return storedInfo{}, fmt.Errorf("%w: cursor: %w", logerror.ErrCorrupt, err)
	}
	return info, nil
}

// Ledgers returns the ledgers that may exist for a stored cursor.
func Ledgers(record metadata.Item) ([]ledger.Ref, error) {
	info, err := decodeInfo(record.Value)
	return info.ledgers(), err
}

// CreateOps returns the operations that give an empty log cursors with the names and properties of another log's.
func CreateOps(key string, cursors []metadata.Item) ([]metadata.Operation, error) {
	var ops []metadata.Operation
	for _, item := range cursors {
		name, ok := metadata.CursorName(item.Key)
		model, err := decodeInfo(item.Value)
		if !ok || err != nil {
			return nil, fmt.Errorf("%w: %s", logerror.ErrCorrupt, item.Key)
		}
		op, err := CreateOp(key, name, model.Properties)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// CreateOp returns the operation that gives a log which is not open a cursor at its beginning.
func CreateOp(key, name string, properties map[string]string) (metadata.Operation, error) {
	start := ackState{mark: ledger.Earliest}
	state, _, _ := appendRecord(nil, recordLink{}, start.content(), recordLimits{})
	value, err := (&storedInfo{State: state, Properties: properties, CreatedAt: time.Now().UnixMilli(), LogOnly: true}).encode()
	return metadata.Put(metadata.CursorKey(key, name), value), err
}
