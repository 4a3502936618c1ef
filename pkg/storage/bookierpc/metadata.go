package bookierpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// Route is how a caller finds the leader of the metadata group. Its methods are called from any goroutine.
type Route interface {
	// Next backs off and returns the address for an attempt, counted from 0, or false if ctx has ended.
	Next(ctx context.Context, attempt int) (address string, ok bool)
	Connect(ctx context.Context, address string) (*grpc.ClientConn, error)
	// CheckIdentity checks the identity in the header of an answer.
	CheckIdentity(header grpcmeta.MD) error
	// Observe receives how an attempt ended, and which leader the answer named. No answer counts as NotHere.
	Observe(address string, v Verdict, leader string)
	// Explain returns the error for a call whose ctx has ended, given that of its last attempt.
	Explain(ctx context.Context, last error) error
}

// Metadata is the client of the metadata service.
type Metadata struct {
	Route      Route
	TryTimeout time.Duration // of one attempt
}

// Get reads a key; version 0 means absent.
func (c Metadata) Get(ctx context.Context, key string) (metadata.Item, error) {
	var it metadata.Item
	err := c.askLeader(ctx, true, func(ctx context.Context, m bookiepb.MetadataClient, o grpc.CallOption) (*bookiepb.Result, error) {
		resp, err := m.Get(ctx, &bookiepb.GetRequest{Key: key}, o)
		it = item(resp.GetItem())
		it.Key = key
		return resp.GetResult(), err
	})
	if err != nil {
		return metadata.Item{}, fmt.Errorf("get %s: %w", key, err)
	}
	return it, nil
}

// List reads all items below a prefix, in the order of their keys.
func (c Metadata) List(ctx context.Context, prefix string) ([]metadata.Item, error) {
	var items []metadata.Item
	for after, more := "", true; more; {
		var page *bookiepb.ListResponse
		err := c.askLeader(ctx, true,
			func(ctx context.Context, m bookiepb.MetadataClient, o grpc.CallOption) (_ *bookiepb.Result, err error) {
				page, err = m.List(ctx, &bookiepb.ListRequest{Prefix: prefix, After: after}, o)
				return page.GetResult(), err
			})
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", prefix, err)
		}
		for _, it := range page.Items {
			items = append(items, item(it))
		}
		if more = page.More; more {
			if len(page.Items) == 0 || page.Items[len(page.Items)-1].Key <= after {
				return nil, fmt.Errorf("list %s: %w: a page does not advance", prefix, ErrProtocol)
			}
			after = page.Items[len(page.Items)-1].Key
		}
	}
	return items, nil
}

// Commit sends a transaction. repeatable allows a resend after an unknown outcome.
func (c Metadata) Commit(ctx context.Context, txn metadata.Txn, repeatable bool) (metadata.Outcome, error) {
	if err := txn.Validate(); err != nil {
		return metadata.Outcome{Err: err, Failed: -1}, nil //nolint:nilerr // it travels in the outcome: nothing was sent
	}
	req := &bookiepb.CommitRequest{Txn: txn.Encode()}
	var resp *bookiepb.CommitResponse
	tries := 0 // that may have been applied
	err := c.askLeader(ctx, repeatable,
		func(ctx context.Context, m bookiepb.MetadataClient, o grpc.CallOption) (_ *bookiepb.Result, err error) {
			resp, err = m.Commit(ctx, req, o)
			if err != nil || OutcomeOf(resp.GetResult().GetCode()).Verdict == Maybe {
				tries++
			}
			return resp.GetResult(), err
		})
	switch {
	case err == nil:
		return metadata.Outcome{Failed: -1, Versions: resp.Versions, Revision: resp.Revision}, nil
	case errors.Is(err, metadata.ErrBadVersion) && tries == 0:
		return metadata.Outcome{Err: err, Failed: int(resp.Failed), Revision: resp.Revision}, nil
	case errors.Is(err, metadata.ErrBadVersion):
		// Either another's write, or our own earlier try, has moved the version: only the caller can tell, by reading.
		return metadata.Outcome{}, fmt.Errorf("%w: commit: %w", ledger.ErrUnknown, err)
	case errors.Is(err, ledger.ErrBadCommand):
		return metadata.Outcome{Err: fmt.Errorf("%w: %w", metadata.ErrBadTxn, err), Failed: -1}, nil
	}
	return metadata.Outcome{}, fmt.Errorf("commit: %w", err)
}

