package schema

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	maxNameSize = 1024 // with the namespace

	nodeFootprint = 192
)

// avroParser builds the nodes of one schema. It accepts what clients send and a strict parser refuses: defaults
// that do not fit their type, $ in names, logical types with wrong attributes.
type avroParser struct {
	named     map[string]*avroType // one without a kind has been used and not defined yet
	footprint int
	field     string // the one that is being parsed, for errors
}

// parseAvro takes the tree apart as it goes.
func parseAvro(tree any) (root *avroType, footprint int, err error) {
	p := avroParser{named: map[string]*avroType{}}
	if root, err = p.parse(tree, ""); err != nil {
		if p.field != "" {
			err = fmt.Errorf("field %.200q: %w", p.field, err)
		}
		return nil, 0, err
	}
	for name, t := range p.named {
		if t.kind == "" {
			return nil, 0, fmt.Errorf("the type %q is not defined", name)
		}
	}
	return root, p.footprint, nil
}

func (p *avroParser) parse(v any, namespace string) (*avroType, error) {
	p.footprint += nodeFootprint
	switch v := v.(type) {
	case string:
		return p.reference(v, namespace)
	case []any:
		return p.union(v, namespace)
	case object:
		return p.complex(v, namespace)
	}
	return nil, errors.New("a type is missing, or is neither a name, an array nor an object")
}

func (p *avroParser) reference(name, namespace string) (*avroType, error) {
	if slices.Contains(primitiveNames, name) {
		return &avroType{kind: name}, nil
	}
	full := qualify(name, namespace)
	if t := p.named[name]; t != nil && p.named[full] == nil {
		return t, nil
	}
	return p.node(full)
}

func (p *avroParser) node(full string) (*avroType, error) {
	if len(full) > maxNameSize {
		return nil, nameTooLong(full)
	}
	if p.named[full] == nil {
		p.named[full] = &avroType{name: full}
		p.footprint += len(full)
	}
	return p.named[full], nil
}

func (p *avroParser) union(list []any, namespace string) (*avroType, error) {
	t := &avroType{kind: kindUnion, byLabel: map[string]*avroType{}}
	p.footprint += nodeFootprint
	for _, v := range list {
		b, err := p.parse(v, namespace)
		switch {
		case err != nil:
			return nil, err
		case b.kind == kindUnion:
			return nil, errors.New("a union holds a union")
		case t.byLabel[b.label()] != nil:
			return nil, fmt.Errorf("a union holds %s twice", b.label())
		}
		t.branches, t.byLabel[b.label()] = append(t.branches, b), b
	}
	return t, nil
}

func (p *avroParser) complex(o object, namespace string) (t *avroType, err error) {
	kind, _ := o["type"].(string)
	t = &avroType{kind: kind}
	switch kind {
	case kindRecord, "error", kindEnum, kindFixed:
		return p.define(o, kind, namespace)
	case kindArray:
		t.element, err = p.parse(o["items"], namespace)
	case kindMap:
		t.element, err = p.parse(o["values"], namespace)
	case "":
		err = errors.New(`an object has no "type" that is a string`)
	default:
		if !slices.Contains(primitiveNames, kind) {
			return p.reference(kind, namespace)
		}
	}
	t.extras = p.typeExtras(o, "size", "symbols")
	return t, err
}

func (p *avroParser) define(o object, kind, namespace string) (*avroType, error) {
	full, err := definedName(o, namespace)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	t, err := p.node(full)
	if err != nil {
		return nil, err
	}
	if t.kind == "" {
		return t, p.fill(t, o, kind)
	}
	// An enum or fixed may be repeated as it was.
	again := &avroType{name: full}
	if kind == kindRecord || kind != t.kind || p.fill(again, o, kind) != nil || again.extras != t.extras {
		return nil, fmt.Errorf("the type %q is defined twice", full)
	}
	return t, nil
}

func (p *avroParser) fill(t *avroType, o object, kind string) (err error) {
	namespace, _ := splitName(t.name)
	t.aliases, err = p.aliases(o, namespace)
	if err != nil {
		return err
	}
	for _, alias := range t.aliases {
		if err := checkName(shortName(alias)); err != nil {
			return fmt.Errorf("an alias of %s: %w", t.name, err)
		}
	}
	t.kind = kind
	switch kind {
	case kindEnum:
		err = p.symbols(t, o)
		t.extras = p.typeExtras(o, "size", "default")
	case kindFixed:
		var ok bool
		t.size, ok = integer(o["size"], 32)
		if !ok || t.size < 0 {
			err = fmt.Errorf(`%s needs a "size" of 0 or more`, t)
		}
		t.extras = p.typeExtras(o, "symbols")
	default:
		t.kind = kindRecord
		err = p.fields(t, o["fields"], namespace)
		t.extras = p.typeExtras(o, "size", "symbols")
	}
	return err
}

