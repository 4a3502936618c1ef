package schemacodec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"geminga/pkg/sys/textfile"
)

// The limits. A few bytes can stand for any amount of JSON, since the names of fields are in the schema.
const (
	MaxPayload = 8 << 20
	MaxJSON    = 32 << 20
	MaxNesting = 200
)

// Every error wraps one of these.
var (
	ErrSchema  = errors.New("the schema cannot be used")
	ErrPayload = errors.New("the message does not fit the schema")
)

var (
	errTooMuchJSON = fmt.Errorf("it is more than %d MiB of JSON", MaxJSON>>20)
	errTooLarge    = fmt.Errorf("it is more than %d MiB, which is the most that is encoded or decoded", MaxPayload>>20)
	errTooDeep     = fmt.Errorf("it is nested more than %d deep", MaxNesting)
	errShort       = errors.New("it ends too early")
)

// Schema is a schema in the terms of admin REST. The data of KEY_VALUE may be in the form of REST or in that of the binary
// protocol.
type Schema struct {
	Type       string
	Data       []byte
	Properties map[string]string
}

// Message is what a schema describes of a message. Key is used only by a KEY_VALUE schema with the encoding SEPARATED.
type Message struct{ Key, Value []byte }

// format is one type of schema. encode gets valid JSON.
type format interface {
	decode(payload []byte) ([]byte, error)
	encode(text []byte) ([]byte, error)
}

// Codec is a parsed schema. It is safe for concurrent use.
type Codec struct {
	format format
}

// New parses a schema. Without a type, or with NONE or BYTES, payloads are bytes, which are base64 in JSON.
func New(s Schema) (*Codec, error) {
	f, err := parse(s, 0)
	if err != nil {
		return nil, fmt.Errorf("%w: %.40s: %w", ErrSchema, s.Type, err)
	}
	return &Codec{f}, nil
}

func parse(s Schema, withinPairs int) (format, error) {
	switch s.Type {
	case "", "NONE", "BYTES":
		return rawBytes{}, nil
	case "STRING":
		return parseString(s.Properties)
	case "JSON":
		return parseJSON(s.Data), nil
	case "AVRO":
		return parseAvro(s.Data)
	case "PROTOBUF":
		return parseNumberedFields(s.Properties)
	case "PROTOBUF_NATIVE":
		return parseNative(s.Data)
	case "KEY_VALUE":
		return parsePair(s, withinPairs)
	}
	if f := primitive(s.Type); f != nil {
		return f, nil
	}
	return nil, errors.New("messages of this type cannot be decoded")
}

// SeparatesKey reports whether the key of a message is a part of what the schema describes.
func (c *Codec) SeparatesKey() bool {
	p, ok := c.format.(*pair)
	return ok && p.separated
}

// Decode returns a message as JSON. The result may share memory with the message.
func (c *Codec) Decode(m Message) (text []byte, err error) {
	switch {
	case len(m.Key)+len(m.Value) > MaxPayload:
		err = errTooLarge
	case c.SeparatesKey():
		text, err = c.format.(*pair).decodeParts(m)
	default:
		text, err = c.format.decode(m.Value)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrPayload, err)
	}
	return text, nil
}

// Encode is the reverse of Decode.
func (c *Codec) Encode(text []byte) (m Message, err error) {
	text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff")))
	switch err = checkJSON(text); {
	case err != nil:
	case hasLoneSurrogate(text):
		err = errors.New(`it has half of a surrogate pair, such as \ud800, which is not a character`)
	case c.SeparatesKey():
		m, err = c.format.(*pair).encodeParts(text)
	default:
		m.Value, err = c.format.encode(text)
	}
	if err == nil && len(m.Key)+len(m.Value) > MaxPayload {
		err = errTooLarge
	}
	if err != nil {
		return Message{}, fmt.Errorf("%w: %w", ErrPayload, err)
	}
	return m, nil
}

// EncodeText is Encode for what a person types: a string, bytes, a date or a time need no quotes.
func (c *Codec) EncodeText(text []byte) (Message, error) {
	switch f := c.format.(type) {
	case rawBytes:
		return Message{Value: text}, nil
	case plainString:
		payload, err := f.payloadOf(text)
		if err != nil {
			return Message{}, fmt.Errorf("%w: %w", ErrPayload, err)
		}
		return Message{Value: payload}, nil
	case timeFormat:
		if text = bytes.TrimSpace(text); !json.Valid(text) {
			text = appendString(nil, string(text))
		}
	}
	return c.Encode(text)
}

func checkJSON(text []byte) error {
	if len(text) > MaxJSON {
		return errTooMuchJSON
	}
	if nesting(text) > MaxNesting {
		return errTooDeep
	}
	if err := textfile.CheckUTF8(text); err != nil { // package json would replace such bytes
		return err
	}
	if !json.Valid(text) {
		return fmt.Errorf("it is not JSON: %w", json.Unmarshal(text, new(json.RawMessage)))
	}
	return nil
}

// hasLoneSurrogate finds an escape in valid JSON that decoders would replace with U+FFFD.
func hasLoneSurrogate(text []byte) bool {
	escapeAt := func(i int) rune {
		if i+6 > len(text) || text[i] != '\\' || text[i+1] != 'u' {
			return 0
		}
		code, _ := strconv.ParseUint(string(text[i+2:i+6]), 16, 16)
		return rune(code)
	}
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			continue
		}
		if first := escapeAt(i); utf16.IsSurrogate(first) {
			if utf16.DecodeRune(first, escapeAt(i+6)) == utf8.RuneError {
				return true
			}
			i += 6
		}
		i++
	}
	return false
}

// nesting returns the greatest depth of the arrays and objects in JSON.
func nesting(text []byte) (deepest int) {
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	return deepest
}

// appendString leaves <, > and & as they are, so that a search finds them.
func appendString(dst []byte, s string) []byte {
	out := bytes.NewBuffer(dst)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // a string always encodes
	return out.Bytes()[:out.Len()-1]
}
