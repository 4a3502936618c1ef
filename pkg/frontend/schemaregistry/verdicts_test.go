package schemaregistry

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/subjects"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/testkit/brokertest"
)

// door is a way to check and add a version of the topic t. Pulsar's REST, and with it geminga and the console, calls what "rest" does.
type door struct {
	name       string
	check, add func(s *site, kind, text string) bool
}

var doors = []door{
	{"rest", checkTopic, func(s *site, kind, text string) bool {
		strategy := must(s.Catalog.Schemas.SchemaStrategy(s.t.Context(), topic))
		_, err := s.Catalog.Schemas.SchemaRegistry().Register(s.t.Context(), schema.IDOf(topic), *asPulsar(kind, text), strategy)
		return s.accepted(err)
	}},
	{"producer", checkTopic, func(s *site, kind, text string) bool {
		_, err := s.declare(asPulsar(kind, text))
		return s.accepted(err)
	}},
	{"registry", checkSubject("versions"), addToSubject},
	{"registry-latest", checkSubject("versions/latest"), addToSubject},
}

func asPulsar(kind, text string) *schema.Schema {
	switch kind {
	case subjects.Protobuf:
		return nativeOf(text, "")
	case subjects.JSON:
		return &schema.Schema{Type: schema.JSON, Data: []byte(text)}
	}
	return avroOf(text)
}

func (s *site) accepted(err error) bool {
	if err != nil && !errors.Is(err, schema.ErrIncompatible) {
		s.t.Errorf("neither accepted nor incompatible: %v", err)
	}
	return err == nil
}

func checkTopic(s *site, kind, text string) bool {
	strategy := must(s.Catalog.Schemas.SchemaStrategy(s.t.Context(), topic))
	return s.accepted(s.Catalog.Schemas.SchemaRegistry().CheckUpdate(s.t.Context(), schema.IDOf(topic), *asPulsar(kind, text), strategy))
}

func checkSubject(path string) func(*site, string, string) bool {
	return func(s *site, kind, text string) bool {
		return strings.Contains(s.wants(200, "POST", "/compatibility/subjects/t-value/"+path, body(kind, text)), `"is_compatible":true`)
	}
}

func addToSubject(s *site, kind, text string) bool {
	code, answer := s.call("POST", "/subjects/t-value/versions", body(kind, text))
	if code != 200 && code != 40901 {
		s.t.Errorf("neither accepted nor incompatible: %s", answer)
	}
	return code == 200
}

func TestEveryDoorGivesTheSameVerdict(t *testing.T) {
	object := func(kind string) string { return `{"type":"object","properties":{"id":{"type":"` + kind + `"}}}` }
	message := func(fields string) string { return proto3 + "message M { " + fields + " }" }
	const avro, protobuf, json = subjects.Avro, subjects.Protobuf, subjects.JSON
	onlyX, renamed := record("P", "x:int"), record("Q", "x:int", "y:int")
	for _, c := range []struct {
		name, kind string
		versions   []string // the last is the new one
		strategy   policy.SchemaStrategy
		level      string
		// The verdicts if the earlier versions have come through Pulsar, and through the registry.
		afterPulsar, afterRegistry bool
	}{
		{"a field with a default", avro, []string{point, point3}, "", "", true, true},
		{"another type of field", avro, []string{point, record("P", "x:string", "y:int")}, "", "", false, false},
		{"a removed field", avro, []string{point, onlyX}, "", "", false, true},
		{"a removed field under a chosen strategy", avro, []string{point, onlyX}, policy.SchemaFull, "", false, false},
		{"a renamed record", avro, []string{point, renamed}, "", "", true, false},
		{"a renamed record under a chosen level", avro, []string{point, renamed}, "", "BACKWARD", false, false},
		{"an old version", avro, []string{record("P", "x:int"), record("P", "x:long"), onlyX}, policy.SchemaBackward, "", true, true},
		{
			"a transitive level", avro,
			[]string{onlyX, record("P", "x:int", "y:int=0"), point},
			policy.SchemaBackward, "BACKWARD_TRANSITIVE", false, false,
		},
		{"a new field", protobuf, []string{message("int32 a = 1;"), message("int32 a = 1; int32 b = 2;")}, "", "", true, true},
		{"another type of field", protobuf, []string{message("int32 a = 1;"), message("string a = 1;")}, "", "", false, false},
		{"no level", protobuf, []string{message("int32 a = 1;"), message("string a = 1;")}, "", "NONE", true, true},
		{
			"no strategy", protobuf,
			[]string{message("int32 a = 1;"), message("string a = 1;")},
			policy.SchemaAlwaysCompatible, "", true, false,
		},
		{"a wider type", json, []string{object("integer"), object("number")}, "", "", true, true},
		{"another type of property", json, []string{object("integer"), object("string")}, "", "", false, false},
		{"no level", json, []string{object("integer"), object("string")}, "", "NONE", true, true},
	} {
		earlier, next := c.versions[:len(c.versions)-1], c.versions[len(c.versions)-1]
		for first, want := range map[int]bool{0: c.afterPulsar, 2: c.afterRegistry} {
			for _, adding := range doors[:3] {
				t.Run(fmt.Sprintf("%s/%s/%s then %s", c.kind, c.name, doors[first].name, adding.name), func(t *testing.T) {
					s := start(t)
					s.editNamespace(func(p *policy.Policies) { p.SchemaStrategy = c.strategy })
					if c.level != "" {
						s.wants(200, "PUT", "/config/t-value", `{"compatibility":"`+c.level+`"}`)
					}
					for _, text := range earlier {
						expect(t, "an earlier version", doors[first].add(s, c.kind, text), true)
					}
					before := s.bridge.Subjects.Cached().Size
					for _, d := range doors {
						expect(t, "the check of "+d.name, d.check(s, c.kind, next), want)
					}
					expect(t, "the registry after the checks", s.bridge.Subjects.Cached().Size, before)
					expect(t, "adding", adding.add(s, c.kind, next), want)
					code, _ := s.call("POST", "/subjects/t-value", body(c.kind, next))
					expect(t, "the subject has it", code == 200, want)
				})
			}
		}
	}
}

