package units

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

type unit struct {
	name string
	size int64
}

const day = 24 * time.Hour

// Both tables begin with the largest unit.
var (
	sizeTable = []unit{
		{"PiB", 1 << 50}, {"PB", 1e15}, {"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9},
		{"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"kB", 1e3}, {"B", 1},
	}
	durationTable = []unit{
		{"d", int64(day)}, {"h", int64(time.Hour)}, {"m", int64(time.Minute)}, {"s", int64(time.Second)},
		{"ms", int64(time.Millisecond)},
	}
	durationNames = map[string]time.Duration{
		"ms": time.Millisecond, "s": time.Second, "sec": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute,
		"minute": time.Minute, "h": time.Hour, "hr": time.Hour, "hour": time.Hour, "d": day, "day": day, "w": 7 * day, "week": 7 * day,
	}
)

const amount = `([0-9]{1,20}(?:\.[0-9]{1,9})?) ?([A-Za-z]*) ?`

// times multiplies a decimal number exactly, and drops what is left of a fraction.
func times(number string, size int64) (int64, bool) {
	r, ok := new(big.Rat).SetString(number)
	if !ok {
		return 0, false
	}
	r.Mul(r, big.NewRat(size, 1))
	n := new(big.Int).Quo(r.Num(), r.Denom())
	return n.Int64(), n.IsInt64() && (n.Sign() > 0 || r.Sign() == 0)
}

// ParseSize reads bytes: 512, 10kB, 1.5GiB. kB, MB and GB are powers of 1,000. KiB, Ki and K are powers of 1,024, as in
// pulsar-admin.
func ParseSize(text string) (int64, error) {
	if m := regexp.MustCompile("^" + amount + "$").FindStringSubmatch(strings.TrimSpace(text)); m != nil {
		for _, u := range sizeTable {
			for _, rest := range []string{"", "B", "iB"} {
				if !strings.EqualFold(m[2]+rest, u.name) || rest == "B" && len(m[2]) == 1 || rest == "" && m[2] == "" {
					continue
				}
				if n, ok := times(m[1], u.size); ok {
					return n, nil
				}
			}
		}
	}
	return 0, fmt.Errorf("%.40q is not a size: write it as 512, 100MB or 1.5GiB", text)
}

// Size prints bytes in the largest unit that divides them.
func Size(n int64) string {
	for _, u := range sizeTable {
		if n >= u.size && n%u.size == 0 {
			return fmt.Sprint(n/u.size, u.name)
		}
	}
	return fmt.Sprint(n, "B")
}

// RoughSize prints bytes with one decimal.
func RoughSize(n int64) string {
	for _, u := range sizeTable {
		if n >= u.size && strings.HasSuffix(u.name, "iB") {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(u.size), u.name)
		}
	}
	return fmt.Sprint(n, " B")
}

// ParseDuration reads 90s, 1h30m, 7d, 2w or "3 days". Only 0 needs no unit.
func ParseDuration(text string) (time.Duration, error) {
	bad := fmt.Errorf("%.40q is not a duration: write it as 30s, 15m, 1h30m or 7d", text)
	rest, next := strings.TrimSpace(text), regexp.MustCompile("^"+amount)
	if rest == "0" {
		return 0, nil
	}
	for sum := int64(0); ; {
		m := next.FindStringSubmatch(rest)
		if m == nil || m[2] == "M" { // minutes to some, months to others
			return 0, bad
		}
		name := strings.ToLower(m[2])
		if len(name) > 2 {
			name = strings.TrimSuffix(name, "s")
		}
		n, ok := times(m[1], int64(durationNames[name]))
		if !ok || durationNames[name] == 0 || n > math.MaxInt64-sum {
			return 0, bad
		}
		if sum, rest = sum+n, rest[len(m[0]):]; rest == "" {
			return time.Duration(sum), nil
		}
	}
}

// Duration prints 7d or 1h30m, down to milliseconds.
func Duration(d time.Duration) string {
	text, rest := "", int64(d)
	for _, u := range durationTable {
		if rest >= u.size {
			text, rest = text+fmt.Sprint(rest/u.size, u.name), rest%u.size
		}
	}
	if text == "" {
		return "0s"
	}
	return text
}

// Age prints a duration in its largest unit, and in seconds at least.
func Age(d time.Duration) string {
	for _, u := range durationTable[:3] {
		if int64(d) >= 2*u.size {
			return fmt.Sprint(int64(d)/u.size, u.name)
		}
	}
	return fmt.Sprint(int64(max(d, 0)/time.Second), "s")
}

// ParseTime reads a duration before now, such as 15m, or a time as in 2026-01-31, "2026-01-31 14:00" or RFC 3339.
// One without a zone is in the zone of now.
func ParseTime(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if d, err := ParseDuration(strings.TrimSuffix(strings.TrimPrefix(text, "-"), " ago")); err == nil {
		return now.Add(-d), nil
	}
	for _, layout := range []string{
		time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly,
	} {
		if t, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			return t, nil
		}
	}
	return time.Time{},
		fmt.Errorf("%.40q is not a time: give an age such as 15m or 2d, or a date such as 2026-01-31 or 2026-01-31T14:00:00Z", text)
}

// Count prints 1,234,567.
func Count[N int | int64](n N) string {
	digits := strconv.FormatInt(int64(n), 10)
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// Rate prints a decimal only where it matters.
func Rate(r float64) string {
	if r >= 0.05 && r < 9.95 {
		return fmt.Sprintf("%.1f", r)
	}
	return Count(int64(math.Round(r)))
}

// Plural prints "1 topic" or "2,000 entries".
func Plural[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if stem, ok := strings.CutSuffix(noun, "ry"); ok {
		noun = stem + "rie"
	}
	return Count(n) + " " + noun + "s"
}
