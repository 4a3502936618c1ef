package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// AvroText is an Avro schema that may use the named types of others.
type AvroText struct {
	// Printed is the schema as Java's Avro prints it, with the properties sorted.
	Printed string
	// Whole also defines the types of the other schemas, each where it is first used.
	Whole string

	root *avroType
}

// ParseAvroText checks a schema. Its own definition of a name hides those of the others.
func ParseAvroText(text string, others ...string) (*AvroText, error) {
	defined := map[string]object{}
	var tree any
	for _, text := range append(slices.Clip(others), text) {
		var err error
		if tree, err = decodeJSON([]byte(text)); err != nil {
			return nil, err
		}
		own := map[string]object{}
		if err := collectAvro(tree, "", own); err != nil {
			return nil, err
		}
		maps.Copy(defined, own)
	}
	a := &AvroText{Printed: printAvro(tree, defined, false), Whole: printAvro(tree, defined, true)}
	if len(a.Whole) > MaxSize {
		return nil, fmt.Errorf("with the types that it refers to it has more than %d bytes", MaxSize)
	}
	whole, err := decodeJSON([]byte(a.Whole))
	if err == nil {
		a.root, _, err = parseAvro(whole)
	}
	return a, err
}

// Reads says why Pulsar's clients cannot read with a what was written with another schema, or nil.
func (a *AvroText) Reads(writer *AvroText) error { return canRead(a.root, writer.root, false) }

// ReadsExactly is Reads by Avro's specification, in which the names of records and the symbols of enums count too.
func (a *AvroText) ReadsExactly(writer *AvroText) error {
	return (&resolver{exact: true}).run(a.root, writer.root)
}

// Encoding returns Whole with only what the bytes of a value depend on.
func (a *AvroText) Encoding() string {
	tree, _ := decodeJSON([]byte(a.Whole)) // it has been parsed
	keepEncoding(tree)
	text, _ := json.Marshal(tree)
	return string(text)
}

func keepEncoding(v any) {
	members, _ := v.([]any)
	if o, ok := v.(object); ok {
		maps.DeleteFunc(o, func(key string, _ any) bool { return key == "default" || !slices.Contains(typeKeyNames, key) })
		members = slices.Collect(maps.Values(o))
	}
	for _, member := range members {
		keepEncoding(member)
	}
}

func isNamedKind(kind string) bool {
	return kind == kindRecord || kind == "error" || kind == kindEnum || kind == kindFixed
}

// collectAvro finds the definitions, and gives each its full name.
func collectAvro(v any, namespace string, defined map[string]object) (err error) {
	parts, _ := v.([]any)
	o, _ := v.(object)
	switch kind, _ := o["type"].(string); {
	case kind == kindArray:
		parts = []any{o["items"]}
	case kind == kindMap:
		parts = []any{o["values"]}
	case isNamedKind(kind):
		if namespace, err = defineAvro(o, namespace, defined); err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
		fields, _ := o["fields"].([]any)
		for _, member := range fields {
			field, _ := member.(object)
			parts = append(parts, field["type"])
		}
	}
	for _, part := range parts {
		if err := collectAvro(part, namespace, defined); err != nil {
			return err
		}
	}
	return nil
}

func defineAvro(o object, outer string, defined map[string]object) (namespace string, _ error) {
	full, err := definedName(o, outer)
	if err != nil {
		return "", err
	}
	if len(full) > maxNameSize {
		return "", nameTooLong(full)
	}
	o["name"] = full
	delete(o, "namespace")
	if old := defined[full]; old != nil && (o["fields"] != nil || !bytes.Equal(appendCanonical(nil, old), appendCanonical(nil, o))) {
		return "", fmt.Errorf("the type %q is defined twice", full)
	}
	defined[full] = o
	namespace, _ = splitName(full)
	return namespace, nil
}

// avroPrinter prints what is malformed as it is, for the parser to refuse.
type avroPrinter struct {
	out     bytes.Buffer
	defined map[string]object
	printed map[string]bool
	whole   bool
}

var (
	typeKeyNames  = []string{"type", "name", "namespace", "doc", "fields", "symbols", "items", "values", "size", "default"}
	fieldKeyNames = []string{"name", "type", "doc", "default", "order", "aliases"}
)

