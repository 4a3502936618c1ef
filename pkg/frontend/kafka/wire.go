package kafka

import (
	"encoding/binary"
	"errors"
	"math"
)

var errMalformed = errors.New("malformed request")

// reader takes the fields of a request apart without allocating. After the first fault it returns zeros, and bad is set.
type reader struct {
	b        []byte
	flexible bool
	bad      bool
}

func (r *reader) take(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.b, r.bad = nil, true
		return nil
	}
	taken := r.b[:n:n]
	r.b = r.b[n:]
	return taken
}

func (r *reader) int16() int16 {
	if b := r.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (r *reader) int32() int32 {
	if b := r.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (r *reader) uvarint() int {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || v > math.MaxInt32 {
		n = -1
	}
	r.take(n)
	if r.bad {
		return 0
	}
	return int(v)
}

// length reads that of an array or of bytes; -1 is null. Each element has at least one byte.
func (r *reader) length() (n int) {
	if r.flexible {
		n = r.uvarint() - 1
	} else {
		n = int(r.int32())
	}
	if n > len(r.b) {
		r.take(-1)
		return 0
	}
	return n
}

func (r *reader) bytes() []byte { return r.take(max(0, r.length())) }

func (r *reader) string() []byte {
	if r.flexible {
		return r.bytes()
	}
	return r.take(max(0, int(r.int16())))
}

func (r *reader) skipTags() {
	if !r.flexible {
		return
	}
	for n := r.uvarint(); n > 0 && !r.bad; n-- {
		r.uvarint()
		r.take(r.uvarint())
	}
}

// writer appends the fields of an answer.
type writer struct {
	b        []byte
	flexible bool
}

func (w *writer) int16(v int16) { w.b = binary.BigEndian.AppendUint16(w.b, uint16(v)) }
func (w *writer) int32(v int32) { w.b = binary.BigEndian.AppendUint32(w.b, uint32(v)) }
func (w *writer) int64(v int64) { w.b = binary.BigEndian.AppendUint64(w.b, uint64(v)) }

// length writes that of an array or of bytes; -1 is null.
func (w *writer) length(n int) {
	if w.flexible {
		w.b = binary.AppendUvarint(w.b, uint64(n+1))
	} else {
		w.int32(int32(n))
	}
}

func (w *writer) stringLength(n int) {
	if w.flexible {
		w.length(n)
	} else {
		w.int16(int16(n))
	}
}

func (w *writer) string(s []byte) {
	w.stringLength(len(s))
	w.b = append(w.b, s...)
}

// result writes an error code and its message, which may be null.
func (w *writer) result(code int16, message *string) {
	w.int16(code)
	if message == nil {
		w.stringLength(-1)
		return
	}
	w.string([]byte(*message))
}

func (w *writer) noTags() {
	if w.flexible {
		w.b = append(w.b, 0)
	}
}

// header is what precedes the body of a request.
type header struct {
	key, version int16
	correlation  int32
	clientID     []byte
}

// readHeader leaves r before the tags, whose presence depends on the key and the version.
func readHeader(r *reader) header { return header{r.int16(), r.int16(), r.int32(), r.string()} }

// begin starts an answer, whose size is filled in when it is written.
func (w *writer) begin(correlation int32) {
	w.int32(0)
	w.int32(correlation)
	w.noTags()
}
