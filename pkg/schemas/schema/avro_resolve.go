package schema

import (
	"cmp"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/avro"
)

// Each pair of records is compared once, but two schemas can be built to have very many pairs.
const (
	maxSteps = 4_000_000
	maxDepth = 10_000

	pairSteps = 16 // what remembering a pair counts for
	leafSteps = 64 // and a question to the library
)

var errTooComplex = fmt.Errorf("comparing the schemas takes more than %d steps or %d levels", maxSteps, maxDepth)

// resolver decides whether one schema reads what another wrote. It pairs up records, fields and union branches as
// Java's Avro does, and leaves the types at which it arrives to avro.CheckCompatibility. Given whole schemas, that
// function refuses changes that Pulsar accepts, such as a renamed record, and its work cannot be bounded.
type resolver struct {
	renamed map[string]string    // the reader's name for each of its aliases
	named   map[string]*avroType // of the reader
	records map[typePair]*recordMatch
	leaves  map[[2]leaf]bool
	strict  bool // about the defaults that the reader needs
	exact   bool // the names of records and the symbols of enums count
	steps   int
	depth   int
}

type typePair struct{ reader, writer *avroType }

// recordMatch is the pairing of the fields of two records.
type recordMatch struct {
	written []*avroType // for each field of the reader; nil where it takes its default
	err     error       // a field has neither
	checked bool        // the types of the fields have been compared, or are being compared

	probed, resembles bool // whether resembles was asked, and its answer
}

// fieldError names the innermost field in which two schemas disagree.
type fieldError struct {
	record, field string
	err           error
}

func (e *fieldError) Error() string {
	return fmt.Sprintf("field %q of %s: %v", e.field, e.record, e.err)
}

var (
	errNoDefault  = errors.New("the writer lacks it, and it has no default")
	errBadDefault = errors.New("the writer lacks it, and its default does not fit its type")
)

func canRead(reader, writer *avroType, strict bool) error {
	return (&resolver{strict: strict}).run(reader, writer)
}

func (c *resolver) run(reader, writer *avroType) error {
	c.renamed, c.named = map[string]string{}, map[string]*avroType{}
	c.records, c.leaves = map[typePair]*recordMatch{}, map[[2]leaf]bool{}
	types, _ := reachable(reader)
	for _, t := range types {
		c.named[t.name] = t
		for _, alias := range t.aliases {
			c.renamed[alias] = t.name
		}
	}
	err := c.check(reader, writer)
	if c.steps > maxSteps {
		return errTooComplex
	}
	return err
}

// spend reports whether the limits allow so many more steps. Once they do not, they never do.
func (c *resolver) spend(steps int) bool {
	c.steps += steps
	if c.depth > maxDepth {
		c.steps = maxSteps + 1
	}
	return c.steps <= maxSteps
}

// label is that of a writer's type after the reader's aliases have been applied.
func (c *resolver) label(w *avroType) string {
	if name, ok := c.renamed[w.name]; ok && w.name != "" {
		return name
	}
	return w.label()
}

func (c *resolver) check(r, w *avroType) error {
	c.depth++
	defer func() { c.depth-- }()
	switch {
	case !c.spend(1):
		return errTooComplex
	case w.kind == kindUnion:
		return c.checkUnion(r, w)
	case r.kind == kindUnion:
		b := c.branch(r, w)
		if b == nil {
			return fmt.Errorf("the reader's union has no branch for %s", w)
		}
		return c.check(b, w)
	case r.kind == kindRecord && w.kind == kindRecord:
		return c.checkRecord(r, w)
	case r.kind == w.kind && r.element != nil:
		return c.check(r.element, w.element)
	case !c.readsLeaf(r, w):
		return fmt.Errorf("%s cannot be read as %s", w, r)
	}
	return c.checkSymbols(r, w)
}

func (c *resolver) checkSymbols(r, w *avroType) error {
	if !c.exact || r.hasDefault || !c.spend(len(w.symbols)) {
		return nil
	}
	for symbol := range w.symbols {
		if !r.symbols[symbol] {
			return fmt.Errorf("the reader's %s lacks the symbol %s, and has no default", r, symbol)
		}
	}
	return nil
}

func (c *resolver) checkUnion(r, w *avroType) error {
	for i, b := range w.branches {
		// An enum or fixed that keeps its place in a union, and its symbols, may move to another namespace.
		if len(r.branches) == len(w.branches) && c.spend(1+len(b.symbols)) &&
			maps.Equal(r.branches[i].symbols, b.symbols) && c.readsLeaf(r.branches[i], b) {
			continue
		}
		if err := c.check(r, b); err != nil {
			return err
		}
	}
	return nil
}

// checkRecord compares the names of the records only if it is exact, because Java's readers do not.
func (c *resolver) checkRecord(r, w *avroType) error {
	if c.exact && shortName(r.name) != shortName(c.label(w)) {
		return fmt.Errorf("%s cannot be read as %s, which has no alias for it", w, r)
	}
	m := c.match(r, w)
	if m.err != nil || m.checked {
		return m.err
	}
	m.checked = true
	for i, written := range m.written {
		if written == nil {
			continue
		}
		if err := c.check(r.fields[i].typ, written); is[*fieldError](err) {
			return err
		} else if err != nil {
			return &fieldError{r.name, r.fields[i].name, err}
		}
	}
	return nil
}

