package entryformat

import (
	"encoding/binary"

	"geminga/pkg/sys/protoscan"
)

// BrokerEntry is Pulsar's BrokerEntryMetadata, which the broker puts in front of a stored entry. Index is the number of
// messages in the topic before the entry's last one. A field is encoded only if its Has flag is set.
//
// LatestTime and Kafka are fields of our own, which clients skip. No producer can send broker entry metadata, so none can forge
// them.
type BrokerEntry struct {
	Timestamp    uint64 // ms
	Index        uint64
	LatestTime   uint64 // ms; the largest timestamp in the topic up to this entry. 0: absent
	HasTimestamp bool
	HasIndex     bool
	Kafka        bool // the body is a record batch of Kafka
}

// The encoded tags of the fields 100 and 101. The first has its value with it, and always comes first.
const (
	kafkaField    = "\xa0\x06\x01"
	latestTimeTag = "\xa8\x06"
)

// IsKafkaEntry is BrokerEntry.Kafka of a stored entry, without parsing it.
func IsKafkaEntry(entry []byte) bool {
	const at = magicSize + lengthSize
	return len(entry) >= at+len(kafkaField) && binary.BigEndian.Uint16(entry) == magicBrokerEntry &&
		string(entry[at:at+len(kafkaField)]) == kafkaField
}

// BrokerEntrySize is the most that AppendBrokerEntry appends.
const BrokerEntrySize = magicSize + lengthSize + len(kafkaField) + 2 + len(latestTimeTag) + 3*binary.MaxVarintLen64

// AppendBrokerEntry appends e as the prefix of a payload section. The section's checksum does not cover it.
func AppendBrokerEntry(b []byte, e BrokerEntry) []byte { return AppendStamped(b, e, nil) }

// AppendStamped is AppendBrokerEntry for an entry that has a Stamp, unless that is empty.
func AppendStamped(b []byte, e BrokerEntry, stamp []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, magicBrokerEntry)
	at := len(b)
	b = append(b, 0, 0, 0, 0)
	if e.Kafka {
		b = append(b, kafkaField...)
	}
	if len(stamp) > 0 {
		b = append(binary.AppendUvarint(append(b, stampTag...), uint64(len(stamp))), stamp...)
	}
	if e.HasTimestamp {
		b = binary.AppendUvarint(append(b, 1<<3), e.Timestamp)
	}
	if e.HasIndex {
		b = binary.AppendUvarint(append(b, 2<<3), e.Index)
	}
	if e.LatestTime != 0 {
		b = binary.AppendUvarint(append(b, latestTimeTag...), e.LatestTime)
	}
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-lengthSize))
	return b
}

// Parse reads Section.BrokerEntry. Fields that are not known are skipped.
func (e *BrokerEntry) Parse(b []byte) error {
	*e = BrokerEntry{}
	f := protoscan.Fields{Rest: b}
	for f.Next() {
		switch f.Num {
		case 1:
			e.HasTimestamp = f.SetU64(&e.Timestamp) || e.HasTimestamp
		case 2:
			e.HasIndex = f.SetU64(&e.Index) || e.HasIndex
		case 100:
			f.SetBool(&e.Kafka)
		case 101:
			f.SetU64(&e.LatestTime)
		}
	}
	if f.Bad {
		return ErrBadPayload
	}
	return nil
}

// CutBrokerEntry returns the entry as its producer sent it, without the BrokerEntryMetadata.
func CutBrokerEntry(entry []byte) []byte {
	if len(entry) < magicSize+lengthSize || binary.BigEndian.Uint16(entry) != magicBrokerEntry {
		return entry
	}
	size := uint64(binary.BigEndian.Uint32(entry[magicSize:]))
	if size > uint64(len(entry)-magicSize-lengthSize) {
		return entry
	}
	return entry[magicSize+lengthSize+size:]
}
