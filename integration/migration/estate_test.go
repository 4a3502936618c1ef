package migration

import (
	"context"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/realpulsar"
	"geminga/integration/internal/testkit"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/remote/client"
)

// estate is a namespace that is moved by the commands, from a real Pulsar or from a Geminga that stands for one.
type estate struct {
	t          *testing.T
	old, fresh side
	from, to   string // the URLs of the admin REST
	kafka      string // the address of Geminga's listener, which serves acme/kafka
	real       bool
	namespace  string
}

const oldName = "standalone"

// startEstate starts a Geminga in place of Pulsar if version is empty.
func startEstate(t *testing.T, version string, pulsarSets ...string) *estate {
	const transactions = "transactionCoordinatorEnabled=true"
	e := &estate{t: t, real: version != "", kafka: testkit.Must[string](t)(harness.FreeAddr())}
	connect := func(web, service string) (side, string) {
		return side{t, adminclient.New(adminclient.Options{URLs: []string{"http://" + web}}), &client.Options{URL: service}},
			"http://" + web
	}
	p, service := testkit.StartStandalone(t, append(eager, "advertisedAddress=127.0.0.1", transactions,
		"kafkaListeners=PLAINTEXT://"+e.kafka, "kafkaTenant=acme", "kafkaNamespace=kafka")...)
	e.fresh, e.to = connect(p.HTTP, service)
	if e.real {
		o := realpulsar.Options{Version: version, Cache: *testkit.BinDir, Dir: testkit.WorkDir(t),
			Sets: append(pulsarSets, transactions)}
		var err error
		p, service, err = realpulsar.Start(testkit.Deadline(t, 10*time.Minute), o)
		testkit.AllSucceed(t, err)
		t.Cleanup(p.Kill)
	} else {
		p, service = testkit.StartStandalone(t, "advertisedAddress=127.0.0.1", "defaultRetentionTimeInMinutes=0",
			"defaultRetentionSizeInMB=0", transactions)
	}
	e.old, e.from = connect(p.HTTP, service)
	e.old.do(`PUT tenants/acme {"allowedClusters":[%q]}`, oldName)
	return e
}

// in returns the estate of a subtest, with a new namespace.
func (e estate) in(t *testing.T, namespace string) *estate {
	e.t, e.old.t, e.fresh.t, e.namespace = t, t, t, "acme/"+namespace
	e.old.do(`PUT namespaces/%s {"replication_clusters":[%q]}`, e.namespace, oldName)
	return &e
}

func (e *estate) topic(local string) string { return "persistent://" + e.namespace + "/" + local }

func (e *estate) path(local string) string {
	return "persistent/" + e.namespace + "/" + strings.ReplaceAll(url.QueryEscape(local), "+", "%20")
}

func (e *estate) name(local string) naming.TopicName {
	return testkit.Must[naming.TopicName](e.t)(naming.ParseTopicName(e.topic(local)))
}

// create makes a topic on Pulsar with the subscription billing.
func (e *estate) create(local string) {
	e.t.Helper()
	e.old.do("PUT %[1]s\nPUT %[1]s/subscription/billing", e.path(local))
}

func (e *estate) command(ctx context.Context, args string) *exec.Cmd {
	pause := map[bool]string{true: "200ms", false: "10ms"}[e.real]
	words := strings.Fields(fmt.Sprint("migrate --pause ", pause, " ", args, " ", e.namespace, " --from ", e.from, " --url ", e.to))
	cmd := exec.CommandContext(ctx, filepath.Join(*testkit.BinDir, "geminga"), words...)
	cmd.Env = []string{"HOME=" + e.t.TempDir()}
	return cmd
}

// migrate runs a command, which must end with a code and print all the words.
func (e *estate) migrate(args string, code int, words ...string) string {
	e.t.Helper()
	cmd := e.command(testkit.Deadline(e.t, 30*time.Minute), args)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		e.t.Fatalf("migrate %s: %v, want code %d\n%s", args, err, code, out)
	}
	testkit.WantLine(e.t, string(out), words...)
	return string(out)
}

func (s side) client() *client.Client {
	c := testkit.Must[*client.Client](s.t)(s.connect(s.t.Context(), naming.TopicName{}))
	s.t.Cleanup(c.Close)
	return c
}

// send publishes messages one by one, and leaves.
func (s side) send(o client.ProducerOptions, messages ...*client.Outgoing) {
	s.t.Helper()
	p := testkit.Must[*client.Producer](s.t)(s.client().NewProducer(s.t.Context(), o))
	for _, m := range messages {
		testkit.Must[client.MessageID](s.t)(p.Send(s.t.Context(), m))
	}
	testkit.AllSucceed(s.t, p.Close(s.t.Context()))
}

// publish sends each word as a message.
func (s side) publish(topic, words string) {
	s.t.Helper()
	var messages []*client.Outgoing
	for word := range strings.FieldsSeq(words) {
		messages = append(messages, &client.Outgoing{Payload: []byte(word)})
	}
	s.send(client.ProducerOptions{Topic: topic}, messages...)
}

// subscribe connects a consumer of billing that begins at the end if the subscription is new, as consumers do by default.
func (s side) subscribe(topic string) pulsar.Consumer {
	s.t.Helper()
	o := pulsar.ConsumerOptions{Topic: topic, SubscriptionName: "billing", Type: pulsar.Shared, AckWithResponse: true}
	return testkit.Must[pulsar.Consumer](s.t)(testkit.NewClient(s.t, s.URL).Subscribe(o))
}

// take acknowledges the next messages, which must be the words. A long one is written as its size.
func take(t *testing.T, k pulsar.Consumer, words string) {
	t.Helper()
	for want := range strings.FieldsSeq(words) {
		m, err := k.Receive(testkit.Deadline(t, time.Minute))
		if err != nil {
			t.Fatalf("%s does not come: %v", want, err)
		}
		got := string(m.Payload())
		if len(got) > 100 {
			got = fmt.Sprint(len(got))
		}
		testkit.AllSucceed(t, k.Ack(m))
		if got != want {
			t.Fatalf("%s comes in place of %s", got, want)
		}
	}
}

func (s side) consume(topic, words string) {
	s.t.Helper()
	k := s.subscribe(topic)
	defer k.Close()
	take(s.t, k, words)
}

// TestEstates needs no Pulsar, and so runs in CI.
func TestEstates(t *testing.T) {
	t.Parallel()
	runEstates(t, startEstate(t, ""))
}

func TestEstatesOnPulsar(t *testing.T) {
	if *version == "" {
		t.Skip("make campaign WHAT=migration runs it")
	}
	runEstates(t, startEstate(t, *version))
}

func runEstates(t *testing.T, e *estate) {
	for _, c := range []struct {
		name string
		run  func(*estate)
	}{
		{"cancel", cancelsInSeconds}, {"sizes", movesTheLargestMessages}, {"exclusive", fencesNoProducer},
		{"early", rewindsAnEarlyConsumer}, {"names", movesOddNames}, {"limited", outlastsARateLimit},
		{"transactions", namesAnOpenTransaction}, {"policies", noPolicyRefusesOldMessages}, {"local", namesLocalMessages},
		{"readers", verifiesWhereReadersAreRefused}, {"replicated", ignoresMarkersOfReplication}, {"kafka", comparesKafkasRecords},
		{"removed", findsOneRemoved}, {"changed", findsOneChanged}, {"ahead", findsOnePositionAhead}, {"resumed", resumesAComparison},
		{"holders", asksOnlyTopicsWithPolicies},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(e.in(t, c.name)) })
	}
}
