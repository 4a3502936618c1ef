package pulsar_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// Commands in odd orders are answered, or close the connection, and nothing of them stays behind.
func TestOddOrders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		closeProducer := func(id uint64) *pulsarpb.BaseCommand {
			return &pulsarpb.BaseCommand{
				Type:          pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(),
				CloseProducer: &pulsarpb.CommandCloseProducer{ProducerId: &id, RequestId: p.Id()},
			}
		}
		closeConsumer := func(id uint64) *pulsarpb.BaseCommand {
			return &pulsarpb.BaseCommand{
				Type:          pulsarpb.BaseCommand_CLOSE_CONSUMER.Enum(),
				CloseConsumer: &pulsarpb.CommandCloseConsumer{ConsumerId: &id, RequestId: p.Id()},
			}
		}
		p.Succeeds(closeProducer(5)) // ids that nobody has
		p.Succeeds(closeConsumer(5))
		if got := p.Fails(brokertest.ProducerCommand(brokertest.Name(1), 1, *p.Id(), "")).
			GetError(); got != pulsarpb.ServerError_ServiceNotReady {
			t.Errorf("producer without lookup: %v", got)
		}
		p.Flow(5, 10) // nobody's permits
		p.Producer(brokertest.Name(1), 1, "a")
		p.Send(brokertest.ProducerCommand(brokertest.Name(1), 1, *p.Id(), "a")) // once more: the same answer
		if got := p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS).ProducerSuccess.GetProducerName(); got != "a" {
			t.Errorf("name %q", got)
		}
		p.Send(brokertest.ProducerCommand(brokertest.Name(1), 2, *p.Id(), "b")) // closed before it is open
		p.Succeeds(closeProducer(2))
		p.Send(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 3}.Command(p.Id()))
		p.Succeeds(closeConsumer(3))
		brokertest.Eventually(t, "what was given up is gone", func() bool {
			st, err := s.TopicStats(context.Background(), brokertest.Name(1))
			return err == nil && len(st.Publishers) == 1 && st.Subscriptions["s"] != nil && len(st.Subscriptions["s"].Consumers) == 0
		})
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 3})
		p.Send(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 3}.Command(p.Id())) // once more
		p.Expect(pulsarpb.BaseCommand_SUCCESS)
		p.Write(brokertest.SendFrame(t, 77, 0, "x")) // a producer that never was
		p.Closed()
		brokertest.Eventually(t, "the connection's things are gone", func() bool {
			st, err := s.TopicStats(context.Background(), brokertest.Name(1))
			return err == nil && len(st.Publishers) == 0 && len(st.Subscriptions["s"].Consumers) == 0
		})
	})
}

// CLOSE_PRODUCER is answered after the receipts of everything sent before it in the same breath.
func TestCloseProducerDrains(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		var b []byte
		for i := range 20 {
			b = append(b, brokertest.SendFrame(t, 1, uint64(i), "x")...)
		}
		cmd := &pulsarpb.BaseCommand{
			Type:          pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(),
			CloseProducer: &pulsarpb.CommandCloseProducer{ProducerId: proto.Uint64(1), RequestId: p.Id()},
		}
		b, err := protocol.AppendCommand(b, cmd)
		if err != nil {
			t.Fatal(err)
		}
		p.Write(b)
		for i := range 20 {
			if got := p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT).SendReceipt.GetSequenceId(); got != uint64(i) {
				t.Fatalf("receipt %d instead of %d", got, i)
			}
		}
		p.Expect(pulsarpb.BaseCommand_SUCCESS)
	})
}

