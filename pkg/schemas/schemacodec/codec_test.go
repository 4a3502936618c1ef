package schemacodec

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
)

const order = `{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"id","type":"long"},
	{"name":"note","type":["null","string"],"default":null},{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]}},
	{"name":"was","type":{"type":"array","items":"State"},"default":[]},{"name":"next","type":["null","Order"],"default":null}]}`

func avroOf(definition string) Schema { return Schema{Type: "AVRO", Data: []byte(definition)} }

func nativeOf(m proto.Message) Schema {
	d := m.ProtoReflect().Descriptor()
	set, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{
		File: []*descriptorpb.FileDescriptorProto{protodesc.ToFileDescriptorProto(d.ParentFile())},
	})
	data, _ := json.Marshal(map[string]any{
		"fileDescriptorSet": set, "rootMessageTypeName": d.FullName(), "rootFileDescriptorName": d.ParentFile().Path(),
	})
	return Schema{Type: "PROTOBUF_NATIVE", Data: data}
}

func pairOf(encoding, data string) Schema {
	return Schema{
		"KEY_VALUE", []byte(data), map[string]string{
			"key.schema.type": "STRING", "value.schema.type": "AVRO", "kv.encoding.type": encoding,
		},
	}
}

func numbered() Schema {
	return Schema{Type: "PROTOBUF",
		Properties: map[string]string{"__PARSING_INFO__": `[{"number":1,"name":"id","type":"SINT64","label":"LABEL_OPTIONAL"},
		{"number":2,"name":"tags","type":"STRING","label":"LABEL_REPEATED"},{"number":7,"name":"inner","type":"MESSAGE","label":"LABEL_OPTIONAL"}]`}}
}

