package schemacodec

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

func primitive(name string) format {
	const date, clock = time.DateOnly, "15:04:05.999999999"
	return map[string]format{
		"BOOLEAN": boolean{}, "INT8": integer(1), "INT16": integer(2), "INT32": integer(4), "INT64": integer(8),
		"FLOAT": float(4), "DOUBLE": float(8),
		"DATE": epochMillis(), "TIME": epochMillis(), "TIMESTAMP": epochMillis(),
		"INSTANT":         timeFormat{time.RFC3339Nano, []timePart{epochSecond, nanoOfSecond}},
		"LOCAL_DATE":      timeFormat{date, []timePart{epochDay}},
		"LOCAL_TIME":      timeFormat{clock, []timePart{nanoOfDay}},
		"LOCAL_DATE_TIME": timeFormat{date + "T" + clock, []timePart{epochDay, nanoOfDay}},
	}[name]
}

type rawBytes struct{}

func (rawBytes) decode(payload []byte) ([]byte, error) { return json.Marshal(payload) }

func (rawBytes) encode(text []byte) (payload []byte, _ error) {
	if text[0] != '"' || json.Unmarshal(text, &payload) != nil {
		return nil, errors.New("bytes must be a string in base64")
	}
	return payload, nil
}

func checkSize(payload []byte, size int) error {
	if len(payload) != size {
		return fmt.Errorf("it has %d bytes instead of %d", len(payload), size)
	}
	return nil
}

type boolean struct{}

func (boolean) decode(payload []byte) ([]byte, error) {
	return strconv.AppendBool(nil, signed(payload) != 0), checkSize(payload, 1)
}

func (boolean) encode(text []byte) ([]byte, error) {
	switch string(text) {
	case "true":
		return []byte{1}, nil
	case "false":
		return []byte{0}, nil
	}
	return nil, fmt.Errorf("%.40s is neither true nor false", text)
}

// signed reads a big-endian number of up to 8 bytes.
func signed(b []byte) (n int64) {
	for i, c := range b {
		n = n<<8 | int64(c)
		if i == 0 {
			n = int64(int8(c))
		}
	}
	return n
}

func bigEndian(n int64, size int) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(n))[8-size:]
}

// integer is one of so many bytes.
type integer int

func (size integer) decode(payload []byte) ([]byte, error) {
	return strconv.AppendInt(nil, signed(payload), 10), checkSize(payload, int(size))
}

func (size integer) encode(text []byte) ([]byte, error) {
	n, err := strconv.ParseInt(strings.Trim(string(text), `"`), 10, 8*int(size))
	if err != nil {
		return nil, fmt.Errorf("%.40s is not a whole number of %d bits", text, 8*size)
	}
	return bigEndian(n, int(size)), nil
}

// float is one of so many bytes.
type float int

func (size float) decode(payload []byte) ([]byte, error) {
	return size.appendBits(nil, uint64(signed(payload))), checkSize(payload, int(size))
}

// appendBits writes what JSON has no number for as a string.
func (size float) appendBits(dst []byte, bits uint64) []byte {
	f := math.Float64frombits(bits)
	if size == 4 {
		f = float64(math.Float32frombits(uint32(bits)))
	}
	switch abs := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case abs >= 1e-6 && abs < 1e21:
		return strconv.AppendFloat(dst, f, 'f', -1, 8*int(size))
	}
	return strconv.AppendFloat(dst, f, 'g', -1, 8*int(size))
}

func (size float) encode(text []byte) ([]byte, error) {
	f, err := parseFloat(strings.Trim(string(text), `"`), 8*int(size))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%.40s is not a number of %d bits", text, 8*size)
	case size == 4:
		return binary.BigEndian.AppendUint32(nil, math.Float32bits(float32(f))), nil
	}
	return binary.BigEndian.AppendUint64(nil, math.Float64bits(f)), nil
}

// timeFormat is a date or a time that is stored as one or two numbers.
type timeFormat struct {
	layout string
	parts  []timePart
}

type timePart int

const (
	epochMilli timePart = iota
	epochSecond
	epochDay
	nanoOfDay
	nanoOfSecond
)

const secondsADay = 24 * 60 * 60

func epochMillis() timeFormat { return timeFormat{time.RFC3339Nano, []timePart{epochMilli}} }

func (p timePart) size() int {
	if p == nanoOfSecond {
		return 4
	}
	return 8
}

func (p timePart) of(t time.Time) int64 {
	midnight := t.Truncate(24 * time.Hour)
	return [...]int64{t.UnixMilli(), t.Unix(), midnight.Unix() / secondsADay, int64(t.Sub(midnight)), int64(t.Nanosecond())}[p]
}

func (p timePart) addTo(t time.Time, n int64) time.Time {
	return [...]time.Time{
		time.UnixMilli(n), time.Unix(n, 0), time.Unix(n*secondsADay, 0), t.Add(time.Duration(n)), t.Add(time.Duration(n)),
	}[p]
}

func (f timeFormat) decode(payload []byte) ([]byte, error) {
	size := 0
	for _, p := range f.parts {
		size += p.size()
	}
	if err := checkSize(payload, size); err != nil {
		return nil, err
	}
	t := time.Unix(0, 0)
	for _, p := range f.parts {
		t, payload = p.addTo(t, signed(payload[:p.size()])), payload[p.size():]
	}
	return appendString(nil, t.UTC().Format(f.layout)), nil
}

func (f timeFormat) encode(text []byte) (payload []byte, _ error) {
	if f.parts[0] == epochMilli && text[0] != '"' {
		return integer(8).encode(text)
	}
	t, err := time.Parse(f.layout, strings.Trim(string(text), `"`))
	if err != nil {
		return nil, fmt.Errorf("%.60s is not of the form %s", text, time.Date(2030, 12, 31, 23, 59, 0, 0, time.UTC).Format(f.layout))
	}
	for _, p := range f.parts {
		payload = append(payload, bigEndian(p.of(t), p.size())...)
	}
	return payload, nil
}
