package client

import (
	"context"
	"maps"
	"slices"

	"geminga/rpc/pulsarpb"
)

// maxIDsInAck keeps a command far below the size of a frame.
const maxIDsInAck = 10_000

// AckAndWait acknowledges messages, and waits for the brokers' receipts, which Geminga gives when it has stored the
// acknowledgements. It sends them again after a reconnect. After an error any of the messages may come again.
func (k *Consumer) AckAndWait(ctx context.Context, ids ...MessageID) error {
	byPartition := map[*partitionConsumer][]*pulsarpb.MessageIdData{}
	k.mu.Lock()
	for _, id := range ids {
		if pc := k.partitionOf(id); pc != nil && !k.reader && pc.link.topic.IsPersistent() {
			for _, data := range pc.takeAcked(id, pulsarpb.CommandAck_Individual) {
				byPartition[pc] = appendAcked(byPartition[pc], data)
			}
		}
	}
	k.mu.Unlock()
	return forAll(slices.Collect(maps.Keys(byPartition)), func(pc *partitionConsumer) error {
		for some := range slices.Chunk(byPartition[pc], maxIDsInAck) {
			if err := pc.requestAck(ctx, some); err != nil {
				return err
			}
		}
		return nil
	})
}

// appendAcked makes one id of the messages of a batch that follow each other.
func appendAcked(ids []*pulsarpb.MessageIdData, next *pulsarpb.MessageIdData) []*pulsarpb.MessageIdData {
	if len(ids) == 0 || positionOf(ids[len(ids)-1]) != positionOf(next) {
		return append(ids, next)
	}
	last := ids[len(ids)-1]
	last.AckSet = last.AckSet[:min(len(last.AckSet), len(next.AckSet))]
	for i := range last.AckSet {
		last.AckSet[i] &= next.AckSet[i]
	}
	if ackSet(last.AckSet).empty() {
		last.AckSet, last.BatchSize = nil, nil
	}
	return ids
}

func (pc *partitionConsumer) requestAck(ctx context.Context, ids []*pulsarpb.MessageIdData) error {
	// A broker that closes the topic may refuse before it says that the consumer is closed.
	closing := func(err error) bool { return passing(err) || HasCode(err, pulsarpb.ServerError_ConsumerNotFound) }
	return pc.link.exclusively(ctx, func(ctx context.Context) error {
		return retry(ctx, closing, func() error {
			answer, err := pc.link.request(ctx, func(id uint64, request *uint64) *pulsarpb.BaseCommand {
				return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
					ConsumerId: &id, RequestId: request, AckType: pulsarpb.CommandAck_Individual.Enum(), MessageId: ids,
				}}
			})
			if receipt := answer.GetAckResponse(); receipt != nil && receipt.Error != nil {
				return &ServerError{receipt.GetError(), receipt.GetMessage()}
			}
			return err
		})
	})
}
