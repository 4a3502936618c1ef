package bookieclient

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
	"geminga/rpc/bookiepb"
)

// Each client reaches one bookie only, and uses every group.
func TestRelay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addresses := startBookies(t).addresses()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		until := func(what string, done func() bool) {
			for !done() {
				if jobs.Pause(ctx, 10*time.Millisecond) != nil {
					t.Fatal("never: ", what)
				}
			}
		}
		for _, reachable := range addresses[:2] { // one of them does not lead the metadata
			var healed atomic.Bool
			c, err := Open(Options{
				Bookies: addresses, StatusInterval: 50 * time.Millisecond, CallTimeout: time.Minute,
				Dial: func(ctx context.Context, address string) (net.Conn, error) {
					if address != reachable && !healed.Load() {
						return nil, errors.New("no route")
					}
					return loopback.Of(t).Dial(ctx, address)
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Shutdown()
			until("three groups", func() bool { return len(c.topology.current().ids) == 3 })
			for _, group := range c.topology.current().ids {
				id, err := c.ids.next(ctx)
				if err != nil {
					t.Fatal(err)
				}
				ref := ledger.Ref{ID: id, Group: group}
				until("a ledger", func() bool { return c.createIn(ctx, ref, 1) == nil })
				p := &progress{t: t, last: map[ledger.ID]ledger.EntryID{}, changed: make(chan struct{}, 1)}
				c.Append(ref, 1, 0, []ledger.Payload{{Data: []byte("relayed")}}, p)
				p.await(ref, 0)
			}
			healed.Store(true)
			until("direct again", func() bool {
				c.conns.mu.Lock()
				defer c.conns.mu.Unlock()
				return c.conns.via[addresses[0]]+c.conns.via[addresses[1]]+c.conns.via[addresses[2]] == ""
			})
			checkRelayRefuses(ctx, t, c, addresses)
		}
	})
}

func checkRelayRefuses(ctx context.Context, t *testing.T, c *Client, bookies []string) {
	stranger := loopback.Of(t).Listen(loopback.AnyPort)
	for want, call := range map[codes.Code]struct{ to, method string }{
		codes.FailedPrecondition: {stranger.Addr().String(), bookiepb.Bookie_Status_FullMethodName},
		codes.InvalidArgument:    {bookies[1], bookiepb.Raft_Fetch_FullMethodName},
	} {
		conn, err := c.conns.dial(call.to, bookies[0])
		if err != nil {
			t.Fatal(err)
		}
		if err := conn.Invoke(ctx, call.method, &bookiepb.StatusRequest{}, &bookiepb.StatusResponse{}); status.Code(err) != want {
			t.Errorf("%v: %v, want %v", call, err, want)
		}
		conn.Close()
	}
}
