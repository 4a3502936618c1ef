package kafkabatch

// plainlySound is a quick form of eachRecord's checks, for a batch whose records have consecutive offsets. It builds no Record, which
// would be a quarter of the work of a Produce. If it returns false, eachRecord decides and names the fault.
func plainlySound(body []byte, records int32) bool {
	at := 0
	for i := range int(records) {
		size, start := shortNumber(body, at)
		_, at = shortNumber(body, start+1) // the timestamp, after the attributes
		index, fields := shortNumber(body, at)
		var headers int
		headers, at = shortNumber(body, skipBytes(body, skipBytes(body, fields)))
		for ; headers > 0 && at < len(body) && body[at]&1 == 0; headers-- { // an odd number is negative, and a name is never null
			at = skipBytes(body, skipBytes(body, at))
		}
		if at > len(body) || at != start+size || index != i || headers != 0 {
			return false
		}
	}
	return at == len(body)
}

// shortNumber reads a number of up to three bytes. Where there is none, next lies beyond the end of b.
func shortNumber(b []byte, at int) (n, next int) {
	for shift := 0; at < len(b) && shift < 21; shift += 7 {
		n |= int(b[at]&0x7f) << shift
		if at++; b[at-1] < 0x80 {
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
