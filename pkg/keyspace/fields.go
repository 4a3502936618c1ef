package keyspace

import (
	"encoding/json"
	"strconv"
)

// Fields are those of a JSON object. A restore edits records in this form, so that it keeps the fields that it does not know.
type Fields map[string]json.RawMessage

// FieldsOf returns no fields for anything but an object.
func FieldsOf(object []byte) Fields {
	f := Fields{}
	if json.Unmarshal(object, &f) != nil || f == nil {
		return Fields{}
	}
	return f
}

// Set takes a text, a number, a list or a struct.
func (f Fields) Set(name string, value any) { f[name], _ = json.Marshal(value) } //nolint:errchkjson // these always encode

// Number returns 0 if the field is absent.
func (f Fields) Number(name string) int64 {
	n, _ := strconv.ParseInt(string(f[name]), 10, 64)
	return n
}

// Encode returns the JSON object.
func (f Fields) Encode() []byte {
	value, _ := json.Marshal(f) //nolint:errchkjson // every field has been decoded or encoded before
	return value
}
