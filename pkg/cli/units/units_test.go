package units

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestSizes(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "512": 512, "5B": 5, "1kB": 1000, "1KB": 1000, "1k": 1024, "10M": 10 << 20, "1Gi": 1 << 30, "1.5GiB": 3 << 29,
		"2 mb": 2e6, "0.1MB": 1e5,
	} {
		if got, err := ParseSize(text); got != want || err != nil {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "MB", "-1", "1,5GB", "1e3", "10 apples", "9999999PiB", "0.1", "1GB2"} {
		if got, err := ParseSize(text); err == nil {
			t.Errorf("%q is taken for %d", text, got)
		}
	}
}

func TestDurations(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "1h30m": 90 * time.Minute, "1.5h": 90 * time.Minute, "3 days": 3 * day, "2w": 14 * day,
		"1 Hour 5 mins": 65 * time.Minute, "250ms": 250 * time.Millisecond,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "30", "1h30", "1M", "1 month", "-5s", "1,5h", "999999999d", "100000d100000d"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

func TestWhatIsPrintedIsReadBack(t *testing.T) {
	for range 300 {
		n := rand.Int64N(5000) << rand.N(40)
		if got, err := ParseSize(Size(n)); got != n || err != nil {
			t.Errorf("%d is printed as %s and read as %d, %v", n, Size(n), got, err)
		}
		d := time.Duration(rand.Int64N(1<<rand.N(40))) * time.Millisecond
		if got, err := ParseDuration(Duration(d)); got != d || err != nil {
			t.Errorf("%v is printed as %s and read as %v, %v", d, Duration(d), got, err)
		}
	}
}

func TestTimes(t *testing.T) {
	now := time.Date(2026, 2, 1, 12, 0, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"15m": "2026-02-01T10:45:00Z", "-2h": "2026-02-01T09:00:00Z", "1 day ago": "2026-01-31T11:00:00Z",
		"2026-01-31":       "2026-01-30T23:00:00Z",
		"2026-01-31 14:00": "2026-01-31T13:00:00Z", "2026-01-31T14:00:00.5Z": "2026-01-31T14:00:00Z",
	} {
		if got, err := ParseTime(text, now); got.UTC().Format(time.RFC3339) != want || err != nil {
			t.Errorf("%q is %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"01/02/2026", "14:00", "1766730000", "2026-02-30"} {
		if got, err := ParseTime(text, now); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

func TestCounts(t *testing.T) {
	for got, want := range map[string]string{
		Count(-123): "-123", Count(1234567): "1,234,567", Plural(1000, "entry"): "1,000 entries", Rate(9.96): "10", Rate(0.25): "0.2",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
