package messages

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/client"
	"geminga/pkg/schemas/schemacodec"
	"geminga/rpc/pulsarpb"
)

const (
	// Messages are written together once they are so many bytes, or once the first has waited so long.
	flushBytes  = 64 << 10
	flushDelay  = 5 * time.Millisecond
	maxDecoders = 64
)

var errEncrypted = errors.New("it is encrypted, and geminga has no keys")

// printer turns messages into text, and writes them in pieces of many.
type printer struct {
	*session.Session
	keySeparator string
	verbose, raw bool

	conn     connection
	decoders map[int64]decoder // by the schema's version
	marked   schemacodec.Marked
	warned   bool
	pending  bytes.Buffer
}

// decoder is a version of the schema. It has no codec if payloads are shown as they are.
type decoder struct {
	codec *schemacodec.Codec
	text  bool // the schema is STRING, with a charset of its own
	err   error
}

func (p *printer) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&p.keySeparator, "key-separator", "K", "", "print the key and this `TEXT` before each message; \\t is a tab")
	f.BoolVarP(&p.verbose, "verbose", "v", false, "print a line with id, time, key and properties before each message")
	f.BoolVar(&p.raw, "raw", false, "do not decode payloads by the topic's schema")
}

func (p *printer) decoderOf(ctx context.Context, version int64) (decoder, error) {
	d, known := p.decoders[version]
	if known || p.raw || version == client.NoSchema {
		return d, nil
	}
	switch schema, _, err := p.conn.Schema(ctx, p.conn.topic.String(), version); {
	case errors.Is(err, client.ErrNoSchema):
		d.err = fmt.Errorf("version %d of the schema is deleted", version)
	case err != nil:
		return d, err
	case schema.Type == pulsarpb.Schema_String && schema.Properties[schemacodec.CharsetProperty] == "":
	case schema.Type != pulsarpb.Schema_None:
		d.text = schema.Type == pulsarpb.Schema_String
		d.codec, d.err = codecOf(schema)
	}
	if p.decoders == nil || len(p.decoders) == maxDecoders {
		p.decoders = map[int64]decoder{}
	}
	p.decoders[version] = d
	return d, nil
}

// content is the key and value of a message, as they are printed.
type content struct {
	key, value []byte
	offset     *int64
	schemaID   int
	decoded    bool  // the value is JSON
	undecoded  error // why it is not, though it has a schema
}

func (d decoder) decode(m *client.Message) content {
	c := content{key: []byte(m.Key), value: m.Payload, undecoded: d.err}
	if m.KeyBase64 {
		if key, err := base64.StdEncoding.DecodeString(m.Key); err == nil {
			c.key = key
		}
	}
	switch {
	case d.codec == nil || m.NullValue:
	case d.text:
		if shown := d.codec.Show(schemacodec.Message{Value: m.Payload}, math.MaxInt); shown.Encoding == schemacodec.AsText {
			c.value = []byte(shown.Data)
		}
	default:
		text, err := d.codec.Decode(schemacodec.Message{Key: c.key, Value: m.Payload})
		if err == nil {
			c.value, c.decoded = text, true
		} else if len(m.Payload) > 0 { // else it deletes its key
			c.undecoded = err
		}
	}
	return c
}

// noOffset stands for the offset of a message that has come by the binary protocol.
const noOffset = -1

// add keeps the text of a message until flush.
func (p *printer) add(ctx context.Context, m *client.Message) error { return p.addAt(ctx, m, noOffset) }

func (p *printer) addAt(ctx context.Context, m *client.Message, offset int64) error {
	if m.Encryption != nil {
		return fmt.Errorf("the message %s: %w", idOf(m.ID), errEncrypted)
	}
	d, err := p.decoderOf(ctx, m.SchemaVersion)
	if err != nil {
		return err
	}
	c := d.decode(m)
	if err := p.decodeMarked(ctx, m, &c); err != nil {
		return err
	}
	if offset != noOffset {
		c.offset = &offset
	}
	if p.JSON() {
		return p.Out.AppendJSON(&p.pending, p.jsonOf(m, c), "")
	}
	if c.undecoded != nil && !p.warned {
		p.warned = true
		p.Warn(fmt.Sprintf("the message %s, and any other that cannot be decoded, is printed as it is: %v", idOf(m.ID), c.undecoded))
	}
	if p.verbose {
		p.pending.WriteString(p.Out.Inline(heading(m, c)) + "\n")
	}
	if p.keySeparator != "" {
		p.pending.Write(c.key)
		p.pending.Write(separator(p.keySeparator))
	}
	// some clients indent their JSON
	if !c.decoded || !bytes.ContainsAny(c.value, "\r\n") || json.Compact(&p.pending, c.value) != nil {
		p.pending.Write(c.value)
	}
	return p.pending.WriteByte('\n')
}

