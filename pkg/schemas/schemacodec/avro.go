package schemacodec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro"
)

// avroFormat is the schema AVRO.
type avroFormat struct {
	schema      *avro.Schema
	root        *avroType
	defaults    int // the most bytes that defaults add to one record
	hasDecimals bool
	hasFloats   bool
}

// avroType is a type with its references resolved.
type avroType struct {
	*avro.SchemaNode
	parts  []*avroType // of the fields, the branches, or the items
	labels [][]byte    // the names of the fields or the symbols, as JSON
}

func parseAvro(definition []byte) (*avroFormat, error) {
	s, err := avro.Parse(string(definition), avro.WithLaxNames(nil))
	if err != nil {
		return nil, err
	}
	f := &avroFormat{schema: s}
	f.root, err = f.resolve(s.Root(), "", map[string]*avroType{})
	return f, err
}

func (f *avroFormat) noteKind(n *avro.SchemaNode) {
	f.hasDecimals = f.hasDecimals || n.LogicalType == "decimal"
	f.hasFloats = f.hasFloats || n.Type == "float" || n.Type == "double"
}

func (f *avroFormat) resolve(n *avro.SchemaNode, namespace string, named map[string]*avroType) (*avroType, error) {
	t := &avroType{SchemaNode: n}
	f.noteKind(n)
	var parts []*avro.SchemaNode
	switch n.Type {
	case "null", "boolean", "int", "long", "float", "double", "string", "bytes":
	case "array":
		parts = append(parts, n.Items)
	case "map":
		parts = append(parts, n.Values)
	case "union":
		for i := range n.Branches {
			parts = append(parts, &n.Branches[i])
		}
	case "record", "error", "enum", "fixed":
		full := fullName(n.Name, n.Namespace)
		named[full], namespace = t, full[:max(0, strings.LastIndexByte(full, '.'))]
		for _, symbol := range n.Symbols {
			t.labels = append(t.labels, appendString(nil, symbol))
		}
		defaults := 0
		for i, field := range n.Fields {
			text, _ := json.Marshal(field.Default) // only NaN fails, and that is short
			defaults += len(text)
			parts, t.labels = append(parts, &n.Fields[i].Type), append(t.labels, appendString(nil, field.Name))
		}
		f.defaults = max(f.defaults, defaults)
	default:
		for _, name := range []string{fullName(n.Type, namespace), n.Type} {
			if t := named[name]; t != nil {
				return t, nil
			}
		}
		return nil, fmt.Errorf("the type %.200q is not defined", n.Type)
	}
	for _, part := range parts {
		resolved, err := f.resolve(part, namespace, named)
		if err != nil {
			return nil, err
		}
		t.parts = append(t.parts, resolved)
	}
	return t, nil
}

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (f *avroFormat) decode(payload []byte) ([]byte, error) {
	r := avroReader{rest: payload}
	r.value(f.root, 0)
	if r.err == nil && len(r.rest) > 0 {
		return nil, fmt.Errorf("%d bytes are left over", len(r.rest))
	}
	return r.json, r.err
}

func (f *avroFormat) encode(text []byte) ([]byte, error) {
	if err := f.checkDecimals(text); err != nil {
		return nil, err
	}
	value, err := f.read(text, avro.RejectUnknownKeys())
	if err != nil {
		return nil, err
	}
	payload, err := f.schema.AppendEncode([]byte{}, value) // nil would be no value
	if err != nil {
		return nil, err
	}
	return payload, f.checkFloats(text, payload)
}

// read keeps the branch that the text has chosen in each union.
func (f *avroFormat) read(text []byte, o ...avro.Opt) (value any, err error) {
	if bytes.Count(text, []byte("{"))*f.defaults > 4*MaxJSON {
		return nil, fmt.Errorf("with the schema's defaults %w", errTooMuchJSON)
	}
	err = f.schema.DecodeJSON(text, &value, append(o, avro.TaggedUnions())...)
	return value, err
}

// jsonFormat is the schema JSON, whose definition is written as Avro's.
type jsonFormat struct {
	definition *avroFormat // nil: the JSON Schema of old clients, which is not checked
}

func parseJSON(definition []byte) jsonFormat {
	if f, err := parseAvro(definition); err == nil {
		return jsonFormat{f}
	}
	return jsonFormat{}
}

func (jsonFormat) decode(payload []byte) ([]byte, error) {
	if !utf8.Valid(payload) {
		return nil, errors.New("it is not UTF-8")
	}
	return payload, checkJSON(payload)
}

// encode lets unknown fields pass: they are sent, and consumers ignore them.
func (f jsonFormat) encode(text []byte) ([]byte, error) {
	if f.definition != nil {
		if err := f.check(text); err != nil {
			return nil, err
		}
	}
	var compact bytes.Buffer
	err := json.Compact(&compact, text)
	return compact.Bytes(), err
}

func (f jsonFormat) check(text []byte) error {
	value, err := f.definition.read(text)
	if err != nil {
		return err
	}
	if payload, noAvro := f.definition.schema.AppendEncode(nil, value); noAvro == nil {
		return f.definition.checkFloats(text, payload)
	}
	return nil
}
