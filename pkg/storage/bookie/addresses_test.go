package bookie

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/loopback"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

// All bookies come back with other addresses. The metadata know the old ones only, and cannot be changed before their members
// have found one another.
func TestAllBookiesHaveMoved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.fill(1, 7, 3)
		c.stopAll()
		for _, conn := range c.conns {
			_ = conn.Close()
		}
		clear(c.conns)
		for id, b := range c.nodes {
			l := c.listen(loopback.AnyPort)
			b.addr = l.Addr().String()
			c.start(id, l)
		}
		for id, b := range c.nodes {
			for other, at := range c.nodes {
				if other != id {
					b.PeerDiscovered(other, at.addr)
				}
			}
		}
		for id := range c.nodes {
			c.ready(id)
			c.holds(id, 1, 7, 3)
		}
		c.want(c.execute(1, ledger.Command{Op: ledger.OpFence, Ledger: 7, Epoch: 2}), bookiepb.Code_OK, 2)
	})
}

// All bookies come back with one another's addresses, as when a network gives them out anew. They find each other.
func TestShuffledAddresses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSim(t, rand.New(rand.NewPCG(1, 1)), 3)
		defer s.stopAll()
		for _, id := range s.ids {
			s.end(id)
		}
		for id, host := range map[string]string{"a": "b", "b": "c", "c": "a"} {
			b := s.nodes[id]
			s.ports[id] = s.net.Listen(host)
			b.addr = storagetest.Address(host)
			o := s.options(b, s.ports[id])
			o.AdvertisedAddress, o.Dial = b.addr, s.net.Dialer(id)
			o.Logger = s.said.logger()
			var err error
			b.Bookie, err = Open(context.Background(), o)
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range s.ids {
			s.soon(id+" is ready", func() string { return "" }, func() bool {
				return s.nodes[id].registration.registered.Load() && s.nodes[id].groups.Ready(false)
			})
		}
	})
}

// While a bookie is away its name leads to another one, as an old answer of a name server may. When it is back, the leader of the
// metadata finds both: who is not found is taken for lost, and its replicas are moved.
func TestMisroutedConnectionIsDropped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSim(t, rand.New(rand.NewPCG(1, 1)), 3)
		defer s.stopAll()
		lead := s.leader(ledger.MetadataGroup)
		others := except(s.ids, lead)
		away, there := others[0], others[1]
		s.end(away)
		s.net.Redirect(away, s.ports[there])
		time.Sleep(10 * time.Second)
		s.begin(away)
		s.ready(away)
		found := map[string]error{}
		s.soon("both are found", func() string { return fmt.Sprint(found) }, func() bool {
			for _, id := range others {
				_, found[id] = s.nodes[lead].statusOf(t.Context(), id)
			}
			return errors.Join(found[away], found[there]) == nil
		})
	})
}
