package readlane

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/rpc/bookiepb"
)

const (
	// A bookie ends a lane whose broker has sent no request for abandonedAfter, which is well after a living one would.
	abandonedAfter = 2 * keepIdle
	// readTimeout bounds a read whose broker has gone without a word.
	readTimeout = 30 * time.Second
)

// Target is the bookie that a broker expects at an address. The values are those of bookiepb's headers.
type Target struct {
	Address  string `json:"-"`
	Cluster  string `json:"cluster"`
	UUID     string `json:"uuid"`
	Instance string `json:"instance"`
}

// Server is a bookie's end of the lanes.
type Server struct {
	// Check returns an error unless this bookie is the one that the broker expects.
	Check func(Target) error
	// Read answers a request. send keeps nothing of what it is given.
	Read func(ctx context.Context, req *bookiepb.ReadRequest, send func(*bookiepb.ReadBody) error) error
}

// Serve answers reads until an error. The caller has read FirstByte, and closes the connection.
func (s Server) Serve(ctx context.Context, conn net.Conn) error {
	f := newFramer(conn)
	expected, err := s.accept(f)
	for err == nil {
		err = s.serveOne(ctx, f, expected)
	}
	return err
}

func (s Server) accept(f *framer) (expected Target, _ error) {
	if err := f.conn.SetDeadline(time.Now().Add(bookiepb.HandshakeTimeout)); err != nil {
		return expected, err
	}
	if err := f.readMagic(); err != nil {
		return expected, err
	}
	hello, _, err := f.readMessage(0)
	if err != nil {
		return expected, err
	}
	if err := json.Unmarshal(hello, &expected); err != nil {
		return expected, err
	}
	if err := s.Check(expected); err != nil {
		return expected, err
	}
	_, err = io.WriteString(f.conn, magic)
	return expected, err
}

func (s Server) serveOne(ctx context.Context, f *framer, expected Target) error {
	if err := f.conn.SetDeadline(time.Now().Add(abandonedAfter)); err != nil {
		return err
	}
	message, _, err := f.readMessage(0)
	if err != nil {
		return err
	}
	var req bookiepb.ReadRequest
	if err := proto.Unmarshal(message, &req); err != nil {
		return err
	}
	if err := s.Check(expected); err != nil { // a bookie may learn its cluster's UUID while it runs
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return s.Read(ctx, &req, f.writeResponse)
}
