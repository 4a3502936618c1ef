package cluster

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// TestShutdownWhileBookiesAreSilent: a broker with a message under way is told to stop while bookies hang: all of them, or
// most of those that have the topic's ledger, when the metadata still answers. It says that topics are not handed over and
// ends in order, well before its limit. The message gets to the next owner when the bookies go on.
func TestShutdownWhileBookiesAreSilent(t *testing.T) {
	t.Parallel()
	all := func(_ context.Context, _ *testing.T, c *harness.Cluster, _ string) []*harness.Proc { return c.Bookies }
	for _, silent := range []struct {
		name   string
		which  func(context.Context, *testing.T, *harness.Cluster, string) []*harness.Proc
		serves bool // the metadata
		says   string
	}{
		{"all", all, false, "bookies do not answer"},
		{"ledgers", mostOfGroup, true, "ledgers do not answer"},
	} {
		t.Run(silent.name, func(t *testing.T) {
			t.Parallel()
			ctx := testkit.Deadline(t, 2*time.Minute)
			c := testkit.StartCluster(t, harness.Options{
				// The topic waits for its group, instead of going on in another one.
				Bookies: 5, Brokers: 1, BrokerSets: []string{"ledgerStallTimeoutMillis=600000", "brokerShutdownTimeoutMs=60000"},
			})
			topic, broker := testkit.TopicName(t), c.Brokers[0]
			client := testkit.NewClient(t, c.URLs[0])
			producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: topic, SendTimeout: -1}))
			testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("before")}))
			stopped := silent.which(ctx, t, c, topic)
			testkit.Signal(t, syscall.SIGSTOP, stopped)
			sent := sendUntilSilent(ctx, t, producer)
			if silent.serves { // the metadata may have to elect another leader, and the broker to find it: a write proves both
				testkit.MustAdmin(t, broker, "PUT", "namespaces/public/other", "")
			}
			if err := broker.Term(30 * time.Second); err != nil {
				t.Errorf("exit: %v", err)
			}
			testkit.WaitLog(ctx, t, broker, silent.says)
			testkit.WaitLog(ctx, t, broker, "brokerd has stopped")
			testkit.Signal(t, syscall.SIGCONT, stopped)
			testkit.Restart(ctx, t, broker)
			select {
			case err := <-sent:
				if err != nil {
					t.Errorf("the message under way: %v", err)
				}
			case <-ctx.Done():
				t.Error("the message under way got no answer")
			}
		})
	}
}

// sendUntilSilent sends messages until one is not answered within a second, since processes stop a while after the signal.
// It returns where that answer will come.
func sendUntilSilent(ctx context.Context, t *testing.T, producer pulsar.Producer) <-chan error {
	t.Helper()
	for {
		sent := make(chan error, 1)
		producer.SendAsync(ctx, &pulsar.ProducerMessage{Payload: []byte("under way")},
			func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) { sent <- err })
		select {
		case err := <-sent:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(time.Second):
			return sent
		}
	}
}

// mostOfGroup are two of the three bookies that have the topic's open ledger.
func mostOfGroup(ctx context.Context, t *testing.T, c *harness.Cluster, topic string) (out []*harness.Proc) {
	t.Helper()
	group := testkit.Must[uint32](t)(c.GroupOf(ctx, topic))
	for _, p := range c.Bookies {
		in := func(g harness.Group) bool { return g.Group == group }
		if slices.ContainsFunc(testkit.Must[[]harness.Group](t)(harness.Groups(ctx, p)), in) {
			out = append(out, p)
		}
	}
	return out[:2]
}
