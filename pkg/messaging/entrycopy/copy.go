package entrycopy

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/kafkabatch"
	"geminga/pkg/sys/protoscan"
)

// SourceProperty holds an entry's position in the cluster that it was published in, as ledger:entry.
const SourceProperty = "__MSG_PROP_REPL_SOURCE_POSITION"

// The fields of MessageMetadata that a replicator reads or changes.
const (
	fieldProperties     = 4
	fieldReplicatedFrom = 5
	fieldSchemaVersion  = 16
	fieldTxnLeast       = 22
	fieldTxnMost        = 23
	fieldKafkaBatch     = 100
)

// Source is where an entry was published. Cluster aliases the metadata.
type Source struct {
	Cluster       []byte
	Ledger, Entry int64
	HasPosition   bool // older Pulsars send none
}

// SourceOf reads it from MessageMetadata. Cluster is nil for an entry of this cluster.
func SourceOf(metadata []byte) (o Source) {
	for f := (protoscan.Fields{Rest: metadata}); f.Next(); {
		if f.Num == fieldReplicatedFrom {
			f.SetBytes(&o.Cluster)
		} else if text, ok := sourceValue(&f); ok {
			o.Ledger, o.Entry, o.HasPosition = parsePosition(text)
		}
	}
	return o
}

// sourceValue returns the value of the current field if that is the SourceProperty.
func sourceValue(f *protoscan.Fields) (value []byte, ok bool) {
	if f.Num != fieldProperties || f.Type != protowire.BytesType {
		return nil, false
	}
	for pair := (protoscan.Fields{Rest: f.Raw}); pair.Next(); {
		switch pair.Num {
		case 1:
			ok = string(pair.Raw) == SourceProperty
		case 2:
			pair.SetBytes(&value)
		}
	}
	return value, ok
}

func parsePosition(text []byte) (_, _ int64, ok bool) {
	first, second, _ := bytes.Cut(text, []byte(":"))
	id, badLedger := strconv.ParseUint(string(first), 10, 63)
	entry, badEntry := strconv.ParseUint(string(second), 10, 63)
	return int64(id), int64(entry), badLedger == nil && badEntry == nil
}

// Changes say how an entry differs in the other cluster.
type Changes struct {
	From          string
	Ledger, Entry int64  // its position in the cluster that it is from
	SchemaVersion []byte // of the other cluster; nil: none
	Kafka         bool   // the body is one of Kafka's batches
}

// Append appends the payload section that a replicator sends for an entry. The body stays as it is, except that one of Kafka's batches
// loses its offset and its producer, which mean nothing in another cluster.
func (c *Changes) Append(dst []byte, section *entryformat.Section) []byte {
	start := len(dst)
	dst = entryformat.BeginSection(dst)
	for f, rest := (protoscan.Fields{Rest: section.Metadata}), section.Metadata; f.Next(); rest = f.Rest {
		switch _, isSource := sourceValue(&f); {
		case isSource: // an application has copied it from a message that it consumed
		case f.Num == fieldSchemaVersion, f.Num == fieldTxnLeast, f.Num == fieldTxnMost, f.Num == fieldKafkaBatch:
		default:
			dst = append(dst, rest[:len(rest)-len(f.Rest)]...)
		}
	}
	if c.SchemaVersion != nil {
		dst = protowire.AppendBytes(protowire.AppendTag(dst, fieldSchemaVersion, protowire.BytesType), c.SchemaVersion)
	}
	if c.Kafka {
		dst = append(protowire.AppendTag(dst, fieldKafkaBatch, protowire.VarintType), 1)
	}
	dst = c.appendSource(dst)
	body := len(dst)
	if dst = append(dst, section.Body...); c.Kafka {
		kafkabatch.Detach(dst[body:])
	}
	entryformat.EndSection(dst[start:], body-start)
	return dst
}

func (c *Changes) appendSource(dst []byte) []byte {
	dst = protowire.AppendString(protowire.AppendTag(dst, fieldReplicatedFrom, protowire.BytesType), c.From)
	var room [2*binary.MaxVarintLen64*2 + 2]byte
	text := strconv.AppendInt(append(strconv.AppendUint(room[:0], uint64(c.Ledger), 10), ':'), c.Entry, 10)
	dst = protowire.AppendTag(dst, fieldProperties, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(2+protowire.SizeBytes(len(SourceProperty))+protowire.SizeBytes(len(text))))
	dst = protowire.AppendString(protowire.AppendTag(dst, 1, protowire.BytesType), SourceProperty)
	return protowire.AppendBytes(protowire.AppendTag(dst, 2, protowire.BytesType), text)
}
