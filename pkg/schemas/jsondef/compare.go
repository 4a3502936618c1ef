package jsondef

import (
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

type node = jsonschema.Schema

const maxSteps = 1_000_000

var errTooComplex = fmt.Errorf("comparing the schemas takes more than %d steps", maxSteps)

// Reads says why d may refuse a value that the writer's schema accepts, or nil.
func (d *Definition) Reads(writer *Definition) error {
	c := comparison{accepted: map[[2]*node]bool{}, anything: &node{}, nothing: &node{Bool: new(false)}}
	err := c.reads(d.root, writer.root)
	if c.steps > maxSteps {
		return errTooComplex
	}
	return err
}

type comparison struct {
	// A pair counts as accepted while it is compared, so that recursion ends. If it fails, all since then is taken back.
	accepted map[[2]*node]bool
	order    [][2]*node

	anything, nothing *node
	steps, depth      int
}

func (c *comparison) spend(steps int) bool {
	c.steps += steps
	if c.depth > maxObjects {
		c.steps = maxSteps + 1
	}
	return c.steps <= maxSteps
}

func refusal(r *node, format string, args ...any) error {
	return fmt.Errorf("at %s: %s", strings.TrimPrefix(r.Location, rootURL), fmt.Sprintf(format, args...))
}

// schemaOf takes the value of a keyword: absent, a boolean or a schema.
func (c *comparison) schemaOf(v any) *node {
	if s, _ := v.(*node); s != nil {
		return s
	}
	if allows, ok := v.(bool); ok && !allows {
		return c.nothing
	}
	return c.anything
}

func isNothing(s *node) bool { return s.Bool != nil && !*s.Bool }

// conjuncts are the schemas that hold beside the keywords of s.
func conjuncts(s *node) []*node {
	all := append(slices.Clone(s.AllOf), s.Ref, s.RecursiveRef)
	if s.DynamicRef != nil {
		all = append(all, s.DynamicRef.Ref)
	}
	return slices.DeleteFunc(all, func(s *node) bool { return s == nil })
}

func (c *comparison) reads(r, w *node) error {
	pair, before := [2]*node{r, w}, len(c.order)
	if !c.spend(1) {
		return errTooComplex
	}
	if r == c.anything || isNothing(w) || c.accepted[pair] {
		return nil
	}
	c.accepted[pair], c.order = true, append(c.order, pair)
	c.depth++
	defer func() { c.depth-- }()
	err := c.readsWhole(r, w)
	if err == nil || c.readsParts(r, w) {
		return nil
	}
	for _, assumed := range c.order[before:] {
		delete(c.accepted, assumed)
	}
	c.order = c.order[:before]
	return err
}

// readsParts reports that r reads one of the writer's conjuncts, or all its alternatives.
func (c *comparison) readsParts(r, w *node) bool {
	for _, alternatives := range [][]*node{w.AnyOf, w.OneOf, byType(w)} {
		if len(alternatives) > 0 && !slices.ContainsFunc(alternatives, func(w *node) bool { return c.reads(r, w) != nil }) {
			return true
		}
	}
	return slices.ContainsFunc(conjuncts(w), func(w *node) bool { return c.reads(r, w) == nil })
}

// byType splits a schema of several types into one for each.
func byType(s *node) (alternatives []*node) {
	if s.Types == nil || len(s.Types.ToStrings()) < 2 {
		return nil
	}
	for _, name := range s.Types.ToStrings() {
		one := *s
		one.Types = new(jsonschema.Types)
		one.Types.Add(name)
		alternatives = append(alternatives, &one)
	}
	return alternatives
}

func (c *comparison) readsWhole(r, w *node) error {
	if isNothing(r) {
		return refusal(w, "the reader allows nothing here")
	}
	for _, check := range []func(r, w *node) error{checkTypes, c.values, checkBounds, c.objects, c.arrays, c.conditions} {
		if err := check(r, w); err != nil {
			return err
		}
	}
	for _, part := range conjuncts(r) {
		if err := c.reads(part, w); err != nil {
			return err
		}
	}
	for _, alternatives := range [][]*node{r.AnyOf, r.OneOf} {
		if len(alternatives) > 0 && !c.readsByOne(alternatives, w) {
			return refusal(r, "none of the reader's alternatives accepts all that the writer does")
		}
	}
	return nil
}

func (c *comparison) readsByOne(alternatives []*node, w *node) bool {
	unread := func(w *node) bool {
		return !slices.ContainsFunc(alternatives, func(r *node) bool { return c.reads(r, w) == nil })
	}
	return slices.ContainsFunc([][]*node{w.AnyOf, w.OneOf, {w}}, func(written []*node) bool {
		return len(written) > 0 && !slices.ContainsFunc(written, unread)
	})
}

// conditions compares the keywords that the writer must have too if the reader has them.
func (c *comparison) conditions(r, w *node) error {
	if r.Not != nil && (w.Not == nil || c.reads(w.Not, r.Not) != nil) {
		return refusal(r, `the reader's "not" excludes more`)
	}
	if r.If != nil && (w.If == nil || c.reads(w.If, r.If) != nil || c.reads(r.If, w.If) != nil) {
		return refusal(r, `the reader has another "if"`)
	}
	for _, pair := range [][2]*node{
		{r.Then, w.Then}, {r.Else, w.Else}, {r.Contains, w.Contains}, {r.PropertyNames, w.PropertyNames},
	} {
		if err := c.reads(c.schemaOf(pair[0]), c.schemaOf(pair[1])); err != nil {
			return err
		}
	}
	return nil
}
