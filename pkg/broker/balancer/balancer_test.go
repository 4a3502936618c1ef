package balancer_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/balancer"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// fleet is brokers that balance their load, in virtual time.
type fleet struct {
	t       *testing.T
	cluster *bookietest.Cluster
	members brokertest.FixedMembers
	brokers []*brokertest.Broker
}

func withFleet(t *testing.T, test func(*testing.T, *fleet)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fleet{t: t, cluster: bookietest.New(bookietest.Options{Groups: 1})}
		t.Cleanup(f.cluster.Close)
		test(t, f)
	})
}

func (f *fleet) join(id string, change ...func(*brokertest.Options)) *brokertest.Broker {
	s := brokertest.StartOn(f.t, f.cluster, append([]func(*brokertest.Options){brokertest.InBubble, func(o *brokertest.Options) {
		o.ID, o.Pulsar.ListenAddress, o.Members = id, id, &f.members
		o.Load = balancer.LoadOptions{
			Enabled: true, Interval: 2 * time.Second, CoolDown: time.Hour, ReportEvery: time.Second, ReportChange: 0.1, History: 0.5,
			Options: balance.Options{Tolerance: 0.1, MinTraffic: 100, Shed: true, ShedHits: 2, Split: true, MaxSplits: 10},
		}
	}}, change...)...)
	me := s.Owners.Live()[0]
	me.TLSURL = "pulsar+ssl://" + id
	f.members.Set(append(slices.Clone(f.members.Brokers()), me)...)
	f.brokers = append(f.brokers, s)
	brokertest.Elapse(time.Millisecond)
	return s
}

// joinOld adds a member that reports nothing.
func (f *fleet) joinOld() {
	f.members.Set(append(slices.Clone(f.members.Brokers()), ownership.Member{
		ID: "old", Incarnation: "1", Addresses: ownership.Addresses{ServiceURL: "pulsar://old"},
	})...)
}

func (f *fleet) forget(id string) {
	f.members.Set(slices.DeleteFunc(slices.Clone(f.members.Brokers()), func(m ownership.Member) bool { return m.ID == id })...)
}

func (f *fleet) client(s *brokertest.Broker) *brokertest.Peer {
	p := brokertest.Pipe(f.t, s)
	p.Handshake()
	return p
}

func (f *fleet) create(s *brokertest.Broker, topics int) {
	for i := range topics {
		brokertest.Steps(f.t, s.Services().Topics.CreateTopic(f.t.Context(), brokertest.Parse(f.t, brokertest.Name(i))), nil)
	}
}

// traffic counts messages for the first topics, wherever they are open.
func (f *fleet) traffic(seconds int, rates ...int64) {
	for range seconds {
		for i, rate := range rates {
			for _, s := range f.brokers {
				if lt := s.Topics.Serving(brokertest.Name(i)); lt != nil {
					lt.In.Add(rate, 0)
				}
			}
		}
		brokertest.Elapse(time.Second)
	}
}

func (f *fleet) move(from *brokertest.Broker, to string) {
	brokertest.Steps(f.t, from.Services().Bundles.UnloadBundle(f.t.Context(),
		brokertest.Parse(f.t, brokertest.Name(0)).NamespaceName(), brokertest.WholeRange, to), nil)
}

// arrives opens a producer without a lookup.
func arrives(p *brokertest.Peer, topic string) *brokertest.Peer {
	p.T.Helper()
	p.Send(brokertest.ProducerCommand(topic, 1, *p.Id(), ""))
	p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
	return p
}

func sentTo(p *brokertest.Peer, want string) {
	p.T.Helper()
	if got := p.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER).CloseProducer.GetAssignedBrokerServiceUrl(); got != want {
		p.T.Errorf("sent to %q, want %q", got, want)
	}
}