func TestUnsupported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 3})
		for _, cmd := range []*pulsarpb.BaseCommand{
			{Type: pulsarpb.BaseCommand_END_TXN.Enum(), EndTxn: &pulsarpb.CommandEndTxn{RequestId: proto.Uint64(1003)}},
			{Type: pulsarpb.BaseCommand_TC_CLIENT_CONNECT_REQUEST.Enum(), TcClientConnectRequest: &pulsarpb.CommandTcClientConnectRequest{
				RequestId: proto.Uint64(1004), TcId: proto.Uint64(0),
			}},
		} {
			want, _ := protocol.RequestID(cmd)
			got := p.Fails(cmd)
			if got.GetRequestId() != want || got.GetError() != pulsarpb.ServerError_NotAllowedError || got.GetMessage() == "" {
				t.Errorf("%v: %v", cmd, got)
			}
		}
		if got := p.Fails(brokertest.ProducerCommand("a/b", 1, *p.Id(), "")).GetError(); got != pulsarpb.ServerError_InvalidTopicName {
			t.Errorf("%v", got)
		}
		noCreate := brokertest.Subscribing{Topic: brokertest.Name(2), Name: "s", Id: 4}.Command(p.Id())
		noCreate.Subscribe.ForceTopicCreation = proto.Bool(false)
		p.Lookup(brokertest.Name(2))
		if got := p.Fails(noCreate).GetError(); got != pulsarpb.ServerError_TopicNotFound {
			t.Errorf("%v", got)
		}
	})
}

// One connection may have only so many sends in flight; then it is not read, until half of them are answered.
func TestPendingLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t, func(o *brokertest.Options) {
			o.MaxPendingPublishRequestsPerConnection = 10
			o.Ledger.LedgerStallTimeout = time.Hour
		})
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		for g := range 3 {
			cluster.Hold(ledger.GroupID(g + 1))
		}
		var b []byte
		for i := range 40 {
			b = append(b, brokertest.SendFrame(t, 1, uint64(i), "x")...)
		}
		p.Write(b)
		brokertest.Eventually(t, "the connection is paused", func() bool {
			lt := s.Topics.Serving(brokertest.Name(1))
			return lt != nil && lt.In.Messages.Load() == 10
		})
		for g := range 3 {
			cluster.Release(ledger.GroupID(g + 1))
		}
		for i := range 40 {
			if got := p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT).SendReceipt.GetSequenceId(); got != uint64(i) {
				t.Fatalf("receipt %d instead of %d", got, i)
			}
		}
	})
}

// A consumer that does not read is not sent more than the buffers hold, and goes on when it reads again.
func TestSlowConsumer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		in, out := brokertest.Connect(t, s), brokertest.Pipe(t, s)
		out.Handshake()
		in.Producer(brokertest.Name(1), 1, "")
		body := strings.Repeat("x", 10_000)
		const n = 300
		for i := range n {
			in.Publish(1, uint64(i), body)
		}
		out.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
		out.Flow(1, n)
		lt := s.Topics.Serving(brokertest.Name(1))
		brokertest.Eventually(t, "some of it is sent", func() bool { return lt.Out.Messages.Load() > 0 })
		for i := range n {
			if m, _ := out.Receive(); m.MessageId.GetEntryId() != uint64(i) {
				t.Fatalf("entry %d instead of %d", m.MessageId.GetEntryId(), i)
			}
		}
	})
}

// A name that is taken is refused while its holder lives, and given when the holder's connection is dead.
func TestExclusiveTakeover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.ConnectionLivenessCheckTimeout = 100 * time.Millisecond })
		old, next := brokertest.Connect(t, s), brokertest.Connect(t, s)
		old.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
		old.Producer(brokertest.Name(1), 1, "same")
		next.Lookup(brokertest.Name(1))
		ask := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1}.Command(next.Id())

		brokertest.TakePlace(t, old, next, ask)
		next.Send(brokertest.ProducerCommand(brokertest.Name(1), 1, *next.Id(), "same"))
		next.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)

		third := brokertest.Connect(t, s)
		third.Send(brokertest.ProducerCommand(brokertest.Name(1), 1, *third.Id(), "same"))
		next.Expect(pulsarpb.BaseCommand_PING)
		next.Write(protocol.AppendPong(nil))
		if got := third.Expect(pulsarpb.BaseCommand_ERROR).Error.GetError(); got != pulsarpb.ServerError_ProducerBusy {
			t.Errorf("%v", got)
		}
	})
}

// An unload closes producers and consumers, not the connection; they come back, and sends that crossed it do no harm.
func TestUnload(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "mine")
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 2})
		p.Publish(1, 0, "before")
		if err := s.Unload(context.Background(), brokertest.Name(1)); err != nil {
			t.Fatal(err)
		}
		expectBoth(p, pulsarpb.BaseCommand_CLOSE_PRODUCER, pulsarpb.BaseCommand_CLOSE_CONSUMER)
		p.Write(brokertest.SendFrame(t, 1, 1, "crossed"))
		if got := p.Producer(brokertest.Name(1), 1, "mine").GetProducerName(); got != "mine" {
			t.Errorf("%q", got)
		}
		p.Publish(1, 1, "after")
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 2})
		p.Flow(2, 10)
		for _, want := range []string{"before", "after"} {
			if _, body := p.Receive(); body != want {
				t.Errorf("%q instead of %q", body, want)
			}
		}
	})
}

