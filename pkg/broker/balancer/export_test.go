package balancer

import (
	"context"

	"geminga/pkg/broker/ownership"
)

// Internals that the tests of package balancer_test use.
type StoredPlan = storedPlan

// UnloadTo begins a move, and calls record in place of storing the next owner.
func (bm *Mover) UnloadTo(
	ctx context.Context, b *ownership.Bundle, to ownership.Member, record func(context.Context) error,
) error {
	return bm.unload(ctx, b, &transfer{to: to}, record)
}
