package bookie

import (
	"context"

	"geminga/pkg/bookie/replica"
	"geminga/pkg/ledger"
	"geminga/rpc/bookiepb"
)

// AppendStream opens an append stream for a broker in this process. It ends with ctx, or when the bookie fails or closes.
func (b *Bookie) AppendStream(ctx context.Context, group ledger.GroupID) bookiepb.AppendClient {
	pipe := bookiepb.NewAppendPipe(ctx)
	service := &replica.LedgerService{Groups: b.groups, Handlers: &b.handlers}
	serve := func() {
		defer pipe.Close()
		_ = service.ServeAppends(group, pipe) // the broker resends after any end
	}
	watch := func() {
		defer pipe.Close()
		select {
		case <-b.health.Failed():
		case <-b.ctx.Done():
		case <-pipe.Context().Done():
		}
	}
	if !b.health.OK() || !b.handlers.Go(watch) || !b.handlers.Go(serve) {
		pipe.Close()
	}
	return pipe
}
