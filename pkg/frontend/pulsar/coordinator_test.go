package pulsar_test

import (
	"cmp"
	"testing"

	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

func withTransactions(o *brokertest.Options) {
	o.Transactions.Enabled, o.Transactions.MaxOpen = true, 1
}

func newTxn(p *brokertest.Peer) *pulsarpb.CommandNewTxnResponse {
	p.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_NEW_TXN.Enum(), NewTxn: &pulsarpb.CommandNewTxn{RequestId: p.Id()}})
	return p.Expect(pulsarpb.BaseCommand_NEW_TXN_RESPONSE).NewTxnResponse
}

// wantEnd takes the name of an error, or "success".
func wantEnd(p *brokertest.Peer, most, least uint64, action *pulsarpb.TxnAction, want string) {
	p.T.Helper()
	p.Send(&pulsarpb.BaseCommand{
		Type:   pulsarpb.BaseCommand_END_TXN.Enum(),
		EndTxn: &pulsarpb.CommandEndTxn{RequestId: p.Id(), TxnidMostBits: &most, TxnidLeastBits: &least, TxnAction: action},
	})
	r, got := p.Expect(pulsarpb.BaseCommand_END_TXN_RESPONSE).EndTxnResponse, ""
	if r.Error != nil {
		got = r.GetError().String()
	}
	if cmp.Or(got, "success") != want {
		p.T.Errorf("%v of (%d,%d): %v instead of %s", action, most, least, r, want)
	}
}

func TestAnswersToEndTxn(t *testing.T) {
	brokertest.OnStage(t, withTransactions, func(g *brokertest.Stage) {
		commit, abort := pulsarpb.TxnAction_COMMIT.Enum(), pulsarpb.TxnAction_ABORT.Enum()
		first := newTxn(g.Peer).GetTxnidLeastBits()
		if r := newTxn(g.Peer); r.GetError() != pulsarpb.ServerError_NotAllowedError {
			g.T.Errorf("beyond the limit: %v", r)
		}
		wantEnd(g.Peer, 0, first, nil, "NotAllowedError")
		wantEnd(g.Peer, 0, first, commit, "success")
		wantEnd(g.Peer, 0, first, commit, "success")
		wantEnd(g.Peer, 0, first, abort, "InvalidTxnStatus")
		second := newTxn(g.Peer).GetTxnidLeastBits()
		wantEnd(g.Peer, 0, second, abort, "success")
		wantEnd(g.Peer, 0, second, commit, "TransactionNotFound") // Flink would take InvalidTxnStatus for a commit
		wantEnd(g.Peer, 0, second+1, commit, "TransactionNotFound")
		wantEnd(g.Peer, 1<<63, first, commit, "TransactionNotFound")

		g.RejoinAs("Pulsar Go 0.19.0")
		wantEnd(g.Peer, 0, first, commit, "success")
		wantEnd(g.Peer, 0, first, commit, "TransactionNotFound")
	})
}

func TestAClientIsSentToItsCoordinatorInTheWayThatItUnderstands(t *testing.T) {
	brokertest.OnStage(t, withTransactions, func(g *brokertest.Stage) {
		g.Broker.Lifecycle.Closing.Store(true) // it takes no coordinator any more
		if r := newTxn(g.Peer); r.GetError() != pulsarpb.ServerError_TransactionCoordinatorNotFound {
			g.T.Error(r)
		}
		g.Broker.Lifecycle.Closing.Store(false)
		g.RejoinAs("Pulsar Go 0.19.0")
		g.Broker.Lifecycle.Closing.Store(true)
		g.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_NEW_TXN.Enum(), NewTxn: &pulsarpb.CommandNewTxn{RequestId: g.Id()}})
		g.Closed()
	})
}
