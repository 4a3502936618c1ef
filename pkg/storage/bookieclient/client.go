package bookieclient

import (
	"context"
	"fmt"

	"geminga/pkg/storage/bookierpc"
)

// Client talks to the bookies of one cluster. Make it with Open.
type Client struct {
	env
	cancel context.CancelFunc // of env.ctx

	queues    callQueues
	discovery discovery
	outages   outages

	// Ledgers.
	streams    streams
	reader     reader
	shortReads shortReads
	sender     commandSender
	ids        idAllocator

	// Metadata.
	meta          bookierpc.Metadata
	queries       batcher[struct{}, query]
	singleQueries batcher[bookierpc.Query, query]
	committer     committer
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
	c := newClient(opts, m)
	m.storage, err = c.observeStorage()
	if err != nil {
		c.cancel()
		return nil, fmt.Errorf("bookieclient: %w", err)
	}
	c.life.Go(c.discovery.run)
	c.life.Go(c.watchTopology)
	c.life.Go(c.streams.watch)
	if opts.Rack != "" {
		c.life.Go(c.returnToRack)
	}
	c.life.Go((&relays{env: &c.env, paths: map[string]*path{}}).run)
	return c, nil
}

// newClient connects the parts, and starts none of them.
func newClient(opts Options, m *metrics) *Client {
	c := &Client{env: env{opts: opts, log: opts.Logger, metrics: m}}
	e := &c.env
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.topology = newTopology(opts.Bookies, opts.StatusInterval)
	c.conns = newConns(&c.opts)
	c.conns.cluster.adoptID(opts.ClusterID)
	c.conns.cluster.instanceAt, c.conns.cluster.targets = c.topology.instanceAt, c.topology.targets

	c.queues = callQueues{timeout: opts.CallTimeout, spawn: e.async}
	c.outages = outages{opts: &c.opts, log: c.log}
	c.meta = bookierpc.Metadata{Route: route{e, &c.outages}, TryTimeout: opts.TryTimeout}
	c.discovery = discovery{env: e, meta: &c.meta, outages: &c.outages}
	c.streams = streams{env: e}
	c.reader = reader{env: e}
	c.shortReads = shortReads{reader: &c.reader, queues: &c.queues}
	c.sender = commandSender{env: e, outages: &c.outages}
	c.ids = idAllocator{env: e, meta: &c.meta}
	c.committer = committer{env: e, meta: &c.meta}

	c.queries.send, c.singleQueries.send = c.sendQueries, c.sendSingleQuery
	c.shortReads.batches.send = c.shortReads.send
	c.sender.batches.send = c.sender.sendBatch
	c.committer.batches.send = c.committer.send
	return c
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