func (c *resolver) match(r, w *avroType) *recordMatch {
	if m := c.records[typePair{r, w}]; m != nil {
		return m
	}
	if !c.spend(pairSteps + len(r.fields) + len(w.fields)) {
		return &recordMatch{err: errTooComplex}
	}
	m := &recordMatch{written: make([]*avroType, len(r.fields))}
	c.records[typePair{r, w}] = m
	var written map[string]*avroType
	written, m.err = c.writtenFields(w)
	for i := 0; i < len(r.fields) && m.err == nil; i++ {
		f := r.fields[i]
		m.written[i] = written[f.name]
		switch {
		case m.written[i] != nil:
		case !f.hasDefault:
			m.err = &fieldError{r.name, f.name, errNoDefault}
		case !c.fits(f.typ, f.value, false), c.strict && !c.fits(f.typ, f.value, true):
			m.err = &fieldError{r.name, f.name, errBadDefault}
		}
	}
	return m
}

// writtenFields returns a writer's fields by the reader's names. The aliases of fields apply only between records
// of the same full name.
func (c *resolver) writtenFields(w *avroType) (map[string]*avroType, error) {
	renamed := map[string]string{}
	if r := c.named[c.label(w)]; r != nil {
		for _, f := range r.fields {
			c.spend(1 + len(f.aliases))
			for _, alias := range f.aliases {
				renamed[alias] = f.name
			}
		}
	}
	written := make(map[string]*avroType, len(w.fields))
	for _, f := range w.fields {
		name := cmp.Or(renamed[f.name], f.name)
		if written[name] != nil {
			return nil, &fieldError{w.name, name, errors.New("its name and aliases match two fields of the writer")}
		}
		written[name] = f.typ
	}
	return written, nil
}

// branch chooses where a union reads w: in the branch of the same name or kind; else a record in one that resembles
// it, preferably of the same short name, and a primitive in the first one that it is promoted to.
func (c *resolver) branch(union, w *avroType) (chosen *avroType) {
	label := c.label(w)
	if b := union.byLabel[label]; b != nil && b.kind == w.kind {
		return b
	}
	if !c.spend(len(union.branches)) {
		return nil
	}
	short := shortName(label)
	for _, b := range union.branches {
		if w.name == "" && b.name == "" && c.readsLeaf(b, w) {
			return b
		}
		if w.kind == kindRecord && b.kind == kindRecord && (chosen == nil || shortName(b.name) == short) && c.resembles(b, w) {
			chosen = b
		}
	}
	return chosen
}

// resembles reports whether the fields of two records match at their outermost level.
func (c *resolver) resembles(r, w *avroType) bool {
	c.depth++
	defer func() { c.depth-- }()
	m := c.match(r, w)
	if m.err == nil && !m.probed {
		m.probed, m.resembles = true, true // for a record that holds itself
		for i := 0; i < len(m.written) && m.resembles; i++ {
			m.resembles = m.written[i] == nil || c.matchesOutermost(r.fields[i].typ, m.written[i])
		}
	}
	return m.resembles
}

func (c *resolver) matchesOutermost(r, w *avroType) bool {
	switch {
	case w.kind == kindUnion, r.kind == w.kind && r.element != nil:
		return true
	case r.kind == kindUnion:
		return c.branch(r, w) != nil
	case r.kind == kindRecord && w.kind == kindRecord:
		return c.match(r, w).err == nil
	}
	return c.readsLeaf(r, w)
}

// leaf is what Pulsar compares of a type that holds no other: neither logical types nor the symbols of an enum.
type leaf struct {
	kind, name string
	size       int64
}

func (c *resolver) readsLeaf(r, w *avroType) bool {
	if r.kind == kindRecord || w.kind == kindRecord || r.element != nil || w.element != nil {
		return false
	}
	pair := [2]leaf{{r.kind, r.label(), r.size}, {w.kind, c.label(w), w.size}}
	if pair[0] == pair[1] {
		return true
	}
	reads, known := c.leaves[pair]
	if !known && c.spend(leafSteps) {
		reader, readerErr := pair[0].schema()
		writer, writerErr := pair[1].schema()
		reads = readerErr == nil && writerErr == nil && avro.CheckCompatibility(writer, reader) == nil
		c.leaves[pair] = reads
	}
	return reads
}

func (l leaf) schema() (*avro.Schema, error) {
	text := `"` + l.kind + `"`
	switch l.kind {
	case kindEnum:
		text = fmt.Sprintf(`{"type":"enum","name":"%s","symbols":["any"]}`, l.name)
	case kindFixed:
		text = fmt.Sprintf(`{"type":"fixed","name":"%s","size":%d}`, l.name, l.size)
	}
	return avro.Parse(text, avro.WithLaxNames(checkName))
}
