package subjects

import (
	"encoding/json"
	"fmt"
	"strings"

	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/storage/metadata"
)

// Prefix begins all keys of the registry.
const Prefix = "/registry/"

const (
	schemasPrefix  = Prefix + "schemas/"
	versionsPrefix = Prefix + "versions/"
	settingsPrefix = Prefix + "settings/"
	countKey       = Prefix + "~count"
)

// The types of schemas.
const (
	Avro     = "AVRO"
	JSON     = "JSON"
	Protobuf = "PROTOBUF"
)

// Latest stands for the newest version of a subject.
const Latest = -1

// Reference gives a schema the types of another.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Content is what an id stands for. Metadata and RuleSet are for clients, and are only kept.
type Content struct {
	Type       string          `json:"schemaType,omitempty"`
	Text       string          `json:"schema"`
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
}

// Schema is registered content.
type Schema struct {
	Content
	ID   int32         `json:"id"`
	GUID schemaid.GUID `json:"guid"`
	// Descriptor is kept if a client sent one, because its text may number the nested messages differently.
	Descriptor string `json:"descriptor,omitempty"`
	// Digest is the same for contents that are one schema, and Normal for those that are one after normalizing.
	Digest   string `json:"digest"`
	Normal   string `json:"normal"`
	Imported bool   `json:"imported,omitempty"` // another registry has chosen the id
}

// Version is a schema's place in a subject.
type Version struct {
	Subject   string `json:"subject"`
	Number    int32  `json:"version"`
	ID        int32  `json:"id"`
	ContextID int32  `json:"contextId,omitempty"` // the id that it was imported with, if the subject is in a context
	Deleted   bool   `json:"deleted,omitempty"`   // softly
	Topic     string `json:"topic,omitempty"`     // the full name of the topic that the subject is named after
	FromTopic bool   `json:"fromTopic,omitempty"` // it was made from that topic's schema, and no client has registered it
}

// Settings are those of a subject or of the registry. What is empty is inherited.
type Settings struct {
	Subject   string `json:"subject"`
	Level     string `json:"level,omitempty"`
	Normalize *bool  `json:"normalize,omitempty"`
	Mode      string `json:"mode,omitempty"`
}

// record is the value of a key.
type record interface {
	key() string
	places() []place
}

func (s *Schema) key() string { return fmt.Sprint(schemasPrefix, s.ID) }
func (v *Version) key() string {
	return fmt.Sprint(versionsPrefix, keyPart(v.Subject), "/", v.Number)
}
func (s *Settings) key() string { return settingsPrefix + keyPart(s.Subject) }

// keyPart gives a subject in a context a key that builds without contexts cannot read. They would hand out the wrong ids.
func keyPart(subject string) string {
	if inContext(subject) {
		return "contexts/" + metadata.Escape(subject)
	}
	return metadata.Escape(subject)
}

func (v *Version) String() string { return fmt.Sprintf("version %d of %.300q", v.Number, v.Subject) }

// size is what a schema counts for against MaxBytes.
func (s *Schema) size() int {
	n := len(s.Text) + len(s.Descriptor) + len(s.Metadata) + len(s.RuleSet)
	for _, r := range s.References {
		const overhead = 128
		n += len(r.Name) + len(r.Subject) + overhead
	}
	return n
}

// unreadable takes the place of a record that cannot be decoded.
type unreadable string

func (u unreadable) key() string { return string(u) }

func decode(key string, value []byte) record {
	var r record
	switch {
	case strings.HasPrefix(key, schemasPrefix):
		r = &Schema{}
	case strings.HasPrefix(key, versionsPrefix):
		r = &Version{}
	case strings.HasPrefix(key, settingsPrefix):
		r = &Settings{}
	}
	if r == nil || json.Unmarshal(value, r) != nil || r.key() != key {
		return unreadable(key)
	}
	return r
}
