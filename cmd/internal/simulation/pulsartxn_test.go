//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"strings"
	"time"

	"geminga/pkg/model"
	"geminga/pkg/transactions/txn"
	"geminga/rpc/pulsarpb"
)

var (
	reachedPulsarCommit = newPath("team: commit a Pulsar transaction")
	reachedPulsarAbort  = newPath("team: abort a Pulsar transaction")
	reachedChunks       = newPath("team: send a message in chunks")
)

// askCoordinator repeats a command until it succeeds, or is refused with an error that the caller takes.
func (w *team) askCoordinator(
	coordinator uint64, command func(requestID *uint64) *pulsarpb.BaseCommand, takes func(*pulsarpb.BaseCommand) bool,
) (answer *pulsarpb.BaseCommand) {
	w.retry(func(context.Context) error {
		app := w.anyApplication()
		defer app.Kill()
		c, err := app.connectToOwner(fmt.Sprint("persistent://pulsar/system/transaction_coordinator_assign-partition-", coordinator))
		if err != nil {
			return err
		}
		answer, err = c.call(command(c.id()), nil)
		if takes != nil && takes(answer) {
			return nil
		}
		return err
	})
	return answer
}

func (w *team) beginByPulsar(partitions []*model.Partition, in *model.Transaction) {
	defer w.begin("begin %s by Pulsar's protocol", in.Name)()
	coordinator := uint64(w.random.IntN(4))
	begun := w.askCoordinator(coordinator, func(requestID *uint64) *pulsarpb.BaseCommand {
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_NEW_TXN.Enum(), NewTxn: &pulsarpb.CommandNewTxn{
			RequestId: requestID, TcId: &coordinator, TxnTtlSeconds: new(uint64(time.Hour.Milliseconds())),
		}}
	}, nil).NewTxnResponse
	id, whole := txn.ID{Most: begun.GetTxnidMostBits(), Least: begun.GetTxnidLeastBits()}, true
	for _, p := range partitions {
		w.askCoordinator(coordinator, func(requestID *uint64) *pulsarpb.BaseCommand {
			return &pulsarpb.BaseCommand{
				Type: pulsarpb.BaseCommand_ADD_PARTITION_TO_TXN.Enum(),
				AddPartitionToTxn: &pulsarpb.CommandAddPartitionToTxn{
					RequestId: requestID, TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least, Partitions: []string{p.Name.String()},
				},
			}
		}, nil)
		whole = whole && w.sendInPieces(p, w.newRecords(p, in, 1)[0], &id, 1)
	}
	in.End = func(commit bool) { w.endByPulsar(in, id, commit && whole) }
}

func (w *team) endByPulsar(in *model.Transaction, id txn.ID, commit bool) {
	action, outcome, reached := pulsarpb.TxnAction_ABORT, model.Aborted, reachedPulsarAbort
	if commit {
		action, outcome, reached = pulsarpb.TxnAction_COMMIT, model.Committed, reachedPulsarCommit
	}
	attempts := 0
	answer := w.askCoordinator(id.Most, func(requestID *uint64) *pulsarpb.BaseCommand {
		attempts++
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_END_TXN.Enum(), EndTxn: &pulsarpb.CommandEndTxn{
			RequestId: requestID, TxnidMostBits: &id.Most, TxnidLeastBits: &id.Least, TxnAction: &action,
		}}
	}, func(answer *pulsarpb.BaseCommand) bool { // an earlier attempt has ended it
		return attempts > 1 && answer.GetEndTxnResponse().GetError() == pulsarpb.ServerError_TransactionNotFound
	})
	w.note("the answer is %v", answer)
	in.Outcome = outcome
	w.reach(reached)
}

// sendInPieces makes one attempt to send a message, whole or in chunks. id is nil outside a transaction.
func (w *team) sendInPieces(p *model.Partition, r *model.Record, id *txn.ID, pieces int) (confirmed bool) {
	defer w.begin("produce %v to %s by Pulsar's protocol, in %d pieces", r, p.Name.Local, pieces)()
	app := w.anyApplication()
	defer app.Kill()
	c := app.openProducer(p.Name.String(), r.Value)
	if c == nil {
		return false
	}
	r.Stored, r.Timestamp, r.Published = time.Now(), time.Now().UnixMilli(), time.Now().UnixMilli()
	var err error
	for i := 0; i < pieces && err == nil; i++ {
		meta := &pulsarpb.MessageMetadata{ProducerName: &r.Value, SequenceId: new(uint64(1)), PublishTime: new(uint64(r.Published))}
		if r.Key != "" {
			meta.PartitionKey = &r.Key
		}
		if id != nil {
			meta.TxnidMostBits, meta.TxnidLeastBits = &id.Most, &id.Least
		}
		if pieces > 1 {
			meta.Uuid, meta.ChunkId, meta.NumChunksFromMsg = &r.Value, new(int32(i)), new(int32(pieces))
			meta.TotalChunkMsgSize = new(int32(len(r.Value)))
		}
		err = c.send(meta, []byte(r.Value[i*len(r.Value)/pieces:(i+1)*len(r.Value)/pieces]))
	}
	if err != nil {
		w.note("that fails: %v", err)
		w.giveUp([]*model.Record{r})
	}
	w.Store(p, r)
	return err == nil
}

// produceInChunks gives its message no key: the chunks of one that was given up would hold that key in a Key_Shared subscription.
func (w *team) produceInChunks(p *model.Partition) {
	const chunks = 3
	if p.Topic.Compacts {
		return
	}
	r := w.newRecords(p, nil, 1)[0]
	r.Key, r.Value, r.Chunked = "", strings.Repeat(r.Value, chunks), true
	if w.sendInPieces(p, r, nil, chunks) {
		w.reach(reachedChunks)
	}
}
