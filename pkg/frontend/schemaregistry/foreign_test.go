package schemaregistry

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/testkit/kafkatest"
)

// These are texts that protoc refuses, and that Confluent's converters and serializers register.
func TestProtobufAsOtherToolsPrintIt(t *testing.T) {
	const (
		smallInt = `int32 n = 1 [(confluent.field_meta) = { params: [ { key: "connect.type", value: "int16" } ] }];`
		entry    = `{ option map_entry = true; string key = 1; int32 value = 2; }`
		realMap  = `message M { map<string, int32> stock_by_shop = 1; }`
	)
	s := start(t)
	for name, c := range map[string]struct{ text, sameAs, value string }{
		"options without their import": {
			`message M { ` + smallInt + ` }`, `import "confluent/meta.proto"; message M { ` + smallInt + ` }`, `{"n":7}`,
		},
		"those of a file, a message and an enum": {
			text: `option (confluent.file_meta) = { doc: "f" }; message M { option (confluent.message_meta).doc = "m"; E n = 1;
				enum E { option (confluent.enum_meta) = { tags: ["PII"] }; A = 0; B = 1 [(confluent.enum_value_meta) = { doc: "b" }]; } }`,
			value: `{"n":"B"}`,
		},
		"other custom options": {text: `message M { int32 n = 1 [(validate.rules).int32.gt = 0, deprecated = true]; }`, value: `{"n":7}`},
		"a map":                {`message M { repeated StockByShopEntry stock_by_shop = 1; message StockByShopEntry ` + entry + ` }`, realMap, `{"stockByShop":{"a":1}}`},
		"a map with full names and optional fields": {
			`message M { repeated .shop.M.StockByShopEntry stock_by_shop = 1;
				message StockByShopEntry { option map_entry = true; optional string key = 1; optional int32 value = 2; } }`,
			realMap, `{"stockByShop":{"a":1}}`,
		},
		"a map whose entry begins in lower case": {
			`message M { repeated moreEntry more = 1; message moreEntry ` + entry + ` }`, `message M { map<string, int32> more = 1; }`,
			`{"more":{"a":1}}`,
		},
		"an entry that two fields use": {
			text: `message M { repeated Pair n = 1; Pair first = 2; message Pair ` + entry + ` }`, value: `{"n":[{"key":"a","value":1}]}`,
		},
	} {
		subject := strings.ReplaceAll(name, " ", "_")
		d := s.register(subject, subjects.Protobuf, proto3+c.text)
		if c.sameAs != "" {
			expect(t, name+": the id of the valid text", s.register(subject, subjects.Protobuf, proto3+c.sameAs).ID, d.ID)
		}
		serialized := describedIn(s.wants(200, "GET", fmt.Sprint("/schemas/ids/", d.ID, "?format=serialized"), "")).Text
		if len(encode(nativeOf(serialized, ""), c.value)) == 0 {
			t.Errorf("%s: %s is encoded as nothing", name, c.value)
		}
	}
	first := s.register("rules", subjects.Protobuf, proto3+`message M { int32 n = 1 [(rules).gt = 0]; }`)
	if second := s.register("rules", subjects.Protobuf, proto3+`message M { int32 n = 1 [(rules).gt = 1]; }`); second.ID == first.ID {
		t.Error("a change in an option that has no definition makes no version")
	}
	for _, invalid := range []string{`int32 a = 1; int32 b = 1;`, `Missing a = 1;`, `int32 a = 1 [no_such_option = 1];`, `required int32 a = 1;`} {
		s.wants(42201, "POST", "/subjects/invalid/versions", body(subjects.Protobuf, proto3+`message M { `+invalid+` }`))
	}
}

func TestWhatAnotherRegistryHasStoredImports(t *testing.T) {
	for kind, c := range map[string]struct{ invalid, valid string }{
		subjects.Avro:     {`{"type":"record","name":"R","fields":[{"name":"a","type":"Missing"}]}`, record("R", "a:int")},
		subjects.Protobuf: {proto3 + `import "gone.proto"; message M { Gone a = 1; }`, proto3 + `message M { int32 a = 1; }`},
		subjects.JSON:     {`{"$ref":"https://example.com/order.json"}`, `{"type":"object"}`},
	} {
		s := start(t)
		const path = "/subjects/t-value/versions"
		request := body(kind, c.invalid)
		s.wants(42201, "POST", path, request)
		s.wants(200, "PUT", "/mode", `{"mode":"IMPORT"}`)
		for range 2 {
			s.wants(200, "POST", path, `{"id":7,"version":2,`+request[1:])
		}
		s.wants(200, "DELETE", "/mode", "")
		expect(t, kind+": the text", describedIn(s.wants(200, "GET", "/schemas/ids/7", "")).Text, c.invalid)
		expect(t, kind+": the id for a serializer that registers", s.register("t-value", kind, c.invalid+"\n").ID, 7)
		expect(t, kind+": the id for one that looks up", describedIn(s.wants(200, "POST", "/subjects/t-value", request)).ID, 7)
		s.wants(200, "POST", "/compatibility/subjects/t-value/versions/latest", request)
		s.wants(42201, "POST", "/subjects/other/versions", request)

		own := avroOf(record("R", "a:int"))
		undecodable := kafkatest.Record{Value: append(schemaid.Prefix(7, nil), 0, 2)}
		expect(t, kind+": what a Pulsar consumer gets", s.pulsarReads(own, undecodable), fails)

		if answer := s.wants(40901, "POST", path, body(kind, c.valid)); !strings.Contains(answer, "level to NONE") {
			t.Errorf("%s: the next version gets %s", kind, answer)
		}
		s.wants(200, "PUT", "/config/t-value", `{"compatibility":"NONE"}`)
		expect(t, kind+": the next version", s.register("t-value", kind, c.valid).Version, 3)
	}
}

