package bookieclient

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

// A broker that shuts down cancels its watches, and then needs the metadata to hand over its bundles. Had it forgotten the
// leader, it could spend that time on a bookie that hangs.
func TestCancelledCallKeepsTheLeader(t *testing.T) {
	calls := map[string]func(context.Context, *Client){
		"watch": func(ctx context.Context, c *Client) { c.Watch(ctx, "/k", func([]metadata.Item, bool) {}) },
		"get":   func(ctx context.Context, c *Client) { _, _ = c.GetSync(ctx, "/k") },
		"list":  func(ctx context.Context, c *Client) { _, _ = c.ListSync(ctx, "/k") },
		"commit": func(ctx context.Context, c *Client) {
			_, _ = c.CommitSync(ctx, metadata.Txn{}.Then(metadata.Put("/k", nil)))
		},
	}
	for name, call := range calls {
		for _, end := range []string{"cancelled", "deadline", "unanswered"} {
			want := ""
			if end == "cancelled" || end == "deadline" && name == "watch" { // a watch has no answer that could be late
				want = "leader:3181"
			}
			t.Run(name+" "+end, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := clientOfSilentLeader(t, "leader:3181")
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					switch end {
					case "cancelled":
						time.AfterFunc(time.Second, cancel)
					case "deadline":
						ctx, cancel = context.WithTimeout(ctx, time.Second)
						defer cancel()
					}
					go call(ctx, c)
					time.Sleep(c.opts.TryTimeout + time.Second)
					synctest.Wait()
					if got := c.topology.leader(ledger.MetadataGroup); got != want {
						t.Errorf("the leader is %q, want %q", got, want)
					}
				})
			})
		}
	}
}

func clientOfSilentLeader(t *testing.T, address string) *Client {
	t.Helper()
	l := bufconn.Listen(1 << 16)
	s := grpc.NewServer(append(bookiepb.ServerOptions(), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		<-s.Context().Done()
		return s.Context().Err()
	}))...)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	opts := Options{
		Bookies: []string{address}, TryTimeout: time.Minute, CallTimeout: time.Hour,
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) },
	}
	opts.EnsureDefaults()
	m, err := newMetrics(opts.MeterProvider)
	if err != nil {
		t.Fatal(err)
	}
	c := newClient(opts, m) // not Open: the client's own watches would give up on the leader too
	m.storage, err = c.observeStorage()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Shutdown)
	c.topology.setLeader(ledger.MetadataGroup, address)
	c.conns.cluster.met.Store(true)
	return c
}