func (p *avroParser) symbols(t *avroType, o object) error {
	list, ok := o["symbols"].([]any)
	if !ok {
		return fmt.Errorf(`%s has no array "symbols"`, t)
	}
	t.symbols, t.hasDefault = map[string]bool{}, is[string](o["default"])
	for _, member := range list {
		symbol, _ := member.(string)
		if err := checkName(symbol); err != nil {
			return fmt.Errorf("a symbol of %s: %w", t, err)
		}
		if t.symbols[symbol] {
			return fmt.Errorf("%s has the symbol %s twice", t, symbol)
		}
		t.symbols[symbol] = true
		p.keep(symbol)
	}
	if symbol, ok := o["default"].(string); ok && !t.symbols[symbol] {
		return fmt.Errorf("the default %.40q is no symbol of %s", symbol, t)
	}
	return nil
}

func (p *avroParser) fields(t *avroType, v any, namespace string) error {
	list, ok := v.([]any)
	if !ok {
		return fmt.Errorf(`%s has no array "fields"`, t)
	}
	outer, seen := p.field, map[string]bool{}
	for _, member := range list {
		o, _ := member.(object)
		name, _ := o["name"].(string)
		if err := checkName(name); err != nil {
			return fmt.Errorf("a field of %s: %w", t, err)
		}
		if seen[name] {
			return fmt.Errorf("%s has the field %s twice", t, name)
		}
		seen[name], p.field = true, name
		f, err := p.oneField(name, o, namespace)
		if err != nil {
			return err
		}
		t.fields, p.field = append(t.fields, f), outer
	}
	return nil
}

func (p *avroParser) oneField(name string, o object, namespace string) (f avroField, err error) {
	f.name = name
	f.typ, err = p.parse(o["type"], namespace)
	if err != nil {
		return f, err
	}
	f.aliases, err = p.aliases(o, "")
	if err != nil {
		return f, err
	}
	if v, ok := o["order"]; ok {
		order, _ := v.(string)
		o["order"] = strings.ToLower(order)
		switch o["order"] {
		case "ascending":
			delete(o, "order")
		case "descending", "ignore":
		default:
			return f, errors.New(`"order" must be ascending, descending or ignore`)
		}
	}
	// JSON has no number for NaN and Infinity, so they come as text.
	if text, ok := o["default"].(string); ok && (f.typ.kind == "float" || f.typ.kind == "double") {
		o["default"], err = strconv.ParseFloat(text, 64)
		if err != nil {
			return f, fmt.Errorf("the default %.40q is not a number", text)
		}
	}
	f.value, f.hasDefault = o["default"]
	f.extras = p.extras(o, "name", "type", "doc", "aliases")
	p.keep(f.name)
	p.keep(f.value)
	return f, nil
}

func (p *avroParser) aliases(o object, namespace string) (aliases []string, err error) {
	v, given := o["aliases"]
	list, ok := v.([]any)
	if given && !ok {
		return nil, errors.New(`"aliases" is not an array`)
	}
	for _, member := range list {
		alias, ok := member.(string)
		if !ok {
			return nil, errors.New("an alias is not a string")
		}
		if alias = qualify(alias, namespace); len(alias) > maxNameSize {
			return nil, nameTooLong(alias)
		}
		aliases = append(aliases, alias)
		p.keep(alias)
	}
	return aliases, nil
}

func (p *avroParser) typeExtras(o object, without ...string) string {
	return p.extras(o, append(without, "type", "name", "namespace", "doc", "aliases", "fields", "items", "values")...)
}

func (p *avroParser) extras(o object, without ...string) string {
	for _, key := range without {
		delete(o, key)
	}
	if len(o) == 0 {
		return ""
	}
	text := string(appendCanonical(nil, o))
	p.footprint += len(text)
	return text
}

// keep counts a value that the nodes refer to.
func (p *avroParser) keep(v any) {
	_, footprint := measureJSON(v)
	p.footprint += footprint
}
