package peers

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

func (l *link) SendSnapshot(
	ctx context.Context, group ledger.GroupID, head *bookiepb.InstallSnapshotHead, data io.Reader,
) (*bookiepb.RaftResponse, error) {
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
