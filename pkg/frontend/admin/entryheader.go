package admin

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/serving"
)

// This file writes the metadata of a stored entry as the HTTP headers that Pulsar's admin clients read. The routes that peek at a
// message or read one by its id answer so. The body is then the message, or its whole batch.

// addEntryHeaders gives an answer the headers of an entry.
func addEntryHeaders(to http.Header, id serving.MessageID, e *serving.StoredEntry) {
	h := entryHeader(to)
	h.add("Message-ID", fmt.Sprintf("%d:%d", id.Ledger, id.Entry))
	h.addTimes(e)
	h.addFields(e)
	h.addLists(e)
}

// entryHeader keeps Pulsar's spelling of the names, which the Java client compares.
type entryHeader http.Header

func (h entryHeader) add(name string, value any) {
	name = "X-Pulsar-" + name
	h[name] = append(h[name], strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, fmt.Sprint(value)))
}

func (h entryHeader) addBytes(name string, value []byte) {
	if value != nil {
		h.add("Base64-"+name, base64.StdEncoding.EncodeToString(value))
	}
}

func addOptional[T any](h entryHeader, name string, value *T) {
	if value != nil {
		h.add(name, *value)
	}
}

func (h entryHeader) addTimes(e *serving.StoredEntry) {
	md := e.Metadata
	h.add("publish-time", pulsarDate(int64(md.GetPublishTime())))
	for name, millis := range map[string]int64{
		"event-time": int64(md.GetEventTime()), "deliver-at-time": md.GetDeliverAtTime(),
		"Broker-Entry-METADATA-timestamp": int64(e.Broker.Timestamp),
	} {
		if millis != 0 {
			h.add(name, pulsarDate(millis))
		}
	}
}

func (h entryHeader) addFields(e *serving.StoredEntry) {
	md := e.Metadata
	h.add("producer-name", md.GetProducerName())
	h.add("sequence-id", md.GetSequenceId())
	h.add("Is-Encrypted", len(md.EncryptionKeys) > 0)
	h.add("txn-uncommitted", e.Uncommitted)
	if e.Aborted {
		h.add("txn-aborted", true)
	}
	addOptional(h, "highest-sequence-id", md.HighestSequenceId)
	addOptional(h, "replicated-from", md.ReplicatedFrom)
	addOptional(h, "partition-key", md.PartitionKey)
	addOptional(h, "partition-key-b64-encoded", md.PartitionKeyB64Encoded)
	addOptional(h, "null-partition-key", md.NullPartitionKey)
	addOptional(h, "null-value", md.NullValue)
	addOptional(h, "compression", md.Compression)
	addOptional(h, "uncompressed-size", md.UncompressedSize)
	addOptional(h, "encryption-algo", md.EncryptionAlgo)
	addOptional(h, "marker-type", md.MarkerType)
	addOptional(h, "uuid", md.Uuid)
	addOptional(h, "num-chunks-from-msg", md.NumChunksFromMsg)
	addOptional(h, "total-chunk-msg-size", md.TotalChunkMsgSize)
	addOptional(h, "chunk-id", md.ChunkId)
	h.addBytes("encryption-param", md.EncryptionParam)
	h.addBytes("schema-version", md.SchemaVersion)
	if len(md.OrderingKey) > 0 {
		h.addBytes("ordering-key", md.OrderingKey)
		h.add("ordering-key", string(md.OrderingKey))
	}
	if md.NumMessagesInBatch != nil {
		h.add("num-batch-message", md.GetNumMessagesInBatch())
		h.add("batch-size", e.Size)
	}
	if e.Broker.HasIndex {
		h.add("Broker-Entry-METADATA-index", e.Broker.Index)
	}
}

func (h entryHeader) addLists(e *serving.StoredEntry) {
	for _, cluster := range e.Metadata.ReplicateTo {
		h.add("replicated-to", cluster)
	}
	for _, key := range e.Metadata.EncryptionKeys {
		encoded, _ := proto.Marshal(key) // it has been decoded
		h.addBytes("encryption-keys", encoded)
	}
	properties := map[string]string{}
	for _, p := range e.Metadata.Properties {
		properties[p.GetKey()] = p.GetValue()
	}
	h.add("PROPERTY", asciiJSON(properties))
}

// asciiJSON reads the same whether a client takes headers for Latin-1 or for UTF-8.
func asciiJSON(properties map[string]string) string {
	text, _ := json.Marshal(properties) // strings always encode
	var out strings.Builder
	for _, unit := range utf16.Encode([]rune(string(text))) {
		if unit < unicode.MaxASCII {
			out.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&out, `\u%04x`, unit)
		}
	}
	return out.String()
}

// pulsarDate is how Pulsar writes times.
func pulsarDate(millis int64) string {
	return time.UnixMilli(millis).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}
