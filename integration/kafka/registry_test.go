package kafka

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

// registrySite is a groupSite whose brokers serve the schema registry.
type registrySite struct {
	*groupSite
	urls []string
}

func (s *registrySite) registrySets(more ...string) []string {
	_, port, _ := strings.Cut(testkit.Must[string](s.t)(harness.FreeAddr()), ":")
	s.urls = append(s.urls, "http://127.0.0.1:"+port)
	return s.brokerSets(append(more, "schemaRegistryPort="+port)...)
}

func standaloneWithRegistry(t *testing.T, sets ...string) *registrySite {
	s := &registrySite{groupSite: &groupSite{t: t}}
	p, service := testkit.StartStandalone(t, s.registrySets(sets...)...)
	s.brokers, s.service = append(s.brokers, p), service
	return s
}

func (s *registrySite) registry(options ...sr.ClientOpt) *sr.Client {
	return testkit.Must[*sr.Client](s.t)(sr.NewClient(append([]sr.ClientOpt{sr.URLs(s.urls...)}, options...)...))
}

func (s *registrySite) register(subject string, schema sr.Schema) int {
	s.t.Helper()
	return testkit.Must[sr.SubjectSchema](s.t)(s.registry().CreateSchema(s.ctx(), subject, schema)).ID
}

// sendBatch puts the values into one batch.
func (s *registrySite) sendBatch(topic string, values ...[]byte) error {
	cl := s.client(kgo.ManualFlushing(), kgo.AllowAutoTopicCreation())
	defer cl.Close()
	var result kgo.FirstErrPromise
	ctx := s.ctx()
	for _, value := range values {
		cl.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, result.Promise())
	}
	testkit.AllSucceed(s.t, cl.Flush(ctx))
	return result.Err()
}

func (s *registrySite) values(topic string, n int) (values [][]byte) {
	s.t.Helper()
	cl, ctx := s.client(kgo.ConsumeTopics(topic)), s.ctx()
	defer cl.Close()
	for len(values) < n {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, r.Value) })
		testkit.AllSucceed(s.t, ctx.Err())
	}
	return values
}

func (s *registrySite) geminga(args ...string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.ctx(), filepath.Join(*testkit.BinDir, "geminga"),
		append(args, "--url", "http://"+s.brokers[0].HTTP)...)
	cmd.Env = []string{"HOME=" + s.t.TempDir()}
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("geminga %v: %v: %s", args, err, out)
	}
	return string(out)
}

