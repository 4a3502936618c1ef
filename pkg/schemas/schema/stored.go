package schema

import (
	"encoding/json"

	"geminga/pkg/storage/metadata"
)

// Head is the value of a metadata.SchemaKey, for backups. The versions from First to before Next are live.
type Head struct {
	Series string `json:"series,omitempty"`
	First  int64  `json:"first"`
	Next   int64  `json:"next"`
}

// HeadOf returns the zero Head for a value that is absent or damaged.
func HeadOf(value []byte) (h Head) {
	if json.Unmarshal(value, &h) != nil {
		return Head{}
	}
	return h
}

// Live reports that the topic has a schema.
func (h Head) Live() bool { return h.First < h.Next }

// Prefixes begin the keys of the head's versions and of their fingerprints.
func (h Head) Prefixes() []string {
	return []string{metadata.SchemaVersionsPrefix + metadata.Escape(h.Series) + "/", metadata.SchemaFingerprintPrefix(h.Series)}
}
