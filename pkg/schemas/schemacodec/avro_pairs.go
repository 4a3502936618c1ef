package schemacodec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// avroPair is a type of a writer with the type that reads it, by Avro's rules of resolution.
type avroPair struct {
	writer *avroType
	// parts are those of the writer's fields, branches or items. They are nil for what the reader skips.
	parts []*avroPair
	// refused says why the specification does not let the reader read such a value, and misread why a Lenient decoder gets it wrong.
	refused, misread error
	// symbols has the same as refused for each symbol of an enum.
	symbols []error
	// asText says that bytes are read as a string.
	asText bool
}

// avroPairing pairs all types of two schemas.
type avroPairing struct {
	root  *avroPair
	pairs map[[2]*avroType]*avroPair

	anyRefused, anyMisread bool
	// otherUnit is the first number that would be read in another unit.
	otherUnit error
	// usesReader says that the reader's schema adds something to a value: a name by an alias, or a default other than zero.
	usesReader bool
}

// maxPairs bounds the work for two schemas that are built to have very many pairs. The others count as readable.
const maxPairs = 100_000

// pairTypes ignores the names of the outermost records, as all clients do.
func pairTypes(writer, reader *avroFormat) *avroPairing {
	p := &avroPairing{pairs: map[[2]*avroType]*avroPair{}}
	if w, r := writer.root, reader.root; w.isRecord() && r.isRecord() {
		p.root = &avroPair{writer: w}
		p.pairFields(p.root, r)
		p.anyRefused = p.anyRefused || p.root.refused != nil
	} else {
		p.root = p.pair(w, r)
	}
	return p
}

func (t *avroType) isRecord() bool { return t.Type == "record" || t.Type == "error" }

func (p *avroPairing) pair(w, r *avroType) *avroPair {
	if known := p.pairs[[2]*avroType{w, r}]; known != nil || len(p.pairs) >= maxPairs {
		return known
	}
	if w.Type != "union" && r.Type == "union" {
		return p.pairWithBranch(w, r)
	}
	pair := &avroPair{writer: w}
	p.pairs[[2]*avroType{w, r}] = pair
	switch {
	case w.Type == "union":
		for _, branch := range w.parts {
			pair.parts = append(pair.parts, p.pair(branch, r))
		}
	case w.isRecord() && r.isRecord():
		p.pairFields(pair, r)
	case w.Type == r.Type && len(w.parts) == 1:
		pair.parts = []*avroPair{p.pair(w.parts[0], r.parts[0])}
	default:
		p.pairLeaves(pair, r)
	}
	if w.Type != "union" && !r.reads(w) {
		pair.refused = fmt.Errorf("%s cannot be read as %s", w.label(), r.label())
	}
	p.noteFaults(pair)
	return pair
}

func (p *avroPairing) noteFaults(pair *avroPair) {
	p.anyRefused = p.anyRefused || pair.refused != nil || pair.asText
	p.anyMisread = p.anyMisread || pair.misread != nil || pair.asText
}

func (t *avroType) label() string { return strings.TrimSpace(t.Type + " " + t.Name) }

func shortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// reads compares two types without their parts.
func (t *avroType) reads(w *avroType) bool {
	isWriter := func(name string) bool { return shortName(name) == shortName(w.Name) }
	switch {
	case t.Type == w.Type || t.isRecord() && w.isRecord():
		return t.Size == w.Size && (isWriter(t.Name) || slices.ContainsFunc(t.Aliases, isWriter))
	case t.isText():
		return w.isText()
	}
	numbers := []string{"int", "long", "float", "double"}
	from := slices.Index(numbers, w.Type)
	return from >= 0 && from < slices.Index(numbers, t.Type)
}

func (t *avroType) isText() bool { return t.Type == "string" || t.Type == "bytes" }

func (p *avroPairing) pairWithBranch(w, union *avroType) *avroPair {
	for _, matches := range []func(*avroType) bool{
		func(b *avroType) bool { return b.Type == w.Type && b.reads(w) },
		func(b *avroType) bool { return b.reads(w) },
	} {
		if i := slices.IndexFunc(union.parts, matches); i >= 0 {
			return p.pair(w, union.parts[i])
		}
	}
	sameKind := slices.DeleteFunc(slices.Clone(union.parts), func(b *avroType) bool { return b.Type != w.Type })
	if len(sameKind) == 1 { // it has been renamed
		return p.pair(w, sameKind[0])
	}
	pair := &avroPair{writer: w, refused: fmt.Errorf("the union has no branch for %s", w.label())}
	if w.isRecord() && len(sameKind) > 1 { // a Lenient decoder takes any record that has similar fields
		pair.misread, p.anyMisread = pair.refused, true
	}
	p.pairs[[2]*avroType{w, union}], p.anyRefused = pair, true
	return pair
}

func (p *avroPairing) pairFields(pair *avroPair, r *avroType) {
	w := pair.writer
	pair.parts = make([]*avroPair, len(w.Fields))
	written := make(map[string]int, len(w.Fields))
	for i, field := range w.Fields {
		written[field.Name] = i
	}
	for i, field := range r.Fields {
		at, found := written[field.Name]
		for k := 0; k < len(field.Aliases) && !found; k++ {
			at, found = written[field.Aliases[k]]
			p.usesReader = p.usesReader || found
		}
		switch {
		case found:
			before := p.otherUnit
			pair.parts[at] = p.pair(w.parts[at], r.parts[i])
			if before == nil && p.otherUnit != nil {
				p.otherUnit = fmt.Errorf("field %.200s: %w", field.Name, p.otherUnit)
			}
		case field.HasDefault:
			p.usesReader = p.usesReader || !isZero(field.Default)
		default:
			pair.refused = cmp.Or(pair.refused, fmt.Errorf("the field %.200s is missing, and has no default", field.Name))
		}
	}
}

func isZero(value any) bool {
	text, isText := value.(string)
	return value == nil || isText && text == "" || !isText && slices.Contains([]string{"0", "false", "[]", "map[]"}, fmt.Sprint(value))
}

func (p *avroPairing) pairLeaves(pair *avroPair, r *avroType) {
	w := pair.writer
	pair.asText = w.Type == "bytes" && r.Type == "string"
	pair.misread = compareUnits(w, r)
	p.otherUnit = cmp.Or(p.otherUnit, pair.misread)
	if w.Type != "enum" || r.Type != "enum" || r.HasEnumDefault {
		return
	}
	known := make(map[string]bool, len(r.Symbols))
	for _, symbol := range r.Symbols {
		known[symbol] = true
	}
	pair.symbols = make([]error, len(w.Symbols))
	for i, symbol := range w.Symbols {
		if !known[symbol] {
			pair.symbols[i], p.anyRefused = fmt.Errorf("the enum %.200s lacks the symbol %.200s, and has no default", r.Name, symbol), true
		}
	}
}

// NeedsOwnSchema reports that a ByFieldNames decoder would get zeros where this schema has a default or an alias.
func (c *Codec) NeedsOwnSchema(writer *Codec) bool {
	return c.avro() != nil && writer.avro() != nil && pairTypes(writer.avro(), c.avro()).usesReader
}
