package kafka_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/roster"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/auth"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/loopback"
)

// zones is brokers with racks in virtual time. The first owns the topic t, and their ids count from 1.
type zones struct {
	t       *testing.T
	bookies *bookietest.Cluster
	members brokertest.FixedMembers
	brokers []*zoneBroker
	writer  *kafkatest.Client
	written int
}

type zoneBroker struct {
	*rig
	web          net.Listener
	roster       *roster.Roster
	stopRoster   func()
	links        atomic.Int32 // that it has been asked for
	linkLifetime atomic.Int64 // of the credentials that other brokers show it; 0: they never expire
	deaf, mute   gate         // its links
	reads        gate         // from the bookies
}

// gate holds up those who pass while it is shut.
type gate struct{ shutUntil atomic.Pointer[chan struct{}] }

func (g *gate) shut() { g.shutUntil.CompareAndSwap(nil, new(make(chan struct{}))) }

func (g *gate) open() {
	if opened := g.shutUntil.Swap(nil); opened != nil {
		close(*opened)
	}
}

func (g *gate) pass() {
	if opened := g.shutUntil.Load(); opened != nil {
		<-*opened
	}
}

type gatedReads struct {
	sharedlog.Bookies
	gate *gate
}

func (b gatedReads) Read(ref ledger.Ref, first, last ledger.EntryID, most ledger.Limits, done func([]ledger.Entry, error)) {
	go func() {
		b.gate.pass()
		b.Bookies.Read(ref, first, last, most, done)
	}()
}

// lossyConn is a connection to a broker that loses what it writes while the broker is deaf, and what it reads while that is mute.
type lossyConn struct {
	net.Conn
	to *zoneBroker
}

func (c lossyConn) Write(b []byte) (int, error) {
	if c.to.deaf.shutUntil.Load() != nil {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c lossyConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || c.to.mute.shutUntil.Load() == nil {
			return n, err
		}
	}
}

// inZones runs a test with a broker for each letter of racks.
func inZones(t *testing.T, racks string, test func(*testing.T, *zones), change ...func(*brokertest.Options)) {
	bubble.Test(t, func(t *testing.T) {
		z := &zones{t: t, bookies: bookietest.New(bookietest.Options{})}
		t.Cleanup(z.bookies.Close)
		for _, rack := range strings.Split(racks, "") {
			z.start(strings.Trim(rack, "-"), change)
			if z.writer == nil {
				z.writer = z.dial(1)
				metadataOf(z.writer, "t", true)
				listOffset(z.writer, "t", -1)
			}
			brokertest.Elapse(time.Second)
		}
		test(t, z)
	})
}

func (z *zones) start(rack string, change []func(*brokertest.Options)) {
	b, host := &zoneBroker{web: loopback.Of(z.t).Listen("127.0.0.1:0")}, fmt.Sprint("broker", len(z.brokers)+1)
	z.brokers = append(z.brokers, b)
	peers := &http.Transport{DisableKeepAlives: true, DialContext: z.dialWeb}
	b.rig = &rig{t: z.t, bookies: z.bookies, kafka: kafka.New(kafka.Options{
		Listeners: []kafka.Listener{{Name: "PLAINTEXT", Advertised: host + ":9092"}},
		Namespace: defaultNamespace, ClusterID: func(context.Context) string { return "test" }, Peers: &http.Client{Transport: peers},
		Topics: func(core *broker.Core) kafka.TopicAdmin { return admin.NewTopicAdmin(core, nil, false) },
	})}
	b.Broker = brokertest.StartOn(z.t, z.bookies, brokertest.InBubble, brokertest.OneBundle, func(o *brokertest.Options) {
		o.ID, o.Rack, o.Members, o.Others, o.Topic.Offsets = host, rack, &z.members, []broker.Frontend{b.kafka}, true
		o.Pulsar.ListenAddress, o.AdvertisedWebURL = host+":6650", "http://"+host
		o.Bookies, o.Logger = gatedReads{o.Bookies, &b.reads}, slog.New(slog.DiscardHandler)
		o.Traffic, _ = traffic.NewMeter(rack, noop.NewMeterProvider())
		for _, f := range change {
			f(o)
		}
	})
	z.members.Set(append(slices.Clone(z.members.Brokers()), b.Self())...)
	web := &http.Server{Handler: http.HandlerFunc(b.serveRelay), ReadHeaderTimeout: time.Minute}
	go func() { _ = web.Serve(b.web) }()
	z.runRoster(b)
	z.t.Cleanup(func() {
		b.reads.open()
		b.stopRoster()
		_ = web.Close()
		z.members.Set() // so that it hands nothing over
	})
}

func (b *zoneBroker) serveRelay(w http.ResponseWriter, r *http.Request) {
	who := auth.Identity{Role: "root"}
	if lifetime := b.linkLifetime.Load(); lifetime > 0 {
		who.Expires = time.Now().Add(time.Duration(lifetime))
	}
	b.links.Add(1)
	b.kafka.ForREST().ServeRelay(w, r, who)
}

func (z *zones) runRoster(b *zoneBroker) {
	var err error
	b.roster, err = roster.New(roster.Env{
		Metadata: b.Metadata, Live: b.Owners.Live, Settled: z.members.Settled, Logger: b.Options.Logger,
		MeterProvider: noop.NewMeterProvider(),
	})
	if err != nil {
		z.t.Fatal(err)
	}
	var ctx context.Context
	ctx, b.stopRoster = context.WithCancel(z.t.Context())
	go b.roster.Run(ctx)
}

func (z *zones) dialWeb(ctx context.Context, _, address string) (net.Conn, error) {
	to := z.brokers[address[len("broker")]-'1']
	conn, err := loopback.Of(z.t).Dial(ctx, to.web.Addr().String())
	return lossyConn{conn, to}, err
}

func (z *zones) broker(id int32) *zoneBroker { return z.brokers[id-1] }

// drop takes a broker out of the gossip. It goes on running, and knows nothing of that.
func (z *zones) drop(id int32) {
	b := z.broker(id)
	b.stopRoster()
	isDropped := func(m ownership.Member) bool { return m.ID == b.Self().ID }
	z.members.Set(slices.DeleteFunc(slices.Clone(z.members.Brokers()), isDropped)...)
}

type fromHost struct{ net.Conn }

func (fromHost) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

func (z *zones) dial(id int32) *kafkatest.Client {
	return kafkatest.Pipe(z.t, func(c net.Conn) error { return z.broker(id).kafka.Serve(fromHost{c}) })
}

// write adds a record to t, whose value is its number.
func (z *zones) write() {
	z.t.Helper()
	if code := produce(z.writer, "t", batchOf(fmt.Sprint(z.written))).ErrorCode; code != 0 {
		z.t.Fatalf("produce: error %d", code)
	}
	z.written++
}

// poll is a Fetch of t by a consumer in rack b, which waits as long as Java's does.
func poll(offset int64) *kmsg.FetchRequest {
	req := fetchInRack("b", offset, "t")
	req.MaxWaitMillis = 500
	return req
}

// await polls until the outcome is no longer idle, and fails if that takes longer than limit.
func await(t *testing.T, c *kafkatest.Client, offset int64, limit time.Duration) string {
	t.Helper()
	for began := time.Now(); time.Since(began) < limit; {
		if got := outcome(t, c, poll(offset)); !strings.HasPrefix(got, "end") || strings.Contains(got, "=") {
			return got
		}
	}
	t.Fatalf("neither a record nor an error at offset %d within %v", offset, limit)
	return ""
}
