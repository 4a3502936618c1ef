package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/naming"
	. "geminga/pkg/remote/client" // see export_test.go
	"geminga/pkg/security/auth"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// stage is a broker and a client of it, in virtual time.
type stage struct {
	*testing.T
	*Client
	ctx    context.Context
	broker *brokertest.Broker

	mu    sync.Mutex
	pipes []net.Conn
	down  bool
}

func onStage(t *testing.T, f func(*stage), change ...func(*brokertest.Options)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		cluster := bookietest.New(bookietest.Options{})
		t.Cleanup(cluster.Close)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		g := &stage{T: t, ctx: ctx, broker: brokertest.StartOn(t, cluster, append(change, brokertest.InBubble)...)}
		g.Client = must(New(Options{URL: g.broker.Self().ServiceURL, Dial: g.pipe}))
		defer g.Close()
		f(g)
	})
}

func (g *stage) pipe(context.Context, string) (net.Conn, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.down {
		return nil, errors.New("down")
	}
	mine, theirs := net.Pipe()
	g.pipes = append(g.pipes, mine)
	return mine, g.broker.Pulsar.Serve(theirs)
}

// cut ends all connections, and says whether new ones fail.
func (g *stage) cut(down bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.pipes {
		c.Close()
	}
	g.pipes, g.down = nil, down
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (g *stage) ok(err error) {
	g.Helper()
	if err != nil {
		g.Fatal(err)
	}
}

func name(topic string) naming.TopicName { return must(naming.ParseTopicName(topic)) }

// fill sends the numbers of [from, to).
func (g *stage) fill(p *Producer, from, to int) (ids []MessageID) {
	g.Helper()
	ids = make([]MessageID, to-from)
	for i := from; i < to; i++ {
		g.ok(p.SendAsync(g.ctx, &Outgoing{Payload: []byte(strconv.Itoa(i))}, func(id MessageID, err error) {
			ids[i-from] = id
			if err != nil {
				g.Error(err)
			}
		}))
	}
	g.ok(p.Flush(g.ctx))
	return ids
}

// drain returns what comes until some seconds pass without a message.
func (g *stage) drain(k *Consumer) (all []*Message) {
	g.Helper()
	for {
		ctx, cancel := context.WithTimeout(g.ctx, 5*time.Second)
		m, err := k.Receive(ctx)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			return all
		}
		g.ok(err)
		all = append(all, m)
	}
}

func (g *stage) wants(k *Consumer, want string) []*Message {
	g.Helper()
	all := g.drain(k)
	var got []string
	for _, m := range all {
		got = append(got, string(m.Payload))
	}
	if strings.Join(got, " ") != want {
		g.Fatalf("received %q, want %q", got, want)
	}
	return all
}

func (g *stage) backlog(topic string) (n int64) {
	synctest.Wait()
	for _, s := range must(g.broker.Topics.Admin.TopicStats(g.ctx, name(topic))).Subscriptions {
		n += s.MsgBacklog
	}
	return n
}

func TestMessagesArriveWhole(t *testing.T) {
	onStage(t, func(g *stage) {
		for kind := range pulsarpb.CompressionType(5) {
			for _, batch := range []int{0, 10} {
				topic := fmt.Sprint("t", kind, batch)
				p := must(g.NewProducer(g.ctx, ProducerOptions{
					Topic: topic, Name: "p", Compression: kind, BatchMessages: batch, Schema: &Schema{Type: pulsarpb.Schema_String},
				}))
				r := must(g.NewReader(g.ctx, ReaderOptions{Topics: []string{topic}}))
				out := &Outgoing{
					Payload: bytes.Repeat([]byte("abc"), 100), Key: "k", Properties: map[string]string{"a": "b"}, EventTime: time.UnixMilli(7),
				}
				g.ok(p.SendAsync(g.ctx, &Outgoing{NullValue: true}, func(MessageID, error) {}))
				id := must(p.Send(g.ctx, out))
				all := g.drain(r)
				m := all[len(all)-1]
				if len(all) != 2 || !all[0].NullValue || all[0].HasKey || m.ID != id ||
					!bytes.Equal(m.Payload, out.Payload) || m.Key != "k" ||
					m.Properties["a"] != "b" || !m.EventTime.Equal(out.EventTime) || m.Producer != "p" || m.SequenceID != 1 ||
					m.SchemaVersion != 0 {
					t.Errorf("%s: %d messages, %+v", topic, len(all), m)
				}
				if s, version, err := g.Schema(g.ctx, topic, LatestSchema); err != nil || version != 0 || s.Type != pulsarpb.Schema_String {
					t.Errorf("schema %v %v %v", s, version, err)
				}
			}
		}
	})
}

