package subjects

import (
	"hash/crc32"

	"geminga/pkg/messaging/schemaid"
)

// An id is made from the schema's content, and not counted. Records outlive their registry: they are replicated to other clusters,
// restored from backups, and sent by clients that remember ids. Counted ids would name other schemas there, and Avro would decode
// to wrong values without an error. These name the same schema, or none.
//
// They lie above those that other registries count, and leave room for a registry that imports them and counts on.
const (
	firstID = 1 << 30
	idBits  = 29
)

// proposedID is the candidate's id unless another schema has it. Clusters must agree on it: never change how it is made.
func (c *Candidate) proposedID() int32 {
	text := []byte(c.Schema.Digest)
	for _, referenced := range c.pinned { // a subject's version may be another schema in another cluster
		text = append(text, schemaid.Prefix(referenced.ID, nil)...)
	}
	return firstID + int32(crc32.ChecksumIEEE(text)>>(32-idBits))
}

// MayBeOurs reports that a name could be of a schema which another broker has just registered.
func MayBeOurs(name schemaid.Name) bool {
	return name.IsGUID() || name >= schemaid.OfID(firstID) && name < schemaid.OfID(firstID+1<<idBits)
}
