package bookie

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/peer"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
	"geminga/pkg/mtls"
)

// audit logs who changed the mode of a bookie, which is all that operators change. It runs on the metadata leader.
func (b *Bookie) audit(ctx context.Context, txn *metadata.Txn, err error) {
	result := "applied"
	if errors.Is(err, ledger.ErrUnknown) {
		result = "unknown"
	} else if err != nil {
		return // nothing has changed
	}
	for _, op := range txn.Ops {
		id, isMode := strings.CutPrefix(op.Key, metadata.BookieModesPrefix)
		if from, ok := peer.FromContext(ctx); isMode && ok {
			b.log.InfoContext(ctx, "Audit", "role", mtls.PeerName(from.Addr), "remote", from.Addr.String(),
				"target", id, "mode", string(op.Value), "result", result)
		}
	}
}
