package schemacodec

import (
	"context"
	"fmt"
	"strconv"

	"geminga/pkg/messaging/schemaid"
	"geminga/rpc/pulsarpb"
)

// Marked decodes keys and values that name a schema of the registry. It is for one goroutine.
type Marked struct {
	// Get returns the schema that a version stands for (see schemaid.Name), or nil.
	Get func(ctx context.Context, version int64) (*Schema, error)

	schemas map[schemaid.Name]*registered // nil: there is none
	misses  int
}

type registered struct {
	*Schema
	codec *Codec
	fault error
}

const (
	maxRegistered = 256
	// maxMisses in a row show that a topic's payloads only look like marks, as big-endian numbers do. From then on, only
	// one in so many is asked for.
	maxMisses = 64
)

// Candidate is a key or a value with what else a mark depends on.
type Candidate struct {
	Payload    []byte
	Header     string // schemaid.KeyHeader or ValueHeader
	Properties []*pulsarpb.KeyValue
}

// Unmarked is what a mark leads to.
type Unmarked struct {
	ID    int
	Type  string
	JSON  []byte
	Fault error // why there is no JSON
}

// Decode returns nil for a payload that names no schema that exists. It fails only if Get does.
func (m *Marked) Decode(ctx context.Context, c Candidate) (*Unmarked, error) {
	var header []byte
	for _, p := range c.Properties {
		if p.GetKey() == c.Header {
			header = schemaid.InProperty([]byte(p.GetValue()))
		}
	}
	mark, ok := schemaid.Find(header, c.Payload)
	if !ok || c.Payload == nil {
		return nil, nil
	}
	r, err := m.named(ctx, mark.Name)
	if r == nil {
		return nil, err
	}
	u := &Unmarked{Type: r.Type, Fault: r.fault}
	u.ID, _ = strconv.Atoi(r.Properties[schemaid.IDProperty])
	if u.Fault == nil {
		u.JSON, u.Fault = r.codec.decodeMarked(mark)
	}
	if u.Fault != nil {
		u.Fault = fmt.Errorf("it names %s: %w", mark.Name, u.Fault)
	}
	return u, nil
}

func (m *Marked) named(ctx context.Context, name schemaid.Name) (*registered, error) {
	r, known := m.schemas[name]
	if known {
		return r, nil
	}
	m.misses++
	if m.misses > maxMisses && m.misses%maxMisses != 0 {
		return nil, nil
	}
	s, err := m.Get(ctx, int64(name))
	if err != nil {
		return nil, err
	}
	if s != nil {
		r, m.misses = &registered{Schema: s}, 0
		r.codec, r.fault = New(*s)
	}
	if m.schemas == nil || len(m.schemas) == maxRegistered {
		m.schemas = map[schemaid.Name]*registered{}
	}
	m.schemas[name] = r
	return r, nil
}

var errNoMessage = fmt.Errorf("%w: the file has no such message", ErrPayload)

func (c *Codec) decodeMarked(mark schemaid.Mark) ([]byte, error) {
	file, ok := c.format.(*nativeFormat)
	if !ok {
		return c.Decode(Message{Value: mark.Payload()})
	}
	path, payload := mark.Protobuf(nil)
	f, messages := &nativeFormat{types: file.types}, file.root.ParentFile().Messages()
	for _, index := range path {
		if index >= messages.Len() {
			return nil, errNoMessage
		}
		f.root = messages.Get(index)
		messages = f.root.Messages()
	}
	if f.root == nil {
		return nil, errNoMessage
	}
	return (&Codec{f}).Decode(Message{Value: payload})
}
