package kafkabatch

import (
	"cmp"

	"geminga/pkg/messaging/entryformat"
)

// LatestTime returns the largest timestamp in a batch that has passed Check. Some producers leave it out of the header. If
// their records are compressed, it is taken to be no later than now, or than the first record.
func LatestTime(batch []byte, now int64) int64 {
	h := HeaderOf(batch)
	latest := h.MaxTimestamp
	switch {
	case h.hasMaxTimestamp():
	case h.Codec == None:
		_ = eachRecord(&h, batch[headerSize:], func(r Record) { latest = max(latest, r.Timestamp) }) // Check has read them
	default:
		latest = max(h.FirstTimestamp, now)
	}
	return latest
}

func (h *Header) hasMaxTimestamp() bool { return h.AppendTime || h.MaxTimestamp >= h.FirstTimestamp }

// LatestTime returns the largest timestamp that Kafka's consumers see in a stored entry of either kind, or in one that a producer
// of Pulsar's has sent. For a damaged entry it may return more.
func (s *Splitter) LatestTime(entry []byte) int64 {
	if batch, ok := Stored(entry); ok {
		return latestOfStored(batch)
	}
	var section entryformat.Section
	var meta entryformat.Metadata
	if section.Parse(entry) != nil || meta.Parse(section.Metadata) != nil || meta.IsMarker {
		return noTimestamp
	}
	unconverted := cmp.Or(meta.EventTime, meta.PublishTime)
	if meta.Compressed() && meta.UncompressedSize > MaxInflated || !s.OpenParsed(entry, &section, &meta) {
		return millis(unconverted)
	}
	var latest uint64
	for s.Next() {
		latest = max(latest, cmp.Or(s.message.EventTime, meta.PublishTime))
	}
	if s.Malformed() {
		latest = max(latest, unconverted)
	}
	return millis(latest)
}

func latestOfStored(batch []byte) int64 {
	h := HeaderOf(batch)
	latest := h.MaxTimestamp
	switch {
	case h.Control:
		return noTimestamp
	case !h.hasMaxTimestamp():
		_ = Records(batch, func(r Record) { latest = max(latest, r.Timestamp) }) // what cannot be read has no timestamps
	}
	return latest
}

// Timestamps calls visit with the offset and timestamp of each record that Kafka's consumers see in an entry, if that timestamp
// is not before least.
func Timestamps(entry []byte, least int64, visit func(offset, timestamp int64)) {
	batch, ok := Stored(entry)
	if !ok {
		if batch = AppendFetched(nil, entry); batch == nil {
			return
		}
	}
	h := HeaderOf(batch)
	if h.Control || h.hasMaxTimestamp() && h.MaxTimestamp < least {
		return
	}
	_ = Records(batch, func(r Record) { // what cannot be read has no timestamps
		if r.Timestamp >= least {
			visit(h.BaseOffset+int64(r.Index), r.Timestamp)
		}
	})
}
