package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"geminga/pkg/security/mtls"
	"geminga/pkg/storage/readlane"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/rawconn"
	"geminga/rpc/bookiepb"
)

// Lanes accepts the peers' Raft connections on gRPC's port. It acts as gRPC's credentials, which see each new connection
// first, and takes over those that start with bookiepb.LaneMagic.
type Lanes struct {
	credentials.TransportCredentials // for gRPC's connections
	serve                            func(context.Context, net.Conn) error
	log                              *slog.Logger
	ctx                              context.Context
	cancel                           context.CancelFunc
	warnings                         logLimiter

	// ServeReads gets the brokers' connections that start with readlane.FirstByte. It may be set before the first connection.
	ServeReads func(context.Context, net.Conn) error

	serving jobs.Group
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
	all := &replayConn{Conn: conn, all: io.MultiReader(bytes.NewReader(first), conn)}
	switch {
	case first[0] == bookiepb.LaneMagic[0]:
		ls.takeOver(all, ls.serve)
	case first[0] == readlane.FirstByte && ls.ServeReads != nil:
		ls.takeOver(conn, ls.ServeReads)
	default:
		return ls.TransportCredentials.ServerHandshake(all)
	}
	return nil, nil, credentials.ErrConnDispatched
}

func (ls *Lanes) takeOver(conn net.Conn, serve func(context.Context, net.Conn) error) {
	started := ls.serving.Go(func() {
		defer conn.Close()
		defer context.AfterFunc(ls.ctx, func() { _ = conn.Close() })()
		if err := serve(ls.ctx, conn); !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
			ls.log.Debug("a lane ended", "peer", conn.RemoteAddr(), "error", err)
		}
	})
	if !started {
		_ = conn.Close()
	}
}

// Stop closes all lanes and waits for their handlers. It is idempotent.
func (ls *Lanes) Stop() {
	ls.cancel()
	ls.serving.Finish()
}

// replayConn reads the first byte of a connection again.
type replayConn struct {
	net.Conn
	all io.Reader
}

func (c *replayConn) Read(p []byte) (int, error) { return c.all.Read(p) }
