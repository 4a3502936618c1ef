package entryformat

import (
	"encoding/binary"
	"slices"
)

// The values of marker_type that end a transaction.
const (
	MarkerCommit = 20
	MarkerAbort  = 21
)

// stampTag is the encoded tag of field 102 of the broker entry metadata. It comes first, or right after kafkaField. Its bytes tie
// the entry to a transaction; package txnbuffer knows what they mean.
const stampTag = "\xb2\x06"

// StampOverhead is the most that a stamp adds to an entry besides its own bytes.
const StampOverhead = len(stampTag) + binary.MaxVarintLen32

// Stamp returns the stamp of a stored entry, or nil if it belongs to no transaction.
func Stamp(entry []byte) []byte {
	_, stamp, _ := findStamp(entry)
	return stamp
}

// findStamp also returns where the whole field begins and ends.
func findStamp(entry []byte) (from int, stamp []byte, to int) {
	from = magicSize + lengthSize
	if len(entry) < from || binary.BigEndian.Uint16(entry) != magicBrokerEntry {
		return 0, nil, 0
	}
	end := int(min(int64(len(entry)), int64(from)+int64(binary.BigEndian.Uint32(entry[magicSize:]))))
	if IsKafkaEntry(entry) {
		from += len(kafkaField)
	}
	at := from + len(stampTag)
	if at >= end || string(entry[from:at]) != stampTag {
		return 0, nil, 0
	}
	size, n := binary.Uvarint(entry[at:end])
	if n <= 0 || size > uint64(end-at-n) {
		return 0, nil, 0
	}
	to = at + n + int(size)
	return from, entry[at+n : to], to
}

// RemoveStamp takes the stamp out of an entry, in place.
func RemoveStamp(entry []byte) []byte {
	from, stamp, to := findStamp(entry)
	if stamp == nil {
		return entry
	}
	binary.BigEndian.PutUint32(entry[magicSize:], binary.BigEndian.Uint32(entry[magicSize:])-uint32(to-from))
	return slices.Delete(entry, from, to)
}
