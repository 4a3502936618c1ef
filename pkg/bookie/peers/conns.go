package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/settings"
	"geminga/pkg/ledger"
	"geminga/rpc/bookiepb"
)

// Conns holds one gRPC connection for each address. gRPC connects lazily and reconnects by itself.
type Conns struct {
	Dial   settings.Dial
	mu     sync.Mutex
	closed bool
	byAddr map[string]*grpc.ClientConn
}

// NewConns returns an empty pool. A nil dial uses TCP.
func NewConns(dial settings.Dial) *Conns {
	if dial == nil {
		dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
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

// Close closes all connections; Get fails from then on.
func (c *Conns) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, conn := range c.byAddr {
		_ = conn.Close() // fails only if already closed
	}
}

func (ls *Links) conn(peer string) (*grpc.ClientConn, error) {
	addr, ok := ls.Book.Address(peer)
	if !ok {
		return nil, fmt.Errorf("%w: address of bookie %q is not known", fault.ErrUnavailable, peer)
	}
	return ls.Conns.Get(addr)
}

func (ls *Links) checkConnPeer(conn *grpc.ClientConn, head grpcmeta.MD, want string) error {
	is := datadir.IdentityIn(head)
	if is.BookieID != "" && is.BookieID != want {
		ls.dropMisrouted(conn, is.BookieID)
	}
	return ls.CheckPeer(is, want)
}

// dropMisrouted closes a gRPC connection on which a bookie answered at another's address, as after a stale DNS answer.
func (ls *Links) dropMisrouted(conn *grpc.ClientConn, answered string) {
	own, _ := ls.Book.Address(answered)
	ls.Conns.mu.Lock()
	defer ls.Conns.mu.Unlock()
	for addr, known := range ls.Conns.byAddr {
		if known == conn && addr != own {
			delete(ls.Conns.byAddr, addr)
			_ = conn.Close() // fails only if already closed
		}
	}
}

// Status asks a peer for its status. An answer from another or a wiped bookie is an error, so that the lost one gets replaced.
func (ls *Links) Status(ctx context.Context, peer string) (*bookiepb.StatusResponse, error) {
	conn, err := ls.conn(peer)
	if err != nil {
		return nil, err
	}
	var head grpcmeta.MD
	answer, err := bookiepb.NewBookieClient(conn).Status(ls.Self.Outgoing(ctx), &bookiepb.StatusRequest{}, grpc.Header(&head))
	if err != nil {
		return nil, err
	}
	if answer.GetBookieId() != peer || answer.GetClusterId() != ls.Self.ClusterID {
		ls.dropMisrouted(conn, answer.GetBookieId())
		return nil, fault.ErrUnknownPeer
	}
	if err := ls.Book.checkInstance(head); err != nil {
		return nil, err
	}
	return answer, nil
}

// OpenStream starts a streaming call of the Raft service, and checks that the expected peer answers it.
func OpenStream[Q any, S grpc.ClientStream](
	ctx context.Context, ls *Links, peer string, method func(bookiepb.RaftClient, context.Context, Q, ...grpc.CallOption) (S, error), req Q,
) (stream S, err error) {
	ls.Get(Lane{Peer: peer, bulk: true}) // its handshake finds a peer that has moved
	conn, err := ls.conn(peer)
	if err != nil {
		return stream, err
	}
	if stream, err = method(bookiepb.NewRaftClient(conn), ls.Self.Outgoing(ctx), req); err != nil {
		return stream, err
	}
	head, err := stream.Header()
	if err != nil {
		return stream, err
	}
	return stream, ls.checkConnPeer(conn, head, peer)
}

func (l *link) SendSnapshot(ctx context.Context, group ledger.GroupID, head *bookiepb.InstallSnapshotHead, data io.Reader) (*bookiepb.RaftResponse, error) {
	conn, err := l.owner.conn(l.peer)
	if err != nil {
		return nil, err
	}
	stream, err := bookiepb.NewRaftClient(conn).InstallSnapshot(l.owner.Self.Outgoing(ctx))
	if err != nil {
		return nil, err
	}
	chunk := &bookiepb.SnapshotChunk{Group: uint32(group), ClusterId: l.owner.Self.ClusterID, Head: head}
	// EOF: the peer has answered already, or the stream is broken. CloseAndRecv says which.
	if err := SendChunks(chunk, data, stream.Send); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	resp, err := stream.CloseAndRecv()
	if err != nil {
		return nil, err
	}
	if head, herr := stream.Header(); herr == nil {
		err = l.owner.checkConnPeer(conn, head, l.peer)
	}
	return resp, err
}

// chunkBytes is the size of one message of a snapshot.
const chunkBytes = 256 << 10

// SendChunks sends the chunk that describes a snapshot, and then its data.
func SendChunks(chunk *bookiepb.SnapshotChunk, data io.Reader, send func(*bookiepb.SnapshotChunk) error) error {
	buf := make([]byte, chunkBytes)
	for {
		if err := send(chunk); err != nil {
			return err
		}
		n, err := io.ReadFull(data, buf)
		switch {
		case n == 0 && errors.Is(err, io.EOF):
			return nil
		case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
			return status.Error(codes.DataLoss, err.Error())
		}
		chunk = &bookiepb.SnapshotChunk{Data: buf[:n]}
	}
}

// ChunkReader reads Chunk, and then what Next returns, up to its first error.
type ChunkReader struct {
	Chunk []byte
	Next  func() ([]byte, error)
}

func (r *ChunkReader) Read(p []byte) (int, error) {
	for len(r.Chunk) == 0 {
		next, err := r.Next()
		if err != nil {
			return 0, err
		}
		r.Chunk = next
	}
	n := copy(p, r.Chunk)
	r.Chunk = r.Chunk[n:]
	return n, nil
}
