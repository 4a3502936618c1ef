package brokertest

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker"
	"geminga/pkg/broker/balancer"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/broker/stats"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
	"geminga/rpc/pulsarpb"
)

const Patience = 10 * time.Second

// Start opens a broker on bookies in memory.
func Start(t testing.TB, change ...func(*Options)) (*Broker, *bookietest.Cluster) {
	t.Helper()
	cluster := Bookies(t)
	return StartOn(t, cluster, change...), cluster
}

// Bookies starts bookies in memory, and closes them with the test.
func Bookies(t testing.TB) *bookietest.Cluster {
	cluster := bookietest.New(bookietest.Options{})
	t.Cleanup(cluster.Close)
	return cluster
}

// Options are those of a broker and of its Pulsar front end.
type Options struct {
	broker.Options
	Pulsar pulsar.Options
	Others []broker.Frontend // beside Pulsar's
}

// Broker is a broker with a Pulsar front end.
type Broker struct {
	*broker.Server
	Pulsar *pulsar.Frontend
	Opened time.Time
	now    broker.Options // see Change
}

// StartOn opens a broker on given bookies, and closes it with the test. In a bubble its port is in memory.
func StartOn(t testing.TB, cluster *bookietest.Cluster, change ...func(*Options)) *Broker {
	t.Helper()
	client := cluster.Client()
	o := Options{
		Options: broker.Options{
			ID: "broker-1", Bookies: client, Store: client, Watch: client.Watch, LastEntry: client.LastEntry, Loops: 2, ExecutorThreads: 2,
		},
		Pulsar: pulsar.Options{ListenAddress: "127.0.0.1:0"},
	}
	for _, f := range change {
		f(&o)
	}
	var port net.Listener
	if bubble.Holds(t) && !o.Pulsar.NoPorts {
		port = loopback.Of(t).Listen(o.Pulsar.ListenAddress)
		o.Pulsar.NoPorts, o.Pulsar.ListenAddress, o.Backend = true, port.Addr().String(), eventloop.Portable
	}
	s := &Broker{Pulsar: pulsar.New(o.Pulsar), Opened: time.Now()}
	var err error
	s.Server, err = broker.Open(t.Context(), o.Options, append([]broker.Frontend{s.Pulsar}, o.Others...)...)
	if err != nil {
		t.Fatal(err)
	}
	s.now = *s.Options
	if port != nil {
		go s.accept(port)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Patience)
		defer cancel()
		if err := s.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return s
}

// accept serves a port in memory. The first connection that a closed broker refuses closes the port.
func (s *Broker) accept(port net.Listener) {
	defer port.Close()
	for {
		c, err := port.Accept()
		if err != nil || errors.Is(s.Pulsar.Serve(c), eventloop.ErrClosed) {
			return
		}
	}
}

// Change puts dynamic options in force, as a stored setting does.
func (s *Broker) Change(change func(*broker.Options)) {
	change(&s.now)
	s.Reconfigure(&s.now)
}

// services are the parts of a broker that the admin API calls.
type services struct {
	*catalog.Catalog
	Topics        *serving.Topics
	Subscriptions *serving.Subscriptions
	Messages      *serving.Messages
	Bundles       *balancer.Bundles
	Brokers       *ownership.Brokers
	Lookups       *ownership.Lookups
	Listeners     *ownership.Listeners
	Stats         *stats.Stats
	DynamicConfig *broker.DynamicConfig
	Namespaces    *catalog.Namespaces
	TopicLists    *catalog.TopicLists
}

// Services returns them.
func (s *Broker) Services() *services {
	t, o := s.Topics, s.Owners
	return &services{
		s.Catalog, t.Admin, t.Subscriptions, t.Messages, s.Balancer.Bundles, o.Brokers, o.Lookups, o.Listeners, s.Stats, s.Settings,
		s.Catalog.Namespaces, s.Catalog.Lists,
	}
}

// Peer is a client that speaks in frames.
type Peer struct {
	T       *testing.T
	Conn    net.Conn
	request uint64
	version string // of the client; "test" by default
}

func Dial(t *testing.T, s *Broker) *Peer {
	t.Helper()
	c, err := loopback.Of(t).Dial(t.Context(), strings.TrimPrefix(s.Self().ServiceURL, "pulsar://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &Peer{T: t, Conn: c}
}

// Pipe is dial without a socket, over the portable backend.
func Pipe(t *testing.T, s *Broker) *Peer {
	t.Helper()
	mine, theirs := net.Pipe()
	if err := s.Pulsar.Serve(theirs); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = mine.Close() })
	return &Peer{T: t, Conn: mine}
}

// Connect dials and shakes hands.
func Connect(t *testing.T, s *Broker) *Peer {
	t.Helper()
	p := Dial(t, s)
	p.Handshake()
	return p
}

func (p *Peer) Handshake() *pulsarpb.CommandConnected {
	p.T.Helper()
	p.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_CONNECT.Enum(),
		Connect: &pulsarpb.CommandConnect{
			ClientVersion: proto.String(cmp.Or(p.version, "test")), ProtocolVersion: proto.Int32(protocol.Version),
		},
	})
	return p.Expect(pulsarpb.BaseCommand_CONNECTED).Connected
}

