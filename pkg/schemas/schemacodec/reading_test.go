package schemacodec

import (
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/schemas/protofile"
)

func recordOf(name string, fields ...string) string {
	var all []string
	for i := 0; i < len(fields); i += 2 {
		all = append(all, fmt.Sprintf(`{"name":%q,"type":%s}`, fields[i], fields[i+1]))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(all, ","))
}

func enumOf(symbols string) string {
	return `{"type":"enum","name":"State","symbols":["` + strings.ReplaceAll(symbols, " ", `","`) + `"]}`
}

func isMisread(t *testing.T, writer, reader Schema, d Decoder, value string) bool {
	t.Helper()
	m, err := codecOf(t, writer).Encode([]byte(value))
	if err != nil {
		t.Fatal(err)
	}
	reading := NewReading(codecOf(t, writer), codecOf(t, reader), d)
	return reading != nil && reading.Check(m.Value) != nil
}

func TestWhichAvroValuesAreMisread(t *testing.T) {
	const (
		millis  = `{"type":"long","logicalType":"timestamp-millis"}`
		micros  = `{"type":"long","logicalType":"timestamp-micros"}`
		decimal = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`
	)
	cat, dog, fox := recordOf("Cat", "n", `"int"`), recordOf("Dog", "n", `"int"`), recordOf("Fox", "n", `"int"`)
	withDefault := strings.Replace(enumOf("NEW PAID"), "]", `],"default":"NEW"`, 1)
	for _, c := range []struct {
		what, writer, reader, value string
		fallsBack, lenient          bool
	}{
		{"a new symbol in the middle", enumOf("NEW HELD PAID"), enumOf("NEW PAID"), `"HELD"`, true, false},
		{"a symbol that has only moved", enumOf("NEW HELD PAID"), enumOf("NEW PAID"), `"PAID"`, false, false},
		{"a new symbol on which the client fails", enumOf("NEW PAID HELD"), enumOf("NEW PAID"), `"HELD"`, false, false},
		{"an enum with a default", enumOf("NEW HELD PAID"), withDefault, `"HELD"`, false, false},
		{"a renamed record", cat, dog, `{"n":1}`, false, false},
		{"renamed, with a field at its end", recordOf("Cat", "n", `"int"`, "m", `"int"`), dog, `{"n":1,"m":2}`, false, false},
		{"renamed, with a field in front", recordOf("Cat", "m", `"int"`, "n", `"int"`), dog, `{"n":1,"m":2}`, true, false},
		{"another record in a union", "[" + fox + "," + cat + "]", "[" + cat + "," + dog + "]", `{"Fox":{"n":1}}`, true, true},
		{"a known record in a union", "[" + fox + "," + cat + "]", "[" + cat + "," + dog + "]", `{"Cat":{"n":1}}`, false, false},
		{"a branch that the reader lacks", `["null","int"]`, `"int"`, `null`, true, false},
		{"another unit", `["null",` + millis + `]`, `["null",` + micros + `]`, `5`, false, true},
		{"no value in another unit", `["null",` + millis + `]`, `["null",` + micros + `]`, `null`, false, false},
		{"bytes as a decimal", `"bytes"`, decimal, `"ab"`, false, true},
		{"bytes that are not text", `"bytes"`, `"string"`, `"\u00ff"`, false, true},
		{"bytes that are text", `"bytes"`, `"string"`, `"ab"`, false, false},
	} {
		writer, reader := avroOf(recordOf("New", "x", c.writer)), avroOf(recordOf("Old", "x", c.reader))
		for d, want := range map[Decoder]bool{FallsBack: c.fallsBack, Lenient: c.lenient, ByFieldNames: false} {
			if got := isMisread(t, writer, reader, d, `{"x":`+c.value+`}`); got != want {
				t.Errorf("%s, decoder %d: misread is %t, want %t", c.what, d, got, want)
			}
		}
	}
}

func TestWhichProtobufValuesAreMisread(t *testing.T) {
	of := func(body string) Schema {
		data, err := protofile.ToNative("m.proto", `syntax = "proto3"; message M { N n = 1; } message N {`+body+`}`, "M", protofile.Among(nil))
		if err != nil {
			t.Fatal(err)
		}
		return Schema{Type: "PROTOBUF_NATIVE", Data: data}
	}
	const states = "S s = 1; enum S { NEW = 0; %s }"
	for _, c := range []struct {
		writer, reader, value string
		want                  bool
	}{
		{"int64 a = 1;", "int32 a = 1;", `{"a":-5}`, false},
		{"int64 a = 1;", "int32 a = 1;", `{"a":5000000000}`, true},
		{"repeated int64 a = 1;", "repeated uint64 a = 1;", `{"a":[1,-1]}`, true},
		{"sint32 a = 1;", "int32 a = 1;", `{"a":1}`, true},
		{"float a = 1;", "fixed32 a = 1;", `{"a":1}`, true},
		{"double a = 1;", "int64 a = 1;", `{"a":1}`, true},
		{"repeated int32 a = 1;", "int32 a = 1;", `{"a":[1,2]}`, true},
		{"int32 a = 1; int32 b = 2;", "int32 b = 1; int32 a = 2;", `{"a":1}`, true},
		{"int32 a = 1;", "int32 renamed = 1;", `{"a":1}`, false},
		{"int32 a = 1; string added = 2;", "int32 a = 1;", `{"added":"x"}`, false},
		{"string a = 1;", "bytes a = 1;", `{"a":"x"}`, false},
		{"map<string, sint32> a = 1;", "map<string, int32> a = 1;", `{"a":{"k":1}}`, true},
		{fmt.Sprintf(states, "HELD = 1; PAID = 2;"), fmt.Sprintf(states, "PAID = 1;"), `{"s":"HELD"}`, true},
		{fmt.Sprintf(states, "PAID = 1; HELD = 2;"), fmt.Sprintf(states, "PAID = 1;"), `{"s":"HELD"}`, false},
	} {
		if got := isMisread(t, of(c.writer), of(c.reader), Lenient, `{"n":`+c.value+`}`); got != c.want {
			t.Errorf("%s of {%s} for {%s}: misread is %t, want %t", c.value, c.writer, c.reader, got, c.want)
		}
	}
}

func TestCheckingAValueAllocatesNothing(t *testing.T) {
	writer := codecOf(t, avroOf(recordOf("R", "x", enumOf("NEW HELD PAID"))))
	reading := NewReading(writer, codecOf(t, avroOf(recordOf("R", "x", enumOf("NEW PAID")))), FallsBack)
	payload := []byte{4}
	if n := testing.AllocsPerRun(100, func() { _ = reading.Check(payload) }); n > 0 {
		t.Errorf("it allocates %v times", n)
	}
}

func TestAValueIsRewrittenUnlessItsOwnSymbolIsMissing(t *testing.T) {
	codec := func(symbols string) *Codec {
		return codecOf(t, Schema{Type: "AVRO", Data: []byte(recordOf("R", "state", enumOf(symbols)))})
	}
	older, newer := codec("NEW PAID"), codec("NEW HELD PAID")
	for _, c := range []struct {
		from, to      *Codec
		symbol, index byte // twice the index, as Avro encodes it
		refused       bool
	}{
		{from: newer, to: older, symbol: 4, index: 2},
		{from: older, to: newer, symbol: 2, index: 4},
		{from: newer, to: older, symbol: 2, refused: true},
	} {
		got, err := NewRewriter(c.from, c.to, older)([]byte{c.symbol})
		if (err != nil) != c.refused || err == nil && string(got) != string(c.index) {
			t.Errorf("the symbol %d becomes %v, %v; want %d, or refused: %t", c.symbol/2, got, err, c.index, c.refused)
		}
	}
}
