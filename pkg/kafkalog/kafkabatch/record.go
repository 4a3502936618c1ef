package kafkabatch

import (
	"encoding/binary"
	"fmt"
)

// maxRecords is how many of the smallest records fit into MaxInflated.
const maxRecords = MaxInflated / 7

// Record is one record of a batch. Its slices alias the batch, and are nil for null.
type Record struct {
	Index      int32 // its offset minus the base offset
	Timestamp  int64
	Key, Value []byte

	headers []byte // encoded, without their number
	encoded []byte // all of the record
}

// Header returns the value of the last header of a name, or nil.
func (r Record) Header(name string) (value []byte) {
	for headers := (reader{b: r.headers}); len(headers.b) > 0; {
		if n, v := headers.bytes(), headers.bytes(); string(n) == name {
			value = v
		}
	}
	return value
}

// Records calls visit for the records of a batch that has passed Check, in order. It may fail after some calls.
func Records(batch []byte, visit func(Record)) error {
	h := HeaderOf(batch)
	var f inflater
	defer f.close()
	body, err := f.inflate(h.Codec, batch[headerSize:], MaxInflated)
	if err != nil {
		return err
	}
	return eachRecord(&h, body, visit)
}

func eachRecord(h *Header, body []byte, visit func(Record)) error {
	previous := int64(-1)
	for i := range h.Records {
		all := reader{b: body}
		var r Record
		index, ok := r.parse(h, all.bytes())
		if !ok {
			return fmt.Errorf("%w: record %d is malformed", ErrInvalid, i)
		}
		if index <= previous || index > int64(h.LastOffsetDelta) {
			return fmt.Errorf("%w: record %d has the offset delta %d", ErrInvalid, i, index)
		}
		r.encoded = body[:len(body)-len(all.b)]
		visit(r)
		previous, body = index, all.b
	}
	if len(body) > 0 {
		return fmt.Errorf("%w: %d bytes follow the last record", ErrInvalid, len(body))
	}
	return nil
}

// parse reads a record without its length. It returns the offset delta, which may be too large for Index.
func (r *Record) parse(h *Header, fields []byte) (index int64, ok bool) {
	in := reader{b: fields}
	in.take(1) // attributes, of which there are none
	r.Timestamp = h.FirstTimestamp + in.number()
	if h.AppendTime {
		r.Timestamp = h.MaxTimestamp
	}
	index = in.number()
	r.Index, r.Key, r.Value = int32(index), in.bytes(), in.bytes()
	headers := in.number()
	r.headers = in.b
	for ; headers > 0 && in.bytes() != nil; headers-- {
		in.bytes()
	}
	return index, !in.bad && headers == 0 && len(in.b) == 0
}

// reader reads the fields of records. After the first malformed one, bad is set and nothing is left.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) number() int64 {
	if len(r.b) > 0 && r.b[0] < 0x80 {
		v := int64(r.b[0])
		r.b = r.b[1:]
		return v>>1 ^ -(v & 1)
	}
	if len(r.b) > 1 && r.b[1] < 0x80 {
		v := int64(r.b[0]&0x7f) | int64(r.b[1])<<7
		r.b = r.b[2:]
		return v>>1 ^ -(v & 1)
	}
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.b, r.bad = nil, true
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) take(n int64) []byte {
	if n < 0 || n > int64(len(r.b)) {
		r.b, r.bad = nil, true
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

// bytes returns nil for null.
func (r *reader) bytes() []byte {
	if n := r.number(); n != -1 {
		return r.take(n)
	}
	return nil
}

func appendNullable(dst, b []byte) []byte {
	if b == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}