func (p *Peer) Write(b []byte) {
	p.T.Helper()
	_ = p.Conn.SetWriteDeadline(time.Now().Add(Patience))
	if _, err := p.Conn.Write(b); err != nil {
		p.T.Fatalf("write: %v", err)
	}
}

func (p *Peer) Send(cmd *pulsarpb.BaseCommand) {
	p.T.Helper()
	b, err := protocol.AppendCommand(nil, cmd)
	if err != nil {
		p.T.Fatal(err)
	}
	p.Write(b)
}

// Frame reads one frame: its command and its payload section.
func (p *Peer) Frame() (*pulsarpb.BaseCommand, []byte, error) { return p.FrameWithin(Patience) }

// FrameWithin is Frame that waits for a given time.
func (p *Peer) FrameWithin(patience time.Duration) (*pulsarpb.BaseCommand, []byte, error) {
	_ = p.Conn.SetReadDeadline(time.Now().Add(patience))
	var head [4]byte
	if _, err := io.ReadFull(p.Conn, head[:]); err != nil {
		return nil, nil, err
	}
	b := make([]byte, 4+int(binary.BigEndian.Uint32(head[:])))
	copy(b, head[:])
	if _, err := io.ReadFull(p.Conn, b[4:]); err != nil {
		return nil, nil, err
	}
	var f protocol.Frame
	if err := f.Parse(b); err != nil {
		return nil, nil, err
	}
	cmd := &pulsarpb.BaseCommand{}
	return cmd, f.Payload, f.Unmarshal(cmd)
}

// Expect reads frames up to one of the type; PINGs are answered, any other type is a failure.
func (p *Peer) Expect(want pulsarpb.BaseCommand_Type) *pulsarpb.BaseCommand {
	p.T.Helper()
	cmd, _ := p.ExpectPayload(want)
	return cmd
}

func (p *Peer) ExpectPayload(want pulsarpb.BaseCommand_Type) (*pulsarpb.BaseCommand, []byte) {
	p.T.Helper()
	for {
		cmd, payload, err := p.Frame()
		switch {
		case err != nil:
			p.T.Fatalf("waiting for %v: %v", want, err)
		case cmd.GetType() == want:
			return cmd, payload
		case cmd.GetType() == pulsarpb.BaseCommand_PING:
			p.Write(protocol.AppendPong(nil))
		default:
			p.T.Fatalf("waiting for %v: got %v", want, cmd)
		}
	}
}

// Closed reads until the broker closes the connection.
func (p *Peer) Closed() {
	p.T.Helper()
	for {
		if _, _, err := p.Frame(); err != nil {
			if ne, ok := err.(net.Error); ok && ne.Timeout() {
				p.T.Fatal("the connection was not closed")
			}
			return
		}
	}
}

func (p *Peer) Id() *uint64 {
	p.request++
	return proto.Uint64(p.request)
}

func (p *Peer) Lookup(topic string) *pulsarpb.CommandLookupTopicResponse {
	p.T.Helper()
	p.Send(LookupCommand(topic, p.Id()))
	return p.Expect(pulsarpb.BaseCommand_LOOKUP_RESPONSE).LookupTopicResponse
}

func LookupCommand(topic string, request *uint64) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_LOOKUP.Enum(), LookupTopic: &pulsarpb.CommandLookupTopic{Topic: &topic, RequestId: request},
	}
}

func ProducerCommand(topic string, producer, request uint64, name string) *pulsarpb.BaseCommand {
	cmd := &pulsarpb.CommandProducer{Topic: &topic, ProducerId: &producer, RequestId: &request}
	if name != "" {
		cmd.ProducerName = &name
	}
	return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_PRODUCER.Enum(), Producer: cmd}
}

// Producer looks the topic up and opens a producer.
func (p *Peer) Producer(topic string, id uint64, name string) *pulsarpb.CommandProducerSuccess {
	p.T.Helper()
	p.Lookup(topic)
	p.Send(ProducerCommand(topic, id, *p.Id(), name))
	return p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS).ProducerSuccess
}

func SendFrame(t *testing.T, producer, sequence uint64, body string) []byte {
	t.Helper()
	section, err := entryformat.AppendSection(nil, &pulsarpb.MessageMetadata{
		ProducerName: proto.String("p"), SequenceId: &sequence, PublishTime: proto.Uint64(1),
	}, []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	b, err := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(),
		Send: &pulsarpb.CommandSend{ProducerId: &producer, SequenceId: &sequence, NumMessages: proto.Int32(1)},
	}, section)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Publish sends a message and waits for its receipt.
func (p *Peer) Publish(producer, sequence uint64, body string) *pulsarpb.MessageIdData {
	p.T.Helper()
	p.Write(SendFrame(p.T, producer, sequence, body))
	r := p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT).SendReceipt
	if r.GetSequenceId() != sequence || r.GetProducerId() != producer {
		p.T.Fatalf("receipt %v for message %d", r, sequence)
	}
	return r.MessageId
}