func TestAProtobufFileWithANewImportIsCheckedWithoutATrace(t *testing.T) {
	s := start(t)
	must(s.declare(nativeOf(proto3+"message M { int32 a = 1; }", "")))
	const importing = proto3 + `import "item.proto"; `
	expect(t, "a changed field", checkTopic(s, subjects.Protobuf, importing+"message M { Item a = 1; }"), false)
	expect(t, "adding it", doors[1].add(s, subjects.Protobuf, importing+"message M { Item a = 1; }"), false)
	expect(t, "a new field", checkTopic(s, subjects.Protobuf, importing+"message M { int32 a = 1; Item b = 2; }"), true)
	s.shows("/subjects", `["t-value"]`)
	expect(t, "adding that", doors[1].add(s, subjects.Protobuf, importing+"message M { int32 a = 1; Item b = 2; }"), true)
}

func TestAConsumerThatMayNotProduceBindsNobody(t *testing.T) {
	s := start(t, func(o *brokertest.Options) { o.Authorization = authz.Rules{Enabled: true} })
	s.editNamespace(func(p *policy.Policies) {
		p.Permissions.Roles = policy.Map[[]string]{"reader": {"consume"}, "both": {"consume", "produce"}}
	})
	subscribe := func(role, text string, use catalog.TopicUsage) error {
		return s.Catalog.Schemas.ConsumerSchema(t.Context(), auth.Identity{Role: role}, topic, avroOf(text), use)
	}
	partial := record("P", "x:int")
	expect(t, "an idle topic", subscribe("reader", partial, catalog.TopicIdle), nil)
	expect(t, "reconnecting once it is in use", subscribe("reader", partial, catalog.TopicUsed), nil)
	expect(t, "a malformed schema", errors.Is(subscribe("reader", "{", catalog.TopicIdle), schema.ErrInvalid), true)
	expect(t, "the topic has a schema", must(s.Catalog.Schemas.SchemaRegistry().Exists(t.Context(), schema.IDOf(topic))), false)
	expect(t, "versions of subjects", s.bridge.Subjects.Cached().Size.Versions, 0)

	expect(t, "a role that may produce", subscribe("both", point, catalog.TopicIdle), nil)
	expect(t, "its version of the subject", s.bridge.Subjects.Cached().Size.Versions, 1)
	expect(t, "the reader again", subscribe("reader", partial, catalog.TopicUsed), nil)
	expect(t, "one that cannot read it", s.accepted(subscribe("reader", record("P", "q:int"), catalog.TopicUsed)), false)
}
