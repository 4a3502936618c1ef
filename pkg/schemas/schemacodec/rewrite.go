package schemacodec

import (
	"cmp"
	"errors"
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/avro"
)

// Rewriter turns a payload of one Avro schema into one of another.
type Rewriter func(payload []byte) ([]byte, error)

// NewRewriter returns one that fails unless a reader with a third schema gets the same value from both payloads.
func NewRewriter(from, to, reader *Codec) Rewriter {
	across, noWay := resolve(from.avro(), to.avro())
	before, unreadBefore := resolve(from.avro(), reader.avro())
	after, unreadAfter := resolve(to.avro(), reader.avro())
	return func(payload []byte) ([]byte, error) {
		if err := cmp.Or(noWay, unreadBefore, unreadAfter); err != nil {
			return nil, err
		}
		if len(payload) > MaxPayload || !from.Fits(payload) {
			return nil, ErrPayload
		}
		var value, was, is any
		if _, err := across.Decode(payload, &value, avro.TaggedUnions()); err != nil {
			return nil, err
		}
		rewritten, err := across.AppendEncode([]byte{}, value)
		_, badBefore := before.Decode(payload, &was, avro.TaggedUnions())
		_, badAfter := after.Decode(rewritten, &is, avro.TaggedUnions())
		if err = cmp.Or(err, badBefore, badAfter); err == nil && (!sameValue(was, is) || !to.Fits(rewritten)) {
			err = errors.New("a value would be lost")
		}
		return rewritten, err
	}
}

// resolve ignores the names of the outermost records, as Pulsar does. A symbol that the reader lacks does not make it fail, since most
// values do not use that symbol. It gets an index beyond the end of the reader's enum.
func resolve(writer, reader *avroFormat) (_ *avro.Schema, err error) {
	if writer == nil || reader == nil {
		return nil, errors.New("they are not both Avro")
	}
	if err := checkUnits(writer, reader); err != nil {
		return nil, err
	}
	reading, root := reader.schema, reader.schema.Root()
	changed := addSymbols(root, writer.root.SchemaNode)
	if root.Type == "record" && writer.root.Type == "record" && root.Name != writer.root.Name {
		root.Aliases = append(slices.Clip(root.Aliases), fullName(writer.root.Name, writer.root.Namespace))
		changed = true
	}
	if changed {
		if reading, err = root.Schema(avro.WithLaxNames(nil)); err != nil {
			return nil, err
		}
	}
	return avro.Resolve(writer.schema, reading)
}

// addSymbols appends to each enum of the reader that has no default the further symbols of the writer's enum of that name.
func addSymbols(reader, writer *avro.SchemaNode) (added bool) {
	written := map[string][]string{}
	eachEnum(writer, func(enum *avro.SchemaNode) { written[enum.Name] = enum.Symbols })
	eachEnum(reader, func(enum *avro.SchemaNode) {
		known := map[string]bool{}
		for _, symbol := range enum.Symbols {
			known[symbol] = true
		}
		for _, symbol := range written[enum.Name] {
			if !enum.HasEnumDefault && !known[symbol] {
				enum.Symbols, added = append(enum.Symbols, symbol), true
			}
		}
	})
	return added
}

func eachEnum(n *avro.SchemaNode, visit func(*avro.SchemaNode)) {
	if n == nil {
		return
	}
	if n.Type == "enum" {
		visit(n)
	}
	for i := range n.Fields {
		eachEnum(&n.Fields[i].Type, visit)
	}
	for i := range n.Branches {
		eachEnum(&n.Branches[i], visit)
	}
	eachEnum(n.Items, visit)
	eachEnum(n.Values, visit)
}

// sameValue is reflect.DeepEqual, except that NaN equals itself.
func sameValue(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, sameValue)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, sameValue)
	case float32:
		b, ok := b.(float32)
		return ok && cmp.Compare(a, b) == 0
	case float64:
		b, ok := b.(float64)
		return ok && cmp.Compare(a, b) == 0
	}
	return reflect.DeepEqual(a, b)
}
