package messages

import (
	"bytes"
	"encoding/base64"
	"strings"
	"unicode/utf8"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schemacodec"
	"geminga/rpc/pulsarpb"
)

// composer makes a message of a text.
type composer struct {
	key, keySeparator string
	properties        []string
	tombstone         bool

	template  client.Outgoing
	codec     *schemacodec.Codec // nil: bytes
	takesText bool               // the schema is STRING
}

// prepare checks the flags, and notes what all messages share.
func (c *composer) prepare() error {
	if c.key != "" && c.keySeparator != "" {
		return session.Invalidf("give --key or --key-separator, not both")
	}
	for _, property := range c.properties {
		name, value, ok := strings.Cut(property, "=")
		if !ok || name == "" || !utf8.ValidString(property) {
			return session.Invalidf("the property %q is not NAME=VALUE in UTF-8", property)
		}
		c.template.PropertyList = append(c.template.PropertyList, &pulsarpb.KeyValue{Key: &name, Value: &value})
	}
	if c.key != "" {
		setKey(&c.template, []byte(c.key), false)
	}
	return nil
}

// useSchema checks the flags against the topic's schema, which may be nil.
func (c *composer) useSchema(schema *client.Schema) (err error) {
	if schema != nil && schema.Type != pulsarpb.Schema_None {
		c.takesText = schema.Type == pulsarpb.Schema_String
		c.codec, err = codecOf(schema)
		if err != nil {
			return err
		}
	}
	switch keyed := c.key+c.keySeparator != ""; {
	case keyed && c.keyInValue():
		return session.Invalidf(`the topic's schema includes the key: write messages as {"key":…,"value":…}`)
	case c.tombstone && !keyed && !c.keyInValue():
		return session.Invalidf("a tombstone needs a key: give --key or --key-separator")
	}
	return nil
}

func (c *composer) keyInValue() bool { return c.codec != nil && c.codec.SeparatesKey() }

// isOneTombstone reports whether the flags alone make the message.
func (c *composer) isOneTombstone() bool { return c.tombstone && c.key != "" }

// isBlank reports whether a line is no message. White space is one only where it can be a value, and has the separator if
// there is one.
func (c *composer) isBlank(line []byte) bool {
	if len(bytes.TrimSpace(line)) > 0 {
		return false
	}
	return len(line) == 0 || c.codec != nil && !c.takesText || !bytes.Contains(line, separator(c.keySeparator))
}

func (c *composer) compose(text []byte) (client.Outgoing, error) {
	m := c.template
	m.Payload = text
	if c.keySeparator != "" {
		key, value, ok := bytes.Cut(text, separator(c.keySeparator))
		if !ok {
			return m, session.Invalidf("it has no %q after a key", c.keySeparator)
		}
		setKey(&m, key, false)
		m.Payload = value
	}
	switch {
	case len(m.Payload) == 0 && m.HasKey: // Pulsar's compaction deletes the key, whatever the schema
		m.NullValue = c.tombstone
	case c.isOneTombstone():
		return m, session.Invalidf("a tombstone has no value")
	case c.codec != nil:
		encoded, err := c.codec.EncodeText(m.Payload)
		if err != nil {
			return m, err
		}
		m.Payload = encoded.Value
		if c.codec.SeparatesKey() {
			setKey(&m, encoded.Key, true)
			m.NullValue = encoded.Value == nil
		}
	}
	return m, nil
}

// setKey uses Base64 for bytes, because the protocol's keys are UTF-8.
func setKey(m *client.Outgoing, key []byte, binary bool) {
	m.Key, m.HasKey, m.KeyBase64 = string(key), true, binary || !utf8.Valid(key)
	if m.KeyBase64 {
		m.Key = base64.StdEncoding.EncodeToString(key)
	}
}
