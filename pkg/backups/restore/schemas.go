package restore

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/storage/metadata"
)

func schemaKey(n naming.TopicName) string {
	return metadata.SchemaKey(n.Tenant, n.NamespaceName().Local(), n.Local)
}

// addSchema keeps the numbers of the versions, which the messages carry. It gives them a series of their own, since the topic
// that they come from may still be there.
func (p *planner) addSchema(t *wholeTopic) {
	want, key := schema.HeadOf(p.Manifest.Records[schemaKey(t.from)]), schemaKey(t.to)
	have := schema.HeadOf(p.Cluster[key].Value)
	switch {
	case !t.to.IsPersistent() || !want.Live():
		return
	case have.Live() && !p.hasVersions(have, want):
		p.inTheWay = append(p.inTheWay, "another schema for "+t.to.String())
		return
	case have.Live():
		return
	}
	head := want
	head.Series = rand.Text()
	var ops []metadata.Operation
	for i, prefix := range want.Prefixes() {
		for _, old := range p.below(prefix) {
			ops = append(ops, metadata.Put(head.Prefixes()[i]+strings.TrimPrefix(old, prefix), p.Manifest.Records[old]))
		}
	}
	value, _ := json.Marshal(head) // a string and numbers
	p.write(key, append(ops, metadata.Put(key, value))...)
}

// hasVersions reports that a schema which a deleted topic has left has all versions of the backup's.
func (p *planner) hasVersions(have, want schema.Head) bool {
	for version := want.First; version < want.Next; version++ {
		stored := p.Cluster[metadata.SchemaVersionKey(have.Series, version)].Value
		if !bytes.Equal(stored, p.Manifest.Records[metadata.SchemaVersionKey(want.Series, version)]) {
			return false
		}
	}
	return have.First <= want.First && want.Next <= have.Next
}
