// Confluent's serializers for Go. See ../install.sh.
package main

import (
	"encoding/json"
	"log"
	"os"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"github.com/jhump/protoreflect/desc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type exchange struct {
	Action, Format, Topic, Schema string
	Descriptors, Payload          []byte
	Value                         json.RawMessage
}

type order struct {
	ID   int    `json:"id" avro:"id"`
	Note string `json:"note,omitempty" avro:"note"`
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// message takes the place of generated code.
type message struct {
	*dynamicpb.Message
	descriptor *desc.MessageDescriptor
}

func (m message) GetMessageDescriptor() *desc.MessageDescriptor { return m.descriptor }

func (e *exchange) newMessage() message {
	var set descriptorpb.FileDescriptorSet
	check(proto.Unmarshal(e.Descriptors, &set))
	d := must(desc.CreateFileDescriptorFromSet(&set)).FindMessage("shop.Order")
	return message{dynamicpb.NewMessage(d.UnwrapMessage()), d}
}

func (e *exchange) serialize(client schemaregistry.Client) ([]byte, error) {
	if e.Format == "PROTOBUF" {
		m := e.newMessage()
		check(protojson.Unmarshal(e.Value, m))
		return must(protobuf.NewSerializer(client, serde.ValueSerde, protobuf.NewSerializerConfig())).Serialize(e.Topic, m)
	}
	var value order
	check(json.Unmarshal(e.Value, &value))
	config := *serde.NewSerializerConfig()
	config.AutoRegisterSchemas = false
	config.UseSchemaID = must(client.Register(e.Topic+"-value",
		schemaregistry.SchemaInfo{SchemaType: e.Format, Schema: e.Schema}, false))
	if e.Format == "AVRO" {
		own := &avrov2.SerializerConfig{SerializerConfig: config}
		return must(avrov2.NewSerializer(client, serde.ValueSerde, own)).Serialize(e.Topic, &value)
	}
	own := &jsonschema.SerializerConfig{SerializerConfig: config, EnableValidation: true}
	return must(jsonschema.NewSerializer(client, serde.ValueSerde, own)).Serialize(e.Topic, &value)
}

func (e *exchange) deserialize(client schemaregistry.Client) ([]byte, error) {
	var value order
	switch e.Format {
	case "PROTOBUF":
		m, d := e.newMessage(), must(protobuf.NewDeserializer(client, serde.ValueSerde, protobuf.NewDeserializerConfig()))
		check(d.ProtoRegistry.RegisterMessage(m.Type()))
		return protojson.Marshal(must(d.Deserialize(e.Topic, e.Payload)).(proto.Message))
	case "AVRO":
		d := must(avrov2.NewDeserializer(client, serde.ValueSerde, avrov2.NewDeserializerConfig()))
		check(d.DeserializeInto(e.Topic, e.Payload, &value))
	default:
		config := jsonschema.NewDeserializerConfig()
		config.EnableValidation = true
		check(must(jsonschema.NewDeserializer(client, serde.ValueSerde, config)).DeserializeInto(e.Topic, e.Payload, &value))
	}
	return json.Marshal(value)
}

func main() {
	config := schemaregistry.NewConfig(os.Args[1])
	config.MaxRetries = 0
	client := must(schemaregistry.NewClient(config))
	for in := json.NewDecoder(os.Stdin); in.More(); {
		var asked, answer exchange
		check(in.Decode(&asked))
		if asked.Action == "serialize" {
			answer.Payload = must(asked.serialize(client))
		} else {
			answer.Value = must(asked.deserialize(client))
		}
		check(json.NewEncoder(os.Stdout).Encode(answer))
	}
}
