package jsondef

import (
	"cmp"
	"maps"
	"slices"
)

func (c *comparison) objects(r, w *node) error {
	if !mayBe(w, "object") {
		return nil
	}
	if !c.spend(len(r.Properties) + len(w.Properties) + len(r.Required) + len(w.Required)) {
		return errTooComplex
	}
	for _, name := range missing(r.Required, w.Required) {
		if p := r.Properties[name]; p == nil || p.Default == nil {
			return refusal(r, "the reader requires the property %.200q, and the writer does not", name)
		}
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(r.Properties)), slices.Sorted(maps.Keys(w.Properties))) {
		written := c.property(w, name)
		if err := c.reads(c.property(r, name), written); err != nil && written == c.anything {
			return refusal(r, `the reader adds the property %.200q, which may be anything unless the writer has `+
				`"additionalProperties":false`, name)
		} else if err != nil {
			return err
		}
	}
	return cmp.Or(c.unnamedProperties(r, w), c.dependencies(r, w))
}

// missing returns those of wanted that are not in have.
func missing(wanted, have []string) []string {
	have = slices.Sorted(slices.Values(have))
	return slices.DeleteFunc(slices.Clone(wanted), func(name string) bool {
		_, found := slices.BinarySearch(have, name)
		return found
	})
}

func (c *comparison) property(s *node, name string) *node {
	if p := s.Properties[name]; p != nil {
		return p
	}
	var matching []*node
	for pattern, p := range s.PatternProperties {
		if c.spend(1+len(pattern.String())) && pattern.MatchString(name) {
			matching = append(matching, p)
		}
	}
	if matching != nil {
		return &node{AllOf: matching, Location: s.Location}
	}
	return c.additional(s)
}

func (c *comparison) additional(s *node) *node {
	return c.schemaOf(cmp.Or[any](s.AdditionalProperties, s.UnevaluatedProperties))
}

func (c *comparison) unnamedProperties(r, w *node) error {
	others := [2]*node{c.additional(r), c.additional(w)}
	if c.reads(others[0], others[1]) != nil {
		return refusal(r, "the reader's additionalProperties is stricter than the writer's")
	}
	pairs := map[string][2]*node{}
	for side, s := range []*node{r, w} {
		for pattern, p := range s.PatternProperties {
			pair := cmp.Or(pairs[pattern.String()], others)
			pair[side] = p
			pairs[pattern.String()] = pair
		}
	}
	for _, pair := range pairs {
		if err := c.reads(pair[0], pair[1]); err != nil {
			return err
		}
	}
	return nil
}

func dependenciesOf(s *node) (names map[string][]string, schemas map[string]*node) {
	names, schemas = map[string][]string{}, map[string]*node{}
	maps.Copy(names, s.DependentRequired)
	maps.Copy(schemas, s.DependentSchemas)
	for name, v := range s.Dependencies {
		switch v := v.(type) {
		case []string:
			names[name] = v
		case *node:
			schemas[name] = v
		}
	}
	return names, schemas
}

func (c *comparison) dependencies(r, w *node) error {
	names, schemas := dependenciesOf(r)
	writtenNames, writtenSchemas := dependenciesOf(w)
	c.spend(len(names) + len(writtenNames) + len(writtenSchemas))
	for name, needed := range names {
		if lacking := missing(needed, writtenNames[name]); len(lacking) > 0 {
			return refusal(r, "only the reader requires %.200q beside %.200q", lacking[0], name)
		}
	}
	for name, s := range schemas {
		if err := c.reads(s, c.schemaOf(writtenSchemas[name])); err != nil {
			return err
		}
	}
	return nil
}

// items returns the schemas of the first items, and last that of all others.
func (c *comparison) items(s *node) []*node {
	if first, ok := s.Items.([]*node); ok {
		return append(slices.Clip(first), c.schemaOf(cmp.Or[any](s.AdditionalItems, s.UnevaluatedItems)))
	}
	return append(slices.Clip(s.PrefixItems), c.schemaOf(cmp.Or[any](s.Items, cmp.Or(s.Items2020, s.UnevaluatedItems))))
}

func (c *comparison) arrays(r, w *node) error {
	if !mayBe(w, "array") {
		return nil
	}
	read, written := c.items(r), c.items(w)
	for i := range max(len(read), len(written)) {
		if err := c.reads(read[min(i, len(read)-1)], written[min(i, len(written)-1)]); err != nil {
			return err
		}
	}
	return nil
}
