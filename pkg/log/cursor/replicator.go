package cursor

import (
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
)

// ReplicatorProperty is set on the cursors of replicators.
const ReplicatorProperty = "geminga.replicator"

// IsReplicators tells by its record whether a cursor is a replicator's. The name alone does not, because older builds let
// consumers have any.
func IsReplicators(record metadata.Item) bool {
	name, _ := metadata.CursorName(record.Key)
	_, reserved := naming.ClusterOfSubscription(name)
	return reserved && HasProperty(record, ReplicatorProperty)
}

// HasProperty tells by its record whether a cursor has a property.
func HasProperty(record metadata.Item, name string) bool {
	info, err := decodeInfo(record.Value)
	return err == nil && info.Properties[name] != ""
}

// HasConsumers reports that a stored cursor, which is not open yet, is no replicator's.
func (s *Set) HasConsumers(name string) bool {
	record, stored := s.listed[name]
	return stored && !IsReplicators(record)
}
