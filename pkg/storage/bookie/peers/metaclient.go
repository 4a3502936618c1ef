package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// MetaClient is a bookie's client of the metadata service. It ignores the answers of wiped members: one may lead new, empty
// metadata, by which all bookies would delete their replicas (TestWipedBookieFoundsMetadata).
type MetaClient struct {
	self        datadir.Identity
	book        *AddressBook
	conns       *Conns
	liveWatches atomic.Int32

	mu      sync.Mutex
	members []string // ids, as last seen
	hint    string   // address of the presumed leader
	turn    int      // round-robin position, used without a hint
}

// NewMetaClient starts from the members that the cluster began with.
func NewMetaClient(self datadir.Identity, members []datadir.Member, book *AddressBook, conns *Conns) *MetaClient {
	out := &MetaClient{self: self, book: book, conns: conns}
	for _, m := range members {
		out.members = append(out.members, m.ID)
	}
	return out
}

// Follow sets the members of the metadata group.
func (c *MetaClient) Follow(members []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.Clone(members)
}

// LiveWatches counts the watches that are synced with a leader.
func (c *MetaClient) LiveWatches() int32 { return c.liveWatches.Load() }

// MemberIDs returns the members as last seen.
func (c *MetaClient) MemberIDs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// nonMemberTurn sends every nth attempt to any bookie, because all known members may be gone.
const nonMemberTurn = 4

func (c *MetaClient) pick() string {
	others := c.book.IDs()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hint != "" {
		return c.hint
	}
	turn, ids := c.turn, c.members
	c.turn++
	if turn%nonMemberTurn == nonMemberTurn-1 {
		turn, ids = turn/nonMemberTurn, others
	}
	addr, _ := c.book.Address(ids[turn%len(ids)])
	return addr
}

// LeaderHint returns the address of the presumed leader, or of another member.
func (c *MetaClient) LeaderHint() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hint != "" {
		return c.hint
	}
	id := c.members[c.turn%len(c.members)]
	if id == c.self.BookieID {
		return "" // or the caller would ask us for ever
	}
	addr, _ := c.book.Address(id)
	return addr
}

// Next implements bookierpc.Route.
func (c *MetaClient) Next(ctx context.Context, attempt int) (string, bool) {
	if attempt > 0 && jobs.Pause(ctx, metaRetry) != nil {
		return "", false
	}
	return c.pick(), true
}

// Connect implements bookierpc.Route.
func (c *MetaClient) Connect(_ context.Context, address string) (*grpc.ClientConn, error) {
	return c.conns.Get(address)
}

// CheckIdentity implements bookierpc.Route.
func (c *MetaClient) CheckIdentity(header grpcmeta.MD) error { return c.book.checkInstance(header) }

// Observe implements bookierpc.Route.
func (c *MetaClient) Observe(_ string, v bookierpc.Verdict, leader string) {
	if v != bookierpc.NotHere && v != bookierpc.Maybe {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if leader == c.hint {
		leader = "" // the hint was wrong
	}
	c.hint = leader
}

// Explain implements bookierpc.Route.
func (c *MetaClient) Explain(ctx context.Context, _ error) error { return ctx.Err() }

func (c *MetaClient) rpc() bookierpc.Metadata {
	return bookierpc.Metadata{Route: c, TryTimeout: MetaTimeout}
}

// Commit tries until the outcome is known, so the transaction's conditions must fail when it is repeated. ErrBadVersion
// does not tell who changed the key.
func (c *MetaClient) Commit(ctx context.Context, txn metadata.Txn) error {
	out, err := c.rpc().Commit(c.self.Outgoing(ctx), txn, true)
	return cmp.Or(err, out.Err)
}

// Get reads one item.
func (c *MetaClient) Get(ctx context.Context, key string) (metadata.Item, error) {
	return c.rpc().Get(c.self.Outgoing(ctx), key)
}

// Watch calls changed with all items below prefix, and again after every change, until ctx ends. changed must not keep the map.
func (c *MetaClient) Watch(ctx context.Context, prefix string, changed func(map[string]metadata.Item)) {
	for ctx.Err() == nil {
		state, live := map[string]metadata.Item{}, false
		_ = c.rpc().Watch(c.self.Outgoing(ctx), c.pick(), prefix, func(items []metadata.Item, synced bool) { // any error: start again
			for _, it := range items {
				state[it.Key] = it
				if it.Version == 0 {
					delete(state, it.Key)
				}
			}
			if synced && !live {
				live = true
				c.liveWatches.Add(1)
			}
			if live {
				changed(state)
			}
		})
		if live {
			c.liveWatches.Add(-1)
		}
		_ = jobs.Pause(ctx, metaRetry)
	}
}

const (
	metaRetry = 100 * time.Millisecond
	// MetaTimeout bounds one attempt.
	MetaTimeout = 5 * time.Second
)

// Put writes a JSON record by compare-and-set.
func (c *MetaClient) Put(ctx context.Context, key string, version int64, record any) error {
	value, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return c.Commit(ctx, metadata.Txn{}.If(key, version).Then(metadata.Put(key, value)))
}

// GroupRecord reads a group's record and its version. It takes a timeout: the metadata's quorum may need the replica that waits
// here.
func (c *MetaClient) GroupRecord(
	ctx context.Context, id ledger.GroupID, timeout time.Duration,
) (metadata.GroupInfo, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	it, err := c.Get(ctx, metadata.GroupKey(id))
	if err != nil {
		return metadata.GroupInfo{}, 0, err
	}
	info, err := placement.GroupRecord(it)
	return info, it.Version, err
}

// List reads the items below a prefix.
func (c *MetaClient) List(ctx context.Context, prefix string) ([]metadata.Item, error) {
	return c.rpc().List(c.self.Outgoing(ctx), prefix)
}

// ChangeMode changes a bookie's mode by compare-and-set. It writes nothing if the mode stays as it is.
func (c *MetaClient) ChangeMode(ctx context.Context, id string, change func(*metadata.BookieMode)) error {
	key := metadata.BookieModeKey(id)
	for {
		it, err := c.Get(ctx, key)
		if err != nil {
			return err
		}
		var was metadata.BookieMode
		if it.Version != 0 {
			if err := json.Unmarshal(it.Value, &was); err != nil {
				return fmt.Errorf("record %s: %w", key, err)
			}
		}
		mode := was
		change(&mode)
		if mode == was {
			return nil
		}
		if err := c.Put(ctx, key, it.Version, mode); !errors.Is(err, metadata.ErrBadVersion) {
			return err
		}
	}
}
