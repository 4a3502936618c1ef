package telemetry

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/testkit/otlptest"
)

const (
	applicationSpan = "00000000000000aa"

	// Traces as tree prints them.
	storedTree = "publish@brokerd(Append@brokerd(Append@bookied(raft commit@bookied(journal sync@bookied raft replicate@bookied)))"
	readTree   = "deliver@brokerd(Read@brokerd)"
)

func traceID(n int) string { return fmt.Sprintf("%032x", n) }

func tracedMessage(trace int, flags string) *pulsar.ProducerMessage {
	return &pulsar.ProducerMessage{Payload: []byte("traced"), Properties: map[string]string{
		"traceparent": "00-" + traceID(trace) + "-" + applicationSpan + "-" + flags, "tracestate": "shop=7",
	}}
}

// tree prints the spans below a parent in the order of their starts, without the tries that failed.
func tree(got *otlptest.Received, trace, parent string) string {
	children := slices.DeleteFunc(slices.Clone(got.Spans), func(s otlptest.Span) bool {
		return s.Trace != trace || s.Parent != parent || s.Error != ""
	})
	slices.SortFunc(children, func(a, b otlptest.Span) int { return int(a.Start - b.Start) })
	var out []string
	for _, s := range children {
		text, _, _ := strings.Cut(strings.TrimPrefix(s.Name, "geminga.bookie.v1.Bookie/"), " persistent://")
		text += "@" + s.Resource["service.name"]
		if len(s.Links) > 0 {
			text += "+link"
		}
		if s.End <= s.Start || time.Duration(s.End-s.Start) > time.Hour {
			text += "+wrong times"
		}
		if below := tree(got, trace, s.ID); below != "" {
			text += "(" + below + ")"
		}
		out = append(out, text)
	}
	return strings.Join(out, " ")
}

func awaitTree(t *testing.T, r *otlptest.Receiver, trace, parent, want string) {
	t.Helper()
	awaitOTLP(t, r, func(got *otlptest.Received) error {
		if have := tree(got, trace, parent); have != want {
			return fmt.Errorf("trace %s is\n%s, want\n%s", trace, have, want)
		}
		return nil
	})
}

func awaitSpan(t *testing.T, r *otlptest.Receiver, is func(otlptest.Span) bool) (span otlptest.Span) {
	t.Helper()
	awaitOTLP(t, r, func(got *otlptest.Received) error {
		i := slices.IndexFunc(got.Spans, is)
		if i < 0 {
			return fmt.Errorf("no such span among %d", len(got.Spans))
		}
		span = got.Spans[i]
		return nil
	})
	return span
}

// checkTraces subscribes after it has published and the topic has been unloaded, so that the entries come from a bookie.
func checkTraces(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) {
	const topic = "persistent://public/default/traced"
	ctx, client := testkit.Deadline(t, 2*time.Minute), testkit.NewClient(t, c.URLs[0])
	single := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic, Name: "single", DisableBatching: true,
	}))
	batching := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{
		Topic: topic, BatchingMaxPublishDelay: time.Hour,
	}))
	id := testkit.Must[pulsar.MessageID](t)(single.Send(ctx, tracedMessage(1, "01")))
	testkit.Must[pulsar.MessageID](t)(single.Send(ctx, &pulsar.ProducerMessage{Payload: make([]byte, 10_000)}))
	for i, flags := range []string{"00", "01", "01"} {
		batching.SendAsync(ctx, tracedMessage(2+i, flags), func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
	}
	if err := batching.FlushWithCtx(ctx); err != nil {
		t.Fatal(err)
	}
	testkit.MustAdmin(t, c.Brokers[0], "PUT", "persistent/public/default/traced/unload", "")
	consumer := testkit.Must[pulsar.Consumer](t)(client.Subscribe(pulsar.ConsumerOptions{
		Topic: topic, SubscriptionName: "s", SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
	}))
	for range 5 {
		testkit.Must[pulsar.Message](t)(consumer.Receive(ctx))
	}
	awaitTree(t, r, traceID(1), applicationSpan, storedTree+") "+readTree)
	awaitTree(t, r, traceID(3), applicationSpan, storedTree+") "+readTree)
	awaitTree(t, r, traceID(4), applicationSpan, "publish@brokerd+link "+readTree)
	awaitTree(t, r, traceID(2), applicationSpan, "")
	root := awaitSpan(t, r, func(s otlptest.Span) bool { return s.Parent == "" && s.Attributes["pulsar.producer.name"] == "single" })
	awaitTree(t, r, root.Trace, "", storedTree+" "+readTree+")")
	s := awaitSpan(t, r, func(s otlptest.Span) bool { return s.Trace == traceID(1) && s.Name == "publish "+topic })
	if s.State != "shop=7" || s.Attributes["messaging.message.id"] != fmt.Sprintf("%d:%d", id.LedgerID(), id.EntryID()) {
		t.Errorf("message %v: %+v", id, s)
	}
}

func checkNonPersistentTrace(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) {
	const topic = "non-persistent://public/default/traced"
	producer := testkit.Must[pulsar.Producer](t)(
		testkit.NewClient(t, c.URLs[0]).CreateProducer(pulsar.ProducerOptions{Topic: topic}))
	testkit.Must[pulsar.MessageID](t)(producer.Send(testkit.Deadline(t, time.Minute), tracedMessage(5, "01")))
	awaitTree(t, r, traceID(5), applicationSpan, "publish "+topic+"@brokerd")
}

// checkFailedTrace freezes the bookie that an append goes to, and kills it: the trace shows that try, and the one that worked.
func checkFailedTrace(t *testing.T, c *harness.Cluster, r *otlptest.Receiver) {
	ctx := testkit.Deadline(t, 2*time.Minute)
	producer := testkit.Must[pulsar.Producer](t)(testkit.NewClient(t, c.URLs[0]).CreateProducer(pulsar.ProducerOptions{
		Topic: testkit.TopicName(t), SendTimeout: -1,
	}))
	testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, tracedMessage(6, "01")))
	sync := awaitSpan(t, r, func(s otlptest.Span) bool { return s.Trace == traceID(6) && s.Name == "journal sync" })
	leader := c.Bookies[slices.IndexFunc(c.Bookies, func(p *harness.Proc) bool {
		return p.Name == sync.Resource["service.instance.id"]
	})]
	if err := leader.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, tracedMessage(7, "01")))
	leader.Kill()
	awaitSpan(t, r, func(s otlptest.Span) bool {
		return s.Trace == traceID(7) && s.Error != "" && s.Attributes["server.address"] == leader.GRPC
	})
	awaitSpan(t, r, func(s otlptest.Span) bool { return s.Trace == traceID(7) && s.Name == "journal sync" })
}