func expectBoth(p *brokertest.Peer, a, b pulsarpb.BaseCommand_Type) {
	p.T.Helper()
	seen := map[pulsarpb.BaseCommand_Type]bool{}
	for !seen[a] || !seen[b] {
		cmd, _, err := p.Frame()
		if err != nil || cmd.GetType() != a && cmd.GetType() != b {
			p.T.Fatalf("%v, %v", cmd, err)
		}
		seen[cmd.GetType()] = true
	}
}

// Another broker takes the bundle: this one lets go of its topics, and redirects.
func TestLostTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := brokertest.Bookies(t)
		members := &brokertest.FixedMembers{}
		s := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.Members = members })
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "mine")
		p.Publish(1, 0, "x")
		n, _ := naming.ParseTopicName(brokertest.Name(1))
		b := s.Owners.Owned(n)
		if b == nil {
			t.Fatal("not the owner")
		}
		members.Set(ownership.Member{ID: "other", Addresses: ownership.Addresses{ServiceURL: "pulsar://other:6650"}})
		other := fmt.Sprintf(`{"broker":"other","incarnation":"x","epoch":%d,"serviceUrl":"pulsar://other:6650"}`, b.Epoch+1)
		done := make(chan error, 1)
		cluster.Client().Commit(metadata.Txn{}.Then(metadata.Put(b.Key, []byte(other))), func(out metadata.Outcome, err error) {
			done <- errors.Join(out.Err, err)
		})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		p.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		r := p.Lookup(brokertest.Name(1))
		if r.GetResponse() != pulsarpb.CommandLookupTopicResponse_Redirect || r.GetBrokerServiceUrl() != "pulsar://other:6650" {
			t.Errorf("%v", r)
		}
		got := p.Fails(brokertest.ProducerCommand(brokertest.Name(1), 1, *p.Id(), "")).GetError()
		if got != pulsarpb.ServerError_ServiceNotReady {
			t.Errorf("%v", got)
		}
	})
}

// A broker that has just started does not take what belongs to others before gossip had time to tell who lives. Whoever
// asks meanwhile waits, and is sent to the owner once that is heard of and answers.
func TestMembersSettle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := brokertest.Bookies(t)
		a := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.ID = "a" })
		brokertest.Connect(t, a).PublishOne(brokertest.Name(1))
		members := &brokertest.FixedMembers{}
		members.Unsettled.Store(true)
		server := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.ID, o.Members = "b", members })
		b := brokertest.Connect(t, server)
		asked := func(then func()) *pulsarpb.CommandLookupTopicResponse {
			t.Helper()
			b.Send(brokertest.LookupCommand(brokertest.Name(1), b.Id()))
			brokertest.Eventually(t, "the lookup waits", func() bool {
				n, _ := brokertest.LoadOf(server.Ingress.LookupLimit.Occupancy())
				return n == 1
			})
			then()
			return b.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse
		}
		r := asked(func() {
			members.Set(ownership.Member{
				ID: "a", Incarnation: a.Self().Incarnation, Addresses: ownership.Addresses{ServiceURL: a.Self().ServiceURL},
			})
		})
		if r.GetResponse() != pulsarpb.CommandLookupTopicResponse_Redirect || r.GetBrokerServiceUrl() != a.Self().ServiceURL {
			t.Errorf("%v", r)
		}
		members.Silent.Store(true)
		r = asked(func() { members.Silent.Store(false) })
		if r.GetResponse() != pulsarpb.CommandLookupTopicResponse_Redirect {
			t.Errorf("%v", r)
		}
		members.Set()
		if r := asked(func() { members.Unsettled.Store(false) }); r.GetResponse() != pulsarpb.CommandLookupTopicResponse_Connect {
			t.Errorf("%v", r)
		}
		b.Producer(brokertest.Name(1), 1, "")
		b.Publish(1, 0, "x")
	})
}

