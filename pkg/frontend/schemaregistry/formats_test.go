package schemaregistry

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"geminga/pkg/schemas/protofile"
	"geminga/pkg/schemas/subjects"
)

func TestCompatibility(t *testing.T) {
	enum := func(rest string) string { return `{"type":"enum","name":"E","symbols":` + rest + `}` }
	m := func(fields string) string {
		return proto3 + "message M {" + fields + "} message N {} enum E { Z = 0; }"
	}
	open := func(properties string) string { return `{"type":"object","properties":{` + properties + `}}` }
	with := func(schema, more string) string { return "{" + more + "," + schema[1:] }
	closed := func(properties string) string { return with(open(properties), `"additionalProperties":false`) }
	const a, ab = `"a":{"type":"string"}`, `"a":{"type":"string"},"b":{"type":"integer"}`
	s := start(t)
	for i, c := range []struct{ kind, old, new, reads string }{ // which of the two reads the other
		{"AVRO", record("R", "a:int"), record("R", "a:int", "b:int=0"), "new old"},
		{"AVRO", record("R", "a:int"), record("R", "a:int", "b:int"), "old"},
		{"AVRO", record("R", "a:int"), record("S", "a:int"), ""},
		{"AVRO", record("R", "a:int"), with(record("S", "a:int"), `"aliases":["R"]`), "new"},
		{"AVRO", record("x.R", "a:int"), record("y.R", "a:int"), "new old"},
		{"AVRO", enum(`["A"]`), enum(`["A","B"]`), "new"},
		{"AVRO", enum(`["A"],"default":"A"`), enum(`["A","B"]`), "new old"},
		{"AVRO", `["null",` + enum(`["A"]`) + `]`, `["null",` + enum(`["A","B"]`) + `]`, "new"},
		{"AVRO", "[" + record("R") + "]", "[" + record("R") + "," + record("S") + "]", "new"},
		{"PROTOBUF", m("int32 a = 1;"), m("E b = 1; string c = 2;"), "new old"},
		{"PROTOBUF", m("int32 a = 1;"), m("sint32 a = 1;"), ""},
		{"PROTOBUF", m("M a = 1;"), m("N a = 1;"), ""},
		{"PROTOBUF", m(""), m("message Inner {}"), "new"},
		{"PROTOBUF", m(""), strings.Replace(m(""), "shop", "mall", 1), ""},
		{"PROTOBUF", m("map<string, int32> a = 1;"), m("map<string, int64> b = 1;"), "new old"},
		{"PROTOBUF", m("map<string, int32> a = 1;"), m("map<string, string> a = 1;"), ""},
		{"PROTOBUF", m("oneof o { int32 a = 1; }"), m("oneof o { int32 a = 1; int32 b = 2; }"), "new"},
		{"PROTOBUF", m("int32 a = 1; int32 b = 2;"), m("oneof o { int32 a = 1; int32 b = 2; }"), "old"},
		{"PROTOBUF", m("int32 a = 1;"), m("optional int32 a = 1;"), "new old"},
		{"PROTOBUF", "message M {}", "message M { required int32 a = 1; }", ""},
		{"JSON", open(a), open(ab), "old"},
		{"JSON", closed(a), closed(ab), "new"},
		{"JSON", closed(a), open(a), "new"},
		{"JSON", open(a), with(open(a), `"required":["a"]`), "old"},
		{"JSON", closed(""), with(closed(`"a":{"default":1}`), `"required":["a"]`), "new"},
		{"JSON", `{"type":"integer","maximum":5}`, `{"type":"number","maximum":6}`, "new"},
		{"JSON", `{"enum":["a"]}`, `{"type":"string","enum":["a","b"]}`, "new"},
		{"JSON", `{"type":["string","null"]}`, `{"oneOf":[{"type":"null"},{"type":"string"}]}`, "new old"},
		{"JSON", `{"type":"string"}`, `{"anyOf":[{"type":"null"},{"type":"string"}]}`, "new"},
		{"JSON", `{"type":"string","pattern":"(?=a)"}`, `{"type":"string"}`, "new"},
		{"JSON", `{"items":{"minLength":2}}`, `{"items":{"$ref":"#/definitions/d"},"definitions":{"d":{"minLength":1}}}`, "new"},
		{"JSON", closed(`"next":{"$ref":"#"}`), closed(`"next":{"$ref":"#"},` + a), "new"},
		{"JSON", with(closed(""), `"patternProperties":{"^a":{"type":"string"}}`), closed(a), "old"},
		{"JSON", `{"not":{"type":"number"}}`, `{"not":{"type":"integer"}}`, "new"},
	} {
		subject := fmt.Sprint("s", i)
		s.register(subject, c.kind, c.old)
		for reader, level := range map[string]string{"new": "BACKWARD", "old": "FORWARD"} {
			s.wants(200, "PUT", "/config/"+subject, `{"compatibility":"`+level+`"}`)
			answer := s.wants(200, "POST", "/compatibility/subjects/"+subject+"/versions?verbose=true", body(c.kind, c.new))
			if strings.Contains(answer, `"is_compatible":true`) != strings.Contains(c.reads, reader) {
				t.Errorf("%s from %s to %s: %s", level, c.old, c.new, answer)
			}
		}
	}
}

