package broker

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/ledger"
	"geminga/pkg/protocol"
	"geminga/rpc/pulsarpb"
)

// StoredEntry is an entry as it is stored: a message, or a batch of them.
type StoredEntry struct {
	Ledger, Entry             int64
	ProducerName              string
	SequenceID                uint64
	PublishTime, EventTime    uint64 // ms; EventTime 0: none
	DeliverAt                 int64  // ms; 0: at once
	PartitionKey, OrderingKey string
	KeyBase64                 bool
	Batch                     int               // messages; 0: not a batch
	Compression               string            // "": none
	Encrypted                 bool              // by the producer
	Properties                map[string]string // of a message; those of a batch are inside
	Body                      []byte            // as the producer made it: compressed, encrypted
}

// ReadEntry reads one entry of a topic, acknowledged or not.
func (d Directory) ReadEntry(ctx context.Context, name protocol.TopicName, ledgerID, entry int64) (StoredEntry, error) {
	at := ledger.Position{Ledger: ledger.ID(ledgerID), Entry: ledger.EntryID(entry)}
	return onTopic(ctx, d, name, func(h *hosted, done func(StoredEntry, error)) {
		h.t.ReadEntry(at, func(payload []byte, err error) {
			e := StoredEntry{Ledger: ledgerID, Entry: entry}
			if err == nil {
				err = e.parse(payload)
			}
			done(e, err)
		})
	})
}

// parse copies what payload has.
func (e *StoredEntry) parse(payload []byte) error {
	var section protocol.Section
	if err := section.Parse(payload); err != nil {
		return err
	}
	var md pulsarpb.MessageMetadata
	if err := proto.Unmarshal(section.Metadata, &md); err != nil {
		return fmt.Errorf("%w: %w", protocol.ErrBadPayload, err)
	}
	e.ProducerName, e.SequenceID = md.GetProducerName(), md.GetSequenceId()
	e.PublishTime, e.EventTime, e.DeliverAt = md.GetPublishTime(), md.GetEventTime(), md.GetDeliverAtTime()
	e.PartitionKey, e.OrderingKey, e.KeyBase64 = md.GetPartitionKey(), string(md.GetOrderingKey()), md.GetPartitionKeyB64Encoded()
	if md.NumMessagesInBatch != nil {
		e.Batch = int(max(1, md.GetNumMessagesInBatch()))
	}
	if c := md.GetCompression(); c != pulsarpb.CompressionType_NONE {
		e.Compression = c.String()
	}
	e.Encrypted = len(md.EncryptionKeys) > 0
	e.Properties = properties(md.Properties)
	e.Body = append([]byte(nil), section.Body...)
	return nil
}