// TestLookupsOfTheDeadSpareTheMetadata: a broker does not answer, and gossip has yet to find out. Whoever looks for its topics
// waits, and the metadata hear of it only when the owner has changed.
func TestLookupsOfTheDeadSpareTheMetadata(t *testing.T) {
	members := &brokertest.FixedMembers{}
	brokertest.OnStage(t, func(o *brokertest.Options) { o.Members = members }, func(g *brokertest.Stage) {
		own := func(id string) {
			var txn metadata.Txn
			for _, item := range g.Cluster.Items(metadata.OwnersPrefix) {
				value, err := json.Marshal(metadata.OwnerInfo{Broker: id, Incarnation: id, Epoch: 9, ServiceURL: "pulsar://" + id})
				if err != nil {
					t.Fatal(err)
				}
				txn = txn.Then(metadata.Put(item.Key, value))
			}
			g.Cluster.Transact(txn)
		}
		members.Silent.Store(true)
		members.Set(ownership.Member{ID: "a", Incarnation: "a", Addresses: ownership.Addresses{ServiceURL: "pulsar://a"}},
			ownership.Member{ID: "b", Incarnation: "b", Addresses: ownership.Addresses{ServiceURL: "pulsar://b"}})
		own("a")
		g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		g.Send(brokertest.LookupCommand(brokertest.Name(1), g.Id()))
		brokertest.Elapse(time.Second)
		before := g.Cluster.Count(bookietest.Get)
		brokertest.Elapse(5 * time.Second)
		if n := g.Cluster.Count(bookietest.Get) - before; n != 0 {
			t.Errorf("%d reads while nothing has changed", n)
		}
		own("b")
		brokertest.Elapse(time.Second)
		members.Silent.Store(false)
		if r := g.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse; r.GetBrokerServiceUrl() != "pulsar://b" {
			t.Errorf("%v", r)
		}
	})
}

// Two brokers: each topic has one owner, whom both name; the dead one's topics are taken over.
func TestTwoBrokers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := brokertest.Bookies(t)
		one, two := &brokertest.FixedMembers{}, &brokertest.FixedMembers{}
		a := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.ID, o.Members = "a", one })
		b := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.ID, o.Members = "b", two })
		both := []ownership.Member{
			{ID: "a", Incarnation: a.Self().Incarnation, Addresses: ownership.Addresses{ServiceURL: a.Self().ServiceURL}},
			{ID: "b", Incarnation: b.Self().Incarnation, Addresses: ownership.Addresses{ServiceURL: b.Self().ServiceURL}},
		}
		one.Set(both...)
		two.Set(both...)
		pa, pb := brokertest.Connect(t, a), brokertest.Connect(t, b)
		owners := map[string]string{}
		for i := range 40 {
			owner := ""
			for _, at := range []struct {
				p    *brokertest.Peer
				self string
			}{{pa, a.Self().ServiceURL}, {pb, b.Self().ServiceURL}} {
				r := at.p.Lookup(brokertest.Name(i))
				if r.GetResponse() == pulsarpb.CommandLookupTopicResponse_Connect && r.GetBrokerServiceUrl() != at.self {
					t.Fatalf("%v", r)
				}
				if owner != "" && owner != r.GetBrokerServiceUrl() {
					t.Errorf("%s: %s and %s", brokertest.Name(i), owner, r.GetBrokerServiceUrl())
				}
				owner = r.GetBrokerServiceUrl()
			}
			owners[brokertest.Name(i)] = owner
		}
		shares := map[string]int{}
		for _, o := range owners {
			shares[o]++
		}
		if len(shares) != 2 {
			t.Errorf("shares %v", shares)
		}
		ctx, cancel := context.WithTimeout(context.Background(), brokertest.Patience)
		defer cancel()
		if err := a.Close(ctx); err != nil {
			t.Error(err)
		}
		two.Set(both[1:]...)
		for i := range 40 {
			if r := pb.Lookup(brokertest.Name(i)); r.GetResponse() != pulsarpb.CommandLookupTopicResponse_Connect {
				t.Errorf("%s: %v", brokertest.Name(i), r)
			}
		}
	})
}

