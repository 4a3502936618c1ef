package kafkatest

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const patience = 20 * time.Second

// Client is one connection to a broker. Its methods fail the test instead of returning errors.
type Client struct {
	T    testing.TB
	Conn net.Conn

	sent, answered int32
}

// Dial connects, and closes the connection with the test.
func Dial(t testing.TB, address string) *Client {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &Client{T: t, Conn: conn}
}

// Pipe is Dial without a socket, for a bubble. serve is given the broker's end.
func Pipe(t testing.TB, serve func(net.Conn) error) *Client {
	t.Helper()
	mine, theirs := net.Pipe()
	t.Cleanup(func() { _ = mine.Close() })
	if err := serve(theirs); err != nil {
		t.Fatal(err)
	}
	return &Client{T: t, Conn: mine}
}

// Call sends a request in the version that is set in it, and returns its answer.
func Call[R kmsg.Response](c *Client, req kmsg.Request) R {
	c.T.Helper()
	c.Send(req)
	return c.Receive(req).(R)
}

// Send does not wait for the answer.
func (c *Client) Send(req kmsg.Request) {
	c.T.Helper()
	c.sent++
	c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, c.sent))
}

// Write sends any bytes.
func (c *Client) Write(b []byte) {
	c.T.Helper()
	if _, err := c.Conn.Write(b); err != nil {
		c.T.Fatal(err)
	}
}

// Receive reads the next answer, which is to a request like req.
func (c *Client) Receive(req kmsg.Request) kmsg.Response {
	c.T.Helper()
	frame, err := c.frame()
	if err != nil {
		c.T.Fatalf("answer to %s: %v", kmsg.NameForKey(req.Key()), err)
	}
	correlation, body, resp := int32(binary.BigEndian.Uint32(frame)), frame[4:], req.ResponseKind()
	if correlation <= c.answered || correlation > c.sent {
		c.T.Fatalf("answer %d after answer %d", correlation, c.answered)
	}
	c.answered = correlation
	if resp.IsFlexible() && kmsg.Key(req.Key()) != kmsg.ApiVersions {
		body = body[1:] // no tags
	}
	if err := resp.ReadFrom(body); err != nil {
		c.T.Fatalf("answer to %s, version %d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp
}

func (c *Client) frame() ([]byte, error) {
	_ = c.Conn.SetReadDeadline(time.Now().Add(patience)) // a closed connection fails the read too
	var size [4]byte
	if _, err := io.ReadFull(c.Conn, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(c.Conn, frame)
	return frame, err
}

// Closed checks that the broker closes the connection without a further answer.
func (c *Client) Closed() {
	c.T.Helper()
	if frame, err := c.frame(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.T.Fatalf("the connection is open: answer %x, error %v", frame, err)
	}
}

// LogIn authenticates by SASL, and returns the answer to the message.
func (c *Client) LogIn(mechanism, message string) *kmsg.SASLAuthenticateResponse {
	c.T.Helper()
	if r := Call[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}); r.ErrorCode != 0 {
		c.T.Fatalf("SaslHandshake: error %d", r.ErrorCode)
	}
	return Call[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)})
}
