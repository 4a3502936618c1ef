package kafka_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/auth"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
)

// router stands between a test's clients and two brokers, and does what a client library in rack b does. A Fetch goes to the
// nearby broker, and every other request to the owner. The owner adds errors to the answer of a Fetch, but never records.
type router struct {
	t             testing.TB
	owner, nearby *rig
	passed        atomic.Int64 // bytes of the batches that the clients have got
}

// startRouted returns the owner of all topics, whose clients connect to a router.
func startRouted(t testing.TB, maxFetchReading time.Duration, change []func(*brokertest.Options)) *rig {
	ro, bookies, members := &router{t: t}, bookietest.New(bookietest.Options{}), &brokertest.FixedMembers{}
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ro.owner.kafka.ForREST().ServeRelay(w, r, auth.Identity{Role: "root"})
	}))
	t.Cleanup(web.Close)
	join := func(rack string) *rig {
		r := startRig(t, bookies, maxFetchReading, web.Client(), append(change, brokertest.OneBundle, func(o *brokertest.Options) {
			o.ID, o.Rack, o.Members, o.AdvertisedWebURL = rack, rack, members, web.URL
			o.Traffic, _ = traffic.NewMeter(rack, noop.NewMeterProvider())
		}))
		members.Set(append([]ownership.Member{r.Self()}, members.Brokers()...)...)
		return r
	}
	ro.owner = join("a")
	if _, err := ro.owner.Owners.Lookups.Acquire(t.Context(), brokertest.Parse(t.(*testing.T), "any")); err != nil {
		t.Fatal(err)
	}
	ro.nearby = join("b")
	for _, r := range []*rig{ro.owner, ro.nearby} {
		r.awaitBrokers(2)
	}
	t.Cleanup(func() {
		members.Set() // so that no broker hands its topics over
		if open := ro.nearby.Topics.All(nil); len(open) > 0 {
			t.Errorf("the nearby broker has opened %d topics itself", len(open))
		}
		if served := ro.nearby.Options.Traffic.Bytes(traffic.Consume, traffic.SameRack); served == 0 && ro.passed.Load() > 0 {
			t.Errorf("the clients have got %d bytes, and the nearby broker has counted none", ro.passed.Load())
		}
	})
	ro.owner.router = ro
	return ro.owner
}

// listen returns the address for one connection to a listener.
func (ro *router) listen(listener string) string {
	l, err := new(net.ListenConfig).Listen(ro.t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		ro.t.Fatal(err)
	}
	r := &route{router: ro}
	r.toOwner, r.toNearby = ro.owner.dialDirectly(listener).Conn, ro.nearby.dialDirectly(listener).Conn
	var running sync.WaitGroup
	running.Go(func() {
		if client, err := l.Accept(); err == nil {
			r.serve(client)
			_ = client.Close()
		}
	})
	ro.t.Cleanup(func() {
		_, _, _ = l.Close(), r.toOwner.Close(), r.toNearby.Close()
		running.Wait()
	})
	return l.Addr().String()
}

// route is the router's part for one client.
type route struct {
	*router
	toOwner, toNearby net.Conn
	login             [][]byte // the requests that the nearby broker gets before the next Fetch
}

type fetchedKey struct {
	topic string
	id    [16]byte
	index int32
}

// serve ends when the client or a broker closes its connection.
func (r *route) serve(client net.Conn) {
	for {
		request, err := readFrame(client)
		if err != nil {
			return
		}
		answer, err := r.answer(request)
		if err != nil {
			return
		}
		_, _ = client.Write(answer) // the next read fails too
	}
}

func readFrame(c net.Conn) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	_, err := io.ReadFull(c, frame[4:])
	return frame, err
}

func exchange(c net.Conn, request []byte) ([]byte, error) {
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	return readFrame(c)
}

func (r *route) answer(request []byte) ([]byte, error) {
	key, version := kmsg.Key(binary.BigEndian.Uint16(request[4:])), int16(binary.BigEndian.Uint16(request[6:]))
	if key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate {
		r.login = append(r.login, request)
	}
	if key != kmsg.Fetch || version < 11 { // an older Fetch has no rack
		return exchange(r.toOwner, request)
	}
	req, body := &kmsg.FetchRequest{Version: version}, request[14+binary.BigEndian.Uint16(request[12:]):]
	header := append(make([]byte, 4), request[8:12]...)
	if req.IsFlexible() {
		body, header = body[1:], append(header, 0) // no tags
	}
	if err := req.ReadFrom(body); err != nil {
		return nil, err
	}
	req.Rack = "b"
	resp, err := r.fetch(req)
	if err != nil {
		return nil, err
	}
	answer := resp.AppendTo(header)
	binary.BigEndian.PutUint32(answer, uint32(len(answer)-4))
	return answer, nil
}

func fetchAt(c net.Conn, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	answer, err := exchange(c, kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 1))
	if err != nil {
		return nil, err
	}
	resp, body := req.ResponseKind().(*kmsg.FetchResponse), answer[8:]
	if resp.IsFlexible() {
		body = body[1:]
	}
	return resp, resp.ReadFrom(body)
}

// askOwner returns the owner's answer for one partition.
func (r *route) askOwner(req *kmsg.FetchRequest, key fetchedKey, offset int64) (kmsg.FetchResponseTopicPartition, error) {
	one := fetchInRack("b", offset, key.topic)
	one.Version, one.IsolationLevel, one.MaxWaitMillis = req.Version, req.IsolationLevel, 0
	one.Topics[0].TopicID, one.Topics[0].Partitions[0].Partition = key.id, key.index
	resp, err := fetchAt(r.toOwner, one)
	if err != nil {
		return kmsg.FetchResponseTopicPartition{}, err
	}
	return resp.Topics[0].Partitions[0], nil
}

func (r *route) fetch(req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	offsets := map[fetchedKey]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			offsets[fetchedKey{t.Topic, t.TopicID, p.Partition}] = p.FetchOffset
		}
	}
	for ; len(r.login) > 0; r.login = r.login[1:] {
		if _, err := exchange(r.toNearby, r.login[0]); err != nil {
			return nil, err
		}
	}
	// What the test has just changed at the owner reaches the other broker's watches before this answer does.
	if err := r.nearby.Metadata.Ping(r.t.Context()); err != nil {
		return nil, err
	}
	for range 3 {
		resp, err := fetchAt(r.toNearby, req)
		if err != nil {
			return nil, err
		}
		again, err := r.followUp(req, resp, offsets)
		if err != nil || !again || req.SessionEpoch >= 0 {
			return resp, err
		}
	}
	r.t.Errorf("the nearby broker does not serve %v, although the owner would", offsets)
	return nil, errors.New("not served")
}

// followUp asks the owner about the partitions that the nearby broker has turned away. It reports whether the owner would serve
// one of them. In a session such a partition has no news.
func (r *route) followUp(req *kmsg.FetchRequest, resp *kmsg.FetchResponse, offsets map[fetchedKey]int64) (again bool, _ error) {
	passed := 0
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			passed += len(p.RecordBatches)
			if p.ErrorCode != 6 && p.PreferredReadReplica < 0 {
				continue
			}
			key := fetchedKey{t.Topic, t.TopicID, p.Partition}
			atOwner, err := r.askOwner(req, key, offsets[key])
			if err != nil {
				return false, fmt.Errorf("ask the owner: %w", err)
			}
			*p = atOwner
			p.RecordBatches, p.PreferredReadReplica, again = nil, -1, again || p.ErrorCode == 0
		}
	}
	r.passed.Add(int64(passed))
	return again, nil
}