func codecOf(t testing.TB, s Schema) *Codec {
	t.Helper()
	c, err := New(s)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func unhex(text string) []byte {
	b, _ := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	return b
}

type example struct {
	schema        Schema
	payload, json string
}

// The payloads are written out from the specifications of the formats.
func examples() []example {
	return []example{
		{Schema{}, "00ff", `"AP8="`},
		{Schema{Type: "STRING"}, "3c c3a4 3e", `"<ä>"`},
		{Schema{Type: "BOOLEAN"}, "01", `true`},
		{Schema{Type: "INT8"}, "ff", `-1`},
		{Schema{Type: "INT16"}, "0100", `256`},
		{Schema{Type: "INT32"}, "80000000", `-2147483648`},
		{Schema{Type: "INT64"}, "7fffffffffffffff", `9223372036854775807`},
		{Schema{Type: "FLOAT"}, "bdcccccd", `-0.1`},
		{Schema{Type: "DOUBLE"}, "fff0000000000000", `"-Infinity"`},
		{Schema{Type: "TIMESTAMP"}, "00000000000005dc", `"1970-01-01T00:00:01.5Z"`},
		{Schema{Type: "INSTANT"}, "0000000000000002 00000003", `"1970-01-01T00:00:02.000000003Z"`},
		{Schema{Type: "LOCAL_DATE"}, "ffffffffffffffff", `"1969-12-31"`},
		{Schema{Type: "LOCAL_TIME"}, "000000003b9aca00", `"00:00:01"`},
		{Schema{Type: "LOCAL_DATE_TIME"}, "0000000000000001 000000003b9aca00", `"1970-01-02T00:00:01"`},
		{
			Schema{Type: "JSON", Data: []byte(order)}, hex.EncodeToString([]byte(`{"id":9007199254740993,"state":"NEW"}`)),
			`{"id":9007199254740993,"state":"NEW"}`,
		},
		{avroOf(order), "feffffffffffffffff01 020261 02 04000200 02 0200000000",
			`{"id":9223372036854775807,"note":"a","state":"PAID","was":["NEW","PAID"],"next":{"id":1,"note":null,"state":"NEW","was":[],"next":null}}`},
		{avroOf(`{"type":"map","values":"double"}`), "02 026b 000000000000f83f 00", `{"k":1.5}`},
		{avroOf(`{"type":"fixed","name":"F","size":2}`), "41ff", `"Aÿ"`},
		{avroOf(`{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`), "04 04d2", `12.34`},
		{avroOf(`{"type":"long","logicalType":"timestamp-millis"}`), "d00f", `1000`},
		{
			nativeOf(&descriptorpb.UninterpretedOption{}), "1a0161 20ffffffffffffffffff01",
			`{"identifier_value":"a","positive_int_value":"18446744073709551615"}`,
		},
		{numbered(), "0803 120161 120162", `{"id":"-2","tags":["a","b"]}`},
		{pairOf("INLINE", `{"key":"","value":{"type":"int"}}`), "00000001 6b 00000001 02", `{"key":"k","value":1}`},
		{pairOf("INLINE", "\x00\x00\x00\x00\x00\x00\x00\x05\"int\""), "ffffffff 00000001 02", `{"key":null,"value":1}`},
	}
}

func TestBothWays(t *testing.T) {
	for _, e := range examples() {
		c := codecOf(t, e.schema)
		if text, err := c.Decode(Message{Value: unhex(e.payload)}); err != nil || string(text) != e.json {
			t.Errorf("%s decodes to %s, %v; want %s", e.schema.Type, text, err, e.json)
		}
		if m, err := c.Encode([]byte("\ufeff " + e.json + "\r\n")); err != nil ||
			!bytes.Equal(m.Value, unhex(e.payload)) || m.Key != nil {
			t.Errorf("%s: %s encodes to %x, %v; want %s", e.schema.Type, e.json, m.Value, err, e.payload)
		}
	}
}

func TestSeparatedKey(t *testing.T) {
	c := codecOf(t, pairOf("SEPARATED", `{"key":"","value":{"type":"int"}}`))
	m, err := c.Encode([]byte(`{"key":"k","value":1}`))
	if err != nil || string(m.Key) != "k" || string(m.Value) != "\x02" {
		t.Errorf("%q, %v", m, err)
	}
	if d := c.Show(Message{Key: []byte("k")}, 100); d.Data != `{"key":"k","value":null}` {
		t.Errorf("a tombstone: %+v", d)
	}
}

func TestWhatPeopleType(t *testing.T) {
	for _, e := range []example{
		{avroOf(order), "02 020261 00 00 00", `{"state":"NEW","id":1,"note":{"string":"a"}}`},
		{Schema{Type: "STRING"}, "22 61", `"a`},
		{Schema{Type: "LOCAL_DATE"}, "0000000000000001", `1970-01-02`},
		{Schema{Type: "DATE"}, "0000000000000001", `1`},
	} {
		if m, err := codecOf(t, e.schema).EncodeText([]byte(e.json)); err != nil || !bytes.Equal(m.Value, unhex(e.payload)) {
			t.Errorf("%s: %x, %v", e.json, m.Value, err)
		}
	}
}

func TestProtobufFieldsWithoutNamesGoByNumber(t *testing.T) {
	payload := Message{Value: unhex("0803 3a07 0a0161 1001 1002")}
	for want, s := range map[string]Schema{
		`{"id":"-2","inner":{"1":"a","2":[1,2]}}`: numbered(), `{"1":3,"7":{"1":"a","2":[1,2]}}`: {Type: "PROTOBUF"},
	} {
		if text, err := codecOf(t, s).Decode(payload); string(text) != want {
			t.Errorf("%s, %v; want %s", text, err, want)
		}
	}
}

func TestTextThatIsRefused(t *testing.T) {
	hugeDefault := fmt.Sprintf(
		`{"type":"array","items":{"type":"record","name":"R","fields":[{"name":"a","type":"string","default":%q}]}}`,
		strings.Repeat("x", 1<<20))
	for _, c := range []struct {
		schema     Schema
		text, want string
	}{
		{avroOf(order), ``, "not JSON"},
		{avroOf(order), `{"id":1}`, "state"},
		{avroOf(order), `{"id":"one","state":"NEW"}`, "id"},
		{avroOf(order), `{"id":1,"state":"NEW","nots":"a"}`, "nots"},
		{avroOf(order), strings.Repeat("[", 1e6), "nested more than 200"},
		{avroOf(hugeDefault), "[" + strings.Repeat("{},", 1000) + "{}]", "defaults"},
		{Schema{Type: "JSON", Data: []byte(order)}, `{"id":1,"state":"LOST"}`, "LOST"},
		{Schema{Type: "INT8"}, `128`, "8 bits"},
		{Schema{Type: "STRING"}, `null`, "in quotes"},
		{Schema{Type: "LOCAL_DATE"}, `"today"`, "2030-12-31"},
		{numbered(), `{"inner":{}}`, "PROTOBUF_NATIVE"},
		{nativeOf(&descriptorpb.UninterpretedOption{}), `{"nome":1}`, "nome"},
		{pairOf("INLINE", `{"key":"","value":{"type":"int"}}`), `{"key":1}`, "key: 1 is not a string"},
	} {
		_, err := codecOf(t, c.schema).Encode([]byte(c.text))
		if !errors.Is(err, ErrPayload) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %.40s: %v; want %s", c.schema.Type, c.text, err, c.want)
		}
	}
}