// Call makes one request, and must pass o to gRPC.
type Call func(ctx context.Context, m bookiepb.MetadataClient, o grpc.CallOption) (*bookiepb.Result, error)

// askLeader retries a call until it is settled or ctx ends. Unless it is repeatable, an unknown outcome ends it too.
func (c Metadata) askLeader(ctx context.Context, repeatable bool, call Call) error {
	last, unknown := ledger.ErrNotLeader, false
	for attempt := 0; repeatable || !unknown; attempt++ {
		address, ok := c.Route.Next(ctx, attempt)
		if !ok {
			break
		}
		r, err := c.AskAt(ctx, address, call)
		if err != nil {
			c.noAnswer(ctx, address)
			last, unknown = err, unknown || !errors.Is(err, ErrNotSent)
			continue
		}
		v := OutcomeOf(r.GetCode()).Verdict
		c.Route.Observe(address, v, r.GetLeader())
		last, unknown = Describe(r.Plain()), unknown || v == Maybe
		if v == Settled {
			return last
		}
	}
	if ctx.Err() != nil {
		last = c.Route.Explain(ctx, last)
	}
	if unknown {
		return fmt.Errorf("%w: %w", ledger.ErrUnknown, last)
	}
	return last
}

// noAnswer makes the route look for another leader, unless the caller has cancelled the attempt. That says nothing about the
// bookie, and the search may begin with one that hangs.
func (c Metadata) noAnswer(ctx context.Context, address string) {
	if !errors.Is(context.Cause(ctx), context.Canceled) {
		c.Route.Observe(address, NotHere, "")
	}
}

// AskAt makes one attempt at one bookie.
func (c Metadata) AskAt(ctx context.Context, address string, call Call) (*bookiepb.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, c.TryTimeout)
	defer cancel()
	conn, err := c.Route.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	var header grpcmeta.MD
	r, err := call(ctx, bookiepb.NewMetadataClient(conn), grpc.Header(&header))
	if err != nil {
		return nil, TransportError(address, err)
	}
	return r, c.Route.CheckIdentity(header)
}

func item(it *bookiepb.Item) metadata.Item {
	return metadata.Item{Key: it.GetKey(), Value: it.GetValue(), Version: it.GetVersion()}
}

// Watch passes the changes below prefix from one bookie to take until the stream ends. It begins with the items that
// exist; synced says that all of them have been given. Version 0 is a deletion.
func (c Metadata) Watch(ctx context.Context, address, prefix string, take func(items []metadata.Item, synced bool)) error {
	r, err := c.watch(ctx, address, prefix, take)
	if err != nil {
		c.noAnswer(ctx, address)
		return fmt.Errorf("%s: %w", address, err)
	}
	c.Route.Observe(address, OutcomeOf(r.GetCode()).Verdict, r.GetLeader())
	return Describe(r.Plain())
}

func (c Metadata) watch(ctx context.Context, address, prefix string, take func([]metadata.Item, bool)) (*bookiepb.Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := c.Route.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	timer := time.AfterFunc(c.TryTimeout, cancel) // for the first answer; later, silence means that nothing changes
	defer timer.Stop()
	stream, err := bookiepb.NewMetadataClient(conn).Watch(ctx, &bookiepb.WatchRequest{Prefix: prefix})
	if err != nil {
		return nil, err
	}
	for {
		resp, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		timer.Stop()
		header, err := stream.Header()
		if err = cmp.Or(err, c.Route.CheckIdentity(header)); err != nil || resp.GetResult().GetCode() != bookiepb.Code_OK {
			return resp.GetResult(), err
		}
		items := make([]metadata.Item, len(resp.Events))
		for i, ev := range resp.Events {
			items[i] = item(ev.GetItem())
		}
		take(items, resp.Synced)
	}
}
