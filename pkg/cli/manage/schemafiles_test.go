package manage

import "testing"

func TestTheTypeOfASchemaFile(t *testing.T) {
	for _, c := range []struct{ path, text, want string }{
		{"order.avsc", `{"type":"record"}`, "AVRO"},
		{"order.PROTO", `syntax = "proto3";`, protobufNative},
		{"order.json", `{"$schema":"http://json-schema.org/draft-07/schema#","properties":{"id":{}}}`, "JSON"},
		{"order.json", `{"type":"record"}`, ""},
		{"latest.json", `{"schema":"\"int\""}`, "AVRO"},
	} {
		if got := parseSchema(c.path, []byte(c.text)).Type; got != c.want {
			t.Errorf("%s with %s has the type %q, want %q", c.path, c.text, got, c.want)
		}
	}
}
