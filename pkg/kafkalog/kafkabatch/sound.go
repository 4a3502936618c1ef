package kafkabatch

import "math"

// recordFacts are what the records of a sound batch have in common.
type recordFacts struct {
	earliest, latest int64 // timestamps; earliest leaves out those that are noTimestamp
	keyless          bool  // some record has no key
}

const noTimestamp = -1

func noRecords() recordFacts { return recordFacts{earliest: math.MaxInt64, latest: noTimestamp} }

func (f *recordFacts) add(timestamp int64, keyless bool) {
	if timestamp != noTimestamp {
		f.earliest = min(f.earliest, timestamp)
	}
	f.latest, f.keyless = max(f.latest, timestamp), f.keyless || keyless
}

// checkRecords checks the inflated records of a producer's batch.
func checkRecords(h *Header, body []byte) (recordFacts, error) {
	if facts, ok := checkRecordsQuickly(h, body); ok {
		return facts, nil
	}
	facts, ownTimes := noRecords(), *h
	ownTimes.AppendTime = false
	err := eachRecord(&ownTimes, body, func(r Record) { facts.add(r.Timestamp, r.Key == nil) })
	return facts, err
}

// checkRecordsQuickly is a quick form of eachRecord's checks, for a batch whose records have consecutive offsets and small
// numbers. It builds no Record, which would be a quarter of the work of a Produce. If it returns false, eachRecord decides and
// names the fault.
func checkRecordsQuickly(h *Header, body []byte) (recordFacts, bool) {
	facts, at := noRecords(), 0
	for i := range int(h.Records) {
		size, start := shortNumber(body, at)
		delta, afterTime := shortNumber(body, start+1) // after the attributes
		index, key := shortNumber(body, afterTime)
		var headers int
		headers, at = shortNumber(body, skipBytes(body, skipBytes(body, key)))
		for ; headers > 0 && at < len(body) && body[at]&1 == 0; headers-- { // an odd number is negative, and a name is never null
			at = skipBytes(body, skipBytes(body, at))
		}
		if at > len(body) || at != start+size || index != i || headers != 0 {
			return facts, false
		}
		facts.add(h.FirstTimestamp+int64(delta), body[key]&1 == 1)
	}
	return facts, at == len(body)
}

// shortNumber reads a number of up to three bytes. Where there is none, next lies beyond the end of b.
func shortNumber(b []byte, at int) (n, next int) {
	for shift := 0; at < len(b) && shift < 21; shift += 7 {
		n |= int(b[at]&0x7f) << shift
		at++
		if b[at-1] < 0x80 {
			return n>>1 ^ -(n & 1), at
		}
	}
	return 0, len(b) + 1
}

// skipBytes returns where a field of bytes ends, which is beyond the end of b if it is malformed.
func skipBytes(b []byte, at int) int {
	n, at := shortNumber(b, at)
	if n < -1 {
		return len(b) + 1
	}
	return at + max(n, 0)
}
