package subjects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"geminga/pkg/schemas/jsondef"
	"geminga/pkg/schemas/protofile"
	"geminga/pkg/schemas/schema"
)

const (
	// MaxSchemaSize bounds a schema's text, references, metadata and rules together.
	MaxSchemaSize = 1 << 20
	// maxReferences and schema.MaxSize bound all that a schema refers to, directly or not.
	maxReferences = 1000

	// parsedCacheSize counts texts. A parsed schema takes some twenty times as much.
	parsedCacheSize = 2 << 20
	parsersAtOnce   = 4
)

// Parsed is a schema with its references resolved. The field of its type is set.
type Parsed struct {
	Avro     *schema.AvroText
	Protobuf *protofile.File
	JSON     *jsondef.Definition

	size int
}

func (p *Parsed) reads(writer *Parsed) error {
	switch {
	case p.Avro != nil && writer.Avro != nil:
		return p.Avro.ReadsExactly(writer.Avro)
	case p.Protobuf != nil && writer.Protobuf != nil:
		return p.Protobuf.Reads(writer.Protobuf)
	case p.JSON != nil && writer.JSON != nil:
		return p.JSON.Reads(writer.JSON)
	}
	return errors.New("they are of different types")
}

// parser bounds the work of parsing, and keeps some results. They stay true, because references pin their versions.
type parser struct {
	workers turns

	mu     sync.Mutex
	cached map[*Schema]*Parsed
	size   int
}

func newParser() *parser {
	return &parser{workers: make(turns, parsersAtOnce), cached: map[*Schema]*Parsed{}}
}

// Parse takes a schema of the state.
func (r *Registry) Parse(ctx context.Context, s *State, stored *Schema) (*Parsed, error) {
	r.parser.mu.Lock()
	parsed := r.parser.cached[stored]
	r.parser.mu.Unlock()
	if parsed != nil {
		return parsed, nil
	}
	parsed, err := r.parser.parse(ctx, s, stored)
	if err == nil {
		r.parser.keep(stored, parsed)
	}
	return parsed, err
}

func (p *parser) keep(stored *Schema, parsed *Parsed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cached[stored] != nil {
		return
	}
	p.size += parsed.size
	for key, old := range p.cached { // in no order, so those that go are chosen at random
		if p.size <= parsedCacheSize {
			break
		}
		delete(p.cached, key)
		p.size -= old.size
	}
	p.cached[stored] = parsed
}

func (p *parser) parse(ctx context.Context, s *State, of *Schema) (*Parsed, error) {
	if err := p.workers.take(ctx); err != nil {
		return nil, err
	}
	defer p.workers.give()
	others := referenced{state: s, byName: map[string]string{}, seen: map[Reference]bool{}, size: of.size()}
	err := others.add(of)
	parsed := &Parsed{size: others.size}
	switch {
	case err != nil:
	case of.Type == Avro:
		parsed.Avro, err = schema.ParseAvroText(of.Text, others.inOrder...)
	case of.Type == Protobuf:
		parsed.Protobuf, err = protofile.Compile(protofile.Unnamed, cmp.Or(of.Descriptor, of.Text), protofile.Among(others.byName))
	case of.Type == JSON:
		parsed.JSON, err = jsondef.Parse(of.Text, others.byName)
	default:
		err = errors.New("the schemaType must be AVRO, JSON or PROTOBUF")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %.40s: %.2000s", ErrInvalid, of.Type, err.Error())
	}
	return parsed, nil
}

// referenced gathers what a schema refers to. Of two with one name, the one that it names itself counts.
type referenced struct {
	state   *State
	byName  map[string]string
	inOrder []string // a later one hides an earlier one
	seen    map[Reference]bool
	size    int
}

func (g *referenced) add(root *Schema) error {
	for queue := []*Schema{root}; len(queue) > 0; queue = queue[1:] {
		for _, r := range queue[0].References {
			if g.seen[r] {
				continue
			}
			v, err := g.state.Version(r.Subject, r.Version, true)
			if err != nil {
				return fmt.Errorf("the reference %.200q: %w", r.Name, err)
			}
			other := g.state.SchemaOf(v)
			source := cmp.Or(other.Descriptor, other.Text)
			g.seen[r], g.size = true, g.size+len(source)
			switch {
			case other.Type != root.Type:
				return fmt.Errorf("the reference %.200q is of the type %s", r.Name, other.Type)
			case len(g.seen) > maxReferences || g.size > schema.MaxSize:
				return fmt.Errorf("it refers to more than %d schemas or %d bytes", maxReferences, schema.MaxSize)
			}
			g.byName[r.Name] = cmp.Or(g.byName[r.Name], source)
			g.inOrder, queue = append([]string{source}, g.inOrder...), append(queue, other)
		}
	}
	return nil
}