func TestOrderHoldsAcrossUnloadsAndLostConnections(t *testing.T) {
	onStage(t, func(g *stage) {
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", BatchMessages: 3, MaxPending: 20}))
		r := must(g.NewReader(g.ctx, ReaderOptions{Topics: []string{"t"}, QueueSize: 50}))
		g.cut(false) // the reader has no message yet by which to find its place
		const n = 600
		var senders sync.WaitGroup
		senders.Go(func() { g.fill(p, 0, n) })
		defer senders.Wait()
		var last MessageID
		for next := 0; next < n; {
			m := must(r.Receive(g.ctx))
			i := must(strconv.Atoi(string(m.Payload)))
			if i > next || m.ID.Compare(last.Position) < 0 || m.ID.Position == last.Position && m.ID.BatchIndex <= last.BatchIndex {
				t.Fatalf("message %d as %v after %v, and %d is due", i, m.ID, last, next)
			}
			last = m.ID
			if i < next { // its receipt was lost
				continue
			}
			next++
			switch next % 100 {
			case 30:
				g.cut(false)
			case 70:
				_ = g.broker.Topics.Admin.Unload(g.ctx, name("t"))
			}
		}
	})
}

func TestKeysGoWhereJavaSendsThem(t *testing.T) {
	// The values of Java's String.hashCode, and of MurmurHash3's test vectors, without the sign.
	for key, want := range map[string]int32{"": 0, "hello": 99162322, "polygenelubricants": 0, "😀": 1772899} {
		if got := JavaStringHash(key); got != want {
			t.Errorf("%q: %d, want %d", key, got, want)
		}
	}
	if got := Murmur3Hash("hello"); got != 0x248bfa47 {
		t.Errorf("%x", got)
	}
	onStage(t, func(g *stage) {
		g.ok(g.broker.Catalog.CreatePartitions(g.ctx, name("t"), 3))
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t"}))
		k := must(g.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"t"}, Subscription: "s"}))
		for _, partitions := range []int32{3, 7} {
			if id := must(p.Send(g.ctx, &Outgoing{Key: "hello"})); id.Partition != 99162322%partitions {
				t.Errorf("%v of %d", id, partitions)
			}
			used := map[int32]bool{}
			for _, id := range g.fill(p, 0, int(partitions)) {
				used[id.Partition] = true
			}
			if got := len(g.drain(k)); len(used) != int(partitions) || got != int(partitions)+1 {
				t.Errorf("%d partitions: %v used, %d received", partitions, used, got)
			}
			if partitions == 3 {
				g.ok(g.broker.Catalog.UpdatePartitions(g.ctx, name("t"), 7))
				time.Sleep(61 * time.Second)
			}
		}
	})
}

func TestSendTimesOutAndPendingIsBounded(t *testing.T) {
	onStage(t, func(g *stage) {
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", MaxPendingBytes: 10, SendTimeout: time.Minute}))
		if _, err := p.Send(g.ctx, &Outgoing{Payload: make([]byte, 5<<20+1)}); !errors.Is(err, ErrTooLarge) {
			t.Error(err)
		}
		g.cut(true)
		failed := make(chan error, 1)
		g.ok(p.SendAsync(g.ctx, &Outgoing{Payload: []byte("too late")}, func(_ MessageID, err error) { failed <- err }))
		ctx, cancel := context.WithTimeout(g.ctx, time.Second)
		defer cancel()
		if err := p.SendAsync(ctx, &Outgoing{Payload: []byte("no room")}, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := <-failed; !errors.Is(err, ErrTimeout) {
			t.Error(err)
		}
		if _, err := g.Partitions(g.ctx, "t"); !errors.Is(err, ErrUnreachable) {
			t.Error(err)
		}
		g.cut(false)
		g.fill(p, 0, 2)
		g.wants(must(g.NewReader(g.ctx, ReaderOptions{Topics: []string{"t"}, Start: Earliest()})), "0 1")
	})
}

func TestAcknowledgingPartsOfBatches(t *testing.T) {
	for kind := range pulsarpb.CommandSubscribe_SubType(4) {
		onStage(t, func(g *stage) {
			k := must(g.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"t"}, Subscription: "s", Type: kind}))
			g.fill(must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", BatchMessages: 3})), 0, 6)
			all := g.wants(k, "0 1 2 3 4 5")
			for _, i := range []int{1, 3, 4, 5} {
				k.Ack(all[i].ID)
			}
			k.Redeliver(all[0].ID)
			g.wants(k, "0 2")
			g.cut(true)
			synctest.Wait()
			k.Ack(must(MessageIDFromBytes(all[0].ID.Bytes())))
			g.cut(false)
			k.Ack(g.wants(k, "2")[0].ID)
			if n := g.backlog("t"); n != 0 {
				t.Errorf("%v: a backlog of %d", kind, n)
			}
			g.ok(k.Unsubscribe(g.ctx))
			if _, err := k.Receive(g.ctx); !errors.Is(err, ErrClosed) {
				t.Error(err)
			}
		})
	}
}