func TestChangesOfOneofs(t *testing.T) {
	const before = `oneof a { int32 x = 1; int32 y = 2; } oneof b { int32 z = 3; } int32 n = 4;`
	s := start(t)
	s.register("s", subjects.Protobuf, proto3+`message M { `+before+` }`)
	for after, want := range map[string]bool{
		`oneof renamed { int32 x = 1; int32 y = 2; }`:                true,
		`oneof a { int32 x = 1; } int32 y = 2;`:                      true,
		`oneof a { int32 x = 1; } oneof c { int32 y = 2; }`:          true,
		`oneof c { int32 n = 4; int32 added = 5; }`:                  true,
		`oneof a { int32 x = 1; }`:                                   false,
		`oneof renamed { int32 x = 1; }`:                             false,
		`int32 x = 1;`:                                               false,
		`oneof a { int32 x = 1; int32 y = 2; int32 z = 3; }`:         false,
		`oneof a { int32 x = 1; int32 y = 2; int32 n = 4; }`:         false,
		`oneof renamed { string x = 1; int32 y = 2; } int32 n = 4; `: false,
	} {
		answer := s.wants(200, "POST", "/compatibility/subjects/s/versions", body(subjects.Protobuf, proto3+`message M { `+after+` }`))
		expect(t, after, answer, fmt.Sprintf(`{"is_compatible":%t}`, want))
	}
}

var confluentSource = flag.String("registry.confluent", "", "a checkout of confluentinc/schema-registry, for TestVerdictsOfConfluentsCases")

// In these cases we go by what a JSON Schema accepts. A reader that requires a new property cannot read older values, whether or not
// it describes the property. And additionalItems has no effect without a list of items.
var deliberate = map[string]bool{
	`"Detect required array to be changed"`: true, `"Detect removed boolean additional items"`: true,
	`"Detect changes to additional items schema"`: true,
}

// The cases are not ours to copy, so this runs only on request.
func TestVerdictsOfConfluentsCases(t *testing.T) {
	if *confluentSource == "" {
		t.Skip("needs -registry.confluent")
	}
	s, count := start(t), 0
	for kind, folder := range map[string]string{subjects.Protobuf: "protobuf-provider", subjects.JSON: "json-schema-provider"} {
		for _, file := range must(filepath.Glob(filepath.Join(*confluentSource, folder, "src/test/resources/diff-*examples*.json"))) {
			var cases []map[string]json.RawMessage
			if strings.Contains(file, "with-meta") || json.Unmarshal(must(os.ReadFile(file)), &cases) != nil { // that one names files
				continue
			}
			for _, c := range cases {
				count++
				subject := fmt.Sprint("case", count)
				s.wants(200, "POST", "/subjects/"+subject+"/versions", s.caseBody(kind, subject, c, "original"))
				_, answer := s.call("POST", "/compatibility/subjects/"+subject+"/versions?verbose=true", s.caseBody(kind, subject, c, "update"))
				agrees := strings.Contains(answer, `"is_compatible":`+string(c["compatible"]))
				if agrees == (filepath.Base(file) == "diff-schema-examples.json" && deliberate[string(c["description"])]) {
					t.Errorf("%s: %s: got %s; the changes are %s", filepath.Base(file), c["description"], answer, strings.Fields(string(c["changes"])))
				}
			}
		}
	}
	t.Log(count, "cases")
}

// caseBody registers the references of one side of a case, and returns its request.
func (s *site) caseBody(kind, subject string, c map[string]json.RawMessage, side string) string {
	content := subjects.Content{Type: kind, Text: string(c[side+"_schema"]), Metadata: c[side+"_metadata"]}
	json.Unmarshal(c[side+"_schema"], &content.Text) // a JSON Schema is no string
	var references []struct{ Name, Dependency string }
	json.Unmarshal(c[side+"_dependencies"], &references)
	for _, r := range references {
		d := s.register(subject+side+r.Name, kind, r.Dependency)
		content.References = append(content.References, subjects.Reference{Name: r.Name, Subject: d.Subject, Version: d.Version})
	}
	return string(must(json.Marshal(content)))
}
