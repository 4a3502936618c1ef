package ingress_test

import (
	"bytes"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// refused dials and returns how CONNECT is refused.
func refused(t *testing.T, s *brokertest.Broker) *pulsarpb.CommandError {
	t.Helper()
	p := brokertest.Dial(t, s)
	e := p.Fails(&pulsarpb.BaseCommand{
		Type:    pulsarpb.BaseCommand_CONNECT.Enum(),
		Connect: &pulsarpb.CommandConnect{ClientVersion: proto.String("test"), ProtocolVersion: proto.Int32(protocol.Version)},
	})
	p.Closed()
	return e
}

// Beyond the limit a client is told NotAllowedError, for no request, as Pulsar says it, and is closed; those that are there
// stay, and one that leaves makes room.
func TestConnectionLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for text, limits := range map[string]ingress.Limits{
			"Reached the maximum number of connections":                      {Connections: 2},
			"Reached the maximum number of connections on address 127.0.0.1": {ConnectionsPerIP: 2, Connections: 1000},
		} {
			s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Limits = limits })
			one, two := brokertest.Connect(t, s), brokertest.Connect(t, s)
			for range 3 {
				e := refused(t, s)
				if e.GetError() != pulsarpb.ServerError_NotAllowedError || e.GetRequestId() != math.MaxUint64 || e.GetMessage() != text {
					t.Errorf("%+v, want %q", e, text)
				}
			}
			one.Lookup(brokertest.Name(1))
			_ = two.Conn.Close()
			brokertest.Eventually(t, "room for another", func() bool {
				return s.Ingress.CountedConns() == 1
			})
			brokertest.Connect(t, s).Lookup(brokertest.Name(1))
		}
	})
}

// A client that is refused and says nothing is closed like any other that does not shake hands.
func TestRefusedAndSilent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := bookietest.New(bookietest.Options{})
		t.Cleanup(cluster.Close)
		s := brokertest.StartOn(t, cluster, func(o *brokertest.Options) {
			brokertest.InBubble(o)
			o.Limits.Connections = 1
		})
		brokertest.Pipe(t, s).Handshake()
		silent := brokertest.Pipe(t, s)
		brokertest.Elapse(time.Minute)
		if _, err := silent.Conn.Read(make([]byte, 1)); err == nil {
			t.Error("it is still there")
		}
	})
}

func tooMany(t *testing.T, what string, code *pulsarpb.ServerError) {
	t.Helper()
	if code == nil || *code != pulsarpb.ServerError_TooManyRequests {
		t.Errorf("%s: %v", what, code)
	}
}

// While the metadata is silent, lookups pile up to the limit of the connection or of the broker. The others wait, and
// all succeed.
func TestLookupLimits(t *testing.T) {
	for queued, limits := range map[int]ingress.Limits{0: {Requests: 3}, 7: {Lookups: 3}} {
		bubble.Test(t, func(t *testing.T) {
			s, store := brokertest.StartHeld(t, func(o *brokertest.Options) { o.Limits = limits })
			p := brokertest.Pipe(t, s)
			p.Handshake()
			store.Hold()
			p.Write(bytes.Repeat(brokertest.LookupFrame(t), 10))
			synctest.Wait()
			if running, waiting := brokertest.LoadOf(s.Ingress.LookupLimit.Occupancy()); running != 3 || waiting != queued {
				t.Errorf("%+v: %d run, %d wait", limits, running, waiting)
			}
			store.Release()
			for range 10 {
				if r := p.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse; r.Error != nil {
					t.Errorf("%+v: %v", limits, r)
				}
			}
			p.Producer(brokertest.Name(1), 1, "")
			p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s"})
			synctest.Wait()
			if n, _ := brokertest.LoadOf(s.Ingress.LookupLimit.Occupancy()); n != 0 {
				t.Errorf("%d lookups are counted for ever", n)
			}
		})
	}
}

// Clients that leave while their lookups wait for the metadata take no place with them.
func TestLookupsOfTheGone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, store := brokertest.StartHeld(t, func(o *brokertest.Options) { o.Limits = ingress.Limits{Lookups: 9, TopicLoads: 1} })
		for round := range 3 {
			store.Hold()
			for i := range 3 {
				p := brokertest.Pipe(t, s)
				p.Handshake()
				topic := brokertest.Name(10*round + i)
				p.Send(brokertest.LookupCommand(topic, p.Id()))
				p.Send(partitionsCommand(topic, p.Id()))
				p.Send(&pulsarpb.BaseCommand{
					Type:                 pulsarpb.BaseCommand_GET_TOPICS_OF_NAMESPACE.Enum(),
					GetTopicsOfNamespace: &pulsarpb.CommandGetTopicsOfNamespace{RequestId: p.Id(), Namespace: proto.String("public/default")},
				})
				p.Send(brokertest.ProducerCommand(topic, 1, *p.Id(), ""))
				synctest.Wait()
				_ = p.Conn.Close()
			}
			synctest.Wait()
			store.Release()
			synctest.Wait()
			loading, queued := brokertest.LoadOf(s.Topics.Openings.Occupancy())
			if n, _ := brokertest.LoadOf(s.Ingress.LookupLimit.Occupancy()); n != 0 || loading != 0 || queued != 0 {
				t.Errorf("round %d: %d lookups are under way, %d topics load, %d wait", round, n, loading, queued)
			}
		}
	})
}

