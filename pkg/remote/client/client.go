package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Credentials returns what a connection shows. It is called for each connection, and when a broker asks for fresh ones.
type Credentials func(ctx context.Context) (method, data string, err error)

// Token shows a JSON Web Token.
func Token(token string) Credentials {
	return func(context.Context) (string, string, error) { return "token", token, nil }
}

// Password shows a user's name and password.
func Password(user, password string) Credentials {
	return func(context.Context) (string, string, error) { return "basic", user + ":" + password, nil }
}

// Options of a Client. Only URL is required.
type Options struct {
	URL          string      // pulsar://host:port,host:port or pulsar+ssl://…
	TLS          *tls.Config // for pulsar+ssl://; nil: the system's roots
	Credentials  Credentials
	ListenerName string
	Version      string // what brokers show as the client's version

	OperationTimeout time.Duration // of a request with its retries; default 30 s
	KeepAlive        time.Duration // a connection that is silent for so long gets a PING, and as long to answer; default 30 s
	Refresh          time.Duration // how often new partitions and new topics of a pattern are looked for; default 1 min

	// Replicator announces that producers with a replicator's name expect receipts with the positions of their entries' source.
	Replicator bool

	// Dial replaces TCP and TLS. The address is host:port.
	Dial   func(ctx context.Context, address string) (net.Conn, error)
	Logger *slog.Logger
}

// Client holds the connections that its producers and consumers share.
type Client struct {
	opts   Options
	seeds  []string // the addresses of the URL
	secure bool

	life  context.Context
	stop  context.CancelFunc
	ids   atomic.Uint64 // of requests, producers and consumers
	seed  atomic.Uint32 // the one that answered last
	tasks sync.WaitGroup

	mu    sync.Mutex
	conns map[route]*conn
}

// route names a connection.
type route struct {
	address string
	broker  string // the address behind a proxy; else empty
	group   string
}

// New checks the options. Connections are made when they are needed.
func New(o Options) (*Client, error) {
	o.OperationTimeout = cmp.Or(o.OperationTimeout, 30*time.Second)
	o.KeepAlive = cmp.Or(o.KeepAlive, 30*time.Second)
	o.Refresh = cmp.Or(o.Refresh, time.Minute)
	o.Version = cmp.Or(o.Version, "Geminga")
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	c := &Client{opts: o, conns: map[route]*conn{}, secure: strings.HasPrefix(o.URL, "pulsar+ssl://")}
	var err error
	c.seeds, err = Addresses(o.URL)
	if err != nil {
		return nil, err
	}
	c.life, c.stop = context.WithCancel(context.Background())
	return c, nil
}

// Addresses returns each host:port of a service URL.
func Addresses(serviceURL string) (addresses []string, _ error) {
	scheme, hosts, _ := strings.Cut(strings.TrimSuffix(serviceURL, "/"), "://")
	port := map[string]string{"pulsar": "6650", "pulsar+ssl": "6651"}[scheme]
	for host := range strings.SplitSeq(hosts, ",") {
		u, err := url.Parse("//" + strings.TrimSpace(host))
		if err != nil || port == "" || u.Hostname() == "" || u.Path != "" {
			return nil, fmt.Errorf("%w: the service URL %q is not pulsar://host:port or pulsar+ssl://host:port", ErrBadOption, serviceURL)
		}
		addresses = append(addresses, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	}
	return addresses, nil
}

// Close ends all connections, and with them all producers and consumers.
func (c *Client) Close() {
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.tasks.Wait()
}

// spawn runs f on a goroutine that Close waits for, and reports false if the client is closed.
func (c *Client) spawn(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.life.Err() != nil {
		return false
	}
	c.tasks.Go(f)
	return true
}

// connect returns the connection of a route, after its handshake.
func (c *Client) connect(ctx context.Context, r route) (*conn, error) {
	c.mu.Lock()
	if c.life.Err() != nil {
		c.mu.Unlock()
		return nil, ErrClosed
	}
	cn := c.conns[r]
	if cn == nil || cn.life.Err() != nil {
		cn = newConn(c, r)
		c.conns[r] = cn
		c.tasks.Go(func() {
			cn.run()
			c.forget(cn)
		})
	}
	c.mu.Unlock()
	select {
	case <-cn.ready:
		return cn, nil
	case <-cn.life.Done():
		return nil, cn.err()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (c *Client) forget(cn *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conns[cn.route] == cn {
		delete(c.conns, cn.route)
	}
}

func (c *Client) dial(ctx context.Context, address string) (net.Conn, error) {
	switch {
	case c.opts.Dial != nil:
		return c.opts.Dial(ctx, address)
	case c.secure:
		return (&tls.Dialer{Config: c.opts.TLS}).DialContext(ctx, "tcp", address)
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// operation bounds ctx by the operation timeout.
func (c *Client) operation(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, c.opts.OperationTimeout, ErrTimeout)
}

// The pause between attempts doubles from the first to the second.
const minBackoff, maxBackoff = 20 * time.Millisecond, 2 * time.Second

// retry repeats attempt while again accepts its error. When ctx ends, the error names the last refusal too.
func retry(ctx context.Context, again func(error) bool, attempt func() error) error {
	var last error
	for pause := minBackoff; ctx.Err() == nil; pause = min(2*pause, maxBackoff) {
		err := attempt()
		if err == nil || ctx.Err() == nil && !again(err) {
			return err
		}
		if ctx.Err() == nil {
			last = err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2)):
		case <-ctx.Done():
		}
	}
	if last == nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("%w: %w", context.Cause(ctx), last)
}

// forAll calls f for every item, some at a time, and returns the first error. After that it starts no more calls.
func forAll[T any](items []T, f func(T) error) error {
	if len(items) == 1 {
		return f(items[0])
	}
	const atOnce = 16
	var (
		workers sync.WaitGroup
		next    atomic.Int64
		failed  atomic.Pointer[error]
	)
	for range min(atOnce, len(items)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)) && failed.Load() == nil; i = next.Add(1) - 1 {
				if err := f(items[i]); err != nil {
					failed.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	workers.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}

// refreshWhile calls f at every Refresh until ctx ends. It has no goroutine in between.
func (c *Client) refreshWhile(ctx context.Context, f func()) {
	wait, cancel := context.WithTimeout(ctx, c.opts.Refresh)
	context.AfterFunc(wait, func() {
		cancel()
		if ctx.Err() == nil {
			c.spawn(func() {
				f()
				c.refreshWhile(ctx, f)
			})
		}
	})
}

// signal wakes those who wait for a change of what a lock guards. Its methods are called under that lock.
type signal struct{ c chan struct{} }

func (s *signal) next() <-chan struct{} {
	if s.c == nil {
		s.c = make(chan struct{})
	}
	return s.c
}

func (s *signal) raise() {
	if s.c != nil {
		close(s.c)
		s.c = nil
	}
}

// await waits for a signal with mu released. It fails when ctx or life has ended.
func (s *signal) await(ctx, life context.Context, mu *sync.Mutex) error {
	changed := s.next()
	mu.Unlock()
	defer mu.Lock()
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-life.Done():
		return endOf(life)
	}
}

// endOf says why a connection, a producer or a consumer has ended; nil if it has not.
func endOf(life context.Context) error {
	if err := context.Cause(life); err != context.Canceled { //nolint:errorlint // only the client's Close gives exactly this
		return err
	}
	return ErrClosed
}
