package entrycopy

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/sys/protoscan"
)

// SourceProperty holds an entry's position in the cluster that it was published in, as ledger:entry.
const SourceProperty = "__MSG_PROP_REPL_SOURCE_POSITION"

// The fields of MessageMetadata that a replicator reads or changes.
const (
	fieldProperties     = 4
	fieldReplicatedFrom = 5
	fieldReplicateTo    = 7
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
	// FirstLedger and FirstEntry differ if an application has copied the SourceProperty from a message that it consumed, as dead
	// letter policies do. Pulsar's replicator then adds a second one, but expects the first in the receipt.
	FirstLedger, FirstEntry int64
}

// SourceOf reads it from MessageMetadata. Cluster is nil for an entry of this cluster.
func SourceOf(metadata []byte) (o Source) {
	first := true
	for f := (protoscan.Fields{Rest: metadata}); f.Next(); {
		if f.Num == fieldReplicatedFrom {
			f.SetBytes(&o.Cluster)
		} else if text, ok := sourceValue(&f); ok {
			o.Ledger, o.Entry, o.HasPosition = parsePosition(text)
			if first {
				o.FirstLedger, o.FirstEntry, first = o.Ledger, o.Entry, !o.HasPosition
			}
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

// NamesCluster reports whether the replicate_to of MessageMetadata has a cluster.
func NamesCluster(metadata []byte, cluster string) bool {
	for f := (protoscan.Fields{Rest: metadata}); f.Next(); {
		if name, ok := f.Bytes(); ok && f.Num == fieldReplicateTo && string(name) == cluster {
			return true
		}
	}
	return false
}

// lastKnownField is the highest of Pulsar's MessageMetadata. Its replicators drop the fields that they do not know.
const lastKnownField = 32

// UnchangedFields yields the encoded fields of MessageMetadata that an entry and its copies have in common.
func UnchangedFields(metadata []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for f, rest := (protoscan.Fields{Rest: metadata}), metadata; f.Next(); rest = f.Rest {
			if !isReplaced(&f) && f.Num != fieldReplicatedFrom && f.Num <= lastKnownField && !yield(rest[:len(rest)-len(f.Rest)]) {
				return
			}
		}
	}
}

// isReplaced reports a field that a copy does not take from its entry. An entry has the SourceProperty if an application has
// copied it from a message that it consumed.
func isReplaced(f *protoscan.Fields) bool {
	_, isSource := sourceValue(f)
	return isSource || f.Num == fieldSchemaVersion || f.Num == fieldTxnLeast || f.Num == fieldTxnMost || f.Num == fieldKafkaBatch
}

// Changes say how an entry differs in the other cluster.
type Changes struct {
	From          string
	Ledger, Entry int64  // its position in the cluster that it is from
	SchemaVersion []byte // of the other cluster; nil: none
	Kafka         bool   // the body is one of Kafka's batches
}

// Append appends the payload section that a replicator sends for an entry. The body stays as it is, except that one of Kafka's
// batches loses its offset and its producer, which mean nothing in another cluster.
func (c *Changes) Append(dst []byte, section *entryformat.Section) []byte {
	start := len(dst)
	dst = entryformat.BeginSection(dst)
	for f, rest := (protoscan.Fields{Rest: section.Metadata}), section.Metadata; f.Next(); rest = f.Rest {
		if !isReplaced(&f) {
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
	dst = append(dst, section.Body...)
	if c.Kafka {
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
