package schemacodec

import (
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufReading is a Reading. Protobuf has only numbers on the wire, so every client returns a wrong value if a number has changed its
// type or its meaning. A field or a symbol that is merely renamed keeps its meaning.
type protobufReading struct {
	writer, reader protoreflect.MessageDescriptor
}

func newProtobufReading(writer, reader *nativeFormat) Reading {
	if reader == nil || writer.root.FullName() != reader.root.FullName() {
		return nil
	}
	if !mayDiffer(writer.root, reader.root, map[[2]protoreflect.FullName]bool{}) {
		return nil
	}
	return protobufReading{writer.root, reader.root}
}

func mayDiffer(w, r protoreflect.MessageDescriptor, seen map[[2]protoreflect.FullName]bool) bool {
	pair := [2]protoreflect.FullName{w.FullName(), r.FullName()}
	if seen[pair] || len(seen) >= maxPairs {
		return false
	}
	seen[pair] = true
	for i := range w.Fields().Len() {
		written := w.Fields().Get(i)
		read := r.Fields().ByNumber(written.Number())
		switch {
		case isRenumbered(written, w, r):
			return true
		case read == nil:
		case read.Kind() != written.Kind(), written.IsList() && !read.IsList():
			return true
		case written.Message() != nil && mayDiffer(written.Message(), read.Message(), seen):
			return true
		case written.Enum() != nil && hasRenumberedSymbol(written.Enum(), read.Enum()):
			return true
		}
	}
	return false
}

// isRenumbered reports that the reader has a writer's field under another number, or another of the writer's fields under this one.
func isRenumbered(written protoreflect.FieldDescriptor, w, r protoreflect.MessageDescriptor) bool {
	read := r.Fields().ByNumber(written.Number())
	if read != nil && read.Name() == written.Name() {
		return false
	}
	return r.Fields().ByName(written.Name()) != nil || read != nil && w.Fields().ByName(read.Name()) != nil
}

func hasRenumberedSymbol(w, r protoreflect.EnumDescriptor) bool {
	for i := range w.Values().Len() {
		if isRenumberedSymbol(w.Values().Get(i).Number(), w, r) {
			return true
		}
	}
	return false
}

func isRenumberedSymbol(n protoreflect.EnumNumber, w, r protoreflect.EnumDescriptor) bool {
	hasElsewhere := func(e protoreflect.EnumDescriptor, v protoreflect.EnumValueDescriptor) bool {
		if v == nil {
			return false
		}
		other := e.Values().ByName(v.Name())
		return other != nil && other.Number() != n
	}
	return hasElsewhere(r, w.Values().ByNumber(n)) || hasElsewhere(w, r.Values().ByNumber(n))
}

func (p protobufReading) Check(payload []byte) error { return p.check(payload, 0) }

func (p protobufReading) check(message []byte, depth int) error {
	for len(message) > 0 && depth <= MaxNesting {
		number, kind, tag := protowire.ConsumeTag(message)
		size := protowire.ConsumeFieldValue(number, kind, message[max(tag, 0):])
		if tag < 0 || size < 0 {
			return nil // the client fails too
		}
		if written := p.writer.Fields().ByNumber(number); written != nil {
			if err := p.checkField(written, kind, message[tag:tag+size], depth); err != nil {
				return err
			}
		}
		message = message[tag+size:]
	}
	return nil
}

func (p protobufReading) checkField(w protoreflect.FieldDescriptor, kind protowire.Type, value []byte, depth int) error {
	r := p.reader.Fields().ByNumber(w.Number())
	if isRenumbered(w, p.writer, p.reader) {
		return fmt.Errorf("the field %s has another number, or its number %d belongs to another field", w.Name(), w.Number())
	}
	if r == nil {
		return nil
	}
	if kind == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(value)
	}
	switch {
	case w.IsList() && !r.IsList():
		return fmt.Errorf("the repeated field %s would be read as a single value", w.Name())
	case wireTypeOf(w.Kind()) != wireTypeOf(r.Kind()), r.Message() != nil && w.Kind() == protoreflect.StringKind:
		return fmt.Errorf("the field %s has the type %s, and would be read as %s", w.Name(), w.Kind(), r.Kind())
	case w.Message() != nil && r.Message() != nil:
		return protobufReading{w.Message(), r.Message()}.check(value, depth+1)
	case wireTypeOf(w.Kind()) == protowire.BytesType:
		return nil
	}
	return checkNumbers(w, r, value)
}

// checkNumbers takes one number, or several that are packed.
func checkNumbers(w, r protoreflect.FieldDescriptor, encoded []byte) error {
	for len(encoded) > 0 {
		bits, size := consumeNumber(wireTypeOf(w.Kind()), encoded)
		if size < 0 {
			return nil
		}
		encoded = encoded[size:]
		if w.Enum() != nil && r.Enum() != nil && isRenumberedSymbol(protoreflect.EnumNumber(bits), w.Enum(), r.Enum()) {
			return fmt.Errorf("the number %d stands for another symbol of %s", int32(bits), r.Enum().Name())
		}
		if numberOf(w.Kind(), bits) != numberOf(r.Kind(), bits) {
			return fmt.Errorf("the value of the field %s would change if its %s were read as %s", w.Name(), w.Kind(), r.Kind())
		}
	}
	return nil
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind, protoreflect.GroupKind:
		return protowire.BytesType
	default:
		return protowire.VarintType
	}
}

func consumeNumber(kind protowire.Type, encoded []byte) (bits uint64, size int) {
	switch kind {
	case protowire.Fixed32Type:
		low, size := protowire.ConsumeFixed32(encoded)
		return uint64(low), size
	case protowire.Fixed64Type:
		return protowire.ConsumeFixed64(encoded)
	default:
		return protowire.ConsumeVarint(encoded)
	}
}

// wireNumber is equal for two kinds only if they give the same value.
type wireNumber struct {
	bits              uint64
	negative, isFloat bool
}

func numberOf(kind protoreflect.Kind, bits uint64) wireNumber {
	ofSigned := func(n int64) wireNumber { return wireNumber{bits: uint64(n), negative: n < 0} }
	switch kind {
	case protoreflect.BoolKind:
		return wireNumber{bits: min(bits, 1)}
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind, protoreflect.EnumKind:
		return ofSigned(int64(int32(bits)))
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return ofSigned(int64(bits))
	case protoreflect.Sint32Kind:
		return ofSigned(protowire.DecodeZigZag(bits & math.MaxUint32))
	case protoreflect.Sint64Kind:
		return ofSigned(protowire.DecodeZigZag(bits))
	case protoreflect.Uint32Kind:
		return wireNumber{bits: bits & math.MaxUint32}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return wireNumber{bits: bits, isFloat: bits != 0}
	default:
		return wireNumber{bits: bits}
	}
}
