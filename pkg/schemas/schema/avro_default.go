package schema

import (
	"encoding/json"
	"slices"
)

// fits reports whether Java's Avro can make a value of type t from a default. Unless strict, it takes any
// number for an integer, and any scalar for an empty array, map or record, as Java's readers do.
func (c *resolver) fits(t *avroType, v any, strict bool) bool {
	c.depth++
	defer func() { c.depth-- }()
	if !c.spend(1) {
		return false
	}
	switch t.kind {
	case kindUnion:
		return slices.ContainsFunc(t.branches, func(b *avroType) bool { return c.fits(b, v, strict) })
	case kindRecord:
		return c.fitsRecord(t, v, strict)
	case kindArray, kindMap:
		return c.fitsContainer(t, v, strict)
	case "int", "long":
		if !strict {
			return is[json.Number](v)
		}
	case kindEnum:
		symbol, ok := v.(string)
		return ok && (strict || len(symbol) <= maxNameSize && t.symbols[symbol])
	}
	return fitsPrimitive(t.kind, v)
}

func (c *resolver) fitsRecord(t *avroType, v any, strict bool) bool {
	o, ok := v.(object)
	if strict && !ok {
		return false
	}
	for _, f := range t.fields {
		member, given := o[f.name]
		if !given {
			member, given = f.value, f.hasDefault
		}
		if !given || !c.fits(f.typ, member, strict) {
			return false
		}
	}
	return true
}

func (c *resolver) fitsContainer(t *avroType, v any, strict bool) bool {
	misfit := func(member any) bool { return !c.fits(t.element, member, strict) }
	switch v := v.(type) {
	case []any:
		if t.kind == kindMap {
			return !strict && len(v) == 0
		}
		return !slices.ContainsFunc(v, misfit)
	case object:
		for _, member := range v {
			if misfit(member) {
				return false
			}
		}
		return !strict || t.kind == kindMap
	}
	return !strict
}

func fitsPrimitive(kind string, v any) (ok bool) {
	switch kind {
	case "null":
		ok = v == nil
	case "boolean":
		ok = is[bool](v)
	case "int":
		_, ok = integer(v, 32)
	case "long":
		_, ok = integer(v, 64)
	case "float", "double":
		ok = is[json.Number](v) || is[float64](v)
	default:
		ok = is[string](v)
	}
	return ok
}
