package verification

import (
	"bytes"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/remote/client"
	"geminga/rpc/pulsarpb"
)

// batched is a message of a batch.
type batched struct {
	meta    *pulsarpb.SingleMessageMetadata
	payload []byte
}

// hasKeptMessages reports whether a copy has each message that compaction has kept of a batch.
func hasKeptMessages(copied, compacted *client.Entry) bool {
	kept, readable := unpack(compacted)
	all, alsoReadable := unpack(copied)
	for _, m := range all {
		if len(kept) > 0 && bytes.Equal(m.payload, kept[0].payload) && proto.Equal(m.meta, kept[0].meta) {
			kept = kept[1:]
		}
	}
	return readable && alsoReadable && len(kept) == 0
}

// unpack leaves out the messages that compaction has emptied.
func unpack(e *client.Entry) (messages []batched, readable bool) {
	const lengthSize = 4
	if !e.Metadata.Batch || e.Metadata.Encrypted {
		return nil, false
	}
	body, err := entryformat.Decompress(e.Metadata.Compression, e.Section.Body, e.Metadata.UncompressedSize)
	if err != nil {
		return nil, false
	}
	for len(body) >= lengthSize {
		size, meta := int64(binary.BigEndian.Uint32(body)), &pulsarpb.SingleMessageMetadata{}
		body = body[lengthSize:]
		if size > int64(len(body)) || proto.Unmarshal(body[:size], meta) != nil {
			return nil, false
		}
		body, size = body[size:], int64(meta.GetPayloadSize())
		if size < 0 || size > int64(len(body)) {
			return nil, false
		}
		if !meta.GetCompactedOut() {
			meta.CompactedOut = nil
			messages = append(messages, batched{meta, body[:size]})
		}
		body = body[size:]
	}
	return messages, len(body) == 0
}
