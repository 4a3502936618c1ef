package messaging

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/integration/internal/torture"
	"geminga/rpc/pulsarpb"
)

// schemaLoad fills the registry of a cluster and measures it.
type schemaLoad struct {
	t       *testing.T
	cluster *harness.Cluster
}

// TestSchemasAtScale reports times and memory as the registry fills. It asserts the answers and a bound on memory.
func TestSchemasAtScale(t *testing.T) {
	t.Parallel()
	l := schemaLoad{t, testkit.StartCluster(t, harness.Options{
		Bookies: 3, Brokers: 1, BrokerSets: []string{"schemaCompatibilityStrategy=FULL_TRANSITIVE"},
	})}
	topics, versions, clients := testkit.Sizes(200, 10_000), testkit.Sizes(50, 1000), testkit.Sizes(8, 64)
	l.stage("one schema", "one", 0, optionalFields(0, 15))

	testkit.InParallel(t, 8, func(worker int) (err error) {
		for n := worker + 1; n < topics && err == nil; n += 8 {
			err = l.upload(fmt.Sprint("topic-", n), 0, optionalFields(n, 15))
		}
		return err
	})
	l.stage(fmt.Sprint(topics, " topics"), "topic-0", 0, optionalFields(topics, 15))

	for n := range versions - 1 {
		if err := l.upload("versions", n, optionalFields(n, 15)); err != nil {
			t.Fatal(err)
		}
	}
	l.stage(fmt.Sprint(versions, " versions"), "versions", versions-1, optionalFields(versions, 15))

	large := optionalFields(0, 17_000)
	testkit.InParallel(t, clients, func(int) error { return l.upload("large", 0, large) })
	l.stage(fmt.Sprint(len(large), " bytes"), "large", 1, optionalFields(1, 17_000))
}

func optionalFields(first, count int) string {
	var fields strings.Builder
	for n := range count {
		fmt.Fprintf(&fields, `,{"name":"field%05d","type":["null","string"],"default":null}`, first+n)
	}
	return userSchema(fields.String())
}

func (l schemaLoad) upload(topic string, version int, definition string) error {
	url := "http://" + l.cluster.Brokers[0].HTTP + "/admin/v2/schemas/public/default/" + topic + "/schema"
	client := http.Client{Timeout: time.Minute}
	answer, err := client.Post(url, "application/json", strings.NewReader(fmt.Sprintf(`{"type":"AVRO","schema":%q}`, definition)))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && !strings.Contains(string(body), fmt.Sprintf(`{"version":%d}`, version)) {
		return fmt.Errorf("version %d of %s: %s %s", version, topic, answer.Status, body)
	}
	return err
}

// stage adds one version and asks for it as clients do.
func (l schemaLoad) stage(name, topic string, version int, definition string) {
	t, start := l.t, time.Now()
	if err := l.upload(topic, version, definition); err != nil {
		t.Fatal(err)
	}
	added := time.Since(start)
	conn := testkit.Must[*torture.Client](t)(torture.Join(strings.TrimPrefix(l.cluster.URLs[0], "pulsar://"), ""))
	defer conn.Close()
	topic, number := "persistent://public/default/"+topic, binary.BigEndian.AppendUint64(nil, uint64(version))

	lookup, _ := l.median(conn, torture.Lookup(topic), pulsarpb.BaseCommand_LOOKUP_RESPONSE)
	testkit.Must[*pulsarpb.BaseCommand](t)(conn.Ask(torture.Producer(topic, 1), pulsarpb.BaseCommand_PRODUCER_SUCCESS))
	get, answer := l.median(conn, l.frame(&pulsarpb.BaseCommand{
		Type:      pulsarpb.BaseCommand_GET_SCHEMA.Enum(),
		GetSchema: &pulsarpb.CommandGetSchema{RequestId: new(uint64(1)), Topic: &topic, SchemaVersion: number},
	}), pulsarpb.BaseCommand_GET_SCHEMA_RESPONSE)
	got := answer.GetSchemaResponse.GetSchema()
	if string(got.GetSchemaData()) != definition {
		t.Fatalf("%s: %.300s", name, answer)
	}
	known, answer := l.median(conn, l.frame(&pulsarpb.BaseCommand{
		Type:              pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA.Enum(),
		GetOrCreateSchema: &pulsarpb.CommandGetOrCreateSchema{RequestId: new(uint64(1)), Topic: &topic, Schema: got},
	}), pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA_RESPONSE)
	if !slices.Equal(answer.GetOrCreateSchemaResponse.GetSchemaVersion(), number) {
		t.Fatalf("%s: %s", name, answer)
	}
	t.Logf("%s: LOOKUP %v, GET_SCHEMA %v, known schema %v, new version %v; RSS of the broker %d MiB, of a bookie %d MiB",
		name, lookup, get, known, testkit.Round(added), l.resident(l.cluster.Brokers[0]), l.resident(l.cluster.Bookies[0]))
}

func (l schemaLoad) frame(command *pulsarpb.BaseCommand) []byte {
	body := testkit.Must[[]byte](l.t)(proto.Marshal(command))
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(body)+4))
	return append(binary.BigEndian.AppendUint32(frame, uint32(len(body))), body...)
}

func (l schemaLoad) median(
	conn *torture.Client, frame []byte, want pulsarpb.BaseCommand_Type,
) (_ time.Duration, last *pulsarpb.BaseCommand) {
	times := make([]time.Duration, testkit.Sizes(21, 1001))
	for i := range times {
		start := time.Now()
		last = testkit.Must[*pulsarpb.BaseCommand](l.t)(conn.Ask(frame, want))
		times[i] = time.Since(start)
	}
	slices.Sort(times)
	return times[len(times)/2].Round(time.Microsecond), last
}

func (l schemaLoad) resident(p *harness.Proc) int64 {
	mib := testkit.Must[int64](l.t)(torture.RSS(p.PID())) >> 20
	if mib > 1024 {
		l.t.Errorf("%s takes %d MiB", p.Name, mib)
	}
	return mib
}