type Subscribing struct {
	Topic, Name string
	Kind        pulsarpb.CommandSubscribe_SubType
	Id          uint64
	Latest      bool
	Transient   bool
	Schema      *pulsarpb.Schema
}

func (s Subscribing) Command(request *uint64) *pulsarpb.BaseCommand {
	position := pulsarpb.CommandSubscribe_Earliest
	if s.Latest {
		position = pulsarpb.CommandSubscribe_Latest
	}
	return &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SUBSCRIBE.Enum(),
		Subscribe: &pulsarpb.CommandSubscribe{
			Topic: &s.Topic, Subscription: &s.Name, SubType: s.Kind.Enum(), ConsumerId: &s.Id, RequestId: request,
			InitialPosition: position.Enum(), Durable: proto.Bool(!s.Transient), Schema: s.Schema,
		},
	}
}

func (p *Peer) Subscribe(s Subscribing) {
	p.T.Helper()
	p.Lookup(s.Topic)
	p.Send(s.Command(p.Id()))
	p.Expect(pulsarpb.BaseCommand_SUCCESS)
}

func (p *Peer) Flow(consumer uint64, permits uint32) {
	p.T.Helper()
	p.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_FLOW.Enum(), Flow: &pulsarpb.CommandFlow{ConsumerId: &consumer, MessagePermits: &permits},
	})
}

// Receive waits for a message and returns its body.
func (p *Peer) Receive() (*pulsarpb.CommandMessage, string) {
	p.T.Helper()
	cmd, payload := p.ExpectPayload(pulsarpb.BaseCommand_MESSAGE)
	var s entryformat.Section
	if err := s.Parse(payload); err != nil {
		p.T.Fatal(err)
	}
	if err := s.Verify(); err != nil {
		p.T.Fatal(err)
	}
	return cmd.Message, string(s.Body)
}

// Ack acknowledges and waits until it is durable.
func (p *Peer) Ack(
	consumer uint64, kind pulsarpb.CommandAck_AckType, ids ...*pulsarpb.MessageIdData,
) *pulsarpb.CommandAckResponse {
	p.T.Helper()
	request := p.Id()
	p.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_ACK.Enum(),
		Ack:  &pulsarpb.CommandAck{ConsumerId: &consumer, AckType: kind.Enum(), MessageId: ids, RequestId: request},
	})
	r := p.Expect(pulsarpb.BaseCommand_ACK_RESPONSE).AckResponse
	if r.GetRequestId() != *request {
		p.T.Fatalf("answer to request %d instead of %d", r.GetRequestId(), *request)
	}
	return r
}

// Fails sends a request and returns the ERROR that answers it.
func (p *Peer) Fails(cmd *pulsarpb.BaseCommand) *pulsarpb.CommandError {
	p.T.Helper()
	p.Send(cmd)
	return p.Expect(pulsarpb.BaseCommand_ERROR).Error
}

// Eventually waits for something that nothing announces.
func Eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain: %s", what)
		}
		<-tick.C
	}
}

func Portable(o *Options) { o.Backend = eventloop.Portable }

func Name(i int) string { return fmt.Sprintf("persistent://public/default/topic-%d", i) }

// BatchFrame is a batch of n messages whose body nobody can read.
func BatchFrame(t *testing.T, producer, sequence uint64, n int32) []byte {
	t.Helper()
	section, err := entryformat.AppendSection(nil, &pulsarpb.MessageMetadata{
		ProducerName: proto.String("p"), SequenceId: &sequence, PublishTime: proto.Uint64(1), NumMessagesInBatch: &n,
		Compression: pulsarpb.CompressionType_ZSTD.Enum(), UncompressedSize: proto.Uint32(1000 + 6*uint32(n)),
	}, []byte("opaque"))
	if err != nil {
		t.Fatal(err)
	}
	b, err := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(),
		Send: &pulsarpb.CommandSend{ProducerId: &producer, SequenceId: &sequence, NumMessages: &n},
	}, section)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func LookupFrame(t *testing.T) []byte {
	t.Helper()
	b, err := protocol.AppendCommand(nil, &pulsarpb.BaseCommand{
		Type:        pulsarpb.BaseCommand_LOOKUP.Enum(),
		LookupTopic: &pulsarpb.CommandLookupTopic{Topic: proto.String(Name(1)), RequestId: proto.Uint64(1)},
	})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TakePlace asks for a place that a connection holds: in vain while the other answers the probe, and gets it when the other
// does not.
func TakePlace(t *testing.T, old, next *Peer, ask *pulsarpb.BaseCommand) {
	t.Helper()
	next.Send(ask)
	old.Expect(pulsarpb.BaseCommand_PING)
	old.Write(protocol.AppendPong(nil))
	if got := next.Expect(pulsarpb.BaseCommand_ERROR).Error.GetError(); got != pulsarpb.ServerError_ConsumerBusy {
		t.Errorf("%v", got)
	}
	next.Send(ask) // this time it does not answer
	next.Expect(pulsarpb.BaseCommand_SUCCESS)
	old.Closed()
}
