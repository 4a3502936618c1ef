package schemacodec

import (
	"fmt"
	"strings"
	"testing"
)

func TestNoValueIsReplacedWhenItIsEncoded(t *testing.T) {
	places := [][2]string{
		{`{"type":"record","name":"r","fields":[{"name":"d","type":"float","default":1},{"name":"x","type":%s}]}`, `{"x":%s}`},
		{`{"type":"array","items":%s}`, `[%s]`},
		{`{"type":"map","values":{"type":"array","items":%s}}`, `{"a":[],"b":[%s]}`},
		{`["null",{"type":"record","name":"r","fields":[{"name":"x","type":%s}]}]`, `{"r":{"x":%s}}`},
	}
	for _, c := range []struct{ kind, value, refusal string }{
		{`"double"`, `null`, "null is not a double"},
		{`"double"`, `1e999`, "outside the range"},
		{`"double"`, `-1e-999`, "outside the range"},
		{`"float"`, `1e60`, "outside the range"},
		{`"float"`, `1e-60`, "outside the range"},
		{`["null","float"]`, `1e60`, "outside the range"},
		{`["null","float"]`, `{"float":null}`, "null is not a float"},
		{`["float","double"]`, `0.1234567890123`, `write {"double": 0.1234567890123}`},
		{`["float","long"]`, `16777217`, `write {"long": 16777217}`},
		{`["double","long"]`, `9007199254740993`, `write {"long"`},
		{`"string"`, `"\ud800"`, "surrogate"},
		{`"string"`, `"\udc00\ud800"`, "surrogate"},
		{`"string"`, `"\ud83d\ude00 \\ud800"`, ""},
		{`"double"`, `"NaN"`, ""},
		{`"float"`, `"-Infinity"`, ""},
		{`"float"`, `0.1`, ""},
		{`"float"`, `0e5`, ""},
		{`["float","null"]`, `null`, ""},
		{`["float","double"]`, `0.1`, ""},
		{`["float","double"]`, `{"double":1e60}`, ""},
	} {
		for _, place := range places {
			for _, schemaType := range []string{"AVRO", "JSON"} {
				codec := codecOf(t, Schema{Type: schemaType, Data: fmt.Appendf(nil, place[0], c.kind)})
				_, err := codec.Encode(fmt.Appendf(nil, place[1], c.value))
				if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("%s: %s as %s in %s: got %v, want %q", schemaType, c.value, c.kind, place[1], err, c.refusal)
				}
			}
		}
	}
	if _, err := codecOf(t, Schema{Type: "FLOAT"}).Encode([]byte("1e-60")); err == nil {
		t.Error("a FLOAT that is too small has become zero")
	}
}
