package schemaregistry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/schemaid"
	"geminga/pkg/schemas/protofile"
	"geminga/pkg/schemas/schema"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/security/auth"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/seeds"
	"geminga/rpc/pulsarpb"
)

var (
	topic  = must(naming.ParseTopicName("t"))
	point  = record("P", "x:int", "y:int")
	point3 = record("P", "z:int=9", "x:int", "y:int")
)

const fails = "fails"

func avroOf(text string) *schema.Schema { return &schema.Schema{Type: schema.Avro, Data: []byte(text)} }

func nativeOf(text, message string) *schema.Schema {
	imports := protofile.Among(map[string]string{"item.proto": proto3 + "message Item { int32 n = 1; }"})
	return &schema.Schema{Type: schema.ProtobufNative, Data: must(protofile.ToNative("own.proto", text, message, imports))}
}

func codecOf(s *schema.Schema) *schemacodec.Codec {
	return must(schemacodec.New(schemacodec.Schema{Type: s.Type.String(), Data: s.Data}))
}

func encode(s *schema.Schema, value string) []byte {
	return must(codecOf(s).Encode([]byte(value))).Value
}

func marked(d described, value string) kafkatest.Record {
	return kafkatest.Record{Value: append(schemaid.Prefix(d.ID, nil), encode(avroOf(d.Text), value)...)}
}

func converted(stamp kafkabatch.Stamp, records ...kafkatest.Record) []byte {
	batch := kafkatest.Batch(records, func(b *kmsg.RecordBatch) { b.Attributes = int16(len(records) % 3) })
	return kafkabatch.ToPulsar(kafkabatch.AppendEntry(nil, batch, stamp), 0)
}

// readAvro ignores bytes that are left over, as clients do.
func readAvro(writer, reader, payload []byte) string {
	var value any
	resolved, err := avro.Resolve(avro.MustParse(string(writer)), avro.MustParse(string(reader)))
	if err == nil {
		_, err = resolved.Decode(payload, &value)
	}
	if err != nil {
		return fails
	}
	return string(must(json.Marshal(value)))
}

func (s *site) pulsarReads(own *schema.Schema, records ...kafkatest.Record) string {
	return s.pulsarReadsEntry(own, converted(kafkabatch.Stamp{}, records...))
}

// pulsarReadsEntry returns what a consumer decodes.
func (s *site) pulsarReadsEntry(own *schema.Schema, entry []byte) string {
	translator := s.bridge.NewTranslator(topic, own, schemacodec.Lenient)
	if translated := must(translator.Translate(s.t.Context(), [][]byte{entry}))[0]; translated != nil {
		entry = translated
	}
	writer := *own
	if version := kafkabatch.SchemaVersion(entry); version != kafkabatch.NoVersion && version != schemaid.Missing {
		writer = must(s.Catalog.Schemas.SchemaRegistry().Get(s.t.Context(), schema.IDOf(topic), version)).Schema
	}
	if own.Type == schema.AutoConsume {
		own = &writer
	}
	_, messages, err := kafkatest.Read(kafkabatch.AppendFetched(nil, entry))
	expect(s.t, "the entry", err, nil)
	var values []string
	for _, m := range messages {
		value := fails
		if m.Value == nil {
			value = "null"
		} else if own.Type == schema.Avro {
			value = readAvro(writer.Data, own.Data, m.Value)
		} else if text, err := codecOf(&writer).Decode(schemacodec.Message{Value: m.Value}); err == nil {
			value = string(text)
		}
		values = append(values, value)
	}
	return strings.Join(values, " ")
}

// kafkaReads returns what a deserializer makes of one of Pulsar's messages.
func (s *site) kafkaReads(version int64, value []byte) string {
	meta := &pulsarpb.MessageMetadata{ProducerName: new("p"), SequenceId: new(uint64(0)), PublishTime: new(uint64(1))}
	if version != kafkabatch.NoVersion {
		meta.SchemaVersion = []byte{7: byte(version)}
	}
	entry := must(entryformat.AppendSection(entryformat.AppendBrokerEntry(nil, entryformat.BrokerEntry{HasIndex: true}),
		meta, value))
	s.marker.Begin()
	_, records, _ := kafkatest.Read(must(s.marker.Fetched(s.t.Context(), entry)))
	decoder := schemacodec.Marked{Get: func(ctx context.Context, version int64) (*schemacodec.Schema, error) {
		found, err := s.Catalog.Schemas.SchemaRegistry().Get(ctx, schema.IDOf(topic), version)
		return &schemacodec.Schema{Type: found.Type.String(), Data: found.Data}, err
	}}
	switch u, err := decoder.Decode(s.t.Context(), schemacodec.Candidate{Payload: records[0].Value}); {
	case err != nil || u != nil && u.Fault != nil:
		return fails
	case u != nil:
		return string(u.JSON)
	}
	return "bare"
}

