package replication

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/kafkabatch"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/protoscan"
)

// SourceProperty holds an entry's position in the cluster that it was published in, as ledger:entry.
const SourceProperty = "__MSG_PROP_REPL_SOURCE_POSITION"

// The keys in the metadata of a PRODUCER by which one Geminga's replicator tells another about itself.
const (
	KeyLog   = "geminga.replicator.log"   // differs between two topics of the same name whose positions are unrelated
	KeyKafka = "geminga.replicator.kafka" // it is going to send Kafka's batches
)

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

// Origin is where an entry was published. Cluster aliases the metadata.
type Origin struct {
	Cluster     []byte
	Position    ledger.Position
	HasPosition bool // older Pulsars send none
}

// OriginOf reads it from MessageMetadata. Cluster is nil for an entry of this cluster.
func OriginOf(metadata []byte) (o Origin) {
	for f := (protoscan.Fields{Rest: metadata}); f.Next(); {
		if f.Num == fieldReplicatedFrom {
			f.SetBytes(&o.Cluster)
		} else if text, ok := sourceValue(&f); ok {
			o.Position, o.HasPosition = parsePosition(text)
		}
	}
	return o
}

// StoredOrigin is OriginOf for a stored entry. It also returns the entry's publish time.
func StoredOrigin(entry []byte) (o Origin, published uint64) {
	var section entryformat.Section
	var meta entryformat.Metadata
	if section.Parse(entry) != nil || meta.Parse(section.Metadata) != nil || !meta.Replicated {
		return o, 0
	}
	return OriginOf(section.Metadata), meta.PublishTime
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

func parsePosition(text []byte) (ledger.Position, bool) {
	first, second, _ := bytes.Cut(text, []byte(":"))
	id, badLedger := strconv.ParseUint(string(first), 10, 63)
	entry, badEntry := strconv.ParseUint(string(second), 10, 63)
	return ledger.Position{Ledger: ledger.ID(id), Entry: ledger.EntryID(entry)}, badLedger == nil && badEntry == nil
}

// IsFor reports whether an entry goes to a cluster: it was published here, and its replicate_to is empty or names that cluster.
func IsFor(cluster string, meta *entryformat.Metadata, metadata []byte) bool {
	if meta.Replicated || meta.IsMarker {
		return false
	}
	if !meta.ReplicateTo {
		return true
	}
	for f := (protoscan.Fields{Rest: metadata}); f.Next(); {
		if name, ok := f.Bytes(); ok && f.Num == fieldReplicateTo && string(name) == cluster {
			return true
		}
	}
	return false
}

// Copy says how an entry differs in the other cluster.
type Copy struct {
	From          string
	Position      ledger.Position
	SchemaVersion []byte // of the other cluster; nil: none
	Kafka         bool   // the body is one of Kafka's batches
}

// CopyOverhead is the most by which a copy is larger than its entry, apart from the cluster's name.
const CopyOverhead = 160

// Append appends the payload section that a replicator sends for an entry. The body stays as it is, except that one of Kafka's batches
// loses its offset and its producer, which mean nothing in another cluster.
func (c *Copy) Append(dst []byte, section *entryformat.Section) []byte {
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
	dst = appendOrigin(dst, c.From, c.Position)
	body := len(dst)
	if dst = append(dst, section.Body...); c.Kafka {
		kafkabatch.Detach(dst[body:])
	}
	entryformat.EndSection(dst[start:], body-start)
	return dst
}

func appendOrigin(dst []byte, cluster string, p ledger.Position) []byte {
	dst = protowire.AppendString(protowire.AppendTag(dst, fieldReplicatedFrom, protowire.BytesType), cluster)
	var room [2*binary.MaxVarintLen64*2 + 2]byte
	text := strconv.AppendInt(append(strconv.AppendUint(room[:0], uint64(p.Ledger), 10), ':'), int64(p.Entry), 10)
	dst = protowire.AppendTag(dst, fieldProperties, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(2+protowire.SizeBytes(len(SourceProperty))+protowire.SizeBytes(len(text))))
	dst = protowire.AppendString(protowire.AppendTag(dst, 1, protowire.BytesType), SourceProperty)
	return protowire.AppendBytes(protowire.AppendTag(dst, 2, protowire.BytesType), text)
}

// OriginFields returns the end of the metadata that Copy.Append has written: the fields of the entry's Origin.
func OriginFields(metadata []byte) []byte {
	for f, rest := (protoscan.Fields{Rest: metadata}), metadata; f.Next(); rest = f.Rest {
		if f.Num == fieldReplicatedFrom {
			return rest
		}
	}
	return nil
}
