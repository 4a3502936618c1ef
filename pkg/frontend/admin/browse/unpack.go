package browse

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/sys/protoscan"
	"geminga/rpc/pulsarpb"
)

// unpacked is an entry whose messages can be taken one by one. An entry that cannot be unpacked is one message with a fault.
type unpacked struct {
	meta   pulsarpb.MessageMetadata
	broker entryformat.BrokerEntry
	body   []byte
	starts []uint32 // of the messages in the body of a batch
	count  int      // of messages; 0 for a marker, an aborted entry, and for all chunks but the last
	fault  error
	work   int // bytes that were read or decompressed for it
}

// maxChunked bounds what is read to put one message together.
const maxChunked = 64 << 20

func (u *unpacked) parse(payload []byte) error {
	var section entryformat.Section
	u.body = payload
	if section.Parse(payload) != nil || proto.Unmarshal(section.Metadata, &u.meta) != nil ||
		u.broker.Parse(section.BrokerEntry) != nil {
		return errors.New("the entry has no valid metadata")
	}
	u.body = section.Body
	return nil
}

// unpack fails only if the bookies do.
func (l *storedLog) unpack(ctx context.Context, e entry) (*unpacked, error) {
	u := &unpacked{count: 1, work: len(e.payload)}
	m := &u.meta
	u.fault = u.parse(kafkabatch.ToPulsar(e.payload, entryformat.MaxUncompressedSize))
	switch {
	case l.whole.Hides(e.payload, e.position):
		u.count = 0
	case u.fault != nil:
	case m.MarkerType != nil, m.GetChunkId() < m.GetNumChunksFromMsg()-1:
		u.count = 0
	case m.GetNumChunksFromMsg() > 1:
		if err := l.joinChunks(ctx, u, e.number); err != nil {
			return nil, err
		}
	}
	if u.fault == nil && u.count > 0 && len(m.EncryptionKeys) == 0 {
		u.fault = u.open()
	}
	return u, nil
}

// joinChunks looks for the other chunks before the last one. Other producers' entries and repeated chunks may lie between them.
func (l *storedLog) joinChunks(ctx context.Context, last *unpacked, number int64) error {
	chunks, wanted := [][]byte{last.body}, last.meta.GetNumChunksFromMsg()-2
	last.fault = errors.New("this is the last chunk of a message whose others are no longer stored")
	for e, err := range l.backward(ctx, number) {
		if err != nil {
			return err
		}
		last.work += len(e.payload)
		if last.work > maxChunked {
			last.fault = fmt.Errorf("this is the last chunk of a message that does not begin within %d MiB before it", maxChunked>>20)
			break
		}
		var u unpacked
		if u.parse(e.payload) != nil || u.meta.GetUuid() != last.meta.GetUuid() || u.meta.GetChunkId() != wanted {
			continue
		}
		if chunks, wanted = append(chunks, u.body), wanted-1; wanted < 0 {
			slices.Reverse(chunks)
			last.body, last.fault = bytes.Join(chunks, nil), nil
			break
		}
	}
	return nil
}

// open decompresses the body, and finds the messages of a batch.
func (u *unpacked) open() error {
	if u.meta.GetCompression() != pulsarpb.CompressionType_NONE {
		u.work += int(min(u.meta.GetUncompressedSize(), entryformat.MaxUncompressedSize))
	}
	body, err := entryformat.Decompress(u.meta.GetCompression(), u.body, u.meta.GetUncompressedSize())
	if err != nil {
		return err
	}
	u.body = body
	if u.meta.NumMessagesInBatch == nil || u.meta.GetNumChunksFromMsg() > 1 {
		return nil
	}
	var starts []uint32
	for i := range u.meta.GetNumMessagesInBatch() {
		starts = append(starts, uint32(len(u.body)-len(body)))
		if _, _, body = cutMessage(body); body == nil {
			return fmt.Errorf("message %d of a batch of %d is malformed", i, u.meta.GetNumMessagesInBatch())
		}
	}
	u.starts, u.count = starts, len(starts)
	return nil
}

// cutMessage splits off the first message of a batch. rest is nil if that is malformed.
func cutMessage(batch []byte) (meta, value, rest []byte) {
	const lengthSize, fieldPayloadSize = 4, 3
	if len(batch) < lengthSize || int64(binary.BigEndian.Uint32(batch)) > int64(len(batch)-lengthSize) {
		return nil, nil, nil
	}
	head := lengthSize + int(binary.BigEndian.Uint32(batch))
	meta, rest = batch[lengthSize:head], batch[head:]
	var size int32
	for f := (protoscan.Fields{Rest: meta}); f.Next(); {
		if f.Num == fieldPayloadSize {
			f.SetI32(&size)
		}
	}
	if size < 0 || int(size) > len(rest) {
		return nil, nil, nil
	}
	return meta, rest[:size], rest[size:]
}

// message returns what is particular to message i.
func (u *unpacked) message(i int) (single *pulsarpb.SingleMessageMetadata, value []byte) {
	m := &u.meta
	if u.starts == nil {
		return &pulsarpb.SingleMessageMetadata{
			Properties: m.Properties, PartitionKey: m.PartitionKey, PartitionKeyB64Encoded: m.PartitionKeyB64Encoded,
			NullPartitionKey: m.NullPartitionKey, EventTime: m.EventTime, SequenceId: m.SequenceId, NullValue: m.NullValue,
		}, u.body
	}
	encoded, value, _ := cutMessage(u.body[u.starts[i]:])
	single = &pulsarpb.SingleMessageMetadata{SequenceId: new(m.GetSequenceId() + uint64(i))}
	_ = proto.UnmarshalOptions{Merge: true}.Unmarshal(encoded, single) // what can be read of it is shown
	return single, value
}
