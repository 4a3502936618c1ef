package replicator_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/broker/replicator"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/remote/client"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
	"geminga/pkg/topics/replication"
	"geminga/rpc/pulsarpb"
)

// pulsarReplicator sends what the replicator of a Pulsar named "old" does.
type pulsarReplicator struct {
	t       *testing.T
	pipe    *client.Pipe
	answers chan string
}

func newPulsarReplicator(t *testing.T, url, topicName string, credentials client.Credentials) *pulsarReplicator {
	t.Helper()
	return openAsPulsar(t, client.Options{URL: url, Credentials: credentials}, topicName)
}

func openAsPulsar(t *testing.T, o client.Options, topicName string) *pulsarReplicator {
	t.Helper()
	o.Replicator = true
	o.Dial = loopback.Of(t).Dial
	c := check[*client.Client](t)(client.New(o))
	t.Cleanup(c.Close)
	p := &pulsarReplicator{t: t, answers: make(chan string, 10)}
	p.pipe = check[*client.Pipe](t)(c.OpenPipe(t.Context(), client.PipeOptions{
		Topic: brokertest.Parse(t, topicName), Name: naming.ReplicatorProducer("old", "east"),
		Receipt: func(r client.Receipt) { p.answers <- fmt.Sprint(r.Sequence, ":", r.Highest) },
		Ended:   func(err error) { p.answers <- err.Error() },
	}))
	return p
}

func (p *pulsarReplicator) write(section []byte, marker bool, want string) {
	p.t.Helper()
	f := client.NewFrames()
	f.Bytes = append(protocol.BeginSend(f.Bytes, &protocol.Send{
		ProducerID: p.pipe.ID(), SequenceID: 42, Marker: marker,
	}), section...)
	protocol.EndSend(f.Bytes)
	p.pipe.Write(f)
	select {
	case got := <-p.answers:
		if !strings.Contains(got, want) {
			p.t.Fatalf("got %s, want %s", got, want)
		}
	case <-time.After(brokertest.Patience):
		p.t.Fatalf("no answer, want %s", want)
	}
}

func fromOld(position string, published uint64) *pulsarpb.MessageMetadata {
	return &pulsarpb.MessageMetadata{
		ProducerName: new("p"), SequenceId: new(uint64(42)), PublishTime: &published, ReplicatedFrom: new("old"),
		Properties: []*pulsarpb.KeyValue{{Key: new(replication.SourceProperty), Value: &position}},
	}
}

// send wants the receipt that names the position.
func (p *pulsarReplicator) send(position string, published uint64, body string) {
	p.t.Helper()
	p.write(check[[]byte](p.t)(entryformat.AppendSection(nil, fromOld(position, published), []byte(body))), false, position)
}

func TestPulsarsReplicator(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east := mesh(t, 1)[0]
		old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
		old.send("7:0", 1000, "a")
		old.send("7:1", 1001, "b")
		old.send("7:0", 1000, "a")
		request := replication.Marker{Type: replication.Request, Snapshot: "id"}
		old.write(check[[]byte](t)(request.Append(nil, "old", "east", time.Now())), true,
			fmt.Sprint("42:", uint64(replication.MarkerReceipt)))
		old.send("3:0", 2000, "after the Pulsar was set up anew")
		east.has("a", "b", "after the Pulsar was set up anew")

		refused := make(chan error, 1)
		forger := east.producer(client.ProducerOptions{})
		_ = forger.SendEntry(t.Context(), fromOld("99:0", 1<<60), nil, func(_ client.MessageID, err error) { refused <- err })
		if err := <-refused; !client.HasCode(err, pulsarpb.ServerError_NotAllowedError) {
			t.Fatalf("an ordinary producer has moved the watermark: %v", err)
		}

		probe := east.producer(client.ProducerOptions{})
		east.must("POST", ordersAPI+"/maxMessageSize", "500")
		brokertest.Eventually(t, "the open topic has the limit", func() bool {
			plain := &pulsarpb.MessageMetadata{ProducerName: new("p"), SequenceId: new(uint64(1)), PublishTime: new(uint64(1))}
			err := probe.SendEntry(t.Context(), plain, make([]byte, 1000), func(_ client.MessageID, err error) { refused <- err })
			return err != nil || <-refused != nil
		})
		old.write(check[[]byte](t)(entryformat.AppendSection(nil, fromOld("3:1", 2001), make([]byte, 1000))), false,
			client.ErrProducerClosed.Error())

		const events = "persistent://acme/shop/" + naming.ChangeEventsTopic
		newPulsarReplicator(t, east.broker.Self().ServiceURL, events, nil).send("9:0", 1, "a policy")
		if stored := east.messages(events); len(stored) != 0 {
			t.Fatalf("%d events are stored", len(stored))
		}
	})
}

func TestPulsarWithoutTheRightGoesOnAsAnOrdinaryProducer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		authenticator := check[*auth.Authenticator](t)(auth.New(auth.Options{
			Providers: []auth.Provider{authtest.RoleAsToken{}}, AnonymousRole: "root",
		}))
		east := mesh(t, 1, func(o *brokertest.Options) {
			o.Authenticator, o.Authorization = authenticator, authz.Rules{
				Enabled: true, Superusers: []string{"root"}, Replicators: []string{"listed"},
			}
		})[0]
		for role, want := range map[string]int{"listed": 1, "unlisted": 2} {
			east.must("POST", shopAPI+"/permissions/"+role, `["produce"]`)
			old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders+role, client.Token(role))
			old.send("7:0", 1000, "a")
			old.send("7:0", 1000, "a")
			if got := len(east.messages(orders + role)); got != want {
				t.Errorf("the role %s has stored %d messages, want %d", role, got, want)
			}
		}
	})
}

