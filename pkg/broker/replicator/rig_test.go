package replicator_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/frontend/admin"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/loopback"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

const (
	orders    = "persistent://acme/shop/orders"
	ordersAPI = "/persistent/acme/shop/orders"
	shopAPI   = "/namespaces/acme/shop"
)

// region is a cluster of one broker, whose connections to the others can be impaired.
type region struct {
	t       *testing.T
	name    string
	bookies *bookietest.Cluster
	storage *bookietest.Client
	change  []func(*brokertest.Options)
	broker  *brokertest.Broker
	web     *httptest.Server
	client  *client.Client
	link    link
	others  []*region
	// intercept, if set, may answer a request to the admin REST itself.
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

// link is the network from one region to all others.
type link struct {
	net     *loopback.Net
	down    atomic.Bool // connections are refused
	deaf    atomic.Bool // what comes back is lost
	stalled atomic.Bool // writes wait
	written atomic.Int64
	// disguise, if set, changes what the other regions say of themselves.
	disguise atomic.Pointer[func(*pulsarpb.CommandConnected)]

	mu    sync.Mutex
	conns []net.Conn
}

type linkConn struct {
	net.Conn
	link   *link
	closed chan struct{}
	close  func()
	in     io.Reader
}

func (l *link) dial(ctx context.Context, address string) (net.Conn, error) {
	if l.down.Load() {
		return nil, errors.New("the link is down")
	}
	socket, err := l.net.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	c := &linkConn{Conn: socket, link: l, closed: make(chan struct{})}
	c.close = sync.OnceFunc(func() { close(c.closed) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(l.conns, c)
	return c, nil
}

func (c *linkConn) Close() error {
	c.close()
	return c.Conn.Close()
}

func (c *linkConn) Read(b []byte) (n int, err error) {
	if c.in == nil {
		c.in, err = c.greeting()
		if err != nil {
			return 0, err
		}
	}
	for {
		if n, err = c.in.Read(b); err != nil || !c.link.deaf.Load() {
			return n, err
		}
	}
}

// greeting returns all that the connection reads, with CONNECTED in disguise.
func (c *linkConn) greeting() (io.Reader, error) {
	disguise, in := c.link.disguise.Load(), bufio.NewReader(c.Conn)
	head, err := in.Peek(4)
	if disguise == nil || err != nil || head[0] != 0 { // an answer by HTTP begins with a letter
		return in, err
	}
	b := make([]byte, 4+binary.BigEndian.Uint32(head))
	var frame protocol.Frame
	var cmd pulsarpb.BaseCommand
	if _, err := io.ReadFull(in, b); err != nil {
		return nil, err
	}
	if err := errors.Join(frame.Parse(b), frame.Unmarshal(&cmd)); err != nil {
		return nil, err
	}
	(*disguise)(cmd.Connected)
	b, err = protocol.AppendCommand(nil, &cmd)
	return io.MultiReader(bytes.NewReader(b), in), err
}

func (c *linkConn) Write(b []byte) (int, error) {
	for c.link.stalled.Load() {
		select {
		case <-c.closed:
			return 0, net.ErrClosed
		case <-time.After(5 * time.Millisecond):
		}
	}
	c.link.written.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// cut ends all connections. With up, new ones can be made.
func (l *link) cut(up bool) {
	l.down.Store(!up)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		c.Close()
	}
	l.conns = nil
	l.deaf.Store(false)
}

// mesh starts regions that all replicate the namespace acme/shop to each other.
func mesh(t *testing.T, n int, change ...func(*brokertest.Options)) []*region {
	t.Helper()
	names := []string{"east", "west", "north"}[:n]
	var all []*region
	for _, name := range names {
		r := &region{t: t, name: name, bookies: brokertest.Bookies(t), change: change}
		r.link.net = loopback.Of(t)
		r.start()
		all = append(all, r)
	}
	for _, r := range all {
		r.others = slices.DeleteFunc(slices.Clone(all), func(o *region) bool { return o == r })
		r.setUp()
	}
	return all
}

func (r *region) setUp() {
	names := []string{r.name}
	for _, o := range r.others {
		r.must("PUT", "/clusters/"+o.name, o.record())
		names = append(names, o.name)
	}
	list, _ := json.Marshal(names)
	r.must("PUT", "/tenants/acme", fmt.Sprintf(`{"allowedClusters":%s}`, list))
	r.must("PUT", shopAPI, "")
	r.must("POST", shopAPI+"/retention", `{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}`)
	r.must("POST", shopAPI+"/replication", string(list))
}

// wipe replaces the region by an empty one of the same name.
func (r *region) wipe() {
	r.bookies = brokertest.Bookies(r.t)
	r.crash()
	r.setUp()
}

func pair(t *testing.T, change ...func(*brokertest.Options)) (east, west *region) {
	t.Helper()
	both := mesh(t, 2, change...)
	return both[0], both[1]
}

func (r *region) record() string {
	return fmt.Sprintf(`{"serviceUrl":%q,"brokerServiceUrl":%q}`, r.web.URL, r.broker.Self().ServiceURL)
}

func (r *region) start() {
	r.broker = brokertest.StartOn(r.t, r.bookies, func(o *brokertest.Options) {
		r.storage = o.Bookies.(*bookietest.Client)
		o.ClusterName, o.Loops, o.DefaultNumberOfNamespaceBundles = r.name, 1, 1
		o.Replication.Dial, o.Replication.SnapshotInterval = r.link.dial, 10*time.Millisecond
		for _, change := range r.change {
			change(o)
		}
	})
	handler := check[http.Handler](r.t)(admin.New(admin.Options{
		Broker: admin.BrokerOf(r.broker.Server), Authenticator: r.broker.Options.Authenticator,
	}))
	r.web = r.link.net.HTTP(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if intercept := r.intercept.Load(); intercept == nil || !(*intercept)(w, request) {
			handler.ServeHTTP(w, request)
		}
	}))
	r.client = check[*client.Client](r.t)(client.New(client.Options{URL: r.broker.Self().ServiceURL, Dial: r.link.net.Dial}))
	r.t.Cleanup(r.client.Close)
}

// crash replaces the broker by one that finds what a kill would have left.
func (r *region) crash() {
	r.storage.Kill()
	r.client.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), 50*time.Millisecond)
	defer cancel()
	_ = r.broker.Close(ctx) // it can store nothing
	r.link.cut(!r.link.down.Load())
	r.start()
	for _, o := range r.others {
		o.must("POST", "/clusters/"+r.name, r.record())
	}
}

