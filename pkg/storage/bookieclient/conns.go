package bookieclient

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/readlane"
	"geminga/pkg/sys/rawconn"
	"geminga/rpc/bookiepb"
)

// lane separates appends from other calls, so that large reads do not delay them.
type lane uint8

const (
	appendLane lane = iota
	callLane
	lanes
)

// conns holds the gRPC connections to the bookies. Each is dialled at first use.
type conns struct {
	opts      *Options
	cluster   cluster
	readLanes *readlane.Pool

	mu     sync.Mutex
	byAddr map[string]*[lanes]*grpc.ClientConn
	reads  map[string]chan struct{} // semaphores, by address
	via    map[string]string        // by address: the bookie that relays its calls, if any
	silent map[string]bool          // by address: its host does not answer
	closed bool
}

func newConns(opts *Options) *conns {
	c := &conns{
		opts: opts, byAddr: map[string]*[lanes]*grpc.ClientConn{}, reads: map[string]chan struct{}{}, via: map[string]string{},
		silent: map[string]bool{},
	}
	c.readLanes = readlane.NewPool(opts.Dial, opts.ConnectTimeout)
	c.cluster.uuid, c.cluster.status = opts.UUID, c.status
	return c
}

// maxReads bounds the concurrent reads from one bookie. If thousands shared a slow link, as after a broker's restart, all
// would exceed TryTimeout and be retried for ever.
const maxReads = 16

// acquireRead waits for a read slot at a bookie; done releases it.
func (c *conns) acquireRead(ctx context.Context, address string) (done func(), err error) {
	c.mu.Lock()
	reads := c.reads[address]
	if reads == nil {
		reads = make(chan struct{}, maxReads)
		c.reads[address] = reads
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.opts.TryTimeout) // another replica may be less busy
	defer cancel()
	select {
	case reads <- struct{}{}:
		return func() { <-reads }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %s is busy with other reads: %w", bookierpc.ErrNotSent, address, ctx.Err())
	}
}

// laneTarget reports false if only gRPC can reach the bookie: it relays calls, and finds out which cluster is the client's.
func (c *conns) laneTarget(address string) (_ readlane.Target, ok bool) {
	c.mu.Lock()
	relayed := c.via[address] != ""
	c.mu.Unlock()
	if relayed || !c.cluster.met.Load() || c.opts.Embedded[address] != nil {
		return readlane.Target{}, false
	}
	return readlane.Target{
		Address: address, Cluster: c.cluster.adoptID(""), UUID: c.cluster.uuid.Get(), Instance: c.cluster.instanceAt(address),
	}, true
}

// targetScheme makes gRPC dial an address as it is.
const targetScheme = "passthrough:///"

func (c *conns) get(address string, l lane) (*grpc.ClientConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fmt.Errorf("%w: client closed", bookierpc.ErrNotSent)
	}
	if c.silent[address] && c.via[address] == "" {
		return nil, fmt.Errorf("%w: cannot connect to %s: its host does not answer", bookierpc.ErrNotSent, address)
	}
	pair := c.byAddr[address]
	if pair == nil {
		pair = &[lanes]*grpc.ClientConn{}
		c.byAddr[address] = pair
	}
	if pair[l] != nil {
		return pair[l], nil
	}
	conn, err := c.dial(address, c.via[address])
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", bookierpc.ErrNotSent, address, err)
	}
	pair[l] = conn
	return conn, nil
}

func (c *conns) dialOptions() []grpc.DialOption {
	options := append(bookiepb.ClientOptions(),
		grpc.WithTransportCredentials(rawCredentials{insecure.NewCredentials()}), // Dial does the TLS
		grpc.WithUnaryInterceptor(c.cluster.unary), grpc.WithStreamInterceptor(c.cluster.stream),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: c.opts.ConnectTimeout,
		}))
	if c.opts.Dial != nil {
		options = append(options, grpc.WithContextDialer(c.opts.Dial))
	}
	return options
}

// rawCredentials wraps a connection after gRPC has dialled it and set its socket options.
type rawCredentials struct {
	credentials.TransportCredentials
}

func (c rawCredentials) Clone() credentials.TransportCredentials { return c }

func (c rawCredentials) ClientHandshake(
	ctx context.Context, authority string, conn net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	return c.TransportCredentials.ClientHandshake(ctx, authority, rawconn.Wrap(conn))
}

// reconnectTimeout bounds the wait for a failed connection to reconnect. gRPC reports no new failure while it reconnects.
const reconnectTimeout = 100 * time.Millisecond

// ready returns an established connection, or ErrNotSent. It skips gRPC's backoff, since callers have their own.
func (c *conns) ready(ctx context.Context, address string, l lane) (*grpc.ClientConn, error) {
	conn, err := c.get(address, l)
	if err != nil || conn.GetState() == connectivity.Ready {
		return conn, err
	}
	wait := c.opts.ConnectTimeout
	if conn.GetState() == connectivity.TransientFailure {
		conn.ResetConnectBackoff()
		wait = min(wait, reconnectTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for state := conn.GetState(); ; state = conn.GetState() {
		switch state {
		case connectivity.Ready:
			return conn, nil
		case connectivity.Idle:
			conn.Connect()
		case connectivity.Shutdown:
			return nil, fmt.Errorf("%w: connection to %s closed", bookierpc.ErrNotSent, address)
		case connectivity.TransientFailure:
			if wait == c.opts.ConnectTimeout { // it failed just now, while we waited
				return nil, fmt.Errorf("%w: cannot connect to %s", bookierpc.ErrNotSent, address)
			}
		}
		if !conn.WaitForStateChange(ctx, state) {
			return nil, fmt.Errorf("%w: no connection to %s: %w", bookierpc.ErrNotSent, address, ctx.Err())
		}
	}
}

func (c *conns) close() {
	c.readLanes.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, pair := range c.byAddr {
		for _, conn := range pair {
			if conn != nil {
				_ = conn.Close()
			}
		}
	}
}