func (s *site) declare(own *schema.Schema) (int64, error) {
	return s.Catalog.Schemas.ProducerSchema(s.t.Context(), topic, own)
}

func (s *site) subscribe(own *schema.Schema) error {
	return s.Catalog.Schemas.ConsumerSchema(s.t.Context(), auth.Identity{Role: s.role}, topic, own, catalog.TopicUsed)
}

func TestPulsarReadsAvroRecords(t *testing.T) {
	s, own := start(t), avroOf(point3)
	v1, v2 := s.register("t-value", "", point), s.register("t-value", "", point3)
	old, fresh := marked(v1, `{"x":42,"y":7}`), marked(v2, `{"x":1,"y":2,"z":3}`)
	const asOld, asFresh = `{"x":42,"y":7,"z":9}`, `{"x":1,"y":2,"z":3}`
	expect(t, "subscribing", s.subscribe(own), nil)
	expect(t, "one version", s.pulsarReads(own, old, kafkatest.Record{}), asOld+" null")
	expect(t, "two in a batch", s.pulsarReads(own, old, fresh, old), asOld+" "+asFresh+" "+asOld)
	expect(t, "AUTO_CONSUME", s.pulsarReads(&schema.Schema{Type: schema.AutoConsume}, old, fresh), asOld+" "+asFresh)
	byHeader := kafkatest.Record{Value: old.Value[5:]}
	byHeader.Headers = []kmsg.Header{{Key: schemaid.ValueHeader, Value: append([]byte{1}, v1.GUID[:]...)}}
	expect(t, "a GUID in the header", s.pulsarReads(own, byHeader), asOld)
	swapped := s.register("P", "", record("P", "y:int", "x:int"))
	expect(t, "of another subject", s.pulsarReads(own, marked(swapped, `{"x":42,"y":7}`)), asOld)
	bare := kafkatest.Record{Value: encode(own, `{"z":0,"x":100000,"y":100000}`)}
	expect(t, "bare Avro that begins with 0", s.pulsarReads(own, bare, old), `{"x":100000,"y":100000,"z":0} `+asOld)

	for what, r := range map[string]kafkatest.Record{
		"an unknown id":           marked(described{ID: 99, Content: v1.Content}, `{"x":42,"y":7}`),
		"another registry's id":   marked(described{ID: v1.ID, Content: v2.Content}, asFresh),
		"plain text":              {Value: []byte(`{"x":5,"y":6}`)},
		"an unreadable schema":    marked(s.register("Q", "", record("P", "q:int")), `{"q":1}`),
		"a schema of other types": {Value: append(schemaid.Prefix(s.register("J", "JSON", "{}").ID, nil), "{}"...)},
	} {
		expect(t, what, s.pulsarReads(own, r), fails)
		expect(t, what+" among others", s.pulsarReads(own, old, r, fresh), asOld+" fails "+asFresh)
	}
	replicated := converted(kafkabatch.Stamp{Origin: []byte("\x2a\x04west")}, old, byHeader)
	expect(t, "from another cluster", s.pulsarReadsEntry(own, replicated), asOld+" "+asOld)
	off := start(t, func(o *brokertest.Options) { o.Schemas.Registry.Enabled = false })
	for _, text := range []string{point, record("P", "d:double"), record("P", "b:boolean"), record("P", "f:float", "s:string")} {
		expect(t, "without a registry, "+text, off.pulsarReads(avroOf(text), old), fails)
	}
}

func TestATimeInAnotherUnitFails(t *testing.T) {
	s := start(t)
	in := func(unit string) string { return record("T", `t:{"type":"long","logicalType":"timestamp-`+unit+`"}`) }
	millis, micros := marked(s.register("t-value", "", in("millis")), `{"t":0}`), marked(s.register("t-value", "", in("micros")), `{"t":0}`)
	const epoch = `{"t":"1970-01-01T00:00:00Z"}`
	expect(t, "alone", s.pulsarReads(avroOf(in("micros")), millis), fails)
	expect(t, "in one batch", s.pulsarReads(avroOf(in("micros")), millis, micros), "fails "+epoch)
	expect(t, "the other way round", s.pulsarReads(avroOf(in("millis")), millis, micros), epoch+" fails")
}