func check[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func (r *region) call(method, path, body string) (int, string) {
	r.t.Helper()
	if !strings.HasPrefix(path, "/admin/") {
		path = "/admin/v2" + path
	}
	request := check[*http.Request](r.t)(http.NewRequestWithContext(r.t.Context(), method, r.web.URL+path, strings.NewReader(body)))
	answer, err := r.web.Client().Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer answer.Body.Close()
	return answer.StatusCode, strings.TrimSpace(string(check[[]byte](r.t)(io.ReadAll(answer.Body))))
}

func (r *region) must(method, path, body string) string {
	r.t.Helper()
	status, text := r.call(method, path, body)
	if status >= 300 {
		r.t.Fatalf("%s: %s %s: %d %s", r.name, method, path, status, text)
	}
	return text
}

func (r *region) refuses(status int, words, method, path, body string) {
	r.t.Helper()
	if got, text := r.call(method, path, body); got != status || !strings.Contains(text, words) {
		r.t.Fatalf("%s %s %s: %d %s, want %d with %q", method, path, body, got, text, status, words)
	}
}

// stats are empty while the topic is missing or moves.
func (r *region) stats(path string) (st topicstats.Topic) {
	r.t.Helper()
	_, text := r.call("GET", path+"/stats", "")
	_ = json.Unmarshal([]byte(text), &st)
	return st
}

func (r *region) awaitReplicator(to *region, what string, ok func(*topicstats.Replicator) bool) (st *topicstats.Replicator) {
	r.t.Helper()
	defer func() {
		if r.t.Failed() {
			r.t.Logf("%s to %s: %+v", r.name, to.name, st)
		}
	}()
	brokertest.Eventually(r.t, what, func() bool {
		st = r.stats(ordersAPI).Replication[to.name]
		return st != nil && ok(st)
	})
	return st
}

func (r *region) awaitSent() {
	r.t.Helper()
	for _, to := range r.others {
		r.awaitReplicator(to, "no backlog", func(st *topicstats.Replicator) bool { return st.ReplicationBacklog == 0 })
	}
}

func (r *region) awaitBlocked(to *region, why topicstats.Reason, words string) *topicstats.Replicator {
	r.t.Helper()
	return r.awaitReplicator(to, string(why), func(st *topicstats.Replicator) bool {
		return st.BlockedOn == why && strings.Contains(st.WhyIdle, words)
	})
}

func (r *region) producer(o client.ProducerOptions) *client.Producer {
	r.t.Helper()
	o.Topic = cmp.Or(o.Topic, orders)
	return check[*client.Producer](r.t)(r.client.NewProducer(r.t.Context(), o))
}

func (r *region) send(p *client.Producer, payloads ...string) (last client.MessageID) {
	r.t.Helper()
	for _, payload := range payloads {
		last = check[client.MessageID](r.t)(p.Send(r.t.Context(), &client.Outgoing{Payload: []byte(payload)}))
	}
	return last
}

func (r *region) publish(payloads ...string) client.MessageID {
	r.t.Helper()
	p := r.producer(client.ProducerOptions{})
	defer p.Close(r.t.Context())
	return r.send(p, payloads...)
}

// messages returns all that a topic holds now.
func (r *region) messages(name string) (all []*client.Message) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), brokertest.Patience)
	defer cancel()
	reader := check[*client.Consumer](r.t)(r.client.NewReader(ctx, client.ReaderOptions{
		Topics: []string{name}, Start: client.Earliest(),
	}))
	defer reader.Close(ctx)
	for check[bool](r.t)(reader.HasNext(ctx)) {
		all = append(all, check[*client.Message](r.t)(reader.Receive(ctx)))
	}
	return all
}

func payloadsOf(messages []*client.Message) (payloads []string) {
	for _, m := range messages {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

func (r *region) has(want ...string) {
	r.t.Helper()
	if got := payloadsOf(r.messages(orders)); !slices.Equal(got, want) {
		r.t.Fatalf("%s has %.200q, want %.200q", r.name, got, want)
	}
}

func numbered(prefix string, n int) (payloads []string) {
	for i := range n {
		payloads = append(payloads, fmt.Sprint(prefix, i))
	}
	return payloads
}
