package browse

import (
	"context"
	"errors"

	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/rpc/pulsarpb"
)

// registered is the Get of a schemacodec.Marked.
func (p Partition) registered(ctx context.Context, version int64) (*schemacodec.Schema, error) {
	stored, err := p.Schema(ctx, version)
	if errors.Is(err, schema.ErrNotFound) {
		return nil, nil
	}
	return &schemacodec.Schema{Type: stored.Type.String(), Data: stored.Data, Properties: stored.Properties}, err
}

// decodeMarked replaces what is shown of a key or a value that names a schema of the registry.
func (ds *decoders) decodeMarked(
	ctx context.Context, m *Message, raw schemacodec.Message, properties []*pulsarpb.KeyValue,
) error {
	if ds.off || m.Encrypted || m.SchemaVersion != nil && !m.SchemaGuessed {
		return nil
	}
	c := schemacodec.Candidate{Payload: raw.Key, Header: schemaid.KeyHeader, Properties: properties}
	key, err := ds.marked.Decode(ctx, c)
	if err != nil {
		return err
	}
	if key != nil && key.Fault == nil {
		m.Key = &schemacodec.Data{Encoding: schemacodec.AsJSON, Data: string(key.JSON), Size: len(raw.Key)}
	}
	c.Payload, c.Header = raw.Value, schemaid.ValueHeader
	value, err := ds.marked.Decode(ctx, c)
	switch {
	case value == nil:
	case value.Fault == nil:
		m.Value = schemacodec.Data{Encoding: schemacodec.AsJSON, Data: string(value.JSON), Size: len(raw.Value)}
		m.SchemaID, m.SchemaType, m.SchemaVersion, m.SchemaGuessed = value.ID, value.Type, nil, false
	case !m.SchemaGuessed && m.Value.Error == "":
		m.Value.Error = value.Fault.Error()
	}
	return err
}