func (s *registrySite) wantIn(what, got, want string) {
	s.t.Helper()
	if !strings.Contains(got, want) {
		s.t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

func withID(id int, path []int, payload ...byte) []byte {
	prefix, _ := new(sr.ConfluentHeader).AppendEncode(nil, id, path)
	return append(prefix, payload...)
}

type point struct{ X, Y, Z int }

const (
	pointV1 = `{"type":"record","name":"Point","fields":[{"name":"X","type":"int"},{"name":"Y","type":"int"}]}`
	pointV2 = `{"type":"record","name":"Point","fields":[{"name":"Z","type":"int","default":0},{"name":"X","type":"int"},` +
		`{"name":"Y","type":"int"}]}`
)

func (s *registrySite) pulsarReader(topic string, schema pulsar.Schema) pulsar.Reader {
	return testkit.Must[pulsar.Reader](s.t)(testkit.NewClient(s.t, s.service).CreateReader(pulsar.ReaderOptions{
		Topic: topic, Schema: schema, StartMessageID: pulsar.EarliestMessageID(),
	}))
}

func (s *registrySite) points(topic string, n int) string {
	var text strings.Builder
	ctx := s.ctx()
	reader := s.pulsarReader(topic, pulsar.NewAvroSchema(pointV2, nil))
	defer reader.Close()
	for range n {
		var p point
		if m := testkit.Must[pulsar.Message](s.t)(reader.Next(ctx)); m.GetSchemaValue(&p) != nil {
			fmt.Fprintf(&text, "(%s)", m.Properties()["kafka.undecodable"])
		} else {
			fmt.Fprint(&text, p)
		}
	}
	return text.String()
}

func TestOneSchemaForBothProtocols(t *testing.T) {
	t.Parallel()
	store := "objectStores=local=file://" + t.TempDir()
	s := standaloneWithRegistry(t, store)
	v1, v2 := s.register("t-value", sr.Schema{Schema: pointV1}), s.register("t-value", sr.Schema{Schema: pointV2})
	old, unknown := withID(v1, nil, 84, 14), withID(99, nil, 84, 14)
	testkit.AllSucceed(t, s.sendBatch("t", old), s.sendBatch("t", withID(v2, nil, 6, 2, 4), old, unknown))
	for _, unbatched := range []bool{false, true} {
		producer := testkit.Must[pulsar.Producer](t)(testkit.NewClient(t, s.service).CreateProducer(pulsar.ProducerOptions{
			Topic: "t", Schema: pulsar.NewAvroSchema(pointV2, nil), DisableBatching: unbatched,
		}))
		testkit.Must[pulsar.MessageID](t)(producer.Send(s.ctx(), &pulsar.ProducerMessage{Value: point{4, 5, 6}}))
	}
	s.geminga("produce", "t", `{"X":4,"Y":5,"Z":6}`)
	check := func(s *registrySite, topic string) {
		t.Helper()
		s.wantIn("Pulsar's reader", s.points(topic, 7),
			"{42 7 0}{1 2 3}{42 7 0}(the record names the id 99, which the registry does not have){4 5 6}{4 5 6}{4 5 6}")
		sent := withID(v2, nil, 12, 8, 10)
		s.wantIn("Kafka's consumer", fmt.Sprint(s.values(topic, 7)[3:]), fmt.Sprint([][]byte{unknown, sent, sent, sent}))
	}
	check(s, "t")
	bytes := testkit.Must[pulsar.Message](t)(s.pulsarReader("t", nil).Next(s.ctx()))
	s.wantIn("a reader of bytes", string(bytes.Payload()), string(old))
	s.wantIn("geminga tail", s.geminga("tail", "t"), `{"X":42,"Y":7}`+"\n"+`{"Z":3,"X":1,"Y":2}`)
	_, page := testkit.Ask(s.ctx(), t, "GET", s.brokers[0].HTTP, "/admin/geminga/v1/messages/persistent/public/default/t")
	s.wantIn("the console", page, `{\"X\":42,\"Y\":7}`)

	taken := testkit.Must[adminclient.BackupResult](t)(
		testkit.BackupJob(s.ctx(), s.brokers[0], adminclient.BackupRequest{Kind: "backup"}))
	job := func(s *registrySite, r adminclient.BackupRequest) error {
		r.Backup = taken.Backup.ID
		_, err := testkit.BackupJob(s.ctx(), s.brokers[0], r)
		return err
	}
	part := adminclient.BackupRequest{Kind: "restore", Only: "persistent://public/default/t", As: "persistent://public/default/copy"}
	testkit.AllSucceed(t, job(s, part))
	check(s, "copy")
	restored := standaloneWithRegistry(t, store)
	testkit.AllSucceed(t, restored.registry().SetMode(s.ctx(), sr.ModeImport, "other")[0].Err)
	testkit.Must[sr.SubjectSchema](t)(restored.registry().CreateSchemaWithIDAndVersion(s.ctx(), "other", sr.Schema{Schema: `"int"`}, v1, 1))
	s.wantIn("a restore over another's id", fmt.Sprint(job(restored, part)), fmt.Sprint("another schema with the id ", v1))
	for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
		testkit.Must[[]int](t)(restored.registry().DeleteSubject(s.ctx(), "other", how))
	}
	testkit.AllSucceed(t, job(restored, adminclient.BackupRequest{Kind: "restore"}))
	check(restored, "t")
	if id := restored.register("u", sr.Schema{Schema: `"long"`}); id == s.register("u", sr.Schema{Schema: `"int"`}) {
		t.Errorf("the id %d was given out after the backup, and again after the restore", id)
	}

	s.geminga("policies", "set", "t", "schema-validation", "on")
	testkit.AllSucceed(t, s.sendBatch("t", old, nil))
	for _, value := range [][]byte{unknown, {84, 14}, withID(s.register("u", sr.Schema{Schema: `"int"`}), nil, 2)} {
		s.wantError(fmt.Sprintf("with validation, %x", value), s.sendBatch("t", value), kerr.InvalidRecord)
	}
	s.checkProtoFiles()
	s.checkOrderOfABacklog()
}

// checkOrderOfABacklog mixes entries that are translated with others that are not, more than a connection's queue holds.
func (s *registrySite) checkOrderOfABacklog() {
	ids := []int{s.register("long-value", sr.Schema{Schema: pointV1}), s.register("long-value", sr.Schema{Schema: pointV2})}
	producer := testkit.Must[pulsar.Producer](s.t)(testkit.NewClient(s.t, s.service).CreateProducer(pulsar.ProducerOptions{
		Topic: "long", Schema: pulsar.NewAvroSchema(pointV2, nil),
	}))
	const rounds, each = 8, 3000
	var want strings.Builder
	for round := range rounds {
		var values [][]byte
		for i := range each {
			version := i % 2 * (round % 2)
			value := binary.AppendVarint(withID(ids[version], nil, make([]byte, version)...), int64(round))
			values = append(values, binary.AppendVarint(value, int64(i)))
			fmt.Fprint(&want, point{round, i, 0})
		}
		testkit.AllSucceed(s.t, s.sendBatch("long", values...))
		testkit.Must[pulsar.MessageID](s.t)(producer.Send(s.ctx(), &pulsar.ProducerMessage{
			Value: point{Z: round}, Key: strings.Repeat("k", 100_000),
		}))
		fmt.Fprint(&want, point{Z: round})
	}
	if got := s.points("long", rounds*(each+1)); got != want.String() {
		s.t.Errorf("the backlog differs; it begins with %.200s", got)
	}
}

func (s *registrySite) checkProtoFiles() {
	dir := s.t.TempDir()
	for name, text := range map[string]string{
		"item.proto":  "message Item { int32 n = 1; }",
		"order.proto": `import "item.proto"; message A {} message Order { Item item = 1; }`,
	} {
		testkit.AllSucceed(s.t, os.WriteFile(filepath.Join(dir, name), []byte("\ufeffsyntax = \"proto3\";\r\n"+text), 0o600))
	}
	s.geminga("schemas", "add", "orders", filepath.Join(dir, "order.proto"), "--message", "Order")
	s.geminga("produce", "orders", `{"item":{"n":5}}`)
	id := testkit.Must[sr.SubjectSchema](s.t)(s.registry().SchemaByVersion(s.ctx(), "orders-value", -1)).ID
	s.wantIn("Protobuf for Kafka", fmt.Sprint(s.values("orders", 1)), fmt.Sprint([][]byte{withID(id, []int{1}, 10, 2, 8, 5)}))
	testkit.AllSucceed(s.t, s.sendBatch("orders", withID(id, []int{1}, 10, 2, 8, 6)))
	s.wantIn("Protobuf in geminga", s.geminga("tail", "orders"), `{"item":{"n":6}}`)

	testkit.MustAdmin(s.t, s.brokers[0], "POST", "schemas/public/default/typed/schema",
		`{"type":"PROTOBUF_NATIVE","schema":"message A {} message B { optional int32 b = 1; }","properties":{"message":"B"}}`)
	s.geminga("produce", "typed", `{"b":1}`)
}

func TestRegistryWithTLSAndTokens(t *testing.T) {
	t.Parallel()
	const secret = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U="
	port := testkit.Must[*harness.TLSPort](t)(harness.NewTLSPort(t.TempDir()))
	s := standaloneWithRegistry(t, append(port.Sets, "schemaRegistryTlsEnabled=true", "authenticationEnabled=true",
		"authorizationEnabled=true", "superUserRoles=root", "authenticationProviders=AuthenticationProviderToken",
		"tokenSecretKey=data:;base64,"+secret, "kafkaProtocolMap=PLAINTEXT:SASL_PLAINTEXT")...)
	s.urls[0] = strings.Replace(s.urls[0], "http", "https", 1)
	token := strings.TrimSpace(testkit.RunDaemon(t, "brokerd", "tokens", "create", "-sk", secret, "-s", "root"))
	_, err := s.registry(sr.DialTLSConfig(port.Client)).Subjects(s.ctx())
	s.wantIn("without a token", fmt.Sprint(err), "authentication required")
	exerciseFranz(s.ctx(), t, s.registry(sr.DialTLSConfig(port.Client), sr.BearerToken(token)))
	exerciseFranz(s.ctx(), t, s.registry(sr.DialTLSConfig(port.Client), sr.BasicAuth("root", token)))
}

// exerciseFranz takes a schema of each type, with a reference, from its registration to its deletion.
func exerciseFranz(ctx context.Context, t *testing.T, cl *sr.Client) {
	t.Helper()
	version, all := testkit.Must[sr.SubjectSchema](t), testkit.Must[[]sr.SubjectSchema](t)
	for kind, c := range map[sr.SchemaType]struct{ name, inner, outer, incompatible string }{
		sr.TypeAvro:     {"Point", pointV1, `["null","Point"]`, `"int"`},
		sr.TypeJSON:     {"n.json", `{"type":"number"}`, `{"$ref":"n.json"}`, `{"type":"integer"}`},
		sr.TypeProtobuf: {"a/n.proto", "message N {}", `import "a/n.proto"; message M { optional N n = 1; }`, "message O {}"},
	} {
		inner := version(cl.CreateSchema(ctx, c.name, sr.Schema{Type: kind, Schema: c.inner}))
		schema := sr.Schema{Type: kind, Schema: c.outer, References: []sr.SchemaReference{{Name: c.name, Subject: c.name, Version: 1}}}
		outer := version(cl.CreateSchema(ctx, "franz", schema))
		testkit.AllSucceed(t, cl.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, "franz")[0].Err,
			cl.SetMode(ctx, sr.ModeReadWrite, "franz")[0].Err, cl.ResetMode(ctx, "franz")[0].Err)
		verdict := testkit.Must[sr.CheckCompatibilityResult](t)(
			cl.CheckCompatibility(ctx, "franz", -1, sr.Schema{Type: kind, Schema: c.incompatible}))
		got := fmt.Sprint(version(cl.LookupSchema(ctx, "franz", schema)).ID, all(cl.SchemaReferences(ctx, c.name, 1))[0].ID,
			testkit.Must[sr.Schema](t)(cl.SchemaByID(ctx, inner.ID)).Schema, all(cl.Schemas(ctx, "franz"))[0].Type,
			cl.Compatibility(ctx, "franz")[0].Level, verdict.Is)
		if want := fmt.Sprint(outer.ID, outer.ID, c.inner, kind, sr.CompatFull, false); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		for _, subject := range []string{"franz", c.name} {
			testkit.AllSucceed(t, cl.DeleteSchema(ctx, subject, 1, sr.SoftDelete), cl.DeleteSchema(ctx, subject, 1, sr.HardDelete))
		}
	}
}
