package bookieclient

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/bookierpc"
)

// ErrWrongCluster says that the bookie belongs to another cluster than the client.
var ErrWrongCluster = bookierpc.ErrWrongCluster

// timedOut says whether a call ended because its time was over, be it that the bookie, which knows how long it has, noticed first.
func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
}