// A message that Key_Shared has split off its batch has a higher id than all later entries of its ledger.
func TestANonDurableConsumerResumesAfterASplitBatch(t *testing.T) {
	onStage(t, func(g *stage) {
		o := ConsumerOptions{Topics: []string{"t"}, Subscription: "s", Type: pulsarpb.CommandSubscribe_Key_Shared, NonDurable: true}
		k, other := must(g.Subscribe(g.ctx, o)), must(g.Subscribe(g.ctx, o))
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", BatchMessages: 20}))
		for i := range 20 {
			g.ok(p.SendAsync(g.ctx, &Outgoing{Key: strconv.Itoa(i)}, func(MessageID, error) {}))
		}
		g.ok(p.Flush(g.ctx))
		synctest.Wait()
		g.ok(other.Close(g.ctx))
		if got := g.drain(k); len(got) != 20 || got[0].ID.BatchSize != 1 {
			t.Fatalf("want 20 split messages, got %v", got)
		}
		// A consumer that is back before the broker has seen it leave would find the subscription still there, and not resume.
		g.cut(true)
		synctest.Wait()
		g.cut(false)
		g.fill(p, 0, 1)
		if got := g.drain(k); len(got) == 0 || string(got[len(got)-1].Payload) != "0" {
			t.Error("the message after the batch is missing")
		}
	})
}

func TestAcknowledgingWithReceipts(t *testing.T) {
	for kind := range pulsarpb.CommandSubscribe_SubType(4) {
		onStage(t, func(g *stage) {
			k := must(g.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"t"}, Subscription: "s", Type: kind}))
			g.fill(must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", BatchMessages: 3})), 0, 9)
			all := g.wants(k, "0 1 2 3 4 5 6 7 8")
			g.ok(k.AckAndWait(g.ctx, all[0].ID, all[2].ID, all[3].ID, all[4].ID, all[5].ID))
			g.cut(false)
			g.wants(k, "1 6 7 8")

			g.cut(true)
			time.AfterFunc(time.Second, func() { g.cut(false) })
			g.ok(k.AckAndWait(g.ctx, all[6].ID, all[7].ID))
			g.drain(k)
			g.cut(true)
			if err := k.AckAndWait(g.ctx, all[1].ID); !errors.Is(err, ErrTimeout) {
				t.Errorf("%v: without a broker: %v", kind, err)
			}
			g.cut(false)
			beyond := MessageID{Position: Position{all[0].ID.Ledger, 99}, BatchIndex: -1, Topic: all[0].ID.Topic}
			if err := k.AckAndWait(g.ctx, beyond); !HasCode(err, pulsarpb.ServerError_NotAllowedError) {
				t.Errorf("%v: a message that does not exist: %v", kind, err)
			}
			g.wants(k, "1 8")
		})
	}
}

