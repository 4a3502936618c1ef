package browse

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/rpc/pulsarpb"
)

// Message is a message as it is shown. Numbers that can exceed 53 bits are strings.
type Message struct {
	ID             string               `json:"id"`
	Partition      int                  `json:"partition"`
	PublishTime    int64                `json:"publishTime"`
	EventTime      int64                `json:"eventTime,omitempty"`
	DeliverAt      int64                `json:"deliverAt,omitempty"`
	Producer       string               `json:"producer"`
	SequenceID     string               `json:"sequenceId"`
	Offset         string               `json:"offset,omitempty"`
	Key            *schemacodec.Data    `json:"key,omitempty"`
	Value          schemacodec.Data     `json:"value"`
	Properties     map[string]string    `json:"properties"`
	Headers        []schemacodec.Header `json:"headers,omitempty"` // only if Properties leaves something out
	SchemaVersion  *int64               `json:"schemaVersion,omitempty"`
	SchemaType     string               `json:"schemaType,omitempty"`
	SchemaGuessed  bool                 `json:"schemaGuessed,omitempty"` // the message names no version
	SchemaID       int                  `json:"schemaId,omitempty"`      // in the registry of Kafka's clients
	ReplicatedFrom string               `json:"replicatedFrom,omitempty"`
	Chunks         int32                `json:"chunks,omitempty"`
	Encrypted      bool                 `json:"encrypted,omitempty"`
}

// describe returns all of a message but its key and value.
func describe(u *unpacked, at Place, single *pulsarpb.SingleMessageMetadata) Message {
	m := Message{
		ID: fmt.Sprintf("%d:%d", at.Ledger, at.Entry), PublishTime: int64(u.meta.GetPublishTime()),
		EventTime: int64(single.GetEventTime()),
		DeliverAt: u.meta.GetDeliverAtTime(), Producer: u.meta.GetProducerName(),
		SequenceID: strconv.FormatInt(int64(single.GetSequenceId()), 10),
		Encrypted:  len(u.meta.EncryptionKeys) > 0, ReplicatedFrom: u.meta.GetReplicatedFrom(),
	}
	if u.starts != nil {
		m.ID = at.String()
	}
	if u.broker.HasIndex { // that of the entry's last message
		m.Offset = strconv.FormatInt(int64(u.broker.Index)-int64(u.meta.GetNumMessagesInBatch())+1+at.Index, 10)
	}
	if u.meta.GetNumChunksFromMsg() > 1 {
		m.Chunks = u.meta.GetNumChunksFromMsg()
	}
	if version := u.meta.SchemaVersion; len(version) >= 8 {
		m.SchemaVersion = new(int64(binary.BigEndian.Uint64(version)))
	}
	m.Properties, m.Headers = schemacodec.ShowProperties(single.Properties)
	return m
}

// keyOf returns nil for a message without a key.
func keyOf(single *pulsarpb.SingleMessageMetadata) []byte {
	if single.PartitionKey == nil || single.GetNullPartitionKey() {
		return nil
	}
	if key, err := base64.StdEncoding.DecodeString(single.GetPartitionKey()); single.GetPartitionKeyB64Encoded() && err == nil {
		return key
	}
	return []byte(single.GetPartitionKey())
}

// contains looks for a text in lower case in all that is shown of a message, and in the bytes of what is shown as base64.
func (m *Message) contains(text string, raw schemacodec.Message) bool {
	in := func(s string) bool { return strings.Contains(strings.ToLower(s), text) }
	for name, value := range m.Properties {
		if in(name) || in(value) {
			return true
		}
	}
	for _, h := range m.Headers {
		if _, value := h.Bytes(); in(string(value)) {
			return true
		}
	}
	if m.Key != nil && m.Key.Encoding == schemacodec.AsJSON && in(m.Key.Data) {
		return true
	}
	if m.Value.Encoding == schemacodec.AsBase64 {
		return in(string(raw.Key)) || in(string(raw.Value))
	}
	return in(string(raw.Key)) || in(m.Value.Data)
}

// decoders are the versions of a topic's schema that one scan has needed.
type decoders struct {
	get       func(ctx context.Context, version int64) (schema.Stored, error)
	byVersion map[int64]decoder
	newest    *int64 // nil: not read yet; -1: the topic has no schema
	off       bool   // values are shown as they are stored
	marked    schemacodec.Marked
}

type decoder struct {
	typeName string
	codec    *schemacodec.Codec
	fault    error // why there is no codec
}

// of fails only if the metadata does.
func (ds *decoders) of(ctx context.Context, version int64) (d decoder, _ error) {
	if d, known := ds.byVersion[version]; known {
		return d, nil
	}
	stored, err := schema.Stored{}, schema.ErrNotFound
	if version >= 0 {
		stored, err = ds.get(ctx, version)
	}
	switch {
	case errors.Is(err, schema.ErrNotFound):
		d.fault = fmt.Errorf("the topic has no version %d of its schema any more", version)
	case err != nil:
		return d, err
	default:
		d.typeName = stored.Type.String()
		d.codec, d.fault = schemacodec.New(schemacodec.Schema{Type: d.typeName, Data: stored.Data, Properties: stored.Properties})
	}
	ds.byVersion[version] = d
	return d, nil
}

// decode sets the whole value of a message. fault is what is wrong with its entry.
func (ds *decoders) decode(ctx context.Context, m *Message, raw schemacodec.Message, fault error) (err error) {
	d := decoder{fault: fault}
	decodes := fault == nil && !m.Encrypted && !ds.off
	if m.SchemaVersion != nil && decodes {
		d, err = ds.of(ctx, *m.SchemaVersion)
	}
	m.SchemaType = d.typeName
	if d.codec != nil {
		m.Value = d.codec.Show(raw, math.MaxInt)
	} else {
		m.Value = schemacodec.Show(raw.Value, math.MaxInt)
		if d.fault != nil {
			m.Value.Error = d.fault.Error()
		}
	}
	if m.SchemaVersion == nil && decodes && len(raw.Value) > 0 {
		return ds.guess(ctx, m, raw)
	}
	return err
}

// guessedVersions are tried for one message.
const guessedVersions = 5

// guess decodes a message that names no version by the newest that fits. The Go client sends none unless it batches, and Kafka's
// never do.
func (ds *decoders) guess(ctx context.Context, m *Message, raw schemacodec.Message) error {
	if ds.newest == nil {
		stored, err := ds.get(ctx, schema.Latest)
		if errors.Is(err, schema.ErrNotFound) {
			stored.Version = -1
		} else if err != nil {
			return err
		}
		ds.newest = &stored.Version
	}
	for version := *ds.newest; version >= 0 && version > *ds.newest-guessedVersions; version-- {
		d, err := ds.of(ctx, version)
		if err != nil {
			return err
		}
		// Protobuf and numbers fit much text by chance, and would hide it.
		if d.codec == nil || m.Value.Encoding != schemacodec.AsBase64 && d.typeName != schema.Avro.String() {
			continue
		}
		if value := d.codec.Show(raw, math.MaxInt); value.Error == "" && value.Encoding == schemacodec.AsJSON && value.Data != "{}" {
			m.Value, m.SchemaVersion, m.SchemaType, m.SchemaGuessed = value, &version, d.typeName, true
			break
		}
	}
	return nil
}
