package protoscan

import (
	"google.golang.org/protobuf/encoding/protowire"
)

// ConsumeTag is protowire.ConsumeTag with the limit on field numbers that the generated code has.
func ConsumeTag(b []byte) (protowire.Number, protowire.Type, int) {
	num, wt, n := protowire.ConsumeTag(b)
	if num > protowire.MaxValidNumber {
		return 0, 0, -1
	}
	return num, wt, n
}

// Fields walks over the fields of one message. It holds the current field between calls to Next:
//
//	for f := (Fields{Rest: b}); f.Next(); {
//		switch f.Num { … f.Varint() … }
//	}
//
// A field whose wire type is not the one asked for reads as absent (ok is false), as in the generated code.
type Fields struct {
	Rest  []byte // what follows the current field
	Num   protowire.Number
	Type  protowire.Type
	Value uint64 // varint, fixed32, fixed64
	Raw   []byte // bytes
	Bad   bool
}

// Next steps to the next field. It returns false at the end, and at the first malformed field, which sets Bad.
func (f *Fields) Next() bool {
	b := f.Rest
	if len(b) < 2 || b[0] >= 0x80 || b[0] < 1<<3 || b[1] >= 0x80 {
		return len(b) > 0 && f.nextLong()
	}
	f.Num, f.Type = protowire.Number(b[0]>>3), protowire.Type(b[0]&7) // most fields have a tag and a value or length of one byte
	switch end := 2 + int(b[1]); {
	case f.Type == protowire.VarintType:
		f.Value, f.Rest = uint64(b[1]), b[2:]
	case f.Type == protowire.BytesType && end <= len(b):
		f.Raw, f.Rest = b[2:end], b[end:]
	default:
		return f.nextLong()
	}
	return true
}

func (f *Fields) nextLong() bool {
	num, wt, n := ConsumeTag(f.Rest)
	if n < 0 {
		f.Bad = true
		return false
	}
	f.Num, f.Type, f.Rest = num, wt, f.Rest[n:]
	switch wt {
	case protowire.VarintType:
		f.Value, n = protowire.ConsumeVarint(f.Rest)
	case protowire.BytesType:
		f.Raw, n = protowire.ConsumeBytes(f.Rest)
	default:
		n = protowire.ConsumeFieldValue(num, wt, f.Rest)
	}
	if n < 0 {
		f.Bad = true
		return false
	}
	f.Rest = f.Rest[n:]
	return true
}

// Varint returns the current field if it is one.
func (f *Fields) Varint() (uint64, bool) { return f.Value, f.Type == protowire.VarintType }

// Bytes returns the current field if it has a length.
func (f *Fields) Bytes() ([]byte, bool) { return f.Raw, f.Type == protowire.BytesType }

// SetU64 stores the current field in *p, and reports whether it has that type.
func (f *Fields) SetU64(p *uint64) bool {
	if f.Type != protowire.VarintType {
		return false
	}
	*p = f.Value
	return true
}

// SetU32 stores the current field in *p, and reports whether it has that type.
func (f *Fields) SetU32(p *uint32) bool {
	if f.Type != protowire.VarintType {
		return false
	}
	*p = uint32(f.Value)
	return true
}

// SetI64 stores the current field in *p, and reports whether it has that type.
func (f *Fields) SetI64(p *int64) bool {
	if f.Type != protowire.VarintType {
		return false
	}
	*p = int64(f.Value)
	return true
}

// SetI32 stores the current field in *p, and reports whether it has that type.
func (f *Fields) SetI32(p *int32) bool {
	if f.Type != protowire.VarintType {
		return false
	}
	*p = int32(f.Value)
	return true
}

// SetBool stores the current field in *p, and reports whether it has that type.
func (f *Fields) SetBool(p *bool) bool {
	if f.Type != protowire.VarintType {
		return false
	}
	*p = f.Value != 0
	return true
}

// SetBytes stores the current field in *p, and reports whether it has that type.
func (f *Fields) SetBytes(p *[]byte) bool {
	if f.Type != protowire.BytesType {
		return false
	}
	*p = f.Raw[:len(f.Raw):len(f.Raw)]
	return true
}

// Required records which required fields were seen, one bit each.
type Required uint8

// Saw notes a field if ok.
func (r *Required) Saw(bit uint, ok bool) {
	if ok {
		*r |= 1 << bit
	}
}
