package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/settings"
	"geminga/pkg/lifetime"
	"geminga/pkg/mtls"
	"geminga/pkg/rawconn"
	"geminga/rpc/bookiepb"
)

// Conns holds one gRPC connection for each address. gRPC connects lazily and reconnects by itself.
type Conns struct {
	Dial   settings.Dial
	mu     sync.Mutex
	closed bool
	byAddr map[string]*grpc.ClientConn
}

// NewConns returns an empty pool.
func NewConns(dial settings.Dial) *Conns {
	return &Conns{Dial: dial, byAddr: map[string]*grpc.ClientConn{}}
}

// Get returns the connection to an address without waiting for it.
func (c *Conns) Get(addr string) (*grpc.ClientConn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fault.ErrStopped
	}
	if conn := c.byAddr[addr]; conn != nil {
		return conn, nil
	}
	options := append(bookiepb.ClientOptions(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), // Dial does the TLS
		grpc.WithContextDialer(c.Dial),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second},
			MinConnectTimeout: 3 * time.Second,
		}))
	conn, err := grpc.NewClient("passthrough:///"+addr, options...)
	if err != nil {
		return nil, err
	}
	c.byAddr[addr] = conn
	return conn, nil
}

// drop closes a connection, unless it leads to the address given.
func (c *Conns) drop(conn *grpc.ClientConn, but string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, known := range c.byAddr {
		if known == conn && addr != but {
			delete(c.byAddr, addr)
			_ = conn.Close() // fails only if already closed
		}
	}
}

// Close closes all connections; Get fails from then on.
func (c *Conns) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, conn := range c.byAddr {
		_ = conn.Close() // fails only if already closed
	}
}

// Lanes accepts the peers' Raft connections on gRPC's port. It acts as gRPC's credentials, which see each new connection
// first, and takes over those that start with bookiepb.LaneMagic.
type Lanes struct {
	credentials.TransportCredentials // for gRPC's connections
	serve                            func(context.Context, net.Conn) error
	log                              *slog.Logger
	ctx                              context.Context
	cancel                           context.CancelFunc
	warnings                         logLimiter

	serving lifetime.Group
}

// NewLanes returns server credentials that pass each lane to serve.
func NewLanes(serve func(context.Context, net.Conn) error, log *slog.Logger) *Lanes {
	ctx, cancel := context.WithCancel(context.Background())
	return &Lanes{TransportCredentials: insecure.NewCredentials(), serve: serve, log: log, ctx: ctx, cancel: cancel}
}

// Clone implements credentials.TransportCredentials.
func (ls *Lanes) Clone() credentials.TransportCredentials { return ls }

// ServerHandshake implements credentials.TransportCredentials. gRPC calls it on a goroutine for each connection, and bounds
// its time.
func (ls *Lanes) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn = rawconn.Wrap(conn)
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err
	}
	if first[0] == mtls.FirstByte && ls.warnings.Due(time.Now(), "TLS") {
		ls.log.Warn("a peer uses TLS, and this bookie does not: see clusterSecretsDirectory", "peer", conn.RemoteAddr().String())
	}
	whole := &begun{Conn: conn, whole: io.MultiReader(bytes.NewReader(first), conn)}
	if first[0] != bookiepb.LaneMagic[0] {
		return ls.TransportCredentials.ServerHandshake(whole)
	}
	if !ls.serving.Go(func() { ls.run(whole) }) {
		_ = conn.Close()
	}
	return nil, nil, credentials.ErrConnDispatched
}

func (ls *Lanes) run(conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ls.ctx, func() { _ = conn.Close() })()
	if err := ls.serve(ls.ctx, conn); !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		ls.log.Debug("a Raft connection ended", "peer", conn.RemoteAddr(), "error", err)
	}
}

// Stop closes all lanes and waits for their handlers. It is idempotent.
func (ls *Lanes) Stop() {
	ls.cancel()
	ls.serving.Finish()
}

// begun is a connection whose first byte was read already.
type begun struct {
	net.Conn
	whole io.Reader
}

func (c *begun) Read(p []byte) (int, error) { return c.whole.Read(p) }
