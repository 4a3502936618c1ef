package admin

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"geminga/pkg/broker"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
)

// session runs lines "METHOD path [body] => start of status and answer" against a real broker.
func session(t *testing.T, cluster *bookietest.Cluster, script string) {
	t.Helper()
	client := cluster.Client()
	s, err := broker.Open(t.Context(), broker.Options{Bookies: client, Store: client, Watch: client.Watch},
		pulsar.New(pulsar.Options{ListenAddress: "127.0.0.1:0"}))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(context.Background())
	h := newHandler(t, Options{Broker: BrokerOf(s)})
	paths := strings.NewReplacer("$T", "/admin/v2/persistent/public/default", "$N", "/admin/v2/namespaces/public/default")
	for line := range strings.Lines(strings.TrimSpace(script)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		parts := append(strings.SplitN(paths.Replace(request), " ", 3), "")
		code, body := do(h, parts[0], parts[1], parts[2])
		if got := fmt.Sprint(code, " ", strings.ReplaceAll(body, "persistent://public/default/", "")); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s\nwant %s", request, got, want)
		}
	}
}

func memoryBookies(t *testing.T) *bookietest.Cluster {
	cluster := bookietest.New(bookietest.Options{})
	t.Cleanup(cluster.Close)
	return cluster
}

func TestNamesInPaths(t *testing.T) {
	session(t, memoryBookies(t), `
		PUT $T/x+y => 204
		PUT $T/x%20y/ => 409
		PUT $T/x%2By => 204
		PUT $T/x%252By => 204
		PUT $T/ä%2B|+z => 204
		GET $T/ => 200 ["x y","x%2By","x+y","ä+| z"]
		DELETE $T/x+y => 204
		GET $T => 200 ["x%2By","x+y",
		PUT $T/t/subscription/a%2Bb => 204
		PUT $T/t/subscription/a%252Bb => 204
		PUT $T/t/subscription/100%25 => 204
		GET $T/t/subscriptions => 200 ["100%","a b","a+b"]
		PUT $T/p/partitions/ "3" => 204
		POST $T/p/partitions "x" => 412
		GET $T/p/partitions => 200 {"partitions":3`)
}

// What one broker writes into a path, another reads as the same name.
func TestPathsBetweenBrokers(t *testing.T) {
	for _, name := range []string{"a b+c%20d%", "ä?#;", "..", "x/y"} {
		k := &keeper{}
		topic, err := naming.ParseTopicName("persistent://t/n/" + name + "-partition-0")
		if err != nil {
			t.Fatal(err)
		}
		newHandler(t, brokerOptions(k)).ServeHTTP(httptest.NewRecorder(),
			httptest.NewRequest("DELETE", topicPath(topic)+subscriptionPath(name), nil))
		if want := fmt.Sprintf("[delete %s of %s false]", name, topic.Local); fmt.Sprint(k.asked) != want {
			t.Errorf("%q instead of %s", k.asked, want)
		}
	}
}

func TestPartitionedTopicsAsAWhole(t *testing.T) {
	cluster := memoryBookies(t)
	session(t, cluster, `
		GET $T/p/partitions?checkAllowAutoCreation=false => 404
		GET $T/p/partitions => 404
		PUT $T/p/unload => 404
		PUT $T/p/partitions 2 => 204
		GET $T/partitioned => 200 ["p"]
		PUT $T/p/subscription/s {"ledgerId":-1,"entryId":-1} => 204
		PUT $T/p/subscription/s => 409
		PUT $T/p/subscription/t [ => 400
		PUT $T/p/unload => 204`)
	stranded := metadata.TopicKey("public", "default", naming.Persistent, "p-partition-3")
	cluster.Transact(metadata.Txn{}.Then(metadata.Put(stranded, []byte(`{"epoch":0,"ledgers":[]}`))))
	session(t, cluster, `
		POST $T/p/partitions 4 => 204
		GET $T/p-partition-2/subscriptions => 200 ["s"]
		GET $T/p-partition-3/subscriptions => 200 ["s"]
		PUT $T/p-partition-1/subscription/one => 204
		PUT $T/p-partition-0-s-DLQ/subscription/other => 204
		GET $T/p/subscriptions => 200 ["one","s"]
		DELETE $T/p/subscription/one => 204
		DELETE $T/p/subscription/one => 404
		POST $T/p/terminate => 405
		POST $T/p/terminate/partitions => 200 {"0":{"ledgerId":`)
}

func TestPolicyRoutes(t *testing.T) {
	session(t, memoryBookies(t), `
		GET $N/schemaCompatibilityStrategy => 200 "UNDEFINED"
		GET $N/isAllowAutoUpdateSchema => 200 true
		GET $N/schemaValidationEnforced => 200 false
		GET $N/deduplication => 200
		GET $N-none/deduplication => 404
		PUT $N/schemaCompatibilityStrategy "BACKWARD" => 204
		POST $N/publishRate {"publishThrottlingRateInMsg":5} => 204
		PUT $N/schemaCompatibilityStrategy "SIDEWAYS" => 400
		POST $N/deduplication 7 => 400
		POST $N/deduplication false => 204
		GET $N/deduplication => 200 false
		GET $N/publishRate => 200 {"publishThrottlingRateInMsg":5
		GET $T/t/schemaCompatibilityStrategy => 404
		PUT $T/t/partitions 2 => 204
		GET $T/t/schemaCompatibilityStrategy => 200
		PUT $T/t-partition-0/schemaCompatibilityStrategy "FORWARD" => 412
		PUT $T/t/schemaCompatibilityStrategy "FORWARD" => 204
		GET $T/t/schemaCompatibilityStrategy?applied=true => 200 "FORWARD"
		DELETE $T/t/schemaCompatibilityStrategy => 204
		GET $T/t/schemaCompatibilityStrategy?applied=true => 200 "BACKWARD"`)
}
