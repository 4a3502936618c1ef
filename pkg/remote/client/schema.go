package client

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/messaging/naming"
	"geminga/rpc/pulsarpb"
)

// Versions of schemas count from 0.
const (
	NoSchema     int64 = -1 // of a message or a producer without one
	LatestSchema int64 = -2 // asks Client.Schema for the newest
)

// Schema is a topic's schema as the protocol carries it.
type Schema struct {
	Type       pulsarpb.Schema_Type
	Data       []byte
	Properties map[string]string
}

// Schema returns a version of a topic's schema, or ErrNoSchema.
func (c *Client) Schema(ctx context.Context, topic string, version int64) (s *Schema, found int64, _ error) {
	name, err := naming.ParseTopicName(topic)
	if err != nil {
		return nil, NoSchema, err
	}
	found = NoSchema
	if version == NoSchema {
		return nil, found, ErrNoSchema
	}
	err = c.ask(ctx, func(request *uint64) *pulsarpb.BaseCommand {
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_GET_SCHEMA.Enum(), GetSchema: &pulsarpb.CommandGetSchema{
			RequestId: request, Topic: new(name.String()), SchemaVersion: encodeVersion(version),
		}}
	}, func(answer *pulsarpb.BaseCommand) error {
		r := answer.GetSchemaResponse
		switch {
		case r.GetErrorCode() == pulsarpb.ServerError_TopicNotFound:
			return fmt.Errorf("%w of %s", ErrNoSchema, name)
		case r.GetSchema() == nil:
			return &ServerError{r.GetErrorCode(), r.GetErrorMessage()}
		}
		s, found = &Schema{r.Schema.GetType(), r.Schema.GetSchemaData(), mapOf(r.Schema.Properties)}, decodeVersion(r.SchemaVersion)
		return nil
	})
	return s, found, err
}

func (s *Schema) encode() *pulsarpb.Schema {
	if s == nil {
		return nil
	}
	return &pulsarpb.Schema{Name: new(""), Type: &s.Type, SchemaData: append([]byte{}, s.Data...), Properties: pairsOf(s.Properties)}
}

func encodeVersion(version int64) []byte {
	if version < 0 {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, uint64(version))
}

func decodeVersion(b []byte) int64 {
	if len(b) != 8 {
		return NoSchema
	}
	return int64(binary.BigEndian.Uint64(b))
}

func pairsOf(m map[string]string) (pairs []*pulsarpb.KeyValue) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		pairs = append(pairs, &pulsarpb.KeyValue{Key: &key, Value: new(m[key])})
	}
	return pairs
}

func mapOf(pairs []*pulsarpb.KeyValue) map[string]string {
	if len(pairs) == 0 {
		return nil
	}
	m := make(map[string]string, len(pairs))
	for _, pair := range pairs {
		m[pair.GetKey()] = pair.GetValue()
	}
	return m
}