func printAvro(tree any, defined map[string]object, whole bool) string {
	p := avroPrinter{defined: defined, printed: map[string]bool{}, whole: whole}
	p.anyType(tree, "")
	return p.out.String()
}

func (p *avroPrinter) anyType(v any, namespace string) {
	o, _ := v.(object)
	kind, _ := o["type"].(string)
	switch name, isName := v.(string); {
	case p.out.Len() > MaxSize:
	case isName:
		p.reference(name, namespace)
	case kind == "":
		p.list(v, func(branch any) { p.anyType(branch, namespace) })
	case isNamedKind(kind):
		full, _ := o["name"].(string)
		p.definition(full, namespace)
	case kind != kindArray && kind != kindMap && (len(o) == 1 || !slices.Contains(primitiveNames, kind)):
		p.reference(kind, namespace)
	default:
		inner := map[string]string{kindArray: "items", kindMap: "values"}[kind]
		p.object(o, typeKeyNames, inner, func(v any) { p.anyType(v, namespace) })
	}
}

func (p *avroPrinter) reference(name, namespace string) {
	full := qualify(name, namespace)
	if p.defined[full] == nil {
		full = name
	}
	switch own, short := splitName(full); {
	case slices.Contains(primitiveNames, name) || p.defined[full] == nil:
		p.value(name)
	case p.whole && !p.printed[full]:
		p.definition(full, namespace)
	case own == namespace && !slices.Contains(primitiveNames, short):
		p.value(short)
	default:
		p.value(full)
	}
}

func (p *avroPrinter) definition(full, outer string) {
	if p.printed[full] {
		p.reference("."+full, outer)
		return
	}
	p.printed[full] = true
	o := maps.Clone(p.defined[full])
	namespace, short := splitName(full)
	o["name"] = short
	if namespace != outer {
		o["namespace"] = namespace
	}
	p.object(o, typeKeyNames, "fields", func(fields any) {
		p.list(fields, func(member any) {
			field, _ := member.(object)
			if order, _ := field["order"].(string); strings.EqualFold(order, "ascending") {
				delete(field, "order")
			}
			p.object(field, fieldKeyNames, "type", func(v any) { p.anyType(v, namespace) })
		})
	})
}

// object prints the keys of first in that order and the others sorted. The value of the key inner holds types.
func (p *avroPrinter) object(o object, first []string, inner string, printInner func(any)) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(o)), func(key string) bool { return slices.Contains(first, key) })
	separator := ""
	p.out.WriteByte('{')
	for _, key := range slices.Concat(first, keys) {
		v, has := o[key]
		if !has {
			continue
		}
		p.out.WriteString(separator)
		separator = ","
		p.value(key)
		p.out.WriteByte(':')
		if key == inner && inner != "" {
			printInner(v)
		} else {
			p.value(v)
		}
	}
	p.out.WriteByte('}')
}

func (p *avroPrinter) list(v any, printMember func(any)) {
	members, ok := v.([]any)
	if !ok {
		p.value(v)
		return
	}
	p.out.WriteByte('[')
	for i, member := range members {
		if i > 0 {
			p.out.WriteByte(',')
		}
		printMember(member)
	}
	p.out.WriteByte(']')
}

func (p *avroPrinter) value(v any) {
	e := json.NewEncoder(&p.out)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // it was decoded from JSON
	p.out.Truncate(p.out.Len() - 1)
}

// AsJSONSchema describes the messages of a schema of the type JSON. It names the outermost fields and demands nothing of them,
// because Pulsar's clients do not hold their JSON to its definition.
func (a *AvroText) AsJSONSchema() string {
	if a.root.kind != kindRecord {
		return "{}"
	}
	properties := object{}
	for _, f := range a.root.fields {
		properties[f.name] = object{"description": f.typ.String()}
	}
	text, _ := json.Marshal(object{"title": a.root.name, "type": "object", "properties": properties}) // only texts
	return string(text)
}

// OnlyNamesFields reports that a JSON Schema demands no more than a result of AsJSONSchema does.
func OnlyNamesFields(text string) bool {
	var outline struct {
		Title, Type string
		Properties  map[string]struct{ Description string }
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	return decoder.Decode(&outline) == nil && (outline.Type == "" || outline.Type == "object")
}
