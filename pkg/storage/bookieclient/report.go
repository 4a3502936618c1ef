package bookieclient

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/rpc/bookiepb"
)

// Report returns what the bookie at an address says of itself, as JSON. An older build gives errors.ErrUnsupported.
func (c *Client) Report(ctx context.Context, address string, details bool) ([]byte, error) {
	conn, err := c.conns.ready(ctx, address, callLane)
	if err != nil {
		return nil, err
	}
	answer, err := bookiepb.NewDaemonClient(conn).Report(ctx, &bookiepb.ReportRequest{Details: details})
	if status.Code(err) == codes.Unimplemented {
		return nil, errors.ErrUnsupported
	}
	return answer.GetJson(), err
}
