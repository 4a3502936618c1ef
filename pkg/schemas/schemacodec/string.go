package schemacodec

import (
	"encoding/json"
	"fmt"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"geminga/pkg/sys/textfile"
)

// CharsetProperty names the encoding of a STRING schema's payloads. Pulsar's Java client sets and obeys it. The default is UTF-8.
const CharsetProperty = "__charset"

// plainString is the schema STRING.
type plainString struct {
	charset encoding.Encoding // nil: UTF-8
}

func parseString(properties map[string]string) (format, error) {
	name := properties[CharsetProperty]
	if name == "" {
		return plainString{}, nil
	}
	charset, err := textfile.Charset(name)
	if charset == unicode.UTF8 {
		charset = nil
	}
	return plainString{charset}, err
}

func (s plainString) textOf(payload []byte) ([]byte, error) {
	if s.charset == nil {
		return payload, textfile.CheckUTF8(payload)
	}
	return s.charset.NewDecoder().Bytes(payload)
}

func (s plainString) payloadOf(text []byte) ([]byte, error) {
	if err := textfile.CheckUTF8(text); err != nil || s.charset == nil {
		return text, err
	}
	payload, err := s.charset.NewEncoder().Bytes(text)
	if err != nil {
		return nil, fmt.Errorf("%.40q has a character that the schema's charset, %v, lacks", text, s.charset)
	}
	return payload, nil
}

func (s plainString) decode(payload []byte) ([]byte, error) {
	text, err := s.textOf(payload)
	if err != nil {
		return nil, err
	}
	return appendString(nil, string(text)), nil
}

func (s plainString) encode(text []byte) ([]byte, error) {
	var unquoted string
	if text[0] != '"' || json.Unmarshal(text, &unquoted) != nil {
		return nil, fmt.Errorf("%.40s is not a string in quotes", text)
	}
	return s.payloadOf([]byte(unquoted))
}
