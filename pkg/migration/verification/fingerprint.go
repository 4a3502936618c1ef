package verification

import (
	"encoding/binary"
	"hash/maphash"

	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
	"geminga/pkg/topics/entrycopy"
)

// Position names an entry of a log.
type Position = adminclient.Position

func positionOf(p client.Position) Position { return Position{Ledger: p.Ledger, Entry: p.Entry} }

// identity is the same for an entry and its copies.
type identity struct {
	// origin is 0 for an entry that was published on the source. For any other it is a hash of its cluster and of what its producer
	// has said, because that cluster may have been set up anew, or may name no positions.
	origin        uint64
	ledger, entry int64 // where it was published
}

// fingerprint is what is kept of an entry until its counterpart comes.
type fingerprint struct {
	at       Position // in the log that it was read from
	checksum uint64
	schema   int64
}

// hasher makes checksums that are valid within one process.
type hasher struct{ seed maphash.Seed }

// identify returns the cluster that an entry was published in. local names the cluster that it was read from.
func (h hasher) identify(e *client.Entry, local, source string) (id identity, cluster string) {
	id, cluster = identity{ledger: e.Position.Ledger, entry: e.Position.Entry}, local
	if e.Metadata.Replicated {
		from := entrycopy.SourceOf(e.Section.Metadata)
		id, cluster = identity{ledger: from.Ledger, entry: from.Entry}, source
		if string(from.Cluster) != source {
			cluster = string(from.Cluster)
		}
	}
	// A copy on the source that names the source is from an earlier cluster of that name.
	if cluster != source || local == source && e.Metadata.Replicated {
		m := &e.Metadata
		said := [...]uint64{maphash.String(h.seed, cluster), maphash.Bytes(h.seed, m.ProducerName), m.SequenceID, m.PublishTime,
			uint64(m.ChunkID)}
		id.origin = maphash.Comparable(h.seed, said) | 1
	}
	return id, cluster
}

// fingerprint covers the body and each field of the metadata that replication leaves as it is, in any order.
func (h hasher) fingerprint(e *client.Entry) fingerprint {
	f := fingerprint{at: positionOf(e.Position), checksum: maphash.Bytes(h.seed, e.Section.Body), schema: client.NoSchema}
	for field := range entrycopy.UnchangedFields(e.Section.Metadata) {
		f.checksum += maphash.Bytes(h.seed, field)
	}
	if version := e.Metadata.SchemaVersion; len(version) == 8 {
		f.schema = max(client.NoSchema, int64(binary.BigEndian.Uint64(version)))
	}
	return f
}
