package managedledger

import (
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// ReplicatorProperty is set on the cursors of replicators.
const ReplicatorProperty = "geminga.replicator"

// IsReplicatorCursor tells by its record whether a cursor is a replicator's. The name alone does not, because older builds let
// consumers have any.
func IsReplicatorCursor(record metadata.Item) bool {
	name, _ := metadata.CursorName(record.Key)
	if _, reserved := naming.ClusterOfSubscription(name); !reserved {
		return false
	}
	info, err := decodeCursorInfo(record.Value)
	return err == nil && info.Properties[ReplicatorProperty] != ""
}

// HasConsumersCursor reports that a stored cursor, which is not open yet, is no replicator's.
func (m *ManagedLedger) HasConsumersCursor(name string) bool {
	record, stored := m.cursors.listed[name]
	return stored && !IsReplicatorCursor(record)
}
