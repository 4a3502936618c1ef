package messages

import (
	"context"
	"errors"

	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schemacodec"
)

// decodeMarked replaces a key or a value that names a schema of the registry by its JSON.
func (p *printer) decodeMarked(ctx context.Context, m *client.Message, c *content) error {
	if p.raw || m.SchemaVersion != client.NoSchema {
		return nil
	}
	if p.marked.Get == nil {
		p.marked.Get = p.registered
	}
	part := schemacodec.Candidate{Payload: c.key, Header: schemaid.KeyHeader, Properties: m.PropertyList}
	key, err := p.marked.Decode(ctx, part)
	if key != nil && key.Fault == nil {
		c.key = key.JSON
	}
	if err != nil || m.NullValue {
		return err
	}
	part.Payload, part.Header = c.value, schemaid.ValueHeader
	value, err := p.marked.Decode(ctx, part)
	switch {
	case value == nil:
	case value.Fault != nil:
		c.undecoded = value.Fault
	default:
		c.value, c.decoded, c.schemaID = value.JSON, true, value.ID
	}
	return err
}

// registered takes any refusal for no schema, because a Pulsar knows no such versions.
func (p *printer) registered(ctx context.Context, version int64) (*schemacodec.Schema, error) {
	s, _, err := p.conn.Schema(ctx, p.conn.topic.String(), version)
	if _, refused := errors.AsType[*client.ServerError](err); refused || errors.Is(err, client.ErrNoSchema) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &schemacodec.Schema{Type: typeName(s), Data: s.Data, Properties: s.Properties}, nil
}
