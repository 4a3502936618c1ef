package bookieclient

import (
	"context"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// GetSync is Get for callers that may block. It ends with ctx, or after CallTimeout.
func (c *Client) GetSync(ctx context.Context, key string) (metadata.Item, error) {
	ctx, cancel := c.callContext(ctx)
	defer cancel()
	it, err := c.meta.Get(ctx, key)
	return it, c.orShutdown(err)
}

// ListSync is List for callers that may block.
func (c *Client) ListSync(ctx context.Context, prefix string) ([]metadata.Item, error) {
	ctx, cancel := c.callContext(ctx)
	defer cancel()
	items, err := c.meta.List(ctx, prefix)
	return items, c.orShutdown(err)
}

// CommitSync is Commit for callers that may block.
func (c *Client) CommitSync(ctx context.Context, txn metadata.Txn) (metadata.Outcome, error) {
	ctx, cancel := c.callContext(ctx)
	defer cancel()
	out, err := c.meta.Commit(ctx, txn, isRepeatable(&txn))
	return out, c.orShutdown(err)
}

// callContext bounds a blocking call by its caller's context, the client's life and CallTimeout. It keeps the caller's cause,
// since only a missed deadline counts against a bookie.
func (c *Client) callContext(caller context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.CallTimeout)
	ctx, end := context.WithCancelCause(ctx)
	stop := context.AfterFunc(caller, func() { end(context.Cause(caller)) })
	return ctx, func() {
		stop()
		cancel()
	}
}

// isRepeatable reports whether a transaction can be resent after an unknown outcome: it writes a key whose version it
// checks. Versions never repeat, so at most one attempt applies. A check for absence works unless the key is deleted in
// between; a delayed attempt could then apply late, as it could without a retry.
func isRepeatable(txn *metadata.Txn) bool {
	for _, cond := range txn.Conditions {
		for _, op := range txn.Ops {
			if op.Key == cond.Key && (op.Kind != metadata.OpDelete || cond.Version != 0) {
				return true
			}
		}
	}
	return false
}

// route finds the leader of the metadata group in the client's topology. It implements bookierpc.Route.
type route struct {
	*env
	outages *outages
}

func (r route) Next(ctx context.Context, attempt int) (string, bool) {
	ok := r.pause(ctx, attempt)
	return r.topology.pick(ledger.MetadataGroup, attempt), ok
}

func (r route) Connect(ctx context.Context, address string) (*grpc.ClientConn, error) {
	return r.conns.ready(ctx, address, callLane)
}

// CheckIdentity has nothing to check: each request names the cluster and the instance that may answer it.
func (route) CheckIdentity(grpcmeta.MD) error { return nil }

func (r route) Observe(address string, v bookierpc.Verdict, leader string) {
	switch v {
	case bookierpc.Settled:
		r.topology.setLeader(ledger.MetadataGroup, address)
	case bookierpc.NotHere:
		r.topology.notLeader(ledger.MetadataGroup, address)
		r.topology.setLeader(ledger.MetadataGroup, leader)
	}
}

func (r route) Explain(_ context.Context, last error) error {
	return r.outages.explain(r.outages.ofGroup(ledger.MetadataGroup), last)
}
