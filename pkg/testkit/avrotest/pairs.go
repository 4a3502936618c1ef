package avrotest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

type object = map[string]any

// Pair is two versions of a record.
type Pair struct {
	Writer, Reader string
	// Plain says that every client reads every value. Otherwise a client may fail, but must not return a wrong value.
	Plain bool

	random *rand.Rand
	names  int
	value  func() (written, read any)
}

// NewPair returns the same schemas and values for the same seed.
func NewPair(seed uint64) *Pair {
	p := &Pair{random: rand.New(rand.NewPCG(seed, 0)), Plain: true}
	root := p.record(0)
	p.Writer, p.Reader, p.value = text(root.writer), text(root.reader), root.value
	return p
}

// Value returns the JSON of a random value as the writer has it, and as the reader must get it. A time is a number of microseconds for
// the reader. A symbol is always the one that was written, even if the reader's enum lacks it.
func (p *Pair) Value() (written, read string) {
	w, r := p.value()
	return text(w), text(r)
}

func text(value any) string {
	data, _ := json.Marshal(value) // it has only maps, slices, strings and numbers
	return string(data)
}

// both is a type as each side has it.
type both struct {
	writer, reader any
	value          func() (written, read any)
}

func (p *Pair) name(prefix string) string {
	p.names++
	return fmt.Sprint(prefix, p.names)
}

func (p *Pair) oneIn(n int) bool { return p.random.IntN(n) == 0 }

// risks reports whether to make a change that not every client follows.
func (p *Pair) risks(n int) bool {
	risky := p.oneIn(n)
	p.Plain = p.Plain && !risky
	return risky
}

func (p *Pair) anyType(depth int) both {
	kinds := []func(int) both{p.number, p.str, p.enum, p.enum, p.timestamp}
	if depth < 3 {
		kinds = append(kinds, p.record, p.optional, p.array)
	}
	return kinds[p.random.IntN(len(kinds))](depth + 1)
}

func (p *Pair) number(int) both {
	return both{"int", []string{"int", "long"}[p.random.IntN(2)], func() (any, any) {
		n := p.random.IntN(4)
		return n, n
	}}
}

func (p *Pair) str(int) both {
	return both{"string", "string", func() (any, any) {
		s := "ab"[:p.random.IntN(3)]
		return s, s
	}}
}

func (p *Pair) timestamp(int) both {
	in := func(unit string) any { return object{"type": "long", "logicalType": "timestamp-" + unit} }
	reader := in("millis")
	if p.risks(6) {
		reader = in("micros")
	}
	return both{in("millis"), reader, func() (any, any) {
		at := time.UnixMilli(1 + p.random.Int64N(1e12))
		return at.UnixMilli(), at.UnixMicro()
	}}
}

func (p *Pair) enum(int) both {
	name, known := p.name("E"), []string{"NEW", "PAID", "SENT"}
	written := slices.Clone(known)
	if p.oneIn(3) {
		p.random.Shuffle(len(written), func(i, j int) { written[i], written[j] = written[j], written[i] })
	}
	if p.risks(3) {
		written = slices.Insert(written, p.random.IntN(len(written)+1), "HELD")
	}
	of := func(symbols []string) any { return object{"type": "enum", "name": name, "symbols": symbols} }
	return both{of(written), of(known), func() (any, any) {
		symbol := written[p.random.IntN(len(written))]
		return symbol, symbol
	}}
}

func (p *Pair) optional(depth int) both {
	inner := []func(int) both{p.number, p.str, p.enum}[p.random.IntN(3)](depth)
	reader := []any{"null", inner.reader}
	if p.oneIn(3) {
		slices.Reverse(reader)
	}
	return both{[]any{"null", inner.writer}, reader, func() (any, any) {
		if p.oneIn(3) {
			return nil, nil
		}
		return inner.value()
	}}
}

func (p *Pair) array(depth int) both {
	item := p.anyType(depth)
	return both{object{"type": "array", "items": item.writer}, object{"type": "array", "items": item.reader}, func() (any, any) {
		written, read := []any{}, []any{}
		for range p.random.IntN(3) {
			w, r := item.value()
			written, read = append(written, w), append(read, r)
		}
		return written, read
	}}
}

// fields collects those of a record.
type fields struct {
	writer, reader []any
	fill           []func(written, read object)
}

func (p *Pair) record(depth int) both {
	var f fields
	p.addField(&f, depth)
	for range p.random.IntN(3) {
		[]func(*fields, int){p.addField, p.addField, p.addWritersField, p.addReadersField}[p.random.IntN(4)](&f, depth)
	}
	p.random.Shuffle(len(f.writer), func(i, j int) { f.writer[i], f.writer[j] = f.writer[j], f.writer[i] })
	name := p.name("R")
	readersName := name
	if depth > 0 && p.risks(3) {
		readersName = p.name("Renamed")
	}
	of := func(name string, all []any) any { return object{"type": "record", "name": name, "fields": all} }
	return both{of(name, f.writer), of(readersName, f.reader), func() (any, any) {
		written, read := object{}, object{}
		for _, fill := range f.fill {
			fill(written, read)
		}
		return written, read
	}}
}

func (p *Pair) addField(f *fields, depth int) {
	t, name := p.anyType(depth), p.name("f")
	ours := object{"name": name, "type": t.reader}
	if p.oneIn(6) {
		ours["name"], ours["aliases"] = p.name("renamed"), []string{name}
	}
	f.writer, f.reader = append(f.writer, object{"name": name, "type": t.writer}), append(f.reader, ours)
	f.fill = append(f.fill, func(written, read object) { written[name], read[fmt.Sprint(ours["name"])] = t.value() })
}

func (p *Pair) addWritersField(f *fields, _ int) {
	name := p.name("added")
	f.writer = append(f.writer, object{"name": name, "type": "int", "default": 0})
	f.fill = append(f.fill, func(written, _ object) { written[name] = p.random.IntN(3) })
}

func (p *Pair) addReadersField(f *fields, _ int) {
	name, value := p.name("removed"), 1+p.random.IntN(9)
	f.reader = append(f.reader, object{"name": name, "type": "int", "default": value})
	f.fill = append(f.fill, func(_, read object) { read[name] = value })
}
