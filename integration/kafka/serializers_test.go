package kafka

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/schemas/protofile"
)

var serializersDir = flag.String("registry.serializers", "",
	"where ../serializers/install.sh has installed them; empty skips TestConfluentSerializers")

type order struct {
	ID   int    `json:"id" avro:"id"`
	Note string `json:"note,omitempty" avro:"note"` // since the second version
}

// exchange is a request to a program in ../serializers, or its answer.
type exchange struct {
	Action      string `json:"action"` // serialize, deserialize, or for Python also pulsar
	Format      string `json:"format"`
	Topic       string `json:"topic"`
	Schema      string `json:"schema"`
	Descriptors []byte `json:"descriptors"` // for Protobuf: a FileDescriptorSet with the message shop.Order
	Value       order  `json:"value"`
	Payload     []byte `json:"payload"`

	// For the action pulsar.
	Service string  `json:"service"`
	Count   int     `json:"count"`
	Values  []order `json:"values"`
}

// orderSchema returns the first or the second version.
func orderSchema(t *testing.T, format string, evolved bool) exchange {
	texts := map[string][2]string{
		"AVRO": {
			`{"type":"record","name":"Order","namespace":"shop","fields":[%s{"name":"id","type":"int"}]}`,
			`{"name":"note","type":"string","default":""},`,
		},
		"JSON": {
			`{"title":"Order","type":"object","properties":{%s"id":{"type":"integer"}},"additionalProperties":false}`,
			`"note":{"type":"string"},`,
		},
		"PROTOBUF": {
			`syntax = "proto3"; package shop; import "shop/item.proto"; import "google/protobuf/timestamp.proto";
			message Order { %s int32 id = 1; map<string, Item> items = 2; google.protobuf.Timestamp at = 3; }`, "string note = 4;",
		},
	}[format]
	if !evolved {
		texts[1] = ""
	}
	e := exchange{Format: format, Schema: fmt.Sprintf(texts[0], texts[1])}
	if format == "PROTOBUF" {
		var native struct{ FileDescriptorSet []byte }
		imports := protofile.Among(map[string]string{
			"shop/item.proto": `syntax = "proto3"; package shop; message Item { int32 n = 1; }`,
		})
		data, err := protofile.ToNative("order.proto", e.Schema, "", imports)
		testkit.AllSucceed(t, err, json.Unmarshal(data, &native))
		e.Descriptors = native.FileDescriptorSet
	}
	return e
}

// pulsarOrders is a version of the schema for Pulsar's Go client.
type pulsarOrders struct {
	pulsar.Schema
	t       *testing.T
	message protoreflect.MessageDescriptor // of Protobuf
}

func newPulsarOrders(t *testing.T, format string, evolved bool) pulsarOrders {
	switch definition := orderSchema(t, "AVRO", evolved).Schema; format {
	case "AVRO":
		return pulsarOrders{pulsar.NewAvroSchema(definition, nil), t, nil}
	case "JSON":
		return pulsarOrders{pulsar.NewJSONSchema(definition, nil), t, nil}
	}
	var set descriptorpb.FileDescriptorSet
	testkit.AllSucceed(t, proto.Unmarshal(orderSchema(t, format, evolved).Descriptors, &set))
	found, _ := testkit.Must[*protoregistry.Files](t)(protodesc.NewFiles(&set)).FindDescriptorByName("shop.Order")
	message := found.(protoreflect.MessageDescriptor)
	return pulsarOrders{pulsar.NewProtoNativeSchemaWithMessage(dynamicpb.NewMessage(message), nil), t, message}
}

func (p pulsarOrders) send(s *registrySite, topic string, o order) {
	var value any = o
	if p.message != nil {
		m := dynamicpb.NewMessage(p.message)
		testkit.AllSucceed(p.t, protojson.Unmarshal(testkit.Must[[]byte](p.t)(json.Marshal(o)), m))
		value = m
	}
	options := pulsar.ProducerOptions{Topic: topic, Schema: p.Schema}
	producer := testkit.Must[pulsar.Producer](p.t)(testkit.NewClient(p.t, s.service).CreateProducer(options))
	defer producer.Close()
	testkit.Must[pulsar.MessageID](p.t)(producer.Send(s.ctx(), &pulsar.ProducerMessage{Value: value}))
}

func (p pulsarOrders) read(s *registrySite, topic string, n int) []order {
	reader, orders := s.pulsarReader(topic, p.Schema), make([]order, n)
	defer reader.Close()
	for i := range orders {
		received := testkit.Must[pulsar.Message](p.t)(reader.Next(s.ctx()))
		if p.message == nil {
			testkit.AllSucceed(p.t, received.GetSchemaValue(&orders[i]))
			continue
		}
		m := dynamicpb.NewMessage(p.message)
		testkit.AllSucceed(p.t, received.GetSchemaValue(m), json.Unmarshal([]byte(protojson.Format(m)), &orders[i]))
	}
	return orders
}