func TestMoveTellsTheNextOwner(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		a := f.join("a", brokertest.OneBundle)
		p, k := f.client(a), f.client(a)
		p.Producer(brokertest.Name(1), 1, "")
		p.Publish(1, 0, "before")
		k.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
		deaf := f.join("b", func(o *brokertest.Options) { o.Watch = func(context.Context, string, func([]metadata.Item, bool)) {} })
		q := f.client(deaf)
		e := q.Fails(brokertest.ProducerCommand(brokertest.Name(1), 1, 1, ""))
		if e.GetError() != pulsarpb.ServerError_ServiceNotReady {
			t.Errorf("before the move: %v", e)
		}
		f.cluster.Delay(0, 10*time.Millisecond)
		go f.move(a, "b")
		sentTo(p, "pulsar://b")
		arrives(q, brokertest.Name(1)).Publish(1, 1, "after")
		if c := k.Expect(pulsarpb.BaseCommand_CLOSE_CONSUMER).CloseConsumer; c.GetAssignedBrokerServiceUrlTls() != "pulsar+ssl://b" {
			t.Errorf("%v", c)
		}
		f.cluster.Delay(0, 0)
		brokertest.Elapse(time.Second)
	})
}

// A consumer gets nothing twice unless it is silent for half a second, or needs more than two.
func TestMoveWaitsForAcknowledgements(t *testing.T) {
	const messages, ms = 10, time.Millisecond
	for pause, again := range map[time.Duration]int{150 * ms: 0, 450 * ms: 6, 550 * ms: 10} {
		withFleet(t, func(t *testing.T, f *fleet) {
			a := f.join("a", brokertest.OneBundle)
			p, k, s := f.client(a), f.client(a), brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1}
			p.Producer(s.Topic, 1, "")
			k.Subscribe(s)
			k.Flow(1, messages)
			var ids []*pulsarpb.MessageIdData
			for i := range uint64(messages) {
				ids = append(ids, p.Publish(1, i, "x"))
				k.Receive()
			}
			b := f.join("b")
			go f.move(a, "b")
			for _, id := range ids {
				brokertest.Elapse(pause)
				k.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
					ConsumerId: &s.Id, AckType: pulsarpb.CommandAck_Individual.Enum(), MessageId: []*pulsarpb.MessageIdData{id},
				}})
			}
			brokertest.Elapse(time.Second)
			f.client(b).Subscribe(s)
			stats, err := b.TopicStats(t.Context(), s.Topic)
			if err != nil || int(stats.Subscriptions["s"].MsgBacklog) != again {
				t.Errorf("with an acknowledgement every %v: %+v, want a backlog of %d: %v", pause, stats.Subscriptions["s"], again, err)
			}
		})
	}
}

func TestMoveTellsOnlyAddressesThatWork(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		outside := func(o *brokertest.Options) { o.Listeners = map[string]string{"outside": "pulsar://outer-" + o.ID} }
		a := f.join("a", brokertest.OneBundle, outside)
		inner, outer, lookup := f.client(a), f.client(a), brokertest.LookupCommand(brokertest.Name(1), new(uint64))
		inner.Producer(brokertest.Name(1), 1, "")
		lookup.LookupTopic.AdvertisedListenerName = new("outside")
		outer.Send(lookup)
		outer.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE)
		arrives(outer, brokertest.Name(1))
		unknown, b := arrives(f.client(a), brokertest.Name(1)), f.join("b", outside)
		f.move(a, "b")
		sentTo(inner, "pulsar://b")
		sentTo(outer, "pulsar://outer-b")
		sentTo(unknown, "")

		p := f.client(b)
		p.Producer(brokertest.Name(1), 1, "")
		failing := func(context.Context) error { return metastore.ErrUnreachable }
		brokertest.Steps(t, b.Balancer.Mover.UnloadTo(t.Context(), b.Owners.All()[0], a.Owners.Live()[0], failing),
			metastore.ErrUnreachable)
		sentTo(p, "")

		p.Producer(brokertest.Name(1), 1, "")
		f.joinOld()
		f.move(b, "old")
		sentTo(p, "")
	})
}

func TestNewBrokerGetsItsShareOfIdleTopics(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		a := f.join("a")
		f.create(a, 60)
		b := f.join("b")
		brokertest.Elapse(30 * time.Second)
		if n, m := len(a.Topics.AllServing()), len(b.Topics.AllServing()); n+m != 60 || max(n, m) > 33 {
			t.Errorf("%d and %d topics are open", n, m)
		}
		written := func() []metadata.Item { return f.cluster.Items("/load/") }
		before := written()
		brokertest.Elapse(20 * time.Second)
		if !slices.EqualFunc(before, written(), func(a, b metadata.Item) bool { return a.Version == b.Version }) {
			t.Error("an idle cluster goes on writing")
		}
	})
}

