package schemacodec

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"geminga/pkg/sys/textfile"
	"geminga/rpc/pulsarpb"
)

func TestTextThatIsNotUTF8IsRefused(t *testing.T) {
	for _, c := range []struct{ kind, definition, text string }{
		{"STRING", "", "caf\xe9"},
		{"AVRO", `"string"`, "\"caf\xe9\""},
		{"JSON", "", "{\"name\":\"caf\xe9\"}"},
	} {
		codec, err := New(Schema{Type: c.kind, Data: []byte(c.definition)})
		if err != nil {
			t.Fatal(err)
		}
		if m, err := codec.EncodeText([]byte(c.text)); !errors.Is(err, ErrPayload) || !errors.Is(err, textfile.ErrEncoding) {
			t.Errorf("%s: %q, %v", c.kind, m.Value, err)
		}
	}
}

func TestStringsHaveTheCharsetOfTheirSchema(t *testing.T) {
	for charset, payload := range map[string]string{"UTF-8": "café", "ISO-8859-1": "caf\xe9",
		"UTF-16": "\xfe\xff\x00c\x00a\x00f\x00\xe9"} {
		codec, err := New(Schema{Type: "STRING", Properties: map[string]string{CharsetProperty: charset}})
		if err != nil {
			t.Fatal(err)
		}
		m, err := codec.EncodeText([]byte("café"))
		if shown := codec.Show(m, 100); err != nil || string(m.Value) != payload || shown.Data != "café" {
			t.Errorf("%s: stored as %q and shown as %+v: %v", charset, m.Value, shown, err)
		}
		if _, err := codec.EncodeText([]byte("日本")); (err != nil) != (charset == "ISO-8859-1") {
			t.Errorf("%s: %v", charset, err)
		}
	}
}

func TestShowPropertiesLosesNothing(t *testing.T) {
	type properties = map[string]string
	for _, c := range []struct {
		stored  []string
		byName  properties
		headers []Header
	}{
		{[]string{"b", "1", "a", ""}, properties{"b": "1", "a": ""}, nil},
		{[]string{"a", "1", "a", "2"}, properties{"a": "2"}, []Header{{Key: "a", Value: "1"}, {Key: "a", Value: "2"}}},
		{[]string{"\xfe", "\xff"}, properties{"/g==": "/w=="}, []Header{{"/g==", AsBase64, "/w==", AsBase64}}},
		{
			[]string{"n", "/w==", "n", "b2s=", "t", "b2s=", base64Property, `["n"]`},
			properties{"n": "b2s=", "t": "b2s=", base64Property: `["n"]`},
			[]Header{{"n", "", "/w==", AsBase64}, {Key: "n", Value: "ok"}, {Key: "t", Value: "b2s="}},
		},
		{[]string{base64Property, "yes"}, properties{base64Property: "yes"}, nil},
	} {
		var stored []*pulsarpb.KeyValue
		for pair := range slices.Chunk(c.stored, 2) {
			stored = append(stored, &pulsarpb.KeyValue{Key: &pair[0], Value: &pair[1]})
		}
		if byName, headers := ShowProperties(stored); !maps.Equal(byName, c.byName) || !slices.Equal(headers, c.headers) {
			t.Errorf("%q became %q and %q", c.stored, byName, headers)
		}
	}
}
