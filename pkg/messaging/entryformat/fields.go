package entryformat

import (
	"math"
)

// These functions read single fields of stored entries.

// ParseMetadata reports whether an entry has well-formed message metadata, and parses it into md.
func ParseMetadata(payload []byte, md *Metadata) bool {
	var section Section
	return section.Parse(payload) == nil && md.Parse(section.Metadata) == nil
}

// BrokerIndex returns the index of an entry's last message, if its broker entry metadata has one.
func BrokerIndex(payload []byte) (index uint64, ok bool) {
	entry := BrokerEntryOf(payload)
	return entry.Index, entry.HasIndex
}

// BrokerEntryOf returns an entry's broker entry metadata, which is empty if it is missing or malformed.
func BrokerEntryOf(payload []byte) (entry BrokerEntry) {
	var section Section
	if section.Parse(payload) != nil || entry.Parse(section.BrokerEntry) != nil {
		return BrokerEntry{}
	}
	return entry
}

// LastBatchIndex is the index of the last message of a batch, or -1 if the entry is not a batch.
func LastBatchIndex(payload []byte) int32 {
	var md Metadata
	if !ParseMetadata(payload, &md) || !md.Batch {
		return -1
	}
	return max(1, md.NumMessages) - 1
}

// IsMarker reports a note between Pulsar's brokers. Only older builds have stored such entries.
func IsMarker(payload []byte) bool {
	var md Metadata
	return ParseMetadata(payload, &md) && md.IsMarker
}

// PublishTime is the broker's timestamp of an entry if it has one, else the producer's. A malformed entry has the latest
// possible time, so that seeks do not skip it.
func PublishTime(payload []byte) int64 {
	var section Section
	var md Metadata
	if section.Parse(payload) != nil || md.Parse(section.Metadata) != nil {
		return math.MaxInt64
	}
	var entry BrokerEntry
	if entry.Parse(section.BrokerEntry) == nil && entry.HasTimestamp {
		return int64(min(entry.Timestamp, math.MaxInt64))
	}
	return int64(min(md.PublishTime, math.MaxInt64))
}
