package schemacodec

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The encodings of Data.
const (
	AsJSON   = "json"
	AsText   = "text"
	AsBase64 = "base64"
	AsNull   = "null"
)

// Data is a key or a value for a person. JSON too is a string here, because JavaScript would round its 64-bit numbers.
type Data struct {
	Encoding  string `json:"encoding"`
	Data      string `json:"data"`
	Size      int    `json:"size"` // of the payload
	Truncated bool   `json:"truncated,omitempty"`
	Error     string `json:"error,omitempty"` // why the schema has not decoded it
}

// Show returns a message as its schema decodes it, or else as the function Show does.
func (c *Codec) Show(m Message, maxBytes int) Data {
	switch f := c.format.(type) {
	case rawBytes:
		return Show(m.Value, maxBytes)
	case plainString:
		if text, err := f.textOf(m.Value); m.Value != nil && err == nil {
			return Data{Encoding: AsText, Data: string(text), Size: len(m.Value)}.Cut(maxBytes)
		}
	}
	if m.Value == nil && (m.Key == nil || !c.SeparatesKey()) {
		return Show(nil, maxBytes)
	}
	text, err := c.Decode(m)
	if err != nil {
		d := Show(m.Value, maxBytes)
		d.Error = err.Error()
		return d
	}
	return Data{Encoding: AsJSON, Data: string(text), Size: len(m.Value)}.Cut(maxBytes)
}

// Show returns bytes without a schema as JSON if they are an object or an array, as text if they read as such, and else as
// base64. nil is no value at all.
func Show(payload []byte, maxBytes int) Data {
	d := Data{Encoding: AsText, Size: len(payload)}
	switch trimmed := bytes.TrimSpace(payload); {
	case payload == nil:
		return Data{Encoding: AsNull}
	case !isText(payload):
		d.Encoding, d.Data = AsBase64, base64.StdEncoding.EncodeToString(payload)
		return d.Cut(maxBytes)
	case len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[') && nesting(trimmed) <= MaxNesting && json.Valid(trimmed):
		d.Encoding = AsJSON
	}
	d.Data = string(payload)
	return d.Cut(maxBytes)
}

// isText is false for control characters other than white space and the escape of colours: binary data is often valid UTF-8.
func isText(payload []byte) bool {
	return utf8.Valid(payload) && !bytes.ContainsFunc(payload, func(r rune) bool {
		return r < ' ' && !unicode.IsSpace(r) && r != '\x1b'
	})
}

// Cut keeps at most so many bytes, and no part of a character.
func (d Data) Cut(maxBytes int) Data {
	n := max(0, maxBytes)
	if d.Encoding == AsBase64 {
		if n >= d.Size {
			return d
		}
		n = n / 3 * 4
	}
	if n < len(d.Data) {
		for n > 0 && !utf8.RuneStart(d.Data[n]) {
			n--
		}
		d.Data, d.Truncated = strings.Clone(d.Data[:n]), true // a copy, which lets the rest go
	}
	return d
}
