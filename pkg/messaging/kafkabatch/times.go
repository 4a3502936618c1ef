package kafkabatch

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