func TestNewBundlesGoToTheIdleBroker(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		a := f.join("a")
		f.create(a, 1)
		f.traffic(5, 5000)
		b, got := f.join("b"), map[string]int{}
		for i := range 50 {
			n := brokertest.Parse(t, fmt.Sprintf("public/n%d/t", i))
			at, err := a.Services().Lookups.Locate(t.Context(), n, false)
			brokertest.Steps(t, err, nil)
			got[at.ServiceURL]++
		}
		if got[b.Self().ServiceURL] < 45 {
			t.Errorf("%v", got)
		}
	})
}

func TestHotBundleSplitsOnceAllBrokersReport(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		a := f.join("a", brokertest.OneBundle)
		f.create(a, 2)
		f.joinOld()
		b, ns := f.join("b"), brokertest.Parse(t, brokertest.Name(0)).NamespaceName()
		f.traffic(20, 1000, 1000)
		if hot, err := b.Services().Bundles.BundleTraffic(t.Context(), ns); len(hot) != 1 || hot[brokertest.WholeRange] != 2000 {
			t.Fatalf("beside an old broker: %v, %v", hot, err)
		}
		f.forget("old")
		f.traffic(35, 1000, 1000)
		for _, s := range f.brokers {
			if got := s.Balancer.Load().Traffic(); got < 900 || got > 1100 {
				t.Errorf("%s has traffic %v", s.Self().ID, got)
			}
		}
	})
}

// The cool-down is in the owner record, so it outlives the leader and the owner. No plan overrides it.
func TestCoolDownOutlivesBrokers(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		short := func(o *brokertest.Options) { o.Load.CoolDown = 20 * time.Second }
		a := f.join("a", brokertest.OneBundle)
		f.create(a, 1)
		b := f.join("b")
		f.move(a, "b")
		c := f.join("c", short)
		brokertest.Steps(t, a.Close(t.Context()), nil, b.Close(t.Context()), nil)
		f.forget("a")
		f.forget("b")
		d, bundle := f.join("d"), c.Owners.All()[0]
		moves := func(epoch uint64) bool {
			plan, _ := json.Marshal(balancer.StoredPlan{
				Orders: []balance.Order{{Bundle: bundle.Key, Epoch: epoch, To: "d", Reason: balance.Traffic}},
			})
			f.cluster.Transact(metadata.Txn{}.Then(metadata.Put(metadata.LoadPlanKey, plan)))
			brokertest.Elapse(time.Second)
			return len(d.Owners.All()) == 1
		}
		if moves(uint64(bundle.Epoch)) || c.Balancer.Counts.Failed.Load() != 1 {
			t.Error("not refused in its cool-down")
		}
		brokertest.Elapse(20 * time.Second)
		if stale, valid := moves(uint64(bundle.Epoch)-1), moves(uint64(bundle.Epoch)); stale || !valid {
			t.Errorf("moved by a stale order: %t, by a valid one: %t", stale, valid)
		}
		if n := len(f.cluster.Items(metadata.BundleLoadsPrefix)); n != 2 {
			t.Errorf("%d reports of two brokers", n)
		}
	})
}

// With slow metadata the time for waves runs out, and the rest goes at once.
func TestLeavingBrokerNamesSuccessors(t *testing.T) {
	for _, delay := range []time.Duration{0, 600 * time.Millisecond} {
		withFleet(t, func(t *testing.T, f *fleet) {
			slow := &lateCommits{}
			a := f.join("a", func(o *brokertest.Options) { slow.Async, o.Store = o.Store, slow })
			f.create(a, 160)
			p := f.client(a)
			for i := range 160 {
				p.Producer(brokertest.Name(i), uint64(i), "")
			}
			b, c, closed := f.join("b"), f.join("c"), make(chan error, 1)
			slow.delay.Store(int64(delay))
			go func() { closed <- a.Close(t.Context()) }()
			told := map[string]int{}
			for range 160 {
				told[p.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER).CloseProducer.GetAssignedBrokerServiceUrl()]++
			}
			brokertest.Steps(t, <-closed, nil)
			brokertest.Elapse(10 * time.Second)
			for _, s := range []*brokertest.Broker{b, c} {
				if n := len(s.Topics.AllServing()); n < 70 || n != told[s.Self().ServiceURL] || len(told) != 2 {
					t.Errorf("delay %v: %s has %d topics; clients were told %v", delay, s.Self().ID, n, told)
				}
			}
		})
	}
}

