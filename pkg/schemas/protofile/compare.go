package protofile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Identity is the same for a file and for what a client makes of its generated code. Printing a file may move its maps among
// the nested messages, and so change their paths: those count in exact, and not in loose.
func (f *File) Identity() (exact, loose string) {
	d := protodesc.ToFileDescriptorProto(f.descriptor)
	d.Name, d.PublicDependency, d.WeakDependency = nil, nil, nil
	slices.Sort(d.Dependency)
	normalizeFields(d.Extension)
	normalizeMessages(d.MessageType)
	b := append(marshal(d), f.lossyText...)
	loose = string(b)
	for _, m := range f.Messages() {
		b = fmt.Append(b, m.Path)
	}
	return string(b), loose
}

func normalizeMessages(messages []*descriptorpb.DescriptorProto) {
	mapName := func(m *descriptorpb.DescriptorProto) string {
		if m.GetOptions().GetMapEntry() {
			return m.GetName()
		}
		return ""
	}
	slices.SortStableFunc(messages, func(a, b *descriptorpb.DescriptorProto) int { return cmp.Compare(mapName(a), mapName(b)) })
	for _, m := range messages {
		normalizeFields(m.Field)
		normalizeFields(m.Extension)
		normalizeMessages(m.NestedType)
	}
}

func normalizeFields(fields []*descriptorpb.FieldDescriptorProto) {
	slices.SortStableFunc(fields, func(a, b *descriptorpb.FieldDescriptorProto) int {
		return cmp.Compare(a.GetNumber(), b.GetNumber())
	})
	for _, field := range fields {
		if field.GetJsonName() == defaultJSONName(field.GetName()) {
			field.JsonName = nil
		}
	}
}

func defaultJSONName(name string) string {
	var out []byte
	for i, c := range []byte(name) {
		if i > 0 && name[i-1] == '_' && 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		if c != '_' {
			out = append(out, c)
		}
	}
	return string(out)
}

// Reads says why f cannot read what was written with another file, or nil.
func (f *File) Reads(writer *File) error {
	if r, w := f.descriptor.Package(), writer.descriptor.Package(); r != w {
		return fmt.Errorf("the reader's package is %q, and the writer's %q", r, w)
	}
	own, c := map[string]protoreflect.MessageDescriptor{}, comparison{}
	for _, m := range f.Messages() {
		own[m.Name] = m.descriptor
	}
	for _, w := range writer.Messages() {
		if own[w.Name] == nil {
			return fmt.Errorf("the reader lacks the message %s", w.Name)
		}
		if err := c.messages(own[w.Name], w.descriptor); err != nil {
			return err
		}
	}
	return nil
}

// comparison has the pairs of messages that have been compared, or are being compared.
type comparison map[[2]protoreflect.FullName]bool

func (c comparison) messages(r, w protoreflect.MessageDescriptor) error {
	pair := [2]protoreflect.FullName{r.FullName(), w.FullName()}
	if c[pair] {
		return nil
	}
	c[pair] = true
	for i := range w.Fields().Len() {
		written := w.Fields().Get(i)
		read := r.Fields().ByNumber(written.Number())
		if err := cmp.Or(checkKept(r, read, written), checkType(read, written)); err != nil {
			return fmt.Errorf("field %d of %s: %w", written.Number(), w.FullName(), err)
		}
		if read != nil && read.Message() != nil {
			if err := c.messages(read.Message(), written.Message()); err != nil {
				return err
			}
		}
	}
	for i := range r.RequiredNumbers().Len() {
		if n := r.RequiredNumbers().Get(i); !w.RequiredNumbers().Has(n) {
			return fmt.Errorf("field %d of %s: the reader requires it, and the writer does not", n, r.FullName())
		}
	}
	return checkOneofs(r, w)
}

func oneofOf(f protoreflect.FieldDescriptor) protoreflect.Name {
	if f == nil || f.ContainingOneof() == nil || f.ContainingOneof().IsSynthetic() {
		return ""
	}
	return f.ContainingOneof().Name()
}

// checkKept lets a reader lack a field of a oneof only if it lacks that whole oneof, under any name. Otherwise it would take a
// message with that field for one in which no case is set.
func checkKept(reader protoreflect.MessageDescriptor, r, w protoreflect.FieldDescriptor) error {
	switch oneof := oneofOf(w); {
	case r != nil:
	case w.Cardinality() == protoreflect.Required:
		return errors.New("it is required, and the reader lacks it")
	case oneof != "" && (reader.Oneofs().ByName(oneof) != nil || hasAnyOf(reader, w.ContainingOneof().Fields())):
		return fmt.Errorf("it is in the oneof %s, and the reader lacks it", oneof)
	}
	return nil
}

func hasAnyOf(m protoreflect.MessageDescriptor, fields protoreflect.FieldDescriptors) bool {
	for i := range fields.Len() {
		if m.Fields().ByNumber(fields.Get(i).Number()) != nil {
			return true
		}
	}
	return false
}

// sameEncodingTable has one kind for all that can be read as each other.
var sameEncodingTable = map[protoreflect.Kind]protoreflect.Kind{
	protoreflect.Int32Kind: protoreflect.Int64Kind, protoreflect.Uint32Kind: protoreflect.Int64Kind,
	protoreflect.Uint64Kind: protoreflect.Int64Kind, protoreflect.BoolKind: protoreflect.Int64Kind,
	protoreflect.EnumKind: protoreflect.Int64Kind, protoreflect.Sint32Kind: protoreflect.Sint64Kind,
	protoreflect.StringKind: protoreflect.BytesKind, protoreflect.Sfixed32Kind: protoreflect.Fixed32Kind,
	protoreflect.Sfixed64Kind: protoreflect.Fixed64Kind,
}

// nameInFile leaves out the package, so that an imported message may move to another. Its fields are compared in any case.
func nameInFile(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

func checkType(r, w protoreflect.FieldDescriptor) error {
	if r == nil {
		return nil
	}
	switch kind := cmp.Or(sameEncodingTable[r.Kind()], r.Kind()); {
	case kind != cmp.Or(sameEncodingTable[w.Kind()], w.Kind()):
		return fmt.Errorf("%s cannot be read as %s", w.Kind(), r.Kind())
	case r.IsMap() && w.IsMap():
	case r.Message() != nil && nameInFile(r.Message()) != nameInFile(w.Message()):
		return fmt.Errorf("%s cannot be read as %s", w.Message().FullName(), r.Message().FullName())
	case r.Message() == nil && kind != protoreflect.BytesKind && w.IsList() && !r.IsList():
		return errors.New("repeated numbers cannot be read as one")
	case r.Message() == nil && kind != protoreflect.BytesKind && w.HasOptionalKeyword() && r.IsList():
		return errors.New("an optional number cannot become a repeated one")
	}
	return nil
}

// checkOneofs refuses a oneof of which the writer may set two fields.
func checkOneofs(r, w protoreflect.MessageDescriptor) error {
	first := map[protoreflect.Name]protoreflect.FieldDescriptor{}
	for i := range w.Fields().Len() {
		written := w.Fields().Get(i)
		oneof := oneofOf(r.Fields().ByNumber(written.Number()))
		switch other := first[oneof]; {
		case oneof == "":
		case other == nil:
			first[oneof] = written
		case oneofOf(written) == "" || oneofOf(written) != oneofOf(other):
			return fmt.Errorf("the reader has the fields %d and %d of %s in the oneof %s, and the writer may set both",
				other.Number(), written.Number(), w.FullName(), oneof)
		}
	}
	return nil
}
