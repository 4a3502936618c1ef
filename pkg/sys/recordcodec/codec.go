package recordcodec

import (
	"bytes"
	"encoding/binary"
	"time"
)

// Codec writes if it is the zero value, and reads if Reader has made it. After the first malformed field nothing more is read.
type Codec struct {
	B       []byte // what has been written, or is left to read
	reading bool
	bad     bool
}

// Reader returns a codec that fills in the fields from b.
func Reader(b []byte) Codec { return Codec{B: b, reading: true} }

// Reading tells the direction.
func (c *Codec) Reading() bool { return c.reading }

// Bad reports that a field was malformed.
func (c *Codec) Bad() bool { return c.bad }

// Fail marks the input as malformed.
func (c *Codec) Fail() { c.B, c.bad = nil, true }

// Number is a field that is an integer.
func Number[T ~int | ~int16 | ~int32 | ~int64 | ~uint8 | ~uint64](c *Codec, v *T) {
	if !c.reading {
		c.B = binary.AppendVarint(c.B, int64(*v))
		return
	}
	n, size := binary.Varint(c.B)
	if size <= 0 || int64(T(n)) != n {
		c.Fail()
		return
	}
	*v, c.B = T(n), c.B[size:]
}

// length never reads more than the number of bytes left, since every element takes one at least.
func (c *Codec) length(n int) int {
	Number(c, &n)
	if c.reading && (c.bad || n < 0 || n > len(c.B)) {
		c.Fail()
		return 0
	}
	return n
}

func (c *Codec) take(n int) (b []byte) {
	b, c.B = c.B[:n], c.B[n:]
	return b
}

// Bytes is a field of any length. What is read is a copy.
func (c *Codec) Bytes(v *[]byte) {
	n := c.length(len(*v))
	if c.reading {
		*v = bytes.Clone(c.take(n))
	} else {
		c.B = append(c.B, *v...)
	}
}

// Texts is Text for several fields.
func (c *Codec) Texts(values ...*string) {
	for _, v := range values {
		c.Text(v)
	}
}

// Text is a field that is a string, which need not be UTF-8.
func (c *Codec) Text(v *string) {
	n := c.length(len(*v))
	if c.reading {
		*v = string(c.take(n))
	} else {
		c.B = append(c.B, *v...)
	}
}

// UUID is a field of 16 bytes.
func (c *Codec) UUID(v *[16]byte) {
	switch {
	case !c.reading:
		c.B = append(c.B, v[:]...)
	case len(c.B) < len(v):
		c.Fail()
	default:
		*v = [16]byte(c.take(len(v)))
	}
}

// Flag is a field that is true or false.
func (c *Codec) Flag(v *bool) {
	n := 0
	if *v {
		n = 1
	}
	Number(c, &n)
	if c.reading {
		*v = n != 0
	}
}

// Time is a field in Unix milliseconds.
func (c *Codec) Time(v *time.Time) {
	ms := v.UnixMilli()
	Number(c, &ms)
	if c.reading {
		*v = time.UnixMilli(ms)
	}
}

// List is a field of any number of elements.
func List[S ~[]T, T any](c *Codec, v *S, element func(*T)) {
	n := c.length(len(*v))
	if c.reading {
		*v = make(S, n)
	}
	for i := range *v {
		element(&(*v)[i])
	}
}
