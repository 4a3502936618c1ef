package bookieclient

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/bookierpc"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// maxEntryBytes keeps the largest command within a message.
const maxEntryBytes = bookiepb.MaxMessageSize / 2

// Client talks to the bookies of one cluster. Make it with Open.
type Client struct {
	opts    Options
	log     *slog.Logger
	metrics *metrics

	ctx    context.Context // ends with Shutdown
	cancel context.CancelFunc
	life   lifetime.Group

	conns     *conns
	topology  *topology
	meta      bookierpc.Metadata
	penalties penalties
	outages   outages
	streams   streams
	ids       ids
	foreign   sync.Map  // addresses already logged as belonging to another cluster
	commands  sync.Pool // of *command

	queues     sync.Map // *callQueue by queueKey
	reads      sharedReads
	gets       batcher[string, func(metadata.Item, error)]
	lists      batcher[string, func([]metadata.Item, error)]
	commits    batcher[struct{}, commit]
	executions batcher[executeKey, *execution]
}

// Open starts a client. It does not wait for the bookies: calls do, within their deadlines.
func Open(opts Options) (*Client, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	m, err := newMetrics(opts.MeterProvider)
	if err != nil {
		return nil, fmt.Errorf("bookieclient: %w", err)
	}
	c := &Client{opts: opts, log: opts.Logger, metrics: m}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.commands.New = func() any { return &command{} }
	c.gets.send, c.lists.send, c.commits.send, c.executions.send = c.sendGet, c.sendList, c.sendCommits, c.sendExecutions
	c.conns = newConns(&c.opts)
	c.meta = bookierpc.Metadata{Route: route{c}, TryTimeout: opts.TryTimeout}
	c.conns.cluster.join(opts.ClusterID)
	c.topology = newTopology(opts.Bookies, opts.StatusInterval)
	c.conns.cluster.instanceAt = c.topology.instanceAt
	if m.storage, err = c.observeStorage(); err != nil {
		c.cancel()
		return nil, fmt.Errorf("bookieclient: %w", err)
	}
	c.life.Go(c.pollStatus)
	c.life.Go(c.watchTopology)
	c.life.Go(c.watchStreams)
	c.life.Go(c.watchPaths)
	return c, nil
}

// Shutdown ends the client: calls under way and unanswered appends end with ledger.ErrShutdown. It returns when all
// goroutines have ended, so it must not be called from a callback.
func (c *Client) Shutdown() {
	if !c.life.End() {
		return
	}
	c.cancel()
	c.life.Finish()
	c.conns.close()
	_ = c.metrics.storage.Unregister() // never fails
}

// async runs f on a goroutine, even after Shutdown: its callback must be called, and never inline.
func (c *Client) async(f func()) {
	if !c.life.Go(f) {
		go f()
	}
}

// streams is a copy-on-write map of append streams, so that Append finds its stream without a lock.
type streams struct {
	mu  sync.Mutex
	all atomic.Pointer[map[ledger.GroupID]*stream]
}

// stream returns a group's append stream, starting it at first use. It returns nil if it cannot start after Shutdown.
func (c *Client) stream(group ledger.GroupID) *stream {
	if s := c.streams.get(group); s != nil {
		return s
	}
	c.streams.mu.Lock()
	defer c.streams.mu.Unlock()
	if s := c.streams.get(group); s != nil {
		return s
	}
	s := newStream(c, group)
	if !c.life.Go(s.run) {
		return nil
	}
	next := map[ledger.GroupID]*stream{group: s}
	maps.Copy(next, c.streams.list())
	c.streams.all.Store(&next)
	return s
}

func (s *streams) get(group ledger.GroupID) *stream { return s.list()[group] }

// list is read-only.
func (s *streams) list() map[ledger.GroupID]*stream {
	if m := s.all.Load(); m != nil {
		return *m
	}
	return nil
}

// pause backs off exponentially, with jitter, and returns false if ctx ends. The first retry is immediate, to follow a
// hint.
func (c *Client) pause(ctx context.Context, attempt int) bool {
	return c.pauseUpTo(ctx, attempt, c.opts.RetryMax)
}

func (c *Client) pauseUpTo(ctx context.Context, attempt int, most time.Duration) bool {
	if attempt < 2 {
		return ctx.Err() == nil
	}
	c.metrics.retried()
	d := c.opts.RetryMin << min(attempt-2, 16)
	if d <= 0 || d > most {
		d = most
	}
	d = d/2 + rand.N(d/2+1)
	return lifetime.Pause(ctx, d) == nil
}
