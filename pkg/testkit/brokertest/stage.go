package brokertest

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// Stage is a broker with one loop and one group of bookies in a bubble of virtual time, and a client of it over a pipe.
type Stage struct {
	*Peer
	Broker  *Broker
	Cluster *bookietest.Cluster
	Link    *ingress.Conn
	Reading sync.Once
	Mu      struct {
		sync.Mutex
		receipts []uint64
		At       []time.Duration
	}
}

// OnStage runs f with a stage whose client has producer 1 on a topic.
func OnStage(t *testing.T, set func(*Options), f func(*Stage)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		cluster := bookietest.New(bookietest.Options{Groups: 1})
		t.Cleanup(cluster.Close)
		g := &Stage{Cluster: cluster, Peer: &Peer{T: t}}
		g.Broker = StartOn(t, cluster, func(o *Options) {
			o.Pulsar.NoPorts, o.Backend, o.Loops, o.ExecutorThreads = true, eventloop.Portable, 1, 1
			o.Ledger.LedgerStallTimeout = time.Hour
			o.Cache.CopyEntries = true
			o.KeepAliveInterval, o.Load.ReportEvery = time.Hour, time.Minute // or days of silence cost seconds
			if set != nil {
				set(o)
			}
		})
		g.Peer = g.Join()
		g.OnLoop(func() {
			g.Broker.Ingress.Group.Loops()[0].Conns(func(c *eventloop.Conn) bool {
				g.Link = c.Context().(*ingress.Conn)
				return true
			})
		})
		f(g)
		_ = g.Conn.Close()
		synctest.Wait()
	})
}

// Join connects another client with a producer.
func (g *Stage) Join() *Peer {
	p := Pipe(g.T, g.Broker)
	p.Handshake()
	p.Producer(Name(1), 1, "")
	_ = p.Conn.SetDeadline(time.Time{})
	return p
}

func (g *Stage) OnLoop(f func()) {
	done := make(chan struct{})
	g.Broker.Ingress.Group.Loops()[0].Post(eventloop.TaskFunc(func() {
		f()
		close(done)
	}))
	<-done
}

// Read notes the receipts that come, until the connection ends.
func (g *Stage) Read(conn net.Conn) {
	start := time.Now()
	var b []byte
	for {
		b = append(b[:0], 0, 0, 0, 0)
		if _, err := io.ReadFull(conn, b); err != nil {
			return
		}
		b = append(b, make([]byte, binary.BigEndian.Uint32(b))...)
		if _, err := io.ReadFull(conn, b[4:]); err != nil {
			return
		}
		var f protocol.Frame
		var cmd pulsarpb.BaseCommand
		if f.Parse(b) != nil || f.Unmarshal(&cmd) != nil {
			return
		}
		if r := cmd.GetSendReceipt(); r != nil {
			g.Mu.Lock()
			g.Mu.receipts = append(g.Mu.receipts, r.GetSequenceId())
			g.Mu.At = append(g.Mu.At, time.Since(start))
			g.Mu.Unlock()
		}
	}
}

// Stored returns the sequence ids of the receipts so far.
func (g *Stage) Stored() []uint64 {
	synctest.Wait()
	g.Mu.Lock()
	defer g.Mu.Unlock()
	return slices.Clone(g.Mu.receipts)
}

// Push writes in the background: a pipe has no buffer.
func (g *Stage) Push(b []byte) {
	go func() { _, _ = g.Conn.Write(b) }()
	synctest.Wait()
}

func (g *Stage) Wants(what string, ids ...uint64) {
	g.T.Helper()
	if got := g.Stored(); !slices.Equal(got, ids) {
		g.T.Fatalf("%s: receipts %v, want %v", what, got, ids)
	}
}

func (g *Stage) Has(topic string) bool {
	synctest.Wait()
	got := make(chan bool, 1)
	key := metadata.TopicPrefix("public", "default", "persistent") + metadata.Escape(topic)
	g.Cluster.Client().Get(key, func(item metadata.Item, _ error) { got <- item.Version != 0 })
	return <-got
}

// admits fails unless a request succeeds, or is IncompatibleSchema, as wanted.
func (g *Stage) admits(want bool, topic string, cmd *pulsarpb.BaseCommand) {
	g.T.Helper()
	synctest.Wait()
	g.Lookup(topic)
	g.Send(cmd)
	got, _, err := g.Frame()
	if err != nil || want != (got.Error == nil) || !want && got.Error.GetError() != pulsarpb.ServerError_IncompatibleSchema {
		g.T.Errorf("%v: %v, %v", cmd, got, err)
	}
}

func (g *Stage) AdmitsProducer(want bool, topic string, s *pulsarpb.Schema) {
	g.T.Helper()
	cmd := ProducerCommand(topic, *g.Id(), *g.Id(), "")
	cmd.Producer.Schema = s
	g.admits(want, topic, cmd)
}

func (g *Stage) AdmitsConsumer(want bool, topic string, s *pulsarpb.Schema) {
	g.T.Helper()
	cmd := Subscribing{Topic: topic, Name: "s", Kind: pulsarpb.CommandSubscribe_Shared, Id: *g.Id()}.Command(g.Id())
	cmd.Subscribe.Schema = s
	g.admits(want, topic, cmd)
}

// Elapse lets virtual time go by.
func Elapse(d time.Duration) { <-time.After(d) }

// RejoinAs replaces the stage's client by one that names itself so in its CONNECT.
func (g *Stage) RejoinAs(version string) {
	_ = g.Conn.Close()
	synctest.Wait()
	g.Peer = Pipe(g.T, g.Broker)
	g.version = version
	g.Handshake()
	g.Producer(Name(1), 1, "")
	_ = g.Conn.SetDeadline(time.Time{})
}
