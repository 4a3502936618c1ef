package pulsar

import (
	"google.golang.org/protobuf/proto"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// GET_LAST_MESSAGE_ID tells where the consumer's topic ends (-1:-1 when it is empty; batch_index of the last message
// in a batch, else -1) and how far the subscription has acknowledged, which readers need and break without.
func handleGetLastMessageID(c *conn, cmd *pulsarpb.BaseCommand) error {
	req := cmd.GetLastMessageId
	k := c.consumers[req.GetConsumerId()]
	if k == nil || k.state != ready {
		c.fail(req.GetRequestId(), errNoConsumer)
		return nil
	}
	t, request, partition := k.topic, req.GetRequestId(), int32(k.loaded.Name.Partition)
	t.Executor().PostFunc(func() {
		t.LastMessage(func(m subscription.LastMessage, err error) {
			c.Post(func() {
				if err != nil {
					c.fail(request, err)
					return
				}
				c.reply(&pulsarpb.BaseCommand{
					Type: pulsarpb.BaseCommand_GET_LAST_MESSAGE_ID_RESPONSE.Enum(),
					GetLastMessageIdResponse: &pulsarpb.CommandGetLastMessageIdResponse{
						RequestId:                  proto.Uint64(request),
						LastMessageId:              lastMessageID(m, partition),
						ConsumerMarkDeletePosition: messageID(m.MarkDeleted),
					},
				})
			})
		})
	})
	return nil
}

func messageID(p ledger.Position) *pulsarpb.MessageIdData {
	return &pulsarpb.MessageIdData{LedgerId: proto.Uint64(uint64(p.Ledger)), EntryId: proto.Uint64(uint64(p.Entry))}
}

func lastMessageID(m subscription.LastMessage, partition int32) *pulsarpb.MessageIdData {
	if m.Position.Entry == ledger.NoEntry {
		m.Position = topic.NoPosition
	}
	id := messageID(m.Position)
	id.Partition, id.BatchIndex = &partition, &m.BatchIndex
	return id
}