// Whatever the schemas in a batch, a consumer gets what Avro's rules give it, or an error.
// If the topic has its schema, it gets no error.
func TestRandomBatchesGiveNoWrongValue(t *testing.T) {
	for seed := range seeds.Share(uint64(20)) {
		r, s := rand.New(rand.NewPCG(seed, 0)), start(t)
		kinds := [][3]string{
			{"long", "%d", "%d"}, {"string", `"d%d"`, `"v%d"`}, {`["null","int","string"]`, "null%.0d", "%d"},
			{`{"type":"map","values":"double"}`, `{"d":%d}`, `{"a":%d,"b":2}`},
			{`{"type":"long","logicalType":"timestamp-millis"}`, "%d", "%d"},
		}
		random := func() (text, value string) {
			var fields, values []string
			for _, i := range r.Perm(len(kinds))[:1+r.IntN(len(kinds))] {
				fields = append(fields, strings.Replace(fmt.Sprintf("f%d:%s="+kinds[i][1], i, kinds[i][0], r.IntN(2)), "null1", "null", 1))
				values = append(values, fmt.Sprintf(`"f%d":`+kinds[i][2], i, r.IntN(100)))
			}
			return record("R", fields...), "{" + strings.Join(values, ",") + "}"
		}
		own, _ := random()
		known := seed%2 == 0
		if known {
			s.register("t-value", "", own)
		}
		var records []kafkatest.Record
		var want []string
		for i := range 1 + r.IntN(7) {
			text, value := random()
			records = append(records, marked(s.register("t-value", "", text), value))
			want = append(want, readAvro([]byte(text), []byte(own), records[i].Value[5:]))
		}
		got := strings.Fields(s.pulsarReads(avroOf(own), records...))
		for i := range want {
			if want[i] == fails || got[i] != want[i] && (known || got[i] != fails) {
				t.Errorf("seed %d, record %d: got %s, want %s", seed, i, got[i], want[i])
			}
		}
	}
}

// The Python client refuses the renamed record, and then reads the null as the index of an enum. It only fails because the value ends there.
func TestTheAddedFieldMakesNoValueReadable(t *testing.T) {
	const enum = `{"type":"enum","name":"E","symbols":["NEW","PAID"]}`
	with := func(name, branches string) string {
		return `{"type":"record","name":"R","fields":[{"name":"in","type":{"type":"record","name":"` + name +
			`","fields":[{"name":"state","type":[` + branches + `]}]}}]}`
	}
	s := start(t)
	sound := marked(s.register("t-value", "", with("Old", `"null",`+enum)), `{"in":{"state":null}}`)
	unknown := kafkatest.Record{Value: append(schemaid.Prefix(12345, nil), 0)}
	translator := s.bridge.NewTranslator(topic, avroOf(with("New", enum+`,"null"`)), schemacodec.FallsBack)
	entry := must(translator.Translate(t.Context(), [][]byte{converted(kafkabatch.Stamp{}, sound, unknown)}))[0]
	_, messages, err := kafkatest.Read(kafkabatch.AppendFetched(nil, entry))
	expect(t, "the entry", err, nil)
	expect(t, "the first value", string(messages[0].Value), "\xff")
}

func TestARecordWaitsForItsSchema(t *testing.T) {
	s, release := start(t), make(chan struct{})
	late := s.another(func(o *brokertest.Options) {
		watch := o.Watch
		o.Watch = func(ctx context.Context, prefix string, take func([]metadata.Item, bool)) {
			go func() {
				<-release
				watch(ctx, prefix, take)
			}()
		}
	})
	r := marked(s.register("t-value", "", point), `{"x":42,"y":7}`)
	translator, entries := late.bridge.NewTranslator(topic, avroOf(point), schemacodec.Lenient), [][]byte{converted(kafkabatch.Stamp{}, r)}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := translator.Translate(ctx, entries); err == nil {
		t.Error("it was translated by a broker that does not know its schema")
	}
	close(release)
	expect(t, "the version", kafkabatch.SchemaVersion(must(translator.Translate(t.Context(), entries))[0]), 0)
	s.cluster.FailNext(bookietest.Get, 1000, ledger.ErrUnknown)
	expect(t, "without the metadata", kafkabatch.SchemaVersion(must(translator.Translate(t.Context(), entries))[0]), 0)
}

