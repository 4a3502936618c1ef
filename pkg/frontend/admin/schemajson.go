package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"geminga/pkg/schemas/protofile"
	"geminga/pkg/schemas/schema"
)

// This file converts between a topic's schema and the JSON in which Pulsar's REST takes and shows it. That differs from the
// binary protocol's form for pairs of a key and a value.

// errBadSchemaRequest says that a request about a schema has not the form that Pulsar's clients send.
var errBadSchemaRequest = errors.New("bad request")

// schemaAnswer is one version of a schema.
type schemaAnswer struct {
	Version    int64             `json:"version"`
	Type       string            `json:"type"`
	Timestamp  int64             `json:"timestamp"`
	Data       string            `json:"data"`
	Properties map[string]string `json:"properties"`
}

// schemaAnswerOf returns a stored schema in the form of the REST.
func schemaAnswerOf(s schema.Stored) schemaAnswer {
	return schemaAnswer{s.Version, s.Type.String(), s.Timestamp, schemaText(s.Schema), s.Properties}
}

// schemaText is a schema's data as the admin API shows it: a key/value pair as JSON.
func schemaText(s schema.Schema) string {
	if s.Type != schema.KeyValue {
		return string(s.Data)
	}
	key, value, _ := schema.SplitKeyValue(s) // it was checked when it was registered
	return fmt.Sprintf(`{"key":%s,"value":%s}`, partText(key), partText(value))
}

func partText(part schema.Schema) []byte {
	text := schemaText(part)
	var compact bytes.Buffer
	if json.Compact(&compact, []byte(text)) == nil {
		return compact.Bytes()
	}
	quoted, _ := json.Marshal(text) // "" for a primitive type
	return quoted
}

func partData(text json.RawMessage) []byte {
	var compact bytes.Buffer
	if string(text) != `""` {
		_ = json.Compact(&compact, text) // it was checked when it was decoded
	}
	return compact.Bytes()
}

// readSchema decodes the schema in the body of a request.
func readSchema(body io.Reader) (s schema.Schema, err error) {
	var posted struct {
		Type, Schema string
		Properties   map[string]string
	}
	if err := json.NewDecoder(body).Decode(&posted); err != nil {
		if _, tooLong := errors.AsType[*http.MaxBytesError](err); tooLong {
			return s, fmt.Errorf("%w: the body is too long; a schema has at most %d bytes", schema.ErrInvalid, schema.MaxSize)
		}
		return s, fmt.Errorf(`%w: the body must be {"type":…,"schema":…,"properties":{…}}: %w`, errBadSchemaRequest, err)
	}
	s = schema.Schema{Data: []byte(posted.Schema), Properties: posted.Properties}
	s.Type, err = schema.ParseType(posted.Type)
	switch s.Type {
	case schema.Bytes: // the binary protocol has no number for it
		s.Type = schema.None
	case schema.Avro, schema.JSON: // clients in other languages than Java could not parse a version with a comment
		s.Data = schema.PlainJSON(s.Data)
	case schema.ProtobufNative:
		if text := bytes.TrimSpace(s.Data); !bytes.HasPrefix(text, []byte("{")) {
			s.Data, err = nativeOf(string(text), s.Properties[messageProperty])
		}
	case schema.KeyValue:
		var pair struct{ Key, Value json.RawMessage }
		if json.Unmarshal(s.Data, &pair) != nil || pair.Key == nil || pair.Value == nil {
			return s, fmt.Errorf(`%w: a KEY_VALUE schema must be {"key":…,"value":…}`, schema.ErrInvalid)
		}
		s.Data = schema.JoinKeyValue(partData(pair.Key), partData(pair.Value))
	}
	return s, err
}

// messageProperty chooses the message of a schema that is uploaded as the text of a .proto file. Without it, that is the first.
const messageProperty = "message"

func nativeOf(text, message string) ([]byte, error) {
	if len(text) > schema.MaxSize {
		return nil, fmt.Errorf("%w: it has %d bytes, the limit is %d", schema.ErrInvalid, len(text), schema.MaxSize)
	}
	data, err := protofile.ToNative(protofile.Unnamed, text, message, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", schema.ErrInvalid, schema.ProtobufNative, err)
	}
	return data, nil
}
