package pulsar_test

import (
	"bytes"
	"encoding/hex"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/ingress"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// logBuffer collects log lines.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func logTo(b *logBuffer) func(*brokertest.Options) {
	return func(o *brokertest.Options) { o.Logger = slog.New(slog.NewTextHandler(b, nil)) }
}

// corpus is the broken frames that pkg/messaging/protocol keeps.
func corpus(t *testing.T) [][]byte {
	t.Helper()
	text, err := os.ReadFile("../../messaging/protocol/testdata/broken")
	if err != nil {
		t.Fatal(err)
	}
	var out [][]byte
	for _, line := range strings.Split(string(text), "\n") {
		if b, err := hex.DecodeString(strings.ReplaceAll(line, " ", "")); err == nil && len(b) > 0 {
			out = append(out, b)
		}
	}
	if len(out) < 25 {
		t.Fatalf("only %d broken frames", len(out))
	}
	return out
}

// Every broken frame is answered or closes the connection, before and after the handshake, and the broker serves on. The
// log gets one line per kind, not one per frame.
func TestBrokenFrames(t *testing.T) {
	var log logBuffer
	s, _ := brokertest.Start(t, logTo(&log))
	for _, shaken := range []bool{false, true} {
		for _, b := range corpus(t) {
			p := brokertest.Dial(t, s)
			if shaken {
				p.Handshake()
				p.Producer(brokertest.Name(1), 1, "")
			}
			p.Write(b)
			if size, err := protocol.FrameSize(b, protocol.MaxFrameSize(5<<20)); err == nil && size > len(b) {
				_ = p.Conn.Close() // incomplete: nothing to be said yet
				continue
			}
			_ = p.Conn.(*net.TCPConn).CloseWrite()
			for { // answers, then the end
				if _, _, err := p.Frame(); err != nil {
					if ne, ok := err.(net.Error); ok && ne.Timeout() {
						t.Errorf("%x: neither answered nor closed", b)
					}
					break
				}
			}
		}
	}
	brokertest.Connect(t, s).PublishOne(brokertest.Name(1))
	if lines := strings.Count(log.String(), "connection closed"); lines == 0 || lines > int(ingress.KindNotForwarded)+1 {
		t.Errorf("%d lines:\n%s", lines, log.String())
	}
}

func TestWrongProtocol(t *testing.T) {
	for in, want := range map[string]string{
		"GET / HTTP/1.1\r\nHost: x\r\n\r\n":            "HTTP request on the plain Pulsar port, use the web service port",
		"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03": "TLS handshake on the plain Pulsar port, use the TLS port",
	} {
		var log logBuffer
		s, _ := brokertest.Start(t, logTo(&log))
		for range 20 {
			p := brokertest.Dial(t, s)
			p.Write([]byte(in))
			p.Closed()
		}
		if n := strings.Count(log.String(), want); n != 1 {
			t.Errorf("%d lines with %q:\n%s", n, want, log.String())
		}
	}
}

func TestRandomBytes(t *testing.T) {
	s, _ := brokertest.Start(t)
	r := rand.New(rand.NewPCG(7, 7))
	for i := range 60 {
		p := brokertest.Dial(t, s)
		if i%2 == 0 {
			p.Handshake()
		}
		b := make([]byte, 8+r.IntN(2000))
		for j := range b {
			b[j] = byte(r.Uint32())
		}
		if i%3 == 0 { // a sound length, so that the command is looked at
			copy(b, []byte{0, 0, byte((len(b) - 4) >> 8), byte(len(b) - 4), 0, 0, 0, 40})
		}
		_, _ = p.Conn.Write(b)
		_ = p.Conn.(*net.TCPConn).CloseWrite()
		p.Closed()
	}
	brokertest.Connect(t, s).PublishOne(brokertest.Name(1))
}

// Broken bits in sound frames: whatever happens, the broker serves on.
func TestMutatedFrames(t *testing.T) {
	s, _ := brokertest.Start(t)
	r := rand.New(rand.NewPCG(9, 9))
	good := [][]byte{brokertest.SendFrame(t, 1, 0, "hello"), brokertest.BatchFrame(t, 1, 1, 3), ackBytes(t)}
	for range 60 {
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		for range 10 {
			b := bytes.Clone(good[r.IntN(len(good))])
			b[4+r.IntN(len(b)-4)] ^= 1 << r.IntN(8)
			if _, err := p.Conn.Write(b); err != nil {
				break
			}
		}
		_ = p.Conn.(*net.TCPConn).CloseWrite()
		p.Closed()
	}
	brokertest.Connect(t, s).PublishOne(brokertest.Name(1))
}