func TestProtobufAndJSONInBothDirections(t *testing.T) {
	s, file := start(t), proto3+"message A { int32 a = 1; } message B { map<string, int32> m = 1; message C { int32 c = 1; } }"
	id := s.register("t-value", "PROTOBUF", file).ID
	of := func(path ...int) kafkatest.Record {
		return kafkatest.Record{Value: append(schemaid.Prefix(id, path), 8, 5)}
	}
	expect(t, "the first message", s.pulsarReads(nativeOf(file, "A"), of(0), of(1, 1), of(7)), `{"a":5} fails fails`)
	expect(t, "subscribing to another", s.subscribe(nativeOf(file, "B.C")), nil)
	expect(t, "a nested message", s.pulsarReads(nativeOf(file, "B.C"), of(0), of(1, 1)), `fails {"c":5}`)
	expect(t, "back", s.kafkaReads(0, []byte{8, 5}), `{"a":5}`)

	s = start(t)
	own := nativeOf(proto3+`import "item.proto"; message A {} message B { Item item = 1; }`, "B")
	expect(t, "with an import", s.kafkaReads(must(s.declare(own)), encode(own, `{"item":{"n":1}}`)), `{"item":{"n":1}}`)

	s, own = start(t), &schema.Schema{Type: schema.JSON, Data: []byte(point)}
	prefix := schemaid.Prefix(s.register("t-value", "JSON", `{"required":["x"]}`).ID, nil)
	expect(t, "subscribing to JSON", s.subscribe(own), nil)
	expect(t, "JSON", s.pulsarReads(own, kafkatest.Record{Value: append(prefix, `{"x":1}`...)}), `{"x":1}`)
	expect(t, "JSON without a version", s.kafkaReads(kafkabatch.NoVersion, []byte(`{"x":2}`)), `{"x":2}`)
	expect(t, "JSON with one", s.kafkaReads(must(s.declare(own)), []byte(`{"x":3}`)), `{"x":3}`)
	s.shows("/subjects/t-value/versions", "[1]")
}

func TestKafkaReadsAvroMessages(t *testing.T) {
	off := start(t, func(o *brokertest.Options) { o.Schemas.Registry.Enabled = false })
	must(off.declare(avroOf(point)))
	s := off.another()
	must(s.declare(avroOf(point3)))
	expect(t, "a topic from before the registry", s.kafkaReads(0, []byte{84, 14}), "bare")
	id := s.register("t-value", "", point3).ID
	expect(t, "once it has a subject", s.kafkaReads(0, []byte{84, 14}), `{"x":42,"y":7}`)
	s.shows("/subjects/t-value/versions", "[1]")
	expect(t, "no version", s.kafkaReads(kafkabatch.NoVersion, []byte{84, 14}), `{"x":42,"y":7}`)
	expect(t, "marked already", s.kafkaReads(kafkabatch.NoVersion, append(schemaid.Prefix(id, nil), 2, 2, 2)), `{"z":1,"x":1,"y":1}`)
	expect(t, "not of its version", s.kafkaReads(0, []byte{2, 4, 6}), "bare")
	swapped := must(s.declare(avroOf(record("P", "y:int", "x:int"))))
	expect(t, "no version, and two that fit", s.kafkaReads(kafkabatch.NoVersion, []byte{84, 14}), "bare")
	expect(t, "the new version", s.kafkaReads(swapped, []byte{84, 14}), `{"y":42,"x":7}`)
}

func TestEachSideKeepsTheOthersRule(t *testing.T) {
	s := start(t)
	must(s.declare(avroOf(point)))
	s.wants(40901, "POST", "/subjects/t-value/versions", body("", record("P", "x:int"))) // BACKWARD, but not FULL
	s.register("t-value", "", point3)
	_, err := s.declare(avroOf(record("Renamed", "x:int", "y:int")))
	expect(t, "a change that only Pulsar allows", errors.Is(err, schema.ErrIncompatible), true)
}

func TestSubjectsOfDeletedTopics(t *testing.T) {
	s := start(t)
	for _, name := range []naming.TopicName{topic, topic.WithLocal("u"), topic} {
		must(s.Catalog.Schemas.ProducerSchema(t.Context(), name, avroOf(point)))
		expect(t, "deleting", s.Catalog.AfterDeletion(t.Context(), name), nil)
		expect(t, "versions that keep the id", s.bridge.Subjects.Cached().Size.Versions, 1)
	}
	s.shows("/subjects", "[]")
	s.register("t-value", "", point3)
	expect(t, "deleting", s.Catalog.AfterDeletion(t.Context(), topic), nil)
	expect(t, "subscribing to the new topic", s.subscribe(avroOf(point3)), nil)
	s.register("shared", "", `"int"`)
	s.wants(200, "PUT", "/config/u-value", `{"compatibility":"NONE"}`)
	expect(t, "deleting the namespace", s.Catalog.Namespaces.DeleteNamespace(t.Context(), defaultNamespace), nil)
	expect(t, "what is left", fmt.Sprint(s.bridge.Subjects.Cached().Size), "{1 1 0 5 0}")
}

func TestValidatingAllocatesNothing(t *testing.T) {
	s := start(t)
	r := kafkabatch.Record{Value: marked(s.register("t-value", "", point), `{"x":1,"y":2}`).Value}
	validate := s.bridge.Validator(topic, true)
	expect(t, "the record", validate(r), nil)
	expect(t, "allocations", testing.AllocsPerRun(1000, func() { validate(r) }), 0)
	expect(t, "a bare value passes", validate(kafkabatch.Record{Value: r.Value[5:]}) == nil, false)
	s.wants(200, "DELETE", "/subjects/t-value", "")
	expect(t, "a deleted version passes", validate(r) == nil, false)
}
