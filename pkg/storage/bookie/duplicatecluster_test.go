package bookie

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
)

// A later bookie is prepared under the cluster's id as the only one of its --members, and founds metadata of its own. Both sides
// say so as soon as gossip tells them of one another. Of a bookie that has joined nobody says it.
func TestTwoClustersOfOneID(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var log lockedBuffer
		c := newCluster(t, 1, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		members, l := c.members, c.listen(loopback.AnyPort)
		b := newTestBookie("b", l.Addr().String())
		c.nodes["b"], c.members = b, []Member{{ID: "b", Address: b.addr}}
		c.init(b)
		c.start("b", l)
		c.ready("b")
		c.members = members
		c.join("c")
		a := c.nodes["a"]
		unknownTo := func(x, y *testBookie) bool {
			return x.registration.unknownTo(t.Context(), x.Bookie.conns, Member{ID: y.id, Address: y.addr})
		}
		if unknownTo(a, c.nodes["c"]) || unknownTo(c.nodes["c"], a) {
			t.Error("one that has joined is taken for another cluster's")
		}
		a.PeerDiscovered("b", b.addr)
		b.PeerDiscovered("a", a.addr)
		for _, who := range []string{"bookie=a cluster=test other=b", "bookie=b cluster=test other=a"} {
			c.eventually("it is said: "+who, func() bool {
				said := log.String()
				return strings.Contains(said, "two clusters of the same id") && strings.Contains(said, who)
			})
		}
	})
}

// The bookie with which a cluster began loses its disk, and is prepared again as it was then: as the only one of its --members.
// It founds metadata of its own, under its old id, which know of no other replica than its own. Nobody forgets anything by its
// word.
func TestWipedBookieFoundsMetadata(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		a, victim := c.nodes["a"], c.nodes["c"]
		c.eventually("it is known who c is", func() bool {
			_, ok := a.book.Instance("c")
			return ok
		})
		client, err := bookieclient.Open(bookieclient.Options{Bookies: []string{a.addr}, Dial: c.loopback.Dial})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Shutdown()
		c.eventually("a broker knows c", func() bool { return client.Status(t.Context())[victim.addr] != nil })
		c.stop("c")
		again := newTestBookie("c", victim.addr)
		c.nodes["c"], c.dir, c.members = again, filepath.Join(c.dir, "again"), []Member{{ID: "c", Address: victim.addr}}
		c.init(again)
		c.startReady("c")
		for range 10 { // the first may find no connection
			if client.Status(t.Context())[victim.addr] != nil {
				t.Fatal("a broker hears another c than the one that is registered")
			}
		}
		asked := func() {
			a.client.Observe("", bookierpc.NotHere, "") // forgets any hint
			a.client.Observe("", bookierpc.NotHere, victim.addr)
		}
		asked()
		if err := a.confirmLeft(1); err == nil {
			t.Error("a replica may be forgotten by the word of metadata that never knew it")
		}
		asked()
		if it, err := a.client.Get(t.Context(), metadata.GroupKey(ledger.MetadataGroup)); err != nil ||
			!strings.Contains(string(it.Value), `"a"`) {
			t.Errorf("the metadata group is %s, %v", it.Value, err)
		}
	})
}
