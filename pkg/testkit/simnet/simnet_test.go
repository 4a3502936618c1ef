package simnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"geminga/pkg/testkit/bubble"
)

const delay = 3 * time.Millisecond

// rig is a client on one host that is connected to a server on another.
type rig struct {
	*testing.T
	net            *Net
	a, b           *Host
	client, server *Process
	near, far      net.Conn
}

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func onRig(t *testing.T, run func(r *rig)) {
	bubble.Test(t, func(t *testing.T) {
		r := &rig{T: t, net: New()}
		r.a, r.b = r.net.AddHost("127.1.0.1"), r.net.AddHost("127.1.0.2")
		r.net.SetDelay(r.a, r.b, delay, 0)
		r.net.SetDelay(r.b, r.a, delay, 0)
		r.client, r.server = r.a.Start(), r.b.Start()
		l := sure(r.server.Listen("0.0.0.0:80"))
		r.near = sure(r.client.Dial(t.Context(), "127.1.0.2:80"))
		r.far = sure(l.Accept())
		run(r)
	})
}

// read waits at most a minute, and checks the result and the time that it has taken.
func (r *rig) read(c net.Conn, want string, wantErr error, after time.Duration) {
	r.Helper()
	began, b := time.Now(), make([]byte, 100)
	c.SetReadDeadline(began.Add(time.Minute))
	n, err := c.Read(b)
	if string(b[:n]) != want || !errors.Is(err, wantErr) || time.Since(began) != after {
		r.Fatalf("read %q, %v after %v; want %q, %v after %v", b[:n], err, time.Since(began), want, wantErr, after)
	}
}

func (r *rig) dial(address string) error {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	_, err := r.client.Dial(ctx, address)
	return err
}

func (r *rig) wantSilence() {
	r.Helper()
	if op, ok := errors.AsType[*net.OpError](r.dial("127.1.0.2:80")); !ok || !op.Timeout() {
		r.Fatalf("a dial gives %v, want a timeout", op)
	}
}

func TestACutHoldsBytesBackInOneDirection(t *testing.T) {
	onRig(t, func(r *rig) {
		r.net.SetCut(r.a, r.b, true)
		sure(r.near.Write([]byte("held")))
		sure(r.far.Write([]byte("free")))
		r.read(r.near, "free", nil, delay)
		r.read(r.far, "", os.ErrDeadlineExceeded, time.Minute)
		r.wantSilence()
		r.net.SetCut(r.a, r.b, false)
		r.read(r.far, "held", nil, delay)
	})
}

func TestAWriterWaitsForRoom(t *testing.T) {
	onRig(t, func(r *rig) {
		r.near.SetWriteDeadline(time.Now().Add(time.Second))
		if n, err := r.near.Write(make([]byte, 3*bufferSize)); n != bufferSize || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(n, err)
		}
		r.near.SetWriteDeadline(time.Time{})
		go func() {
			r.near.Write(make([]byte, 2*bufferSize))
			r.near.Close()
		}()
		if n := sure(io.Copy(io.Discard, r.far)); n != 3*bufferSize {
			t.Fatal(n)
		}
	})
}

func TestAKillDeliversWhatWasWrittenAndClosesThePort(t *testing.T) {
	onRig(t, func(r *rig) {
		sure(r.far.Write([]byte("last")))
		r.server.Kill()
		r.read(r.near, "last", nil, delay)
		r.read(r.near, "", io.EOF, 0)
		sure(r.near.Write([]byte("provokes a reset")))
		time.Sleep(delay)
		if _, err := r.near.Write([]byte("x")); !errors.Is(err, syscall.EPIPE) {
			t.Error(err)
		}
		if err := r.dial("127.1.0.2:80"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Error(err)
		}
		if _, err := r.server.Listen("0.0.0.0:81"); err == nil {
			t.Error("a dead process opens a port")
		}
		sure(r.b.Start().Listen("127.1.0.2:80"))
	})
}

func TestAPowerCutIsSilentUntilTheHostIsBack(t *testing.T) {
	for written, resetAfter := range map[string]time.Duration{"": keepAlive + delay, "unanswered": delay} {
		onRig(t, func(r *rig) {
			r.b.PowerOff()
			sure(r.near.Write([]byte(written)))
			r.read(r.near, "", os.ErrDeadlineExceeded, time.Minute)
			r.wantSilence()
			r.b.PowerOn()
			r.read(r.near, "", syscall.ECONNRESET, resetAfter)
		})
	}
}

func TestACutLosesDatagrams(t *testing.T) {
	onRig(t, func(r *rig) {
		from, to := sure(r.client.ListenPacket("0.0.0.0:0")), sure(r.server.ListenPacket("0.0.0.0:53"))
		r.net.SetCut(r.a, r.b, true)
		sure(from.WriteTo([]byte("lost"), to.LocalAddr()))
		r.net.SetCut(r.a, r.b, false)
		sure(from.WriteTo([]byte("second"), to.LocalAddr()))
		began, b := time.Now(), make([]byte, 100)
		n, sender, err := to.ReadFrom(b)
		if string(b[:n]) != "second" || err != nil || sender.String() != from.LocalAddr().String() || time.Since(began) != delay {
			t.Fatalf("%q from %v, %v, after %v", b[:n], sender, err, time.Since(began))
		}
	})
}