func TestQueueIsBoundedInBytes(t *testing.T) {
	for _, kind := range []pulsarpb.CommandSubscribe_SubType{pulsarpb.CommandSubscribe_Exclusive, pulsarpb.CommandSubscribe_Shared} {
		onStage(t, func(g *stage) {
			const limit, size, n = 200 << 10, 50 << 10, 60
			k := must(g.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"t"}, Subscription: "s", Type: kind, QueueBytes: limit}))
			p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t"}))
			g.fill(p, 0, 2)
			g.wants(k, "0 1") // small messages open the window
			for range n {
				must(p.Send(g.ctx, &Outgoing{Payload: make([]byte, size)}))
			}
			for i := range int64(n) {
				synctest.Wait()
				held := k.QueuedBytes()
				if m := must(k.Receive(g.ctx)); held > 2*limit || m.SequenceID != i+2 || m.Redeliveries != 0 {
					t.Fatalf("%v: %d bytes held; message %d, delivered %d times before, instead of %d", kind, held,
						m.SequenceID, m.Redeliveries, i+2)
				}
			}
			g.wants(k, "")
		})
	}
}

func TestLargeMessagesOfManyPartitionsAreFetchedInTurn(t *testing.T) {
	onStage(t, func(g *stage) {
		const partitions, n = 20, 100
		g.ok(g.broker.Catalog.CreatePartitions(g.ctx, name("t"), partitions))
		k := must(g.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"t"}, Subscription: "s", QueueBytes: 10 << 10}))
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t"}))
		for range n {
			must(p.Send(g.ctx, &Outgoing{Payload: make([]byte, 30<<10)}))
		}
		for range n {
			synctest.Wait()
			k.Ack(must(k.Receive(g.ctx)).ID)
		}
		g.wants(k, "")
		var sent int64
		for i := range partitions {
			sent += must(g.broker.Topics.Admin.TopicStats(g.ctx, name("t").WithPartition(i))).MsgOutCounter
		}
		if sent > n+2*partitions {
			t.Errorf("%d messages were sent for %d", sent, n)
		}
		g.fill(p, 0, partitions) // every partition has a permit again
		if got := len(g.drain(k)); got != partitions {
			t.Errorf("%d of %d", got, partitions)
		}
	})
}

func TestReaderStarts(t *testing.T) {
	for _, batch := range []int{0, 3} {
		onStage(t, func(g *stage) {
			p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", BatchMessages: batch}))
			must(g.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"t"}, Subscription: "keep"}))
			ids := g.fill(p, 0, 3)
			time.Sleep(time.Minute)
			between := time.Now()
			ids = append(ids, g.fill(p, 3, 6)...)
			for want, o := range map[string]ReaderOptions{
				"": {}, "0 1 2 3 4 5": {Start: Earliest()}, "2 3 4 5": {Start: ids[1]}, "1 2 3 4 5": {Start: ids[1], Inclusive: true},
				"3 4 5": {StartTime: between}, "5": {Start: ids[4]},
			} {
				o.Topics = []string{"t"}
				r := must(g.NewReader(g.ctx, o))
				if has := must(r.HasNext(g.ctx)); has != (want != "") {
					t.Errorf("HasNext before %q: %v", want, has)
				}
				g.wants(r, want)
				if must(r.HasNext(g.ctx)) {
					t.Errorf("more after %q", want)
				}
				g.ok(r.Seek(g.ctx, ids[4]))
				g.wants(r, "4 5")
				g.ok(r.SeekTime(g.ctx, between))
				g.wants(r, "3 4 5")
				if last := must(r.LastMessageIDs(g.ctx))[ids[5].Topic]; last.String() != ids[5].String() {
					t.Errorf("the last is %v, not %v", last, ids[5])
				}
				g.ok(r.Close(g.ctx))
			}
		})
	}
}

func TestChunksAreJoinedAndAcknowledged(t *testing.T) {
	onStage(t, func(g *stage) {
		k := must(g.Subscribe(g.ctx, ConsumerOptions{
			Topics: []string{"t"}, Subscription: "s", Type: pulsarpb.CommandSubscribe_Shared, QueueSize: 1,
		}))
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t"}))
		for i, chunk := range []string{"a0", "b0", "a1", "a1", "b1", "b2", "a2"} {
			g.ok(p.SendEntry(g.ctx, &pulsarpb.MessageMetadata{
				ProducerName: new("p"), SequenceId: new(uint64(i)), PublishTime: new(uint64(1)),
				Uuid: new(chunk[:1]), ChunkId: new(int32(chunk[1] - '0')), NumChunksFromMsg: new(int32(3)),
			}, []byte(chunk), func(MessageID, error) {}))
		}
		all := g.wants(k, "b0b1b2 a0a1a2")
		k.Ack(all[0].ID)
		k.Redeliver(all[1].ID)
		g.ok(k.AckAndWait(g.ctx, g.wants(k, "a0a1a2")[0].ID))
		if n := g.backlog("t"); n != 0 {
			t.Errorf("a backlog of %d", n)
		}
	})
}

