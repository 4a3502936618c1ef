package bookieclient

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"geminga/pkg/bookierpc"
	"geminga/rpc/bookiepb"
)

// cluster is which cluster the client belongs to: that of Options.ClusterID, or else of the first bookie that was heard.
// Every call names it, and a bookie of another cluster refuses the call. Where one of ours has listened, somebody else's may
// listen by now, and what that one says is true, but of its own ledgers: which exist, and what is in them.
//
// So may a bookie of ours that was wiped, and has founded a cluster of its own under the same ids. Every call names the instance that has
// registered with the address, and another one of the same bookie refuses it.
type cluster struct {
	id       atomic.Pointer[string]
	resident func(address string) string // for InstanceHeader
}

// to adds who is called.
func (c *cluster) to(ctx context.Context, conn *grpc.ClientConn) context.Context {
	if who := c.resident(strings.TrimPrefix(conn.Target(), targetScheme)); who != "" {
		return metadata.AppendToOutgoingContext(ctx, bookiepb.InstanceHeader, who)
	}
	return ctx
}

// join returns the id of the cluster. It is told from now on if none was known.
func (c *cluster) join(told string) string {
	if told != "" {
		c.id.CompareAndSwap(nil, &told)
	}
	if id := c.id.Load(); id != nil {
		return *id
	}
	return ""
}

// named adds the cluster to a call. A client that has heard nobody yet asks the bookie that it is about to call.
func (c *cluster) named(ctx context.Context, conn *grpc.ClientConn) (context.Context, error) {
	id := c.join("")
	if id == "" {
		status, err := bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{})
		if err != nil {
			return nil, fmt.Errorf("%w: the bookie does not say of which cluster it is: %w", bookierpc.ErrNotSent, err)
		}
		id = c.join(status.GetClusterId())
	}
	return metadata.AppendToOutgoingContext(ctx, bookiepb.ClusterHeader, id), nil
}

// unary is a grpc.UnaryClientInterceptor. Whoever asks for a status wants to know the cluster, too.
//
//nolint:revive // the library has as many arguments
func (c *cluster) unary(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) (err error) {
	if method != bookiepb.Bookie_Status_FullMethodName {
		if ctx, err = c.named(ctx, conn); err != nil {
			return err
		}
	}
	return invoke(c.to(ctx, conn), method, req, reply, conn, opts...)
}

// stream is a grpc.StreamClientInterceptor.
//
//nolint:revive // the library has as many arguments
func (c *cluster) stream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	ctx, err := c.named(ctx, conn)
	if err != nil {
		return nil, err
	}
	return open(c.to(ctx, conn), desc, conn, method, opts...)
}
