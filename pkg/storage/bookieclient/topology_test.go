package bookieclient

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/bookiepb"
)

// TestAllBookiesMoved: all bookies have other addresses after a restart, and of those that the client knows one leads to a
// bookie, the name that it was given at the start, or none does, and somebody tells it of one. That one does not lead the
// metadata, where the new addresses are.
func TestAllBookiesMoved(t *testing.T) {
	t.Run("a name leads there", func(t *testing.T) { allMove(t, false) })
	t.Run("it is told", func(t *testing.T) { allMove(t, true) })
}

func allMove(t *testing.T, told bool) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 3, ledger.MetadataGroup, 1)
		f.setLeader(f.groups[ledger.MetadataGroup], 2)
		c := f.client(t, func(o *Options) {
			dial := o.Dial
			o.Bookies = []string{"service:3181"}
			o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				at, moved := strings.CutPrefix(address, "new-")
				switch {
				case address == "service:3181" && (!told || !f.moved.Load()):
					at = f.bookies[0].address
				case moved != f.moved.Load():
					at = "nobody"
				}
				return dial(ctx, at)
			}
		})
		ready(t, c, 1)
		if _, err := c.GetSync(t.Context(), "/a"); err != nil {
			t.Fatal(err)
		}
		for _, b := range f.bookies {
			b.stop()
		}
		time.Sleep(10 * time.Second)
		f.moved.Store(true)
		for _, b := range f.bookies {
			b.start()
		}
		if told {
			c.SetGossipAddresses([]string{f.bookies[0].where()})
		}
		time.Sleep(5 * time.Second)
		if _, err := c.GetSync(t.Context(), "/a"); err != nil {
			t.Error(err)
		}
	})
}

// A bookie that gossip tells of has founded metadata of its own under the cluster's id, and leads them in a later term. The
// client does not take them for those of its cluster: topics would be looked for where there are none.
func TestForeignLeaderIsIgnored(t *testing.T) {
	top := newTopology([]string{"a:1"}, time.Minute)
	top.setBookie("a", "a:1")
	round := map[string]*bookiepb.StatusResponse{}
	for id, term := range map[string]uint64{"a": 3, "x": 7} {
		leads := []*bookiepb.GroupStatus{{Group: 1, Ready: true, Term: term, Replicas: []string{id}}}
		round[id+":1"] = &bookiepb.StatusResponse{
			BookieId: id, Address: id + ":1", Groups: leads, Metadata: &bookiepb.GroupStatus{
				Ready: true, Term: term, Replicas: []string{id},
			},
		}
	}
	top.setStatuses(time.Now(), round)
	for _, group := range []ledger.GroupID{ledger.MetadataGroup, 1} {
		if got := top.leader(group); got != "a:1" {
			t.Errorf("group %d is led by %q", group, got)
		}
	}
	top.setBookie("x", "x:1") // it was new
	top.setStatuses(time.Now(), round)
	if got := top.leader(ledger.MetadataGroup); got != "x:1" {
		t.Errorf("once it is registered the metadata are led by %q", got)
	}
}

// TestAllBookiesWereReplaced: the broker was cut off meanwhile. Of those who lead now it has never heard.
func TestAllBookiesWereReplaced(t *testing.T) {
	top := newTopology([]string{"a:1"}, time.Minute)
	top.setBookie("a", "a:1")
	top.setStatuses(time.Now(), map[string]*bookiepb.StatusResponse{
		"a:1": nil,
		"b:1": {BookieId: "b", Address: "b:1", Metadata: &bookiepb.GroupStatus{Ready: true, Term: 3, Replicas: []string{"b"}}},
	})
	if got := top.leader(ledger.MetadataGroup); got != "b:1" {
		t.Errorf("the metadata are led by %q", got)
	}
}

// TestForeignBookieWhileOursIsDown: the only bookie starts again, and meanwhile one answers that has founded metadata of its own
// under the cluster's id. The client waits for its own.
func TestForeignBookieWhileOursIsDown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ours, other := newFakeCluster(t, 1, ledger.MetadataGroup, 1), newFakeCluster(t, 2, ledger.MetadataGroup, 1)
		stranger := other.bookies[1]
		for _, g := range other.groups {
			other.setLeader(g, stranger.index)
		}
		other.commit(metadata.Txn{}.Then(metadata.Delete(metadata.BookieKey("b0"))))
		ours.commit(metadata.Txn{}.Then(metadata.Put("/a", []byte("ours"))))
		c := ours.client(t, func(o *Options) {
			dial := o.Dial
			o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if address == stranger.address {
					return stranger.listener.Load().DialContext(ctx)
				}
				return dial(ctx, address)
			}
		})
		ready(t, c, 1)
		c.SetGossipAddresses([]string{stranger.address})
		time.Sleep(time.Second)
		ours.bookies[0].stop()
		time.Sleep(5 * time.Second)
		if at := c.topology.leader(ledger.MetadataGroup); at == stranger.address {
			t.Errorf("the metadata are led by %s", at)
		}
		ours.bookies[0].start()
		time.Sleep(5 * time.Second)
		if it, err := c.GetSync(t.Context(), "/a"); err != nil || string(it.Value) != "ours" {
			t.Errorf("read %q, %v", it.Value, err)
		}
	})
}

// TestOnlyANewBookieIsLeft: of the bookies that the client knows none is left, and another one leads the metadata that know them.
func TestOnlyANewBookieIsLeft(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 3, ledger.MetadataGroup, 1)
		f.setLeader(f.groups[1], 0)
		f.commit(metadata.Txn{}.Then(metadata.Delete(metadata.BookieKey("b1")), metadata.Delete(metadata.BookieKey("b2"))))
		c := f.client(t, nil)
		ready(t, c, 1)
		time.Sleep(time.Second)
		f.bookies[0].stop()
		f.setLeader(f.groups[ledger.MetadataGroup], 2)
		c.SetGossipAddresses([]string{f.bookies[1].address})
		time.Sleep(5 * time.Second)
		if _, err := c.GetSync(t.Context(), "/a"); err != nil {
			t.Error(err)
		}
	})
}
