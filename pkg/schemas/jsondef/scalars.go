package jsondef

import (
	"encoding/json"
	"math/big"
	"slices"
	"strings"
)

var typeNames = []string{"null", "boolean", "integer", "number", "string", "array", "object"}

// mayBe reports whether a schema may accept a value of a type. Here a number is one with a fraction.
func mayBe(s *node, name string) bool {
	if s.Types == nil {
		return valuesOf(s) == nil || slices.ContainsFunc(valuesOf(s), func(v any) bool { return typeOf(v) == name })
	}
	names := s.Types.ToStrings()
	return slices.Contains(names, name) || name == "integer" && slices.Contains(names, "number")
}

func typeOf(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case json.Number:
		if strings.ContainsAny(string(v), ".eE") {
			return "number"
		}
		return "integer"
	}
	return "object"
}

// valuesOf returns nil unless the schema lists all that it accepts.
func valuesOf(s *node) []any {
	switch {
	case s.Const != nil:
		return []any{*s.Const}
	case s.Enum != nil:
		return s.Enum.Values
	}
	return nil
}

func checkTypes(r, w *node) error {
	for _, name := range typeNames {
		if r.Types != nil && mayBe(w, name) && !mayBe(r, name) {
			return refusal(r, "the writer allows the type %s, and the reader does not", name)
		}
	}
	return nil
}

func (c *comparison) values(r, w *node) error {
	switch {
	case !c.spend(len(valuesOf(r)) + len(valuesOf(w))):
		return errTooComplex
	case r.Pattern != nil && mayBe(w, "string") && (w.Pattern == nil || w.Pattern.String() != r.Pattern.String()):
		return refusal(r, "the reader has a pattern that the writer has not")
	case valuesOf(r) == nil:
		return nil
	case valuesOf(w) == nil:
		return refusal(r, "the reader lists its values, and the writer does not")
	}
	known := map[string]bool{}
	for _, v := range valuesOf(r) {
		known[textOf(v)] = true
	}
	for _, v := range valuesOf(w) {
		if !known[textOf(v)] {
			return refusal(r, "the reader lacks the value %.100s", textOf(v))
		}
	}
	return nil
}

func checkBounds(r, w *node) error {
	const upper, lower = 1, -1
	numbers, texts, arrays, objects := mayBe(w, "integer") || mayBe(w, "number"), mayBe(w, "string"), mayBe(w, "array"),
		mayBe(w, "object")
	within := func(side int, read *big.Rat, written ...*big.Rat) bool {
		return read == nil || slices.ContainsFunc(written, func(w *big.Rat) bool { return w != nil && w.Cmp(read) != side })
	}
	for _, bound := range []struct {
		keyword        string
		applies, holds bool
	}{
		{"maximum", numbers, within(upper, r.Maximum, w.Maximum, w.ExclusiveMaximum)},
		{"minimum", numbers, within(lower, r.Minimum, w.Minimum, w.ExclusiveMinimum)},
		{"exclusiveMaximum", numbers, within(upper, r.ExclusiveMaximum, w.ExclusiveMaximum)},
		{"exclusiveMinimum", numbers, within(lower, r.ExclusiveMinimum, w.ExclusiveMinimum)},
		{"multipleOf", numbers, divides(r.MultipleOf, w.MultipleOf)},
		{"maxLength", texts, atMost(r.MaxLength, w.MaxLength)},
		{"minLength", texts, atLeast(r.MinLength, w.MinLength)},
		{"maxItems", arrays, atMost(r.MaxItems, w.MaxItems)},
		{"minItems", arrays, atLeast(r.MinItems, w.MinItems)},
		{"maxContains", arrays, atMost(r.MaxContains, w.MaxContains)},
		{"minContains", arrays, atLeast(r.MinContains, w.MinContains)},
		{"uniqueItems", arrays, w.UniqueItems || !r.UniqueItems},
		{"maxProperties", objects, atMost(r.MaxProperties, w.MaxProperties)},
		{"minProperties", objects, atLeast(r.MinProperties, w.MinProperties)},
	} {
		if bound.applies && !bound.holds {
			return refusal(r, "the reader's %s is stricter than the writer's", bound.keyword)
		}
	}
	return nil
}

func atMost(r, w *int) bool { return r == nil || w != nil && *w <= *r }

func atLeast(r, w *int) bool { return r == nil || *r == 0 || w != nil && *w >= *r }

func divides(r, w *big.Rat) bool {
	return r == nil || w != nil && r.Sign() != 0 && new(big.Rat).Quo(w, r).IsInt()
}