// The topic's new owner has not yet heard that it is replicated.
func TestBacklogSurvivesPoliciesThatAreOutOfDate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var stale atomic.Bool
		east, west := pair(t, func(o *brokertest.Options) {
			watch := o.Watch
			o.Watch = func(ctx context.Context, prefix string, changed func([]metadata.Item, bool)) {
				if stale.Load() && prefix == metadata.NamespacesPrefix {
					changed(nil, true)
					return
				}
				watch(ctx, prefix, changed)
			}
		})
		east.link.cut(false)
		east.publish("a")
		stale.Store(true)
		east.crash()
		brokertest.Eventually(t, "all watches", east.broker.Catalog.KnowsAllPolicies)
		east.publish("b")
		east.must("PUT", ordersAPI+"/unload", "")
		stale.Store(false)
		east.crash()
		east.link.cut(true)
		east.awaitSent()
		west.has("a", "b")
	})
}

func TestAReplicatorDoesNotKeepAConsumerFromGivingASchema(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east := mesh(t, 1)[0]
		east.must("PUT", ordersAPI+"/partitions", "2")
		for _, partition := range []string{"-partition-0", "-partition-1"} {
			newPulsarReplicator(t, east.broker.Self().ServiceURL, orders+partition, nil)
			k := brokertest.Connect(t, east.broker)
			subscribe := brokertest.Subscribing{Topic: orders + partition, Name: "s"}.Command(k.Id())
			subscribe.Subscribe.Schema = &pulsarpb.Schema{Name: new(""), Type: pulsarpb.Schema_Avro.Enum(), SchemaData: record("").Data}
			k.Send(subscribe)
			k.Expect(pulsarpb.BaseCommand_SUCCESS)
		}
	})
}

// A dead letter has the properties of the message that it was made of.
func TestAnEntryWithTheSourcePropertyOfAnother(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east := mesh(t, 1)[0]
		old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
		for i, stale := range []string{"900:5", "1:0", "900:5"} {
			m := fromOld(stale, 1000)
			m.Properties = append(m.Properties, fromOld(fmt.Sprint("7:", min(i, 1)), 0).Properties...)
			old.write(check[[]byte](t)(entryformat.AppendSection(nil, m, fmt.Append(nil, i))), false, stale)
		}
		old.send("7:2", 1000, "next")
		east.has("0", "1", "next")
	})
}

const javaClient = "Pulsar-Java-v5.0.1"

// toldSize returns the limit that a Java client's producer goes by once it has been let in, and how often it had to connect.
func (r *region) toldSize(producer string) (size, attempts int) {
	r.t.Helper()
	o := client.Options{URL: r.broker.Self().ServiceURL, Version: javaClient, Dial: r.link.net.Dial}
	c := check[*client.Client](r.t)(client.New(o))
	defer c.Close()
	for attempts = 1; attempts < 5; attempts++ {
		o := client.PipeOptions{Topic: brokertest.Parse(r.t, orders), Name: producer, Ended: func(error) {}}
		if pipe, err := c.OpenPipe(r.t.Context(), o); err == nil {
			return pipe.MaxMessageSize(), attempts
		}
	}
	return 0, attempts
}

func TestOnlyAPulsarsReplicatorIsToldAHigherLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east := mesh(t, 1)[0]
		ofReplicator := naming.ReplicatorProducer("old", "east")
		wants := func(producer string, size, attempts int) {
			t.Helper()
			if gotSize, gotAttempts := east.toldSize(producer); gotSize != size || gotAttempts != attempts {
				t.Errorf("%s is told %d at attempt %d, want %d at %d", producer, gotSize, gotAttempts, size, attempts)
			}
		}
		wants("a", 5<<20, 1)
		wants(ofReplicator, 1<<30, 2)
		wants("b", 5<<20, 2) // it has the replicator's address, role and version
		wants(ofReplicator, 1<<30, 1)
		if size := brokertest.Dial(t, east.broker).Handshake().GetMaxMessageSize(); size != 5<<20 {
			t.Errorf("another client is told %d", size)
		}

		brokertest.Eventually(t, "it is stored", func() bool {
			return len(check[[]metadata.Item](t)(east.broker.Metadata.List(t.Context(), metadata.PeerClientsPrefix))) == 1
		})
		east.crash()
		key := replicator.PeerKeyOf("127.0.0.1:1", "", javaClient)
		brokertest.Eventually(t, "the next broker knows it", func() bool { return east.broker.PeerClients.Guess(key) })
		wants(ofReplicator, 1<<30, 1)
	})
}

func TestAnEntryThatNoConsumerCouldTakeStopsOnlyItsTopic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east := mesh(t, 1, func(o *brokertest.Options) { o.MaxMessageSize = 1024 })[0]
		east.toldSize(naming.ReplicatorProducer("old", "east"))
		old := openAsPulsar(t, client.Options{URL: east.broker.Self().ServiceURL, Version: javaClient}, orders)
		old.send("7:0", 1000, strings.Repeat("x", 11_000))
		old.write(check[[]byte](t)(entryformat.AppendSection(nil, fromOld("7:1", 1000), make([]byte, 20_000))), false,
			client.ErrProducerClosed.Error())
		if n := east.stats(ordersAPI).MsgInCounter; n != 1 {
			t.Errorf("%d messages are stored", n)
		}
	})
}
