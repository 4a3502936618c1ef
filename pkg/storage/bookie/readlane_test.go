package bookie

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/readlane"
	"geminga/pkg/sys/clusteruuid"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

func readOnLane(t *testing.T, to readlane.Target, req *bookiepb.ReadRequest) error {
	pool := readlane.NewPool(loopback.Of(t).Dial, time.Minute)
	defer pool.Close()
	_, err := pool.Read(t.Context(), to, req, func(*bookiepb.ReadBody) error { return nil })
	return err
}

func TestLanesRefuseABrokerThatExpectsAnotherBookie(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		a := c.nodes["a"]
		c.eventually("the cluster has a UUID", func() bool { return a.self.UUID.Get() != "" })
		for to, served := range map[readlane.Target]bool{
			{Cluster: "test", UUID: a.self.UUID.Get(), Instance: "a/" + a.self.Instance}: true,

			{Cluster: "other"}:                         false,
			{Cluster: "test", UUID: clusteruuid.New()}: false,
			{Cluster: "test", Instance: "a/wiped"}:     false,
		} {
			to.Address = a.addr
			if err := readOnLane(t, to, &bookiepb.ReadRequest{Group: 1, Ledger: 7, MaxEntries: 1}); (err == nil) != served {
				t.Errorf("%+v: %v", to, err)
			}
		}
	})
}

func TestHungReadOnALaneDoesNotHoldUpClose(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ended := make(chan error, 1)
		closeDuringHungRead(t, func(b *testBookie, req *bookiepb.ReadRequest) {
			go func() { ended <- readOnLane(t, readlane.Target{Address: b.addr, Cluster: "test"}, req) }()
		})
		if <-ended == nil {
			t.Error("the read has succeeded")
		}
	})
}

// flippingConn damages one byte of what a lane receives.
type flippingConn struct {
	net.Conn
	isLane   atomic.Bool
	at       int64
	received *atomic.Int64
}

func (c *flippingConn) Write(p []byte) (int, error) {
	if bytes.HasPrefix(p, []byte("\x01geminga read")) {
		c.isLane.Store(true)
	}
	return c.Conn.Write(p)
}

func (c *flippingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.isLane.Load() {
		if i := c.at - c.received.Add(int64(n)) + int64(n); 0 <= i && i < int64(n) {
			p[i] ^= 1
		}
	}
	return n, err
}

func TestABacklogArrivesWholeWhateverALaneDamages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.create(7)
		var want []string
		for i := range ledger.EntryID(20) {
			want = append(want, strings.Repeat(string(rune('a'+i)), 20_000))
			command, _, _ := ledger.NextCommand(storagetest.Append(7, 1, i, want[i]))
			c.want(c.execute(1, command), bookiepb.Code_OK, int64(i))
		}
		for _, at := range []int64{0, 19, 24, 28, 31, 35, 100, 30_000, 399_000, 1 << 40} {
			var received atomic.Int64
			got := readLedger(t, bookieclient.Options{
				Bookies: []string{c.nodes["a"].addr}, ConnectTimeout: time.Minute, TryTimeout: time.Minute, CallTimeout: time.Minute,
				Dial: func(ctx context.Context, address string) (net.Conn, error) {
					conn, err := loopback.Of(t).Dial(ctx, address)
					return &flippingConn{Conn: conn, at: at, received: &received}, err
				},
			}, len(want))
			storagetest.WantSlice(t, "entries", got, want...)
			if received.Load() <= min(at, 400_000) {
				t.Errorf("with damage at %d, lanes have carried only %d bytes", at, received.Load())
			}
		}
	})
}

func readLedger(t *testing.T, o bookieclient.Options, entries int) (got []string) {
	t.Helper()
	client, err := bookieclient.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Shutdown()
	err = client.EnsureUUID(t.Context())
	for done := make(chan error); err == nil && len(got) < entries; err = <-done {
		first, last, limits := ledger.EntryID(len(got)), ledger.EntryID(entries-1), ledger.Limits{Entries: entries, Bytes: 1 << 20}
		client.Read(ledger.Ref{ID: 7, Group: 1}, first, last, limits, func(read []ledger.Entry, err error) {
			for _, e := range read {
				got = append(got, string(e.Payload.Data))
			}
			ledger.ReleaseEntries(read)
			done <- err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return got
}