// However a request ends, it is not counted for ever.
func TestRequestsAreCountedDown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Limits.Requests = 1 })
		p := brokertest.Connect(t, s)
		for range 3 {
			p.Producer(brokertest.Name(1), 1, "a")
			p.Lookup(brokertest.Name(1))
			p.Fails(brokertest.ProducerCommand(brokertest.Name(1), 2, *p.Id(), "a"))                     // busy
			p.Fails(brokertest.ProducerCommand("persistent://a b/c/d", 3, *p.Id(), ""))                  // no name
			p.Fails(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "", Id: 9}.Command(p.Id()))  // no name
			p.Fails(brokertest.ProducerCommand(brokertest.Name(1)+"-unowned", 4, *p.Id(), ""))           // not looked up
			p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})             // there from the second time on
			p.Fails(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 2}.Command(p.Id())) // busy
		}
	})
}

// A connection may have so many producers and consumers; one that closes makes room.
func TestHandleLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Limits.Producers, o.Limits.Consumers = 2, 2 })
		p := brokertest.Connect(t, s)
		for i := range uint64(2) {
			p.Producer(brokertest.Name(1), i, "")
			p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Kind: pulsarpb.CommandSubscribe_Shared, Id: i})
		}
		tooMany(t, "producers", p.Fails(brokertest.ProducerCommand(brokertest.Name(1), 7, *p.Id(), "")).Error)
		shared := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Kind: pulsarpb.CommandSubscribe_Shared, Id: 7}
		tooMany(t, "consumers", p.Fails(shared.Command(p.Id())).Error)
		brokertest.Connect(t, s).Producer(brokertest.Name(1), 1, "")
		p.Send(&pulsarpb.BaseCommand{
			Type:          pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(),
			CloseProducer: &pulsarpb.CommandCloseProducer{ProducerId: proto.Uint64(0), RequestId: p.Id()},
		})
		p.Expect(pulsarpb.BaseCommand_SUCCESS)
		p.Producer(brokertest.Name(1), 7, "")
	})
}

// One consumer may subscribe twice in ten seconds; others are not touched, and a third request waits for the next period.
func TestSubscribeRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := bookietest.New(bookietest.Options{})
		t.Cleanup(cluster.Close)
		s := brokertest.StartOn(t, cluster, func(o *brokertest.Options) {
			brokertest.InBubble(o)
			o.Limits.SubscribeRate = serving.SubscribeRate{Times: 2, Period: 10 * time.Second}
		})
		p := brokertest.Pipe(t, s)
		p.Handshake()
		again := func(id uint64) *pulsarpb.BaseCommand {
			return brokertest.Subscribing{
				Topic: brokertest.Name(1), Name: "s", Kind: pulsarpb.CommandSubscribe_Shared, Id: id,
			}.Command(p.Id())
		}
		p.Lookup(brokertest.Name(1))
		twice := func(id uint64) {
			t.Helper()
			for range 2 {
				p.Send(again(id))
				p.Expect(pulsarpb.BaseCommand_SUCCESS)
				p.Send(closeConsumer(id, p.Id()))
				p.Expect(pulsarpb.BaseCommand_SUCCESS)
			}
		}
		began := time.Now()
		at := func(what string, want time.Duration) {
			t.Helper()
			if got := time.Since(began).Truncate(time.Second); got != want {
				t.Errorf("%s after %v instead of %v", what, got, want)
			}
		}
		twice(1)
		twice(2)
		at("within the rate", 0)
		brokertest.Elapse(3 * time.Second)
		twice(1)
		at("beyond the rate", 10*time.Second)
		s.Change(func(o *broker.Options) { o.Limits = ingress.Limits{} })
		twice(1)
		at("without a rate", 10*time.Second)
	})
}

// A client that reads again after it was left alone for its output sends five requests a second for five seconds, and then
// what it likes.
func TestCooldown(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		a := &o.Admission
		a.HighWater, a.LowWater, a.PauseIfUnwritable, a.Cooldown, a.CooldownRate = 300, 100, true, 5*time.Second, 5
	}, func(g *brokertest.Stage) {
		var b []byte
		for range 40 {
			b = protocol.AppendPing(b)
		}
		for i := range uint64(100) {
			b = append(b, brokertest.SendFrame(t, 1, i, "x")...)
		}
		g.Push(b)
		if why, _ := throttlesOf(g); why != ingress.ThrottleOutbound {
			t.Fatalf("throttled for %b", why)
		}
		start := time.Now()
		go g.Read(g.Conn)
		for second, want := range []int{5, 10, 15, 20, 25, 100} {
			brokertest.Elapse(time.Duration(second)*time.Second + 500*time.Millisecond - time.Since(start))
			if n := len(g.Stored()); n != want {
				t.Errorf("%d messages in second %d, want %d", n, second, want)
			}
		}
		wantIdle(g)
	})
}

func partitionsCommand(topic string, request *uint64) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type:              pulsarpb.BaseCommand_PARTITIONED_METADATA.Enum(),
		PartitionMetadata: &pulsarpb.CommandPartitionedTopicMetadata{Topic: &topic, RequestId: request},
	}
}

func closeConsumer(id uint64, request *uint64) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type:          pulsarpb.BaseCommand_CLOSE_CONSUMER.Enum(),
		CloseConsumer: &pulsarpb.CommandCloseConsumer{ConsumerId: &id, RequestId: request},
	}
}
