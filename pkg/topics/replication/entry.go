package replication

import (
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/protoscan"
	"geminga/pkg/topics/entrycopy"
)

// SourceProperty holds an entry's position in the cluster that it was published in, as ledger:entry.
const SourceProperty = entrycopy.SourceProperty

// The keys in the metadata of a PRODUCER by which one Geminga's replicator tells another about itself.
const (
	KeyLog   = "geminga.replicator.log"   // differs between two topics of the same name whose positions are unrelated
	KeyKafka = "geminga.replicator.kafka" // it is going to send Kafka's batches
)

// fieldReplicatedFrom is that of MessageMetadata.
const fieldReplicatedFrom = 5

// Origin is where an entry was published. Cluster aliases the metadata.
type Origin struct {
	Cluster     []byte
	Position    ledger.Position
	HasPosition bool // older Pulsars send none
	// Receipt is the position that the entry's receipt must name. See entrycopy.Source.
	Receipt ledger.Position
}

// OriginOf reads it from MessageMetadata. Cluster is nil for an entry of this cluster.
func OriginOf(metadata []byte) Origin {
	s := entrycopy.SourceOf(metadata)
	return Origin{
		Cluster: s.Cluster, HasPosition: s.HasPosition,
		Position: ledger.Position{Ledger: ledger.ID(s.Ledger), Entry: ledger.EntryID(s.Entry)},
		Receipt:  ledger.Position{Ledger: ledger.ID(s.FirstLedger), Entry: ledger.EntryID(s.FirstEntry)},
	}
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

// IsFor reports whether an entry goes to a cluster: it was published here, and its replicate_to is empty or names that cluster.
func IsFor(cluster string, meta *entryformat.Metadata, metadata []byte) bool {
	if meta.Replicated || meta.IsMarker {
		return false
	}
	return !meta.ReplicateTo || entrycopy.NamesCluster(metadata, cluster)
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

// CopyRoom is the most by which a copy is larger than what its producer has sent. It covers CopyOverhead, the cluster's name, and
// the metadata that a Kafka batch gets when it is stored.
const CopyRoom = 464

// A client takes frames of maxMessageSize and 10 KiB, which must also hold the command of a delivery.
const deliverable = 10<<10 - 48

// TooLarge reports that an entry could not be delivered to a consumer: a copy as it is, and any other entry once it has been
// copied.
func TooLarge(size, maxMessageSize int, isCopy bool) bool {
	if !isCopy {
		size += CopyRoom
	}
	return size > maxMessageSize+deliverable
}

// Append appends the payload section that a replicator sends for an entry.
func (c *Copy) Append(dst []byte, section *entryformat.Section) []byte {
	changes := entrycopy.Changes{
		From: c.From, Ledger: int64(c.Position.Ledger), Entry: int64(c.Position.Entry), SchemaVersion: c.SchemaVersion, Kafka: c.Kafka,
	}
	return changes.Append(dst, section)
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
