package restproducer

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"geminga/pkg/frontend/gateway"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/rpc/pulsarpb"
)

// encoder turns the texts of a message into its bytes.
type encoder struct {
	schema *client.Schema     // that the producer declares; nil: none
	whole  *schemacodec.Codec // nil: the payload is text or Base64
	base64 bool
	// key and value are set for a pair whose key is the key of the message.
	key, value *schemacodec.Codec
}

func (h *Handler) encoderFor(ctx context.Context, topic naming.TopicName, r *request) (*encoder, error) {
	byVersion, declared := r.SchemaVersion != nil && *r.SchemaVersion >= 0, r.ValueSchema+r.KeySchema != ""
	version := client.LatestSchema
	switch {
	case r.PayloadFormat != "" && (byVersion || declared):
		return nil, fmt.Errorf("%w: payloadFormat does not go with valueSchema, keySchema or schemaVersion", gateway.ErrBadRequest)
	case r.PayloadFormat == "text", r.PayloadFormat == "base64":
		return &encoder{base64: r.PayloadFormat == "base64"}, nil
	case r.PayloadFormat == "latestSchema":
	case r.PayloadFormat != "":
		return nil, fmt.Errorf("%w: payloadFormat %.100q is none of text, base64 and latestSchema",
			gateway.ErrBadRequest, r.PayloadFormat)
	case byVersion:
		version = *r.SchemaVersion
	default:
		s, err := r.declaredSchema()
		if err != nil {
			return nil, fmt.Errorf("%w: %w", gateway.ErrBadRequest, err)
		}
		return newEncoder(s)
	}
	stored, _, err := h.gateway.Client.Schema(ctx, topic.String(), version)
	switch {
	case errors.Is(err, client.ErrNoSchema) && !byVersion:
		return h.encoderForJSONSchema(ctx, topic)
	case err != nil:
		return nil, err
	}
	return newEncoder(schema.Schema{Type: schema.Type(stored.Type), Data: stored.Data, Properties: stored.Properties})
}

// encoderForJSONSchema is for a topic without a schema. If its subject has a JSON Schema, Kafka consumers get the messages with that
// schema's id, so they must fit it.
func (h *Handler) encoderForJSONSchema(ctx context.Context, topic naming.TopicName) (*encoder, error) {
	stored, _, err := h.gateway.Client.Schema(ctx, topic.String(), schemaid.JSONSchema)
	if errors.Is(err, client.ErrNoSchema) {
		return &encoder{}, nil
	}
	if err != nil {
		return nil, err
	}
	codec, err := schemacodec.NewJSONSchema(stored.Data)
	return &encoder{whole: codec}, err
}

func (r *request) declaredSchema() (schema.Schema, error) {
	value, err := parseSchemaInfo("valueSchema", r.ValueSchema)
	if err != nil || r.KeySchema == "" {
		return value, err
	}
	key, err := parseSchemaInfo("keySchema", r.KeySchema)
	pair := schema.Schema{
		Type: schema.KeyValue, Data: schema.JoinKeyValue(key.Data, value.Data),
		Properties: map[string]string{"kv.encoding.type": "SEPARATED"},
	}
	for side, part := range map[string]schema.Schema{"key": key, "value": value} {
		properties := []byte("{}")
		if part.Properties != nil {
			properties, _ = json.Marshal(part.Properties) // strings always encode
		}
		pair.Properties[side+".schema.name"] = ""
		pair.Properties[side+".schema.type"] = part.Type.String()
		pair.Properties[side+".schema.properties"] = string(properties)
	}
	return pair, err
}

// parseSchemaInfo takes the definition in Base64, as Pulsar does, and also as it is. No definition is valid as both.
func parseSchemaInfo(field, text string) (s schema.Schema, err error) {
	var info struct {
		Type, Schema string
		Properties   map[string]string
	}
	if err := json.Unmarshal([]byte(cmp.Or(text, `{"type":"STRING"}`)), &info); err != nil {
		return s, fmt.Errorf(`%s must be a string that holds {"type":…,"schema":…,"properties":{…}}: %w`, field, err)
	}
	s.Data, err = base64.StdEncoding.DecodeString(info.Schema)
	if err != nil {
		s.Data = []byte(info.Schema)
	}
	s.Properties = info.Properties
	s.Type, err = schema.ParseType(info.Type)
	if err != nil {
		return s, fmt.Errorf("%s: %w", field, err)
	}
	return s, nil
}

func newEncoder(s schema.Schema) (e *encoder, err error) {
	if s.Type == schema.None || s.Type == schema.Bytes {
		return &encoder{}, nil
	}
	e = &encoder{schema: &client.Schema{Type: pulsarpb.Schema_Type(s.Type), Data: s.Data, Properties: s.Properties}}
	e.whole, err = codecOf(s)
	if err != nil || !e.whole.SeparatesKey() {
		return e, err
	}
	key, value, err := schema.SplitKeyValue(s)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", gateway.ErrBadRequest, err)
	}
	e.key, err = codecOf(key)
	if err == nil {
		e.value, err = codecOf(value)
	}
	return e, err
}

func codecOf(s schema.Schema) (*schemacodec.Codec, error) {
	c, err := schemacodec.New(schemacodec.Schema{Type: s.Type.String(), Data: s.Data, Properties: s.Properties})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", gateway.ErrBadRequest, err)
	}
	return c, nil
}

// encode sets the key and the payload. A message with a key and the payload null is a tombstone.
func (e *encoder) encode(m *message, out *client.Outgoing) (err error) {
	codec := e.whole
	out.HasKey = m.Key != nil
	if out.HasKey {
		out.Key = string(*m.Key)
	}
	if out.HasKey && e.key != nil {
		key, err := e.key.EncodeText([]byte(out.Key))
		if err != nil {
			return fmt.Errorf("its key: %w", err)
		}
		codec, out.Key, out.KeyBase64 = e.value, base64.StdEncoding.EncodeToString(key.Value), true
	}
	switch {
	case m.Payload == nil && !out.HasKey:
		return errors.New("it has no payload")
	case m.Payload == nil:
		out.NullValue = true
	case e.base64:
		out.Payload, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(string(*m.Payload), "="))
		if err != nil {
			return fmt.Errorf("its payload is not Base64: %w", err)
		}
	case codec == nil:
		out.Payload = []byte(*m.Payload)
	default:
		encoded, err := codec.EncodeText([]byte(*m.Payload))
		out.Payload = encoded.Value
		if encoded.Key != nil {
			out.Key, out.HasKey, out.KeyBase64 = base64.StdEncoding.EncodeToString(encoded.Key), true, true
		}
		return err
	}
	return nil
}