func TestOneSchemaInManySpellings(t *testing.T) {
	s := start(t)
	printed := `{"type":"record","name":"R","namespace":"a","fields":[{"name":"x","type":` + record("S") +
		`},{"name":"y","type":"S"}]}`
	first := s.register("avro", "", "\ufeff"+record("a.R", "x:"+record("a.S"), "y:a.S")+"\r\n")
	expect(t, "printed", first.Text, printed)
	expect(t, "the id", s.register("avro", "", printed).ID, first.ID)
	s.register("outer", "", record("b.O", "s:a.S", "r:a.R"), subjects.Reference{Name: "a.R", Subject: "avro", Version: -1})
	s.register("inlined", "", s.wants(200, "GET", "/subjects/outer/versions/1/schema?format=resolved", ""))

	imported := subjects.Reference{Name: "dir/item.proto", Subject: "dir/item.proto", Version: 1}
	s.register(imported.Subject, "PROTOBUF", proto3+"message Item {}")
	source := s.register("text", "PROTOBUF", proto3+`// it's a comment {
		import "dir/item.proto"; import "google/type/money.proto"; import "confluent/meta.proto";
		import "google/protobuf/timestamp.proto"; import "confluent/type/decimal.proto"; import "google/protobuf/api.proto";
		message Z { message Inner {} map<string, Item> by_name = 2; optional google.type.Money price = 1;
			oneof o { confluent.type.Decimal d = 4 [(confluent.field_meta) = {doc: "x", tags: ["PII"]}]; Inner i = 3; } }
		message A { google.protobuf.Timestamp at = 1; }`, imported)
	serialized := s.wants(200, "GET", "/subjects/text/versions/1/schema?format=serialized", "")
	expect(t, "the descriptor's id", s.register("text", "PROTOBUF", serialized, imported).ID, source.ID)
	other := start(t)
	other.register(imported.Subject, "PROTOBUF", proto3+"message Item {}")
	d := other.register("d", "PROTOBUF", serialized, imported)
	expect(t, "the answer to a descriptor", d.Text, serialized)
	asText := other.wants(200, "GET", fmt.Sprint("/schemas/ids/", d.ID, "/schema"), "")
	s.wants(200, "POST", "/subjects/text", body("PROTOBUF", asText, imported))

	s.register("json", "JSON", `{ "type": "string", "title": "t" }`)
	s.wants(40403, "POST", "/subjects/json", body("JSON", `{"title":"t","type":"string"}`))
	s.wants(200, "POST", "/subjects/json?normalize=true", body("JSON", `{"title":"t","type":"string"}`))
	for i, text := range []string{`{"items":{"$ref":"name.json"}}`, `{"$id":"http://localhost/a/b","items":{"$ref":"name.json#"}}`} {
		s.register(fmt.Sprint("list", i), "JSON", text, subjects.Reference{Name: "name.json", Subject: "json", Version: 1})
	}
}

func TestNoSchemaOpensAFileOrAURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a URL was opened") }))
	defer server.Close()
	dir, s := t.TempDir(), start(t)
	t.Chdir(dir)
	expect(t, "a file", os.WriteFile("a.json", []byte("{}"), 0o600), nil)
	expect(t, "a file", os.WriteFile("a.proto", []byte(proto3), 0o600), nil)
	for _, name := range []string{"a", filepath.Join(dir, "a"), "file://" + filepath.Join(dir, "a"), server.URL + "/a"} {
		s.wants(42201, "POST", "/subjects/s/versions", body("JSON", `{"$ref":"`+name+`.json"}`))
		s.wants(42201, "POST", "/subjects/s/versions", body("JSON", `{"$schema":"`+name+`.json"}`))
		s.wants(42201, "POST", "/subjects/s/versions", body("PROTOBUF", proto3+`import "`+name+`.proto";`))
	}
}

func TestMalformedAndOversizedSchemas(t *testing.T) {
	s := start(t)
	nested := func(open, middle, close string) string {
		return strings.Repeat(open, 5000) + middle + strings.Repeat(close, 5000)
	}
	for kind, texts := range map[string][]string{
		"AVRO": {
			"{", "7", `"Unknown"`, `{"type":"record","name":"R"}`, `{"type":"record","name":"R","fields":[1]}`, `{"type":"array"}`,
			record("R", "a:"+record("R")), nested("[", "", "]"), strings.Repeat(" ", 1<<20) + `"int"`,
		},
		"PROTOBUF": {
			"nonsense", proto3 + "message M { N n = 1; }", nested("message M {", "", "}"), `import "default";`,
			"package " + strings.Repeat("a.", 5000) + "a;", "IgISAA==",
		},
		"JSON": {
			"{", `{"type":"text"}`, nested(`{"not":`, "{}", "}"), `{"maximum":1e999999}`, `{"$ref":"#/nowhere"}`,
			`{"anyOf":[` + strings.Repeat("{},", 20_000) + `{}]}`,
		},
	} {
		for _, text := range texts {
			s.wants(42201, "POST", "/subjects/s/versions", body(kind, text))
		}
	}
	s.wants(413, "POST", "/subjects/s/versions", strings.Repeat(" ", maxBody+1))
	s.wants(42208, "POST", "/subjects/a%00/versions", body("", `"int"`))
	s.shows("/subjects", "[]")
}

func TestADescriptorFromGeneratedCodeHasNoJSONNames(t *testing.T) {
	s := start(t)
	text := proto3 + "message M { string a_b = 1; map<string, int32> c = 2; message N { int32 x = 1; int32 y = 2; } }"
	var file descriptorpb.FileDescriptorProto
	proto.Unmarshal(must(base64.StdEncoding.DecodeString(must(protofile.Compile("m.proto", text, nil)).Serialized())), &file)
	for _, m := range append(file.MessageType, file.MessageType[0].NestedType...) {
		for _, field := range m.Field {
			field.JsonName = nil
		}
	}
	generated := s.register("m", "PROTOBUF", base64.StdEncoding.EncodeToString(must(proto.Marshal(&file))))
	expect(t, "the id of its text", s.register("m", "PROTOBUF", text).ID, generated.ID)
}
