package topicstats

import (
	"maps"
	"time"
)

// CopyOf never returns nil, which would be null in JSON.
func CopyOf(m map[string]string) map[string]string { return maps.Collect(maps.All(m)) }

// TimeText formats milliseconds since 1970.
func TimeText(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano) }

// Millis returns milliseconds since 1970, or 0 for the zero time.
func Millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// Mean is 0 for no values.
func Mean(sum, n int64) float64 {
	if n == 0 {
		return 0
	}
	return float64(sum) / float64(n)
}
