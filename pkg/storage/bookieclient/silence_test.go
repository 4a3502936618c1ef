package bookieclient

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/connectivity"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
)

// muted loses what is written while its host is silent.
type muted struct {
	net.Conn
	silent *atomic.Bool
}

func (c muted) Write(p []byte) (int, error) {
	if c.silent.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestCallsToASilentHostFailAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addresses := startBookies(t).addresses()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var silent, hostToo atomic.Bool
		opts := Options{Bookies: addresses, ConnectTimeout: 300 * time.Millisecond}
		opts.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if hostToo.Load() {
				<-ctx.Done()
				return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
			}
			conn, err := loopback.Of(t).Dial(ctx, address)
			return muted{conn, &silent}, err
		}
		opts.EnsureDefaults()
		c, bookie := newClient(opts, nil), addresses[0] // nothing else polls or relays
		defer c.conns.close()
		defer c.cancel()
		awaitStatus := func() {
			for _, err := c.discovery.statusOrSilence(bookie); err != nil; _, err = c.discovery.statusOrSilence(bookie) {
				if jobs.Pause(ctx, 10*time.Millisecond) != nil {
					t.Fatal(err)
				}
			}
		}
		awaitStatus()
		conn, err := c.conns.get(bookie, callLane)
		if err != nil {
			t.Fatal(err)
		}

		silent.Store(true)
		if _, err := c.discovery.statusOrSilence(bookie); err == nil || c.conns.isSilent(bookie) {
			t.Fatalf("a frozen bookie, whose host answers, counts as a silent host; its status: %v", err)
		}
		hostToo.Store(true)
		_, _ = c.discovery.statusOrSilence(bookie)
		if _, err := c.conns.get(bookie, appendLane); !errors.Is(err, bookierpc.ErrNotSent) {
			t.Errorf("a call to a silent host gets %v", err)
		}
		if state := conn.GetState(); state != connectivity.Shutdown {
			t.Errorf("its connection is %v, so calls and watches still wait", state)
		}
		silent.Store(false)
		hostToo.Store(false)
		awaitStatus()
	})
}
