package policies

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// value is a policy's JSON by its fields. One that is no object is under the empty name.
type value map[string]any

func decode(text []byte) value {
	var v any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&v) != nil || v == nil {
		return value{}
	}
	if fields, ok := v.(map[string]any); ok {
		return fields
	}
	return value{"": v}
}

func (v value) encode() (json.RawMessage, error) {
	if only, ok := v[""]; ok {
		return json.Marshal(only)
	}
	return json.Marshal(v)
}

func (v value) number(field string) int64 { return numberOf(v[field]) }

func numberOf(v any) int64 {
	if text, ok := v.(json.Number); ok {
		v, _ = text.Int64()
	}
	n, _ := v.(int64)
	return n
}

// print returns what parse reads.
func (p notation) print(v value) string {
	if len(v) == 0 && p.defaults != "" {
		return "not set"
	}
	shown := p.printParts(v)
	if p.off != "" && shown == p.printParts(decode([]byte(p.off))) {
		return "off"
	}
	return cmp.Or(shown, "not set")
}

func (p notation) printParts(v value) string {
	var shown []string
	for _, part := range p.parts {
		switch text := part.print(v[part.field]); {
		case text == "":
		case len(p.parts) == 1:
			shown = append(shown, text)
		default:
			shown = append(shown, part.name+"="+text)
		}
	}
	return strings.Join(shown, " ")
}

// parse reads NAME=VALUE for some parts, of which the first needs no name. The others keep the values in force.
func (p notation) parse(args []string, inForce []byte) (value, error) {
	if p.off != "" && slices.Equal(args, []string{"off"}) {
		return decode([]byte(p.off)), nil
	}
	v, given := decode(inForce), map[string]bool{}
	if len(v) == 0 {
		v = decode([]byte(p.defaults))
	}
	for _, arg := range args {
		i, text := 0, arg
		if name, rest, named := strings.Cut(arg, "="); named {
			if i, text = slices.IndexFunc(p.parts, func(part part) bool { return part.name == name }), rest; i < 0 {
				return nil, fmt.Errorf("%s has no part %q", p.name, name)
			}
		}
		part := p.parts[i]
		if given[part.field] {
			return nil, fmt.Errorf("%q is a second value for %s", arg, strings.TrimSpace(p.name+" "+part.name))
		}
		parsed, err := part.parse(text)
		if err != nil {
			return nil, err
		}
		v[part.field], given[part.field] = parsed, true
	}
	if p.complete != nil {
		p.complete(v, given)
	}
	return v, nil
}

// form says how the policy is written.
func (p notation) form() string {
	if len(p.parts) == 1 {
		return p.parts[0].form
	}
	var forms []string
	for _, part := range p.parts {
		forms = append(forms, part.name+"="+part.form)
	}
	if p.off != "" {
		return strings.Join(forms, " ") + ", or off"
	}
	return strings.Join(forms, " ")
}

// tightens reports whether a change may delete what was kept before.
func (p notation) tightens(before, after value) bool {
	if p.bounds == nil {
		return false
	}
	old := p.bounds(before)
	for i, bound := range p.bounds(after) {
		if bound < old[i] {
			return true
		}
	}
	return false
}