func TestPatternFollowsTopicsThatItMayRead(t *testing.T) {
	onStage(t, func(g *stage) {
		send := func(topic string, i int) {
			p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: topic}))
			g.fill(p, i, i+1)
			g.ok(p.Close(g.ctx))
		}
		send("a1", 1)
		send("xa", 2)
		denied := errors.New("denied")
		o := ConsumerOptions{Pattern: "a.*", Subscription: "s", Earliest: true,
			Allow: func(_ context.Context, topic naming.TopicName) error {
				return map[string]error{"a-secret": denied}[topic.Local]
			}}
		k := must(g.Subscribe(g.ctx, o))
		g.wants(k, "1")
		send("a2", 3)
		send("a-secret", 4)
		g.ok(g.broker.Topics.Admin.DeleteTopic(g.ctx, name("a1"), true))
		time.Sleep(time.Minute)
		g.wants(k, "3")
		if !slices.Equal(k.Topics(), []naming.TopicName{name("a2")}) {
			t.Error(k.Topics())
		}
		if _, err := g.Subscribe(g.ctx, o); !errors.Is(err, denied) {
			t.Error(err)
		}
	})
}

func TestRefusalsAndTheEndOfATopic(t *testing.T) {
	onStage(t, func(g *stage) {
		if _, err := g.NewReader(g.ctx, ReaderOptions{Topics: []string{"t"}, NoCreate: true}); !HasCode(err,
			pulsarpb.ServerError_TopicNotFound) {
			t.Error(err)
		}
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t", Name: "p"}))
		if _, err := g.NewProducer(g.ctx, ProducerOptions{Topic: "t", Name: "p"}); !HasCode(err, pulsarpb.ServerError_ProducerBusy) {
			t.Error(err)
		}
		if _, _, err := g.Schema(g.ctx, "t", LatestSchema); !errors.Is(err, ErrNoSchema) {
			t.Error(err)
		}
		r := must(g.NewReader(g.ctx, ReaderOptions{Topics: []string{"t"}}))
		g.fill(p, 0, 2)
		must(g.broker.Topics.Admin.Terminate(g.ctx, name("t")))
		<-p.Done()
		if !HasCode(p.Err(), pulsarpb.ServerError_TopicTerminatedError) || r.EndOfTopic() {
			t.Error(p.Err(), r.EndOfTopic())
		}
		g.wants(r, "0 1")
		if !r.EndOfTopic() {
			t.Error("no end")
		}
	})
}

func TestASilentBrokerIsLeft(t *testing.T) {
	onStage(t, func(g *stage) {
		silent := make(chan struct{})
		c := must(New(Options{URL: g.Options().URL, Dial: func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := g.pipe(ctx, address)
			select {
			case <-silent:
				return conn, err
			default:
				return deafConn{conn, silent}, err
			}
		}}))
		defer c.Close()
		p := must(c.NewProducer(g.ctx, ProducerOptions{Topic: "t", SendTimeout: -1}))
		close(silent)
		g.fill(p, 0, 1)
	})
}

// deafConn loses what is written once silent is closed.
type deafConn struct {
	net.Conn
	silent chan struct{}
}

func (c deafConn) Write(b []byte) (int, error) {
	select {
	case <-c.silent:
		return len(b), nil
	default:
		return c.Conn.Write(b)
	}
}

// expiring accepts a token that is the Unix time of its expiry.
type expiring struct{ authtest.RoleAsToken }

func (expiring) Authenticate(_ context.Context, c auth.Credentials) (auth.Principal, error) {
	seconds, err := strconv.ParseInt(c.Data, 10, 64)
	return auth.Principal{Role: "app", Expires: time.Unix(seconds, 0)}, err
}