func (s *registrySite) startSerializers(command ...string) func(action, topic string, e exchange) exchange {
	cmd := exec.CommandContext(testkit.Deadline(s.t, 10*time.Minute), command[0], append(command[1:], strings.Join(s.urls, ","))...)
	cmd.Env, cmd.Stderr = []string{"NODE_PATH=" + *serializersDir + "/node/node_modules"}, os.Stderr
	in, noInput := cmd.StdinPipe()
	out, noOutput := cmd.StdoutPipe()
	testkit.AllSucceed(s.t, noInput, noOutput, cmd.Start())
	s.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	answers := json.NewDecoder(out)
	return func(action, topic string, e exchange) (answer exchange) {
		e.Action, e.Topic = action, topic
		if json.NewEncoder(in).Encode(e) != nil || answers.Decode(&answer) != nil {
			s.t.Fatalf("%v has failed to %s for %s", command, action, topic)
		}
		return answer
	}
}

// Each client is the first to register on one topic of each format. All write the first version, the first broker is killed,
// all write both versions, and all read everything.
func TestConfluentSerializers(t *testing.T) {
	if *serializersDir == "" {
		t.Skip("make campaign WHAT=registry")
	}
	s, c := &registrySite{groupSite: &groupSite{t: t}}, testkit.StartCluster(t, harness.Options{Bookies: 3})
	for range 2 {
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(s.registrySets()...))
		c.Brokers = append(c.Brokers, p)
		testkit.Restart(s.ctx(), t, p)
	}
	testkit.AwaitBrokers(t, c)
	s.brokers, s.service = c.Brokers, c.URLs[len(c.URLs)-1]
	languages := []string{"python", "go", "node"}
	programs := map[string]func(string, string, exchange) exchange{
		"python": s.startSerializers(*serializersDir+"/python/bin/python", "../serializers/main.py"),
		"go":     s.startSerializers(*serializersDir + "/go-serializers"),
		"node":   s.startSerializers("node", "../serializers/main.js"),
	}
	sent := map[string][]order{}
	next := func(topic, writer string, evolved bool) order {
		o := order{ID: len(sent[topic]) + 1, Note: map[bool]string{true: writer}[evolved]}
		sent[topic] = append(sent[topic], o)
		return o
	}
	write := func(format, topic, writer string, versions ...bool) (batch [][]byte) {
		for _, evolved := range versions {
			e := orderSchema(t, format, evolved)
			e.Value = next(topic, writer, evolved)
			if writer == "pulsar" {
				newPulsarOrders(t, format, evolved).send(s, topic, e.Value)
			} else {
				batch = append(batch, programs[writer]("serialize", topic, e).Payload)
			}
		}
		return batch
	}
	writeAll := func(versions ...bool) {
		writers := append(slices.Clone(languages), "pulsar")
		for _, format := range []string{"AVRO", "JSON", "PROTOBUF"} {
			for i, first := range writers {
				for _, writer := range slices.Concat(writers[i:], writers[:i]) {
					topic := format + "-" + first
					testkit.AllSucceed(t, s.sendBatch(topic, write(format, topic, writer, versions...)...))
				}
			}
		}
		exerciseFranz(s.ctx(), t, s.registry())
	}
	writeAll(false)
	c.Brokers[0].Kill()
	writeAll(true, false)

	for topic, want := range sent {
		format, _, _ := strings.Cut(topic, "-")
		e, got := orderSchema(t, format, true), map[string][]order{}
		got["Pulsar's Go client"] = newPulsarOrders(t, format, true).read(s, topic, len(want))
		payloads := s.values(topic, len(want))
		for _, e.Payload = range payloads {
			for _, language := range languages {
				got[language] = append(got[language], programs[language]("deserialize", topic, e).Value)
			}
		}
		for reader, orders := range got {
			s.wantIn(topic+" read by "+reader, fmt.Sprint(orders), fmt.Sprint(want))
		}
		if format == "AVRO" {
			unknown, undecodable := withID(9999, nil, 2), order{Note: "undecodable"}
			testkit.AllSucceed(t, s.sendBatch(topic, unknown), s.sendBatch(topic, unknown, payloads[0]))
			e.Service, e.Count = s.service, len(want)+3
			s.wantIn(topic+" read by Pulsar's Python client", fmt.Sprint(programs["python"]("pulsar", topic, e).Values),
				fmt.Sprint(append(want, undecodable, undecodable, want[0])))
		}
		t.Logf("%s: %d values, versions %v", topic, len(want),
			testkit.Must[[]int](t)(s.registry().SubjectVersions(s.ctx(), topic+"-value")))
	}
}
