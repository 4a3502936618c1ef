package websocket

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"slices"
	"time"

	ws "github.com/coder/websocket"

	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// fragmentSize is the most of a payload that is encoded at a time. It is a multiple of 3, so Base64 has no padding in between.
const fragmentSize = 96 << 10

// messageFrame is a delivered message without its payload.
type messageFrame struct {
	MessageID       []byte            `json:"messageId"`
	Properties      map[string]string `json:"properties"`
	PublishTime     string            `json:"publishTime"`
	RedeliveryCount int               `json:"redeliveryCount"`
	EventTime       string            `json:"eventTime,omitempty"`
	Key             *string           `json:"key,omitempty"`
	Encryption      *encryption       `json:"encryptionContext,omitempty"`
	*details
}

// details are the fields that Pulsar does not have.
type details struct {
	Topic         string `json:"topic"`
	ID            string `json:"id"`
	ProducerName  string `json:"producerName"`
	SequenceID    int64  `json:"sequenceId"`
	SchemaVersion *int64 `json:"schemaVersion,omitempty"`
	KeyBase64     bool   `json:"keyBase64,omitempty"`
	NullValue     bool   `json:"nullValue,omitempty"`
}

type encryption struct {
	Keys             map[string]encryptionKey `json:"keys"`
	Param            []byte                   `json:"param"`
	Algorithm        string                   `json:"algorithm,omitempty"`
	CompressionType  string                   `json:"compressionType"`
	UncompressedSize uint32                   `json:"uncompressedMessageSize"`
	BatchSize        *int32                   `json:"batchSize,omitempty"`
}

type encryptionKey struct {
	KeyValue []byte            `json:"keyValue"`
	Metadata map[string]string `json:"metadata"`
}

func frameOf(m *client.Message, detailed bool) *messageFrame {
	f := &messageFrame{
		MessageID: m.ID.Bytes(), Properties: m.Properties, PublishTime: formatTime(m.PublishTime), RedeliveryCount: m.Redeliveries,
	}
	if f.Properties == nil {
		f.Properties = map[string]string{}
	}
	if !m.EventTime.IsZero() {
		f.EventTime = formatTime(m.EventTime)
	}
	if m.HasKey {
		f.Key = &m.Key
	}
	if m.Encryption != nil {
		f.Encryption = encryptionOf(m.Encryption)
	}
	if detailed {
		f.details = &details{
			Topic: m.ID.Topic, ID: m.ID.String(), ProducerName: m.Producer, SequenceID: m.SequenceID, KeyBase64: m.KeyBase64,
			NullValue: m.NullValue,
		}
		if m.SchemaVersion != client.NoSchema {
			f.SchemaVersion = &m.SchemaVersion
		}
	}
	return f
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.999Z07:00") }

func encryptionOf(meta *pulsarpb.MessageMetadata) *encryption {
	e := &encryption{
		Keys: map[string]encryptionKey{}, Param: meta.EncryptionParam, Algorithm: meta.GetEncryptionAlgo(),
		CompressionType: meta.GetCompression().String(), UncompressedSize: meta.GetUncompressedSize(),
		BatchSize: meta.NumMessagesInBatch,
	}
	for _, key := range meta.EncryptionKeys {
		metadata := map[string]string{}
		for _, pair := range key.Metadata {
			metadata[pair.GetKey()] = pair.GetValue()
		}
		e.Keys[key.GetKey()] = encryptionKey{key.Value, metadata}
	}
	return e
}

// writeMessage sends a large payload in fragments, so that a socket which is not read holds no second copy of it.
func (k *socket) writeMessage(m *client.Message, detailed bool) error {
	b, err := json.Marshal(frameOf(m, detailed))
	if err != nil {
		return err
	}
	const end = `"}`
	b = append(b[:len(b)-1], `,"payload":"`...)
	if len(m.Payload) <= fragmentSize {
		b = append(base64.StdEncoding.AppendEncode(b, m.Payload), end...)
		return k.write(func() error { return k.conn.Write(context.Background(), ws.MessageText, b) })
	}
	return k.write(func() error {
		w, err := k.conn.Writer(context.Background(), ws.MessageText)
		if err != nil {
			return err
		}
		for part := range slices.Chunk(m.Payload, fragmentSize) {
			b = base64.StdEncoding.AppendEncode(b, part)
			if _, err := w.Write(b); err != nil {
				return err
			}
			b = b[:0]
			k.touch()
		}
		if _, err := w.Write([]byte(end)); err != nil {
			return err
		}
		return w.Close()
	})
}