func ackBytes(t *testing.T) []byte {
	t.Helper()
	b, err := protocol.AppendCommand(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_ACK.Enum(),
		Ack: &pulsarpb.CommandAck{
			ConsumerId: proto.Uint64(1), AckType: individual.Enum(),
			MessageId: []*pulsarpb.MessageIdData{{LedgerId: proto.Uint64(1), EntryId: proto.Uint64(2), AckSet: []int64{1, 2}}},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Connections that announce 5 MiB and send one byte cost what they send, not what they announce.
func TestAnnouncedMemory(t *testing.T) {
	conns := 10_000
	if testing.Short() {
		conns = 1000
	}
	s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Pulsar.HandshakeTimeout = time.Minute })
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for i := range conns {
		mine, theirs := net.Pipe()
		if err := s.Pulsar.Serve(theirs); err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		t.Cleanup(func() { _ = mine.Close() })
		_ = mine.SetWriteDeadline(time.Now().Add(brokertest.Patience))
		if _, err := mine.Write([]byte{0x00, 0x50, 0x00, 0x00, 0x00}); err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	each := int(after.HeapInuse+after.StackInuse-before.HeapInuse-before.StackInuse) / conns
	t.Logf("%d bytes for each of %d connections", each, conns)
	if each > 64<<10 {
		t.Errorf("%d bytes for each connection that has sent 5", each)
	}
	brokertest.Connect(t, s).PublishOne(brokertest.Name(1))
}

func TestHandshakeRules(t *testing.T) {
	var log logBuffer
	s, _ := brokertest.Start(t, logTo(&log))
	p := brokertest.Dial(t, s)
	p.Send(brokertest.ProducerCommand(brokertest.Name(1), 1, 1, "")) // before CONNECT
	p.Closed()
	p = brokertest.Connect(t, s)
	p.Send(&pulsarpb.BaseCommand{ // a second CONNECT
		Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: &pulsarpb.CommandConnect{ClientVersion: proto.String("x")},
	})
	p.Closed()
	p = brokertest.Connect(t, s)
	p.Send(&pulsarpb.BaseCommand{ // what only brokers say
		Type: pulsarpb.BaseCommand_SUCCESS.Enum(), Success: &pulsarpb.CommandSuccess{RequestId: proto.Uint64(1)},
	})
	p.Closed()
	p = brokertest.Connect(t, s)
	p.Write(protocol.AppendPing(nil))
	p.Expect(pulsarpb.BaseCommand_PONG)
}

func TestDeadlines(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) {
			o.Pulsar.HandshakeTimeout, o.KeepAliveInterval = 50*time.Millisecond, 50*time.Millisecond
		})
		silent := brokertest.Dial(t, s)
		silent.Closed() // no CONNECT
		p := brokertest.Connect(t, s)
		for range 2 {
			p.Expect(pulsarpb.BaseCommand_PING)
			p.Write(protocol.AppendPong(nil))
		}
		if cmd, _, err := p.Frame(); err != nil || cmd.GetType() != pulsarpb.BaseCommand_PING {
			t.Fatalf("%v, %v", cmd, err)
		}
		p.Closed() // no PONG
	})
}

func TestBadChecksum(t *testing.T) {
	s, _ := brokertest.Start(t)
	p := brokertest.Connect(t, s)
	p.Producer(brokertest.Name(1), 1, "")
	b := brokertest.SendFrame(t, 1, 0, "hello")
	b[len(b)-1] ^= 1
	p.Write(b)
	e := p.Expect(pulsarpb.BaseCommand_SEND_ERROR).SendError
	if e.GetError() != pulsarpb.ServerError_ChecksumError || e.GetSequenceId() != 0 || e.GetProducerId() != 1 {
		t.Errorf("%v", e)
	}
	p.Publish(1, 0, "hello") // the connection serves on
}
