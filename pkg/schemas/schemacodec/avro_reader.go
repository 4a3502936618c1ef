package schemacodec

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/avro"
)

// avroReader writes Avro's binary form as JSON. The library would build the whole value first, in memory that neither the payload
// nor the schema bounds, and would lose the order of a map. After the first error nothing more is read.
type avroReader struct {
	rest, json []byte
	err        error
	// tolerable says that err is a negative index or a number with too many bytes. The Python client reads on after both.
	tolerable bool
}

// maxDecimalDigits bounds the work for one decimal. A longer one is shown as its bytes.
const maxDecimalDigits = 100

func (r *avroReader) fail(err error) {
	if r.err == nil {
		r.err, r.rest = err, nil
	}
}

func (r *avroReader) long() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.tolerable = r.tolerable || n < 0
		r.fail(errShort)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *avroReader) take(n int64) (taken []byte) {
	if n < 0 || n > int64(len(r.rest)) {
		r.fail(errShort)
		return nil
	}
	taken, r.rest = r.rest[:n], r.rest[n:]
	return taken
}

// blockLength reads how many items of an array or a map follow. It is 0 at their end.
func (r *avroReader) blockLength() int64 {
	n := r.long()
	if n >= 0 {
		return n
	}
	r.long() // the bytes of the block
	if n == math.MinInt64 {
		r.fail(errShort)
		return 0
	}
	return -n
}

// choice reads the index of one of n branches or symbols.
func (r *avroReader) choice(n int) (int64, bool) {
	i := r.long()
	if i < 0 || i >= int64(n) {
		r.tolerable = r.tolerable || i < 0
		r.fail(fmt.Errorf("it chooses number %d of %d branches or symbols", i, n))
	}
	return i, r.err == nil
}

func (r *avroReader) value(t *avroType, depth int) {
	if depth > MaxNesting {
		r.fail(errTooDeep)
		return
	}
	switch t.Type {
	case "record", "error":
		r.json = append(r.json, '{')
		for i := 0; i < len(t.parts) && r.err == nil; i++ {
			r.separate()
			r.json = append(append(r.json, t.labels[i]...), ':')
			r.value(t.parts[i], depth+1)
		}
		r.json = append(r.json, '}')
	case "array":
		r.blocks(t, "[]", depth)
	case "map":
		r.blocks(t, "{}", depth)
	case "union":
		if i, ok := r.choice(len(t.parts)); ok {
			r.value(t.parts[i], depth)
		}
	default:
		r.scalar(t)
	}
	if len(r.json) > MaxJSON {
		r.fail(errTooMuchJSON)
	}
}

// separate writes a comma, unless an array or an object has just begun.
func (r *avroReader) separate() {
	if last := r.json[len(r.json)-1]; last != '[' && last != '{' {
		r.json = append(r.json, ',')
	}
}

func (r *avroReader) blocks(t *avroType, brackets string, depth int) {
	r.json = append(r.json, brackets[0])
	for n := r.blockLength(); n > 0; n = r.blockLength() {
		for ; n > 0 && r.err == nil; n-- {
			r.separate()
			if t.Type == "map" {
				r.json = append(appendString(r.json, string(r.take(r.long()))), ':')
			}
			r.value(t.parts[0], depth+1)
		}
	}
	r.json = append(r.json, brackets[1])
}

func (r *avroReader) scalar(t *avroType) {
	switch t.Type {
	case "null":
		r.json = append(r.json, "null"...)
	case "boolean":
		r.json = strconv.AppendBool(r.json, signed(r.take(1)) != 0)
	case "int", "long":
		r.json = strconv.AppendInt(r.json, r.long(), 10)
	case "float":
		r.float(4)
	case "double":
		r.float(8)
	case "string":
		r.json = appendString(r.json, string(r.take(r.long())))
	case "enum":
		if i, ok := r.choice(len(t.labels)); ok {
			r.json = append(r.json, t.labels[i]...)
		}
	case "fixed":
		r.bytes(t, r.take(int64(t.Size)))
	case "bytes":
		r.bytes(t, r.take(r.long()))
	}
}

func (r *avroReader) float(size float) {
	bits := slices.Clone(r.take(int64(size)))
	slices.Reverse(bits)
	r.json = size.appendBits(r.json, uint64(signed(bits)))
}

func (r *avroReader) bytes(t *avroType, b []byte) {
	if t.LogicalType == "decimal" && len(b) <= maxDecimalDigits/2 && t.Scale >= 0 && t.Scale <= maxDecimalDigits {
		r.json = append(r.json, avro.RatFromBytes(b, t.Scale).FloatString(t.Scale)...)
		return
	}
	points := make([]rune, len(b))
	for i, c := range b {
		points[i] = rune(c)
	}
	r.json = appendString(r.json, string(points))
}