func TestCredentialsAreRenewedOnTheSameConnection(t *testing.T) {
	onStage(t, func(g *stage) {
		began := time.Now()
		wrong := must(New(Options{URL: g.Options().URL, Dial: g.pipe, Credentials: Token("wrong")}))
		defer wrong.Close()
		_, err := wrong.Partitions(g.ctx, "t")
		if !HasCode(err, pulsarpb.ServerError_AuthenticationError) || time.Since(began) > time.Second {
			t.Error(err, time.Since(began))
		}
		g.cut(false)
		c := must(New(Options{URL: g.Options().URL, Dial: g.pipe, Credentials: func(context.Context) (string, string, error) {
			return "token", fmt.Sprint(time.Now().Add(90 * time.Second).Unix()), nil
		}}))
		defer c.Close()
		p := must(c.NewProducer(g.ctx, ProducerOptions{Topic: "t"}))
		time.Sleep(7 * time.Minute)
		g.fill(p, 0, 1)
		if len(g.pipes) != 1 {
			t.Errorf("%d connections", len(g.pipes))
		}
	}, func(o *brokertest.Options) {
		o.Authenticator = must(auth.New(auth.Options{Providers: []auth.Provider{expiring{}}}))
	})
}

func TestSeedsListenersAndIdleConnections(t *testing.T) {
	onStage(t, func(g *stage) {
		var dialed []string
		c := must(New(Options{URL: "pulsar://dead:1,seed:2", ListenerName: "outside",
			Dial: func(ctx context.Context, address string) (net.Conn, error) {
				dialed = append(dialed, address)
				if address == "dead:1" {
					return nil, errors.New("refused")
				}
				return g.pipe(ctx, address)
			}}))
		defer c.Close()
		p := must(c.NewProducer(g.ctx, ProducerOptions{Topic: "a"}))
		must(c.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"b"}, Subscription: "s"}))
		if !slices.Equal(dialed, []string{"dead:1", "seed:2", "outer:3"}) {
			t.Error(dialed)
		}
		time.Sleep(5 * time.Minute)
		g.fill(p, 0, 1)
		if c.OpenConnections() != 1 || len(dialed) != 3 {
			t.Errorf("%v are open, and %v were dialed", c.OpenConnections(), dialed)
		}
	}, func(o *brokertest.Options) { o.Listeners = map[string]string{"outside": "pulsar://outer:3"} })
}

func TestADamagedEntryDoesNotStopAConsumer(t *testing.T) {
	onStage(t, func(g *stage) {
		k := must(g.Subscribe(g.ctx, ConsumerOptions{Topics: []string{"t"}, Subscription: "s"}))
		p := must(g.NewProducer(g.ctx, ProducerOptions{Topic: "t"}))
		for i, meta := range []*pulsarpb.MessageMetadata{
			{NumMessagesInBatch: new(int32(2))}, {Compression: pulsarpb.CompressionType_ZSTD.Enum(), UncompressedSize: new(uint32(5))},
			{Compression: pulsarpb.CompressionType_LZ4.Enum(), UncompressedSize: new(uint32(1 << 31))},
		} {
			meta.ProducerName, meta.SequenceId, meta.PublishTime = new("p"), new(uint64(100+i)), new(uint64(1))
			g.ok(p.SendEntry(g.ctx, meta, []byte("\x00\x00\x00\x02\x18\x7f and no more"), func(MessageID, error) {}))
		}
		g.fill(p, 0, 1)
		g.wants(k, "0")
	})
}

func TestParsing(t *testing.T) {
	for _, text := range []string{"1:2:-1", "1:2:3:4"} {
		if id, err := ParseMessageID(text); err != nil || id.String() != text {
			t.Error(text, id, err)
		}
	}
	for _, text := range []string{"", "1", "1:x", "1:2:3:4:5", "1:2:4294967296", "1:-2"} {
		if _, err := ParseMessageID(text); !errors.Is(err, ErrBadOption) {
			t.Error(text, err)
		}
	}
	if got := must(Addresses("pulsar+ssl://a,[::1]:7/")); !slices.Equal(got, []string{"a:6651", "[::1]:7"}) {
		t.Error(got)
	}
	for _, url := range []string{"", "a:6650", "http://a", "pulsar://", "pulsar://a:x", "pulsar://a,"} {
		if _, err := New(Options{URL: url}); !errors.Is(err, ErrBadOption) {
			t.Error(url, err)
		}
	}
}
