package kafka

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/sr"

	"geminga/integration/internal/testkit"
	"geminga/pkg/schemas/schemacodec"
	"geminga/pkg/testkit/avrotest"
)

var firstPair = flag.Uint64("registry.first", 0, "the seed of the first generated pair of schemas")

// avroReader returns the first values of a topic, and nil for each that the client cannot decode.
type avroReader func(topic, schema string, count int) []any

func (s *registrySite) goAvroReader() avroReader {
	client := testkit.NewClient(s.t, s.service)
	return func(topic, schema string, count int) []any {
		reader := testkit.Must[pulsar.Reader](s.t)(client.CreateReader(pulsar.ReaderOptions{
			Topic: topic, Schema: pulsar.NewAvroSchema(schema, nil), StartMessageID: pulsar.EarliestMessageID(),
		}))
		defer reader.Close()
		values := make([]any, count)
		for i := range values {
			if testkit.Must[pulsar.Message](s.t)(reader.Next(s.ctx())).GetSchemaValue(&values[i]) != nil {
				values[i] = nil
			}
		}
		return values
	}
}

func (s *registrySite) pythonAvroReader() avroReader {
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(*serializersDir, "python/bin/python"), "../serializers/read_avro.py", s.service)
	cmd.Stderr = os.Stderr
	input, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	testkit.AllSucceed(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() })
	answers := json.NewDecoder(output)
	return func(topic, schema string, count int) (values []any) {
		request := map[string]any{"topic": topic, "schema": schema, "count": count}
		testkit.AllSucceed(s.t, json.NewEncoder(input).Encode(request), answers.Decode(&values))
		return values
	}
}

// has reports that a client's value has all of the expected one. The Go client also returns the fields that only the writer has, and
// wraps the branch of a union in a map.
func has(got, want any) bool {
	members, isMap := got.(map[string]any)
	switch want := want.(type) {
	case map[string]any:
		for name, value := range want {
			if _, present := members[name]; !present || !has(members[name], value) {
				return false
			}
		}
		return true
	case []any:
		items, _ := got.([]any)
		same := len(items) == len(want)
		for i := 0; same && i < len(want); i++ {
			same = has(items[i], want[i])
		}
		return same
	}
	if isMap && len(members) == 1 {
		for _, branch := range members {
			return has(branch, want)
		}
	}
	if at, isTime := got.(time.Time); isTime {
		got = at.UnixMicro()
	}
	if number := reflect.ValueOf(got); number.CanInt() {
		got = float64(number.Int())
	}
	return got == want
}

// A client gets the value that was sent, or an error. It gets no error if the schemas differ only in ways that every client follows.
func TestGeneratedPairsOfSchemas(t *testing.T) {
	t.Parallel()
	s := standaloneWithRegistry(t, "schemaCompatibilityStrategy=ALWAYS_COMPATIBLE")
	testkit.AllSucceed(t, s.registry().SetCompatibility(s.ctx(), sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	readers, pairs := map[string]avroReader{"Go": s.goAvroReader()}, uint64(25)
	if *serializersDir != "" {
		readers["Python"], pairs = s.pythonAvroReader(), 500
	}
	outcomes := map[string]int{}
	for seed := *firstPair; seed < *firstPair+pairs; seed++ {
		pair, topic := avrotest.NewPair(seed), fmt.Sprint("pair", seed)
		want := s.sendWithBothProtocols(topic, pair, seed%2 == 0)
		for client, read := range readers {
			for i, got := range read(topic, pair.Reader, len(want)) {
				producer := []string{"Kafka", "Pulsar"}[2*i/len(want)]
				if client == "Go" && producer == "Pulsar" {
					continue // as from Pulsar, it gets the writer's value, without its own defaults and aliases
				}
				var expected any
				testkit.AllSucceed(t, json.Unmarshal([]byte(want[i]), &expected))
				outcomes[fmt.Sprintf("%s to %s, decoded: %t", producer, client, got != nil)]++
				if got == nil && pair.Plain || got != nil && !has(got, expected) {
					t.Errorf("seed %d, %s to %s: got %v, want %s\nwriter %s\nreader %s", seed, producer, client, got, want[i], pair.Writer, pair.Reader)
				}
			}
		}
	}
	t.Log(outcomes)
}

// sendWithBothProtocols sends some values as one Kafka batch, and then with a Pulsar producer. It returns what a reader must get.
func (s *registrySite) sendWithBothProtocols(topic string, pair *avrotest.Pair, batched bool) (want []string) {
	if batched { // otherwise the reader's schema is not among the topic's versions
		s.register(topic+"-value", sr.Schema{Schema: pair.Reader})
	}
	id := s.register(topic+"-value", sr.Schema{Schema: pair.Writer})
	codec := testkit.Must[*schemacodec.Codec](s.t)(schemacodec.New(schemacodec.Schema{Type: "AVRO", Data: []byte(pair.Writer)}))
	var records [][]byte
	var lines strings.Builder
	for range 6 {
		written, read := pair.Value()
		records = append(records, withID(id, nil, testkit.Must[schemacodec.Message](s.t)(codec.Encode([]byte(written))).Value...))
		lines.WriteString(written + "\n")
		want = append(want, read)
	}
	testkit.AllSucceed(s.t, s.sendBatch(topic, records...))
	args := []string{"produce", topic, "--compression", "lz4", "--batch", "1"}
	if batched {
		args[len(args)-1] = "6"
	}
	s.geminga(append(args, strings.Fields(lines.String())...)...)
	return append(want, want...)
}

func TestValuesAreCheckedAgainstAJSONSchema(t *testing.T) {
	t.Parallel()
	s := standaloneWithRegistry(t)
	s.register("price", sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"number","minimum":0}`})
	id := s.register("t-value", sr.Schema{
		Type: sr.TypeJSON, Schema: `{"type":"object","properties":{"price":{"$ref":"price.json"}},"required":["price"]}`,
		References: []sr.SchemaReference{{Name: "price.json", Subject: "price", Version: 1}},
	})
	s.geminga("produce", "t", `{"price": 2.5}`)
	fromConsole := func(value string) string {
		body := testkit.Must[[]byte](t)(json.Marshal(map[string]any{
			"payloadFormat": "latestSchema", "messages": []any{map[string]string{"payload": value}},
		}))
		url := "http://" + s.brokers[0].HTTP + "/topics/persistent/public/default/t"
		answer := testkit.Must[*http.Response](t)(http.Post(url, "application/json", bytes.NewReader(body)))
		defer answer.Body.Close()
		return string(testkit.Must[[]byte](t)(io.ReadAll(answer.Body)))
	}
	for value, reason := range map[string]string{`{}`: "missing property 'price'", `{"price":-1}`: "minimum", `tea`: "not JSON"} {
		cmd := exec.CommandContext(s.ctx(), filepath.Join(*testkit.BinDir, "geminga"), "produce", "t", value, "--url", "http://"+s.brokers[0].HTTP)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		out, _ := cmd.CombinedOutput()
		s.wantIn("geminga produce", string(out), reason)
		s.wantIn("the console", fromConsole(value), reason)
	}
	s.wantIn("the console", fromConsole(`{"price":3}`), `"errorCode":0`)
	want := [][]byte{withID(id, nil, []byte(`{"price":2.5}`)...), withID(id, nil, []byte(`{"price":3}`)...)}
	s.wantIn("a Kafka consumer", fmt.Sprint(s.values("t", 2)), fmt.Sprint(want))
}
