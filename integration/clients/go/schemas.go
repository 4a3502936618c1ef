package main

import (
	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsaradmin/pkg/utils"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The new field comes first, so a message of another version can only be decoded with its writer's schema.
const (
	recordStart = `{"type":"record","name":"User","fields":[`
	recordEnd   = `{"name":"name","type":"string"}]}`
	nameOnly    = recordStart + recordEnd
	optionalAge = recordStart + `{"name":"age","type":"int","default":0},` + recordEnd
	requiredAge = recordStart + `{"name":"age","type":"int"},` + recordEnd
)

type user struct {
	Name string `avro:"name" json:"name"`
	Age  int    `avro:"age" json:"age,omitempty"`
}

func schemaChecks() checks {
	return checks{
		"schema-primitive/double": typed(pulsar.NewDoubleSchema(nil), 1.5, pulsar.NewStringSchema(nil)),
		"schema-avro/record":      typed(avro(nameOnly), user{Name: "Ada"}, avro(requiredAge)),
		"schema-json/record": typed(pulsar.NewJSONSchema(nameOnly, nil), user{Name: "Ada"},
			pulsar.NewJSONSchema(requiredAge, nil)),
		"schema-protobuf/native":               protobufNative,
		"schema-evolution/old-version-is-read": evolution,
		"http-lookup/schema-versions":          evolution,
		"schema-per-message/two-versions":      perMessage,
		"schema-admin/upload-and-delete":       schemaAdmin,
	}
}

func avro(definition string) pulsar.Schema { return pulsar.NewAvroSchema(definition, nil) }

func expectValues[T comparable](c pulsar.Consumer, values ...T) {
	for _, want := range values {
		var got T
		ok(receive(c).GetSchemaValue(&got))
		equal(got, want)
	}
}

func typed[T comparable](schema pulsar.Schema, value T, incompatible pulsar.Schema) func(*session) {
	return func(s *session) {
		publish(s.producer(producing{Schema: schema}), message{Value: value})
		expectValues(s.consumer(consuming{Schema: schema}), value)
		s.refusesProducer(producing{Schema: incompatible}, "IncompatibleSchema")
	}
}

func protobufNative(s *session) {
	var got wrapperspb.StringValue
	schema := pulsar.NewProtoNativeSchemaWithMessage(&got, nil)
	publish(s.producer(producing{Schema: schema}), message{Value: wrapperspb.String("Ada")})
	ok(receive(s.consumer(consuming{Schema: schema})).GetSchemaValue(&got))
	equal(got.GetValue(), "Ada")
	s.refusesProducer(producing{Schema: pulsar.NewProtoNativeSchemaWithMessage(wrapperspb.Bool(true), nil)}, "IncompatibleSchema")
}

func evolution(s *session) {
	publish(s.producer(producing{Schema: avro(nameOnly)}), message{Value: user{Name: "old"}})
	publish(s.producer(producing{Schema: avro(optionalAge)}), message{Value: user{"new", 3}})
	expectValues(s.consumer(consuming{Schema: avro(optionalAge)}), user{Name: "old"}, user{"new", 3})
}

func perMessage(s *session) {
	p := s.producer(producing{Schema: avro(nameOnly)})
	publish(p, message{Value: user{"new", 3}, Schema: avro(optionalAge)})
	publish(p, message{Value: user{Name: "old"}})
	expectValues(s.consumer(consuming{Schema: avro(optionalAge)}), user{"new", 3}, user{Name: "old"})
}

func schemaAdmin(s *session) {
	schemas := s.admin.Schemas()
	ok(schemas.CreateSchemaByPayload(s.topic, utils.PostSchemaPayload{
		SchemaType: "AVRO", Schema: nameOnly, Properties: map[string]string{},
	}))
	equal(string(must(schemas.GetSchemaInfo(s.topic)).Schema), nameOnly)
	s.refusesProducer(producing{Schema: avro(requiredAge)}, "IncompatibleSchema")
	ok(schemas.DeleteSchema(s.topic))
	s.producer(producing{Schema: avro(requiredAge)})
}
