package bookie

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/bookierpc"
	"geminga/pkg/metadata"
)

// metaClient is how a bookie itself uses the metadata: through the same service as everybody else, on whichever member
// leads, itself included. A member that was wiped, and prepared as the only one, leads metadata in which no other bookie holds anything: what
// it answers does not count, or all would forget what they hold (TestWipedBookieFoundsMetadata).
type metaClient struct {
	self  identity
	book  *addressBook
	conns *conns
	fed   atomic.Int32 // watches that a leader feeds now

	mu      sync.Mutex
	members []string // ids, as last seen
	hint    string   // address that was named as the leader's, or answered as the leader
	turn    int      // next one to ask without a hint
}

// newMetaClient starts from the members that the cluster began with.
func newMetaClient(self identity, c *clusterJSON, book *addressBook, conns *conns) *metaClient {
	out := &metaClient{self: self, book: book, conns: conns}
	for _, m := range c.Metadata {
		out.members = append(out.members, m.ID)
	}
	return out
}

// follow takes over who the members are.
func (c *metaClient) follow(members []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.Clone(members)
}

// ids returns the members as last seen.
func (c *metaClient) ids() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// strangerTurn: who has no hint asks any other bookie every so many turns. Those that were members when this one last
// looked may all be gone; every bookie follows the list, and names the leader.
const strangerTurn = 4

// next returns the address of somebody who may lead, or knows who does.
func (c *metaClient) next() string {
	others := c.book.ids()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hint != "" {
		return c.hint
	}
	turn, ids := c.turn, c.members
	c.turn++
	if turn%strangerTurn == strangerTurn-1 {
		turn, ids = turn/strangerTurn, others
	}
	addr, _ := c.book.address(ids[turn%len(ids)])
	return addr
}

// lead is where the leader is believed to be, or at least another member.
func (c *metaClient) lead() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hint != "" {
		return c.hint
	}
	id := c.members[c.turn%len(c.members)]
	if id == c.self.bookieID {
		return "" // whoever asked us is not to do so again and again
	}
	addr, _ := c.book.address(id)
	return addr
}

// Next implements bookierpc.Route.
func (c *metaClient) Next(ctx context.Context, attempt int) (string, bool) {
	if attempt > 0 && pause(ctx, metaRetry) != nil {
		return "", false
	}
	return c.next(), true
}

// Connect implements bookierpc.Route.
func (c *metaClient) Connect(_ context.Context, address string) (*grpc.ClientConn, error) {
	return c.conns.get(address)
}

// Trust implements bookierpc.Route.
func (c *metaClient) Trust(header grpcmeta.MD) error { return c.book.vouch(header) }

// Learn implements bookierpc.Route.
func (c *metaClient) Learn(_ string, v bookierpc.Verdict, leader string) {
	if v != bookierpc.NotHere && v != bookierpc.Maybe {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if leader == c.hint {
		leader = "" // the hint is no good: ask around
	}
	c.hint = leader
}

// Explain implements bookierpc.Route.
func (c *metaClient) Explain(ctx context.Context, _ error) error { return ctx.Err() }

func (c *metaClient) rpc() bookierpc.Metadata {
	return bookierpc.Metadata{Route: c, TryTimeout: metaTimeout}
}

// commit tries until the outcome is known, so the transaction's conditions must fail when it is repeated. ErrBadVersion
// does not tell who changed the key.
func (c *metaClient) commit(ctx context.Context, txn metadata.Txn) error {
	out, err := c.rpc().Commit(c.self.outgoing(ctx), txn, true)
	return cmp.Or(err, out.Err)
}

// get reads one item.
func (c *metaClient) get(ctx context.Context, key string) (metadata.Item, error) {
	return c.rpc().Get(c.self.outgoing(ctx), key)
}

// watch calls changed with all items below prefix, and again after every change, until ctx ends. changed must not keep the map.
func (c *metaClient) watch(ctx context.Context, prefix string, changed func(map[string]metadata.Item)) {
	for ctx.Err() == nil {
		state, fed := map[string]metadata.Item{}, false
		_ = c.rpc().Watch(c.self.outgoing(ctx), c.next(), prefix, func(items []metadata.Item, synced bool) { // any error: start again
			for _, it := range items {
				if state[it.Key] = it; it.Version == 0 {
					delete(state, it.Key)
				}
			}
			if synced && !fed {
				fed = true
				c.fed.Add(1)
			}
			if fed {
				changed(state)
			}
		})
		if fed {
			c.fed.Add(-1)
		}
		_ = pause(ctx, metaRetry)
	}
}

const (
	metaRetry   = 100 * time.Millisecond
	metaTimeout = 5 * time.Second // of one attempt
)

// pause waits unless ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