func TestPayloadsThatAreRefused(t *testing.T) {
	doubling := `"null"`
	for i := range 60 {
		second := fmt.Sprintf(`"R%d"`, i-1)
		if i == 0 {
			second = doubling
		}
		doubling = fmt.Sprintf(
			`{"type":"record","name":"R%d","fields":[{"name":"a_long_name_for_a_field","type":%s},{"name":"b","type":%s}]}`,
			i, doubling, second)
	}
	deep := structpb.NewNullValue()
	for range MaxNesting {
		deep = structpb.NewListValue(&structpb.ListValue{Values: []*structpb.Value{deep}})
	}
	deepPayload, _ := proto.Marshal(deep)
	for _, c := range []struct {
		schema  Schema
		payload []byte
		want    string
	}{
		{avroOf(order), unhex("02 02 7e"), "ends too early"},
		{avroOf(order), unhex("02 00 08"), "number 4 of 2"},
		{avroOf(order), unhex("0200000000 00"), "1 bytes are left over"},
		{avroOf(order), bytes.Repeat(unhex("0200000002"), 1e5), "nested"},
		{avroOf(`{"type":"array","items":"null"}`), unhex("feffffffffffffffff01"), "32 MiB of JSON"},
		{avroOf(doubling), []byte{}, "32 MiB of JSON"},
		{nativeOf(deep), deepPayload, "depth"},
		{Schema{Type: "INT32"}, unhex("01"), "1 bytes instead of 4"},
		{Schema{Type: "JSON"}, []byte("{"), "not JSON"},
		{Schema{Type: "JSON"}, make([]byte, MaxPayload+1), "8 MiB"},
	} {
		d := codecOf(t, c.schema).Show(Message{Value: c.payload}, 30)
		if !strings.Contains(d.Error, c.want) || d.Size != len(c.payload) || d.Encoding == AsJSON {
			t.Errorf("%s: %+v; want %s", c.schema.Type, d, c.want)
		}
	}
	for _, s := range []Schema{{Type: "EXTERNAL"}, avroOf("{"), {Type: "PROTOBUF_NATIVE", Data: []byte("{}")}, pairOf("", "x")} {
		if _, err := New(s); !errors.Is(err, ErrSchema) {
			t.Errorf("%s: %v", s.Type, err)
		}
	}
}

func TestShowWithoutASchema(t *testing.T) {
	for payload, want := range map[string]Data{
		"":                      {AsText, "", 0, false, ""},
		"42":                    {AsText, "42", 2, false, ""},
		"[1]":                   {AsJSON, "[1]", 3, false, ""},
		"[1":                    {AsText, "[1", 2, false, ""},
		"aää":                   {AsText, "aä", 5, true, ""},
		"\x00\x01\x02\x03":      {AsBase64, "AAECAw==", 4, false, ""},
		"\xff\xff\xff\xff\xff?": {AsBase64, "////", 6, true, ""},
	} {
		if got := Show([]byte(payload), 4); got != want {
			t.Errorf("%q: %+v", payload, got)
		}
	}
	if got := Show(nil, 4); got.Encoding != AsNull {
		t.Errorf("nil: %+v", got)
	}
}

// Whatever is decoded is JSON, and nothing panics.
func FuzzCodec(f *testing.F) {
	var codecs []*Codec
	for i, e := range examples() {
		codecs = append(codecs, codecOf(f, e.schema))
		f.Add(uint8(i), unhex(e.payload))
		f.Add(uint8(i), []byte(e.json))
	}
	f.Fuzz(func(t *testing.T, which uint8, input []byte) {
		c := codecs[int(which)%len(codecs)]
		if text, err := c.Decode(Message{Value: input}); err == nil && !json.Valid(text) {
			t.Errorf("%x decodes to %s", input, text)
		}
		if m, err := c.Encode(input); err == nil {
			if _, err := c.Decode(m); err != nil {
				t.Errorf("%s is encoded and then refused: %v", input, err)
			}
		}
	})
}