func heading(m *client.Message, c content) string {
	text := "# " + idOf(m.ID) + " " + m.PublishTime.Format("2006-01-02T15:04:05.000Z07:00")
	if m.ID.Partition >= 0 {
		text += fmt.Sprint(" partition ", m.ID.Partition)
	}
	if c.offset != nil {
		text += fmt.Sprint(" offset ", *c.offset)
	}
	if m.HasKey {
		text += fmt.Sprintf(" key %q", c.key)
	}
	if m.NullValue {
		text += " tombstone"
	}
	return text + propertiesInLine(m.PropertyList)
}

// propertiesInLine sorts by name, and keeps the order of the values of one name.
func propertiesInLine(stored []*pulsarpb.KeyValue) string {
	properties, headers := schemacodec.ShowProperties(stored)
	if headers == nil {
		for name, value := range properties {
			headers = append(headers, schemacodec.Header{Key: name, Value: value})
		}
	}
	slices.SortStableFunc(headers, func(a, b schemacodec.Header) int { return strings.Compare(a.Key, b.Key) })
	var line strings.Builder
	for _, h := range headers {
		key, value := h.Bytes()
		fmt.Fprintf(&line, " %s=%q", key, value)
	}
	return line.String()
}

// jsonMessage is a line of -o json.
type jsonMessage struct {
	Topic         string               `json:"topic"`
	Partition     int32                `json:"partition"`
	ID            string               `json:"id"`
	Offset        *int64               `json:"offset,omitempty"`
	PublishTime   time.Time            `json:"publishTime"`
	EventTime     time.Time            `json:"eventTime,omitzero"`
	Producer      string               `json:"producer"`
	Key           *string              `json:"key,omitempty"`
	KeyEncoding   string               `json:"keyEncoding,omitempty"`
	Properties    map[string]string    `json:"properties,omitempty"`
	Headers       []schemacodec.Header `json:"headers,omitempty"`
	SchemaVersion *int64               `json:"schemaVersion,omitempty"`
	SchemaID      int                  `json:"schemaId,omitempty"`
	Encoding      string               `json:"encoding"`
	Value         any                  `json:"value"`
	Error         string               `json:"error,omitempty"`
}

func (p *printer) jsonOf(m *client.Message, c content) jsonMessage {
	j := jsonMessage{Topic: p.conn.topic.Partitioned().String(), Partition: m.ID.Partition, ID: idOf(m.ID),
		PublishTime: m.PublishTime.UTC(),
		EventTime:   m.EventTime.UTC(), Producer: m.Producer, Offset: c.offset, SchemaID: c.schemaID}
	j.Properties, j.Headers = schemacodec.ShowProperties(m.PropertyList)
	if m.HasKey {
		j.Key = new(string(c.key))
		if !utf8.Valid(c.key) {
			j.Key, j.KeyEncoding = new(base64.StdEncoding.EncodeToString(c.key)), schemacodec.AsBase64
		}
	}
	if m.SchemaVersion != client.NoSchema {
		j.SchemaVersion = &m.SchemaVersion
	}
	if c.undecoded != nil {
		j.Error = c.undecoded.Error()
	}
	switch {
	case m.NullValue:
		j.Encoding = schemacodec.AsNull
	case !utf8.Valid(c.value):
		j.Encoding, j.Value = schemacodec.AsBase64, c.value
	case (c.decoded || !p.raw && bytes.HasPrefix(c.value, []byte("{"))) && json.Valid(c.value):
		j.Encoding, j.Value = schemacodec.AsJSON, json.RawMessage(c.value)
	default:
		j.Encoding, j.Value = schemacodec.AsText, string(c.value)
	}
	return j
}

func (p *printer) full() bool { return p.pending.Len() >= flushBytes }

func (p *printer) flush() error {
	defer p.pending.Reset()
	if _, err := p.Out.Write(p.pending.Bytes()); err != nil {
		return fmt.Errorf("standard output: %w", err)
	}
	return nil
}

// progress counts messages on a terminal, unless the messages themselves are shown there or a pipe's reader may write to it.
func (p *printer) progress(count *atomic.Int64) (stop func()) {
	if !p.Out.IsFile() {
		return func() {}
	}
	return p.Err.Progress(func() string { return units.Plural(count.Load(), "message") + " written" })
}