// A shutdown answers what is in flight, tells clients to go elsewhere, and gives bundles up.
func TestShutdown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := brokertest.Bookies(t)
		s := brokertest.StartOn(t, cluster)
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 2})
		for i := range 20 {
			p.Write(brokertest.SendFrame(t, 1, uint64(i), "x"))
		}
		lt := s.Topics.Serving(brokertest.Name(1))
		brokertest.Eventually(t, "all is taken", func() bool { return lt.In.Messages.Load() == 20 })
		ctx, cancel := context.WithTimeout(context.Background(), brokertest.Patience)
		defer cancel()
		if err := s.Close(ctx); err != nil {
			t.Fatal(err)
		}
		receipts, closed := 0, map[pulsarpb.BaseCommand_Type]bool{}
		for {
			cmd, _, err := p.Frame()
			if err != nil {
				break
			}
			if cmd.GetType() == pulsarpb.BaseCommand_SEND_RECEIPT {
				receipts++
			}
			closed[cmd.GetType()] = true
		}
		if receipts != 20 || !closed[pulsarpb.BaseCommand_CLOSE_PRODUCER] || !closed[pulsarpb.BaseCommand_CLOSE_CONSUMER] {
			t.Errorf("%d receipts, %v", receipts, closed)
		}
		again := brokertest.StartOn(t, cluster, func(o *brokertest.Options) { o.ID = "broker-2" })
		q := brokertest.Connect(t, again)
		q.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 2})
		q.Flow(2, 100)
		for i := range 20 {
			if m, _ := q.Receive(); m.MessageId.GetEntryId() != uint64(i) {
				t.Fatalf("entry %d instead of %d", m.MessageId.GetEntryId(), i)
			}
		}
	})
}

// Lookups wait while the metadata is away, and tell the reason before clients give up: with MetadataError, since on
// ServiceNotReady they drop the connection, unless that is final for the client.
func TestLookupsWaitForTheMetadata(t *testing.T) {
	for client, want := range map[string]pulsarpb.ServerError{
		"Pulsar-Java-v4.0.8": pulsarpb.ServerError_MetadataError, "DotPulsar 4.3": pulsarpb.ServerError_ServiceNotReady,
	} {
		brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
			g.RejoinAs(client)
			g.Cluster.FailNext(bookietest.Get, 8, ledger.ErrUnknown)
			if r := g.Lookup("a/b/c"); r.GetResponse() != pulsarpb.CommandLookupTopicResponse_Connect {
				t.Errorf("after a short outage: %v", r)
			}
			g.Cluster.FailNext(bookietest.Get, 1000, ledger.ErrUnknown)
			g.Send(brokertest.LookupCommand("d/e/f", g.Id()))
			brokertest.Elapse(metastore.RetryFor)
			r := g.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse
			if r.GetError() != want || !strings.Contains(r.GetMessage(), "metadata") {
				t.Errorf("%s after a long outage: %v", client, r)
			}
		})
	}
}

func TestLookupErrors(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		cluster.UnknownNext(bookietest.Commit, 1)
		if r := p.Lookup(brokertest.Name(1)); r.GetResponse() != pulsarpb.CommandLookupTopicResponse_Connect {
			t.Errorf("after a commit of unknown outcome: %v", r)
		}
		if r := p.Lookup("x://y"); r.GetError() != pulsarpb.ServerError_InvalidTopicName {
			t.Errorf("%v", r)
		}
	})
}

// A topic that cannot be opened leaves nothing behind: the next request tries anew. Many ask at once, one opening runs.
func TestFailedOpen(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Lookup(brokertest.Name(1))
		cluster.FailNext(bookietest.Create, 1, ledger.ErrNoBookies)
		for i := range 5 {
			p.Send(brokertest.ProducerCommand(brokertest.Name(1), uint64(i), *p.Id(), ""))
		}
		failed := 0
		for range 5 {
			cmd, _, err := p.Frame()
			if err != nil {
				t.Fatal(err)
			}
			if cmd.GetType() == pulsarpb.BaseCommand_ERROR {
				failed++
				if cmd.Error.GetError() != pulsarpb.ServerError_ServiceNotReady {
					t.Errorf("%v", cmd)
				}
			}
		}
		t.Logf("%d of 5 failed", failed)
		p.Producer(brokertest.Name(1), 9, "")
		p.Publish(9, 0, "x")
	})
}
