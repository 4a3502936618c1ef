package eventloop

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"geminga/pkg/security/certs"
)

type countedWrites struct {
	*net.TCPConn
	writes int
	held   *bytes.Buffer // takes the writes, if set
}

func (c *countedWrites) Write(b []byte) (int, error) {
	c.writes++
	if c.held != nil {
		return c.held.Write(b)
	}
	return c.TCPConn.Write(b)
}

// tlsPair returns both ends of a connection after its handshake. Each lies on a countedWrites.
func tlsPair(t *testing.T) (*tlsConn, *tls.Conn) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := certs.NewCA("test", 0)
	check(err)
	cert, err := ca.TLS()
	check(err)
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(err)
	defer ln.Close()
	near, err := net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	check(err)
	far, err := ln.AcceptTCP()
	check(err)
	for _, c := range []net.Conn{near, far} {
		c.SetDeadline(time.Now().Add(time.Minute))
		t.Cleanup(func() { c.Close() })
	}
	server := &tlsConn{socket: tlsSocket{Conn: &countedWrites{TCPConn: far}, group: &Group{}}}
	server.socket.group.tlsBuffers.New = func() any { return new([tlsWriteSize]byte) }
	server.Conn = tls.Server(&server.socket, &tls.Config{Certificates: []tls.Certificate{cert}})
	client := tls.Client(&countedWrites{TCPConn: near}, &tls.Config{InsecureSkipVerify: true})
	go client.Handshake()
	check(server.handshake())
	check(client.Handshake())
	return server, client
}

func TestTLSReadsManyRecordsWithFewAllocations(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("no read-ahead")
	}
	server, client := tlsPair(t)
	wire := client.NetConn().(*countedWrites)
	wire.held = &bytes.Buffer{}
	const rounds, messages, size = 20, 100, 100
	for range (rounds + 1) * messages {
		client.Write(make([]byte, size))
	}
	round, reads, in := wire.held.Len()/(rounds+1), 0, make([]byte, tlsRecord)
	extra := 7 // each round ends inside a record
	allocations := testing.AllocsPerRun(rounds, func() {
		wire.TCPConn.Write(wire.held.Next(round + extra))
		extra = 0
		for got := 0; got < messages*size; reads++ {
			n, err := server.Read(in)
			got += n
			if err != nil {
				t.Fatal(err)
			}
		}
	})
	t.Logf("%d reads in %d rounds, %v allocations for %d messages", reads, rounds+1, allocations, messages)
	if reads > 3*rounds || allocations > messages/5 {
		t.Fail()
	}
	if n := server.socket.group.LiveRoots(); n != 0 {
		t.Errorf("an idle connection holds %d buffers", n)
	}
}

func TestTLSWritesATurnAtOnce(t *testing.T) {
	server, client := tlsPair(t)
	link := &netTransport{c: &Conn{loop: &Loop{group: server.socket.group}}, conn: server, tls: server}
	for i, size := range []int{30, 20_000, 30, 9000, 30, 9000, 30, 11_100} {
		link.buffer = append(link.buffer, bytes.Repeat([]byte{byte(i)}, size))
	}
	want, wire := bytes.Join(link.buffer, nil), server.socket.Conn.(*countedWrites)
	wire.writes = 0
	done := make(chan result, 1)
	go func() { done <- link.writeRecords() }()
	got := make([]byte, len(want))
	_, err := io.ReadFull(client, got)
	if r := <-done; err != nil || r != (result{n: len(want)}) || !bytes.Equal(got, want) || wire.writes != 1 {
		t.Errorf("%+v in %d writes; read: %v", r, wire.writes, err)
	}
}

func TestPlainClientIsToldOfBothProtocols(t *testing.T) {
	for name, request := range map[string]string{
		"Pulsar's CONNECT":    "\x00\x00\x00\x0b\x00\x00\x00\x07\x08\x02\x12\x03\x0a\x01x",
		"Kafka's ApiVersions": "\x00\x00\x00\x0b\x00\x12\x00\x00\x00\x00\x00\x01\x00\x01x",
	} {
		near, far := net.Pipe()
		go func() {
			io.WriteString(near, request)
			near.Close()
		}()
		text := explainHandshake(tls.Server(far, &tls.Config{}).Handshake()).Error()
		far.Close()
		if !strings.Contains(text, "pulsar+ssl:// URL for Pulsar's") || !strings.Contains(text, "SASL_SSL for Kafka's") {
			t.Errorf("%s: %s", name, text)
		}
	}
}