// A busy loop learns of the closings, the end of the move and the shutdown in one turn, which is its last.
func TestBusyLoopTellsSuccessorBeforeItCloses(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		a := f.join("a", brokertest.OneBundle)
		p, k := f.client(a), f.client(a)
		p.Producer(brokertest.Name(1), 1, "")
		k.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
		b, closed := f.join("b"), make(chan error, 1)
		for _, l := range a.Ingress.Group.Loops() {
			l.Post(eventloop.TaskFunc(func() { time.Sleep(time.Second) }))
		}
		brokertest.Elapse(time.Millisecond)
		go func() { closed <- a.Close(t.Context()) }()
		sentTo(p, b.Self().ServiceURL)
		got := k.Expect(pulsarpb.BaseCommand_CLOSE_CONSUMER).CloseConsumer.GetAssignedBrokerServiceUrl()
		if got != b.Self().ServiceURL {
			t.Errorf("the consumer is sent to %q, want %q", got, b.Self().ServiceURL)
		}
		brokertest.Steps(t, <-closed, nil)
	})
}

type lateCommits struct {
	metastore.Async
	delay atomic.Int64
}

func (s *lateCommits) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	time.AfterFunc(time.Duration(s.delay.Load()), func() { s.Async.Commit(txn, done) })
}

func TestGoClientIsToldAgainOfAClosingThatItMayHaveMissed(t *testing.T) {
	for _, c := range []struct {
		client  string
		age     time.Duration
		notices int
	}{{"Pulsar Go v0.19.0", 0, 2}, {"Pulsar Go v0.19.0", 3 * time.Second, 1}, {"Pulsar-Java-v4.0.8", 0, 1}} {
		withFleet(t, func(t *testing.T, f *fleet) {
			a := f.join("a", brokertest.OneBundle)
			p := brokertest.Pipe(t, a)
			p.Send(&pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{ClientVersion: &c.client},
			})
			p.Expect(pulsarpb.BaseCommand_CONNECTED)
			p.Producer(brokertest.Name(1), 1, "")
			p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
			brokertest.Elapse(c.age)
			f.join("b")
			f.move(a, "b")
			got := map[pulsarpb.BaseCommand_Type]int{}
			for cmd, _, err := p.Frame(); err == nil; cmd, _, err = p.Frame() {
				got[cmd.GetType()]++
			}
			if got[pulsarpb.BaseCommand_CLOSE_PRODUCER] != c.notices || got[pulsarpb.BaseCommand_CLOSE_CONSUMER] != c.notices {
				t.Errorf("%+v: %v", c, got)
			}
		})
	}
}

func TestANamespaceFollowsItsPreferredRack(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		in := func(rack string) func(*brokertest.Options) {
			return func(o *brokertest.Options) { o.Rack, o.Load.CoolDown = rack, 24*time.Hour }
		}
		a, b := f.join("a", in("x")), f.join("b", in("y"))
		ns := brokertest.Parse(t, brokertest.Name(0)).NamespaceName()
		prefer := func(racks string) {
			brokertest.Steps(t, a.Services().Policies.EditNamespacePolicies(t.Context(), ns, func(p *policy.Policies) {
				p.PreferredRacks = racks
			}), nil)
			brokertest.Elapse(time.Second)
		}
		wantAllAt := func(when string, owner *brokertest.Broker) {
			for i := range 20 {
				at, err := owner.Owners.Lookups.Locate(t.Context(), brokertest.Parse(t, brokertest.Name(i)), false)
				if err != nil || !at.Here {
					t.Fatalf("%s: topic %d is at %+v: %v", when, i, at, err)
				}
			}
		}
		prefer("x")
		wantAllAt("at first", a)
		prefer("y")
		brokertest.Elapse(30 * time.Second)
		wantAllAt("after a change", b)
		brokertest.Steps(t, b.Close(t.Context()), nil)
		f.forget("b")
		wantAllAt("while the rack has no broker", a)
		back := f.join("c", in("y"))
		brokertest.Elapse(30 * time.Second)
		wantAllAt("when it has one again", back)
	})
}
