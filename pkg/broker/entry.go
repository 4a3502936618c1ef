package broker

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/ledger"
	"geminga/pkg/protocol"
	"geminga/rpc/pulsarpb"
)

// StoredEntry is a message, or a batch of them.
type StoredEntry struct {
	Metadata *pulsarpb.MessageMetadata
	Broker   protocol.BrokerEntry
	Size     int    // of the body as it is stored
	Body     []byte // decompressed, unless it is encrypted or a chunk
}

// ReadEntry reads one entry of a topic, acknowledged or not.
func (d Directory) ReadEntry(ctx context.Context, name protocol.TopicName, ledgerID, entry int64) (StoredEntry, error) {
	at := ledger.Position{Ledger: ledger.ID(ledgerID), Entry: ledger.EntryID(entry)}
	payload, err := onTopic(ctx, d, name, func(h *hosted, done func([]byte, error)) {
		h.t.ReadEntry(at, func(payload []byte, err error) { done(bytes.Clone(payload), err) })
	})
	if err != nil {
		return StoredEntry{}, err
	}
	return parseEntry(payload)
}

func parseEntry(payload []byte) (e StoredEntry, err error) {
	var section protocol.Section
	if err := section.Parse(payload); err != nil {
		return e, err
	}
	md := &pulsarpb.MessageMetadata{}
	if err := cmp.Or(proto.Unmarshal(section.Metadata, md), e.Broker.Parse(section.BrokerEntry)); err != nil {
		return e, fmt.Errorf("%w: %w", protocol.ErrBadPayload, err)
	}
	e.Metadata, e.Size, e.Body = md, len(section.Body), section.Body
	if len(md.EncryptionKeys) == 0 && md.GetNumChunksFromMsg() <= 1 {
		e.Body, err = protocol.Decompress(md.GetCompression(), section.Body, md.GetUncompressedSize())
	}
	return e, err
}
