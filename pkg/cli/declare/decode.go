package declare

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxNodes ends aliases that contain themselves, or that multiply without bound.
const maxNodes = 5_000_000

// decoder fills a document from YAML. Unlike the library's, it notes the lines, and takes each text as it is written: 007 and no
// stay what they are.
type decoder struct {
	*problems
	file  string
	nodes int
}

func (d *decoder) fail(n *yaml.Node, format string, args ...any) {
	d.addf(place{file: d.file, line: n.Line}, format, args...)
}

func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func (d *decoder) exhausted(n *yaml.Node) bool {
	d.nodes++
	if d.nodes == maxNodes {
		d.fail(n, "with its aliases, the file has more than %d values", maxNodes)
	}
	return d.nodes >= maxNodes
}

// decode returns the lines of the keys if v is a map.
func (d *decoder) decode(n *yaml.Node, v reflect.Value, name string) (lines map[string]int) {
	switch n = resolved(n); {
	case d.exhausted(n):
	case isNull(n):
		d.fail(n, "%s has no value", name)
	case !strings.HasPrefix(n.ShortTag(), "!!"):
		d.fail(n, "the tag %s is not supported", n.Tag)
	case v.Type() == reflect.TypeFor[value]():
		v.Set(reflect.ValueOf(value{d.merged(n, name)}))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.decode(n, v.Elem(), name)
	case v.Kind() == reflect.Struct:
		d.decodeStruct(n, v, name)
	case v.Kind() == reflect.Map:
		return d.decodeMap(n, v, name)
	case v.Kind() == reflect.Slice:
		d.decodeList(n, v, name)
	default:
		d.decodeScalar(n, v, name)
	}
	return nil
}

// merged returns a mapping without merge keys, and any other node as it is.
func (d *decoder) merged(n *yaml.Node, name string) *yaml.Node {
	if n.Kind != yaml.MappingNode {
		return n
	}
	plain := *n
	plain.Content = nil
	for _, pair := range d.pairs(n, name, 0) {
		plain.Content = append(plain.Content, pair[0], resolved(pair[1]))
	}
	return &plain
}

func (d *decoder) decodeList(n *yaml.Node, v reflect.Value, name string) {
	if n.Kind != yaml.SequenceNode {
		d.fail(n, "%s must be a list: write [a, b], or begin each entry with a hyphen", name)
		return
	}
	v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
	for i, entry := range n.Content {
		d.decode(entry, v.Index(i), "an entry of "+name)
	}
}

func (d *decoder) decodeScalar(n *yaml.Node, v reflect.Value, name string) {
	switch {
	case n.Kind != yaml.ScalarNode:
		d.fail(n, "%s must be a single value", name)
	case v.Kind() == reflect.Bool:
		i := slices.Index([]string{"true", "yes", "on", "false", "no", "off"}, strings.ToLower(n.Value))
		v.SetBool(i >= 0 && i < 3)
		if i < 0 {
			d.fail(n, "%s must be true or false, not %.40q", name, n.Value)
		}
	case v.Kind() == reflect.Int:
		number, err := strconv.ParseInt(n.Value, 10, 32)
		v.SetInt(number)
		if err != nil {
			d.fail(n, "%s must be a whole number, not %.40q", name, n.Value)
		}
	default:
		v.SetString(d.text(n))
	}
}

// text refuses what an editor or a web page has put in place of quotes and spaces, since it would become part of a name.
func (d *decoder) text(n *yaml.Node) string {
	if n.Style == 0 && (strings.IndexAny(n.Value, "“”‘’„") == 0 || strings.Trim(n.Value, "\u00a0\u200b\ufeff") != n.Value) {
		d.fail(n, "%+.60q has a typographic quote or an invisible character at its edge; if that is meant, put it in plain quotes", n.Value)
	}
	return n.Value
}

// pairs returns the keys and values of a mapping, with those that it merges by <<.
func (d *decoder) pairs(n *yaml.Node, name string, depth int) (all [][2]*yaml.Node) {
	const maxDepth = 20
	if n.Kind != yaml.MappingNode || depth > maxDepth {
		d.fail(n, "%s must be a mapping, with lines of the form NAME: VALUE", name)
		return nil
	}
	var inherited [][2]*yaml.Node
	seen := map[string]int{}
	for i := 0; i < len(n.Content) && !d.exhausted(n); i += 2 {
		switch key, v := resolved(n.Content[i]), n.Content[i+1]; {
		case key.ShortTag() == "!!merge":
			for _, source := range entriesOf(resolved(v)) {
				inherited = append(inherited, d.pairs(resolved(source), "what << merges", depth+1)...)
			}
		case key.Kind != yaml.ScalarNode || key.Value == "":
			d.fail(key, "a key of %s must be a name", name)
		case seen[key.Value] != 0:
			d.fail(key, "%q is already set in line %d", key.Value, seen[key.Value])
		default:
			all, seen[d.text(key)] = append(all, [2]*yaml.Node{key, v}), key.Line
		}
	}
	for _, pair := range inherited {
		if seen[pair[0].Value] == 0 {
			all, seen[pair[0].Value] = append(all, pair), pair[0].Line
		}
	}
	return all
}

func entriesOf(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

func (d *decoder) decodeMap(n *yaml.Node, v reflect.Value, name string) map[string]int {
	lines := map[string]int{}
	v.Set(reflect.MakeMap(v.Type()))
	for _, pair := range d.pairs(n, name, 0) {
		entry, key := reflect.New(v.Type().Elem()).Elem(), pair[0].Value
		d.decode(pair[1], entry, key)
		v.SetMapIndex(reflect.ValueOf(key), entry)
		lines[key] = pair[0].Line
	}
	return lines
}

// fieldsOf returns the fields of a type of the format by their names in YAML.
func fieldsOf(t reflect.Type) map[string]reflect.StructField {
	fields := map[string]reflect.StructField{}
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "-" {
			fields[name] = f
		}
	}
	return fields
}

func isRequired(f reflect.StructField) bool {
	return !strings.Contains(f.Tag.Get("yaml"), ",omitempty") && f.Tag.Get("optional") == ""
}

// anchorsPrefix begins the keys at the top of a file that only hold YAML's anchors.
const anchorsPrefix = "x-"

func (d *decoder) decodeStruct(n *yaml.Node, v reflect.Value, name string) {
	fields, at := fieldsOf(v.Type()), place{d.file, n.Line, map[string]int{}}
	for _, pair := range d.pairs(n, name, 0) {
		key := pair[0].Value
		f, known := fields[key]
		switch {
		case known:
			at.fields[key] = pair[0].Line
			for inner, line := range d.decode(pair[1], v.FieldByIndex(f.Index), key) {
				at.fields[key+" "+inner] = line
			}
		case v.Type() != reflect.TypeFor[document]() || !strings.HasPrefix(key, anchorsPrefix):
			d.fail(pair[0], "unknown field %.60q; the fields here are %s", key, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
		}
	}
	for key, f := range fields {
		if isRequired(f) && at.fields[key] == 0 && n.Kind == yaml.MappingNode {
			d.fail(n, "%s needs the field %s", name, key)
		}
	}
	if placed, ok := v.Addr().Interface().(interface{ setPlace(place) }); ok {
		placed.setPlace(at)
	}
}
