package replicator_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/messaging/client"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/messaging/replication"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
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
	c := check[*client.Client](t)(client.New(client.Options{URL: url, Replicator: true, Credentials: credentials}))
	t.Cleanup(c.Close)
	p := &pulsarReplicator{t: t, answers: make(chan string, 10)}
	p.pipe = check[*client.Pipe](t)(c.OpenPipe(t.Context(), client.PipeOptions{
		Topic: brokertest.Parse(t, topicName), Name: naming.ReplicatorProducer("old", "east"),
		Receipt: func(sequence, highest uint64) { p.answers <- fmt.Sprint(sequence, ":", highest) },
		Ended:   func(err error) { p.answers <- err.Error() },
	}))
	return p
}

func (p *pulsarReplicator) write(section []byte, marker bool, want string) {
	p.t.Helper()
	f := client.NewFrames()
	f.Bytes = append(protocol.BeginSend(f.Bytes, &protocol.Send{ProducerID: p.pipe.ID(), SequenceID: 42, Marker: marker}), section...)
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
	east := mesh(t, 1)[0]
	old := newPulsarReplicator(t, east.broker.Self().ServiceURL, orders, nil)
	old.send("7:0", 1000, "a")
	old.send("7:1", 1001, "b")
	old.send("7:0", 1000, "a")
	request := replication.Marker{Type: replication.Request, Snapshot: "id"}
	old.write(check[[]byte](t)(request.Append(nil, "old", "east", time.Now())), true, fmt.Sprint("42:", uint64(replication.MarkerReceipt)))
	old.send("3:0", 2000, "after the Pulsar was set up anew")
	east.has("a", "b", "after the Pulsar was set up anew")

	refused := make(chan error, 1)
	forger := east.producer(client.ProducerOptions{})
	_ = forger.SendEntry(t.Context(), fromOld("99:0", 1<<60), nil, func(_ client.MessageID, err error) { refused <- err })
	if err := <-refused; !client.HasCode(err, pulsarpb.ServerError_NotAllowedError) {
		t.Fatalf("an ordinary producer has moved the watermark: %v", err)
	}

	east.must("POST", ordersAPI+"/maxMessageSize", "500")
	old.write(check[[]byte](t)(entryformat.AppendSection(nil, fromOld("3:1", 2001), make([]byte, 1000))), false, client.ErrProducerClosed.Error())

	const events = "persistent://acme/shop/" + naming.ChangeEventsTopic
	newPulsarReplicator(t, east.broker.Self().ServiceURL, events, nil).send("9:0", 1, "a policy")
	if stored := east.messages(events); len(stored) != 0 {
		t.Fatalf("%d events are stored", len(stored))
	}
}

func TestPulsarWithoutTheRightGoesOnAsAnOrdinaryProducer(t *testing.T) {
	authenticator := check[*auth.Authenticator](t)(auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}, AnonymousRole: "root"}))
	east := mesh(t, 1, func(o *brokertest.Options) {
		o.Authenticator, o.Authorization = authenticator, authz.Rules{Enabled: true, Superusers: []string{"root"}, Replicators: []string{"listed"}}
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
}

// The topic's new owner has not yet heard that it is replicated.
func TestBacklogSurvivesPoliciesThatAreOutOfDate(t *testing.T) {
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
}
