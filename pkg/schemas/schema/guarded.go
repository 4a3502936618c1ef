package schema

import (
	"encoding/json"

	"geminga/pkg/messaging/schemaid"
)

const guardBit = 1 << 51

// Guarded returns the number that stands for a version of an Avro record with one more field at its end, a boolean. Get knows it.
func Guarded(version int64) int64 { return version | guardBit }

func isGuarded(version int64) bool {
	return version > 0 && version&guardBit != 0 && !schemaid.Name(version).IsGUID()
}

// CanBeGuarded reports that the schema has a Guarded form.
func (a *AvroText) CanBeGuarded() bool { return a.root.kind == kindRecord && !a.root.holdsItself() }

func (t *avroType) holdsItself() bool {
	_, inner := reachable(&avroType{fields: t.fields})
	_, found := inner[t]
	return found
}

func withGuard(s Stored, err error) (Stored, error) {
	if err != nil {
		return s, err
	}
	tree, _ := decodeJSON(s.Data)
	record, _ := tree.(object)
	fields, ok := record["fields"].([]any)
	if !ok || s.Type != Avro {
		return Stored{}, ErrNotFound
	}
	record["fields"] = append(fields, object{"name": "_kafka_decodable", "type": "boolean", "default": true})
	s.Version = Guarded(s.Version)
	s.Data, err = json.Marshal(record)
	return s, err
}
