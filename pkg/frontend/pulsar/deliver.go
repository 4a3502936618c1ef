package pulsar

import (
	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/topics/subscription"
	"geminga/rpc/pulsarpb"
)

// serves reports whether the consumer is still open on this connection.
func (c *conn) serves(t *subscription.Consumer) bool {
	k := c.consumers[t.ID]
	return !c.IsClosed && k != nil && k.topic == t && k.state == ready
}

// activeChanged tells the client that its failover consumer is or is not active.
func (c *conn) activeChanged(t *subscription.Consumer, active bool) {
	if !c.serves(t) || !c.knowsActiveChange() {
		return
	}
	c.reply(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_ACTIVE_CONSUMER_CHANGE.Enum(),
		ActiveConsumerChange: &pulsarpb.CommandActiveConsumerChange{
			ConsumerId: proto.Uint64(t.ID), IsActive: proto.Bool(active),
		},
	})
}

// reachedEnd tells the client that its consumer will get nothing more.
func (c *conn) reachedEnd(t *subscription.Consumer) {
	if c.serves(t) && c.knowsEndOfTopic() {
		c.reply(&pulsarpb.BaseCommand{
			Type:              pulsarpb.BaseCommand_REACHED_END_OF_TOPIC.Enum(),
			ReachedEndOfTopic: &pulsarpb.CommandReachedEndOfTopic{ConsumerId: proto.Uint64(t.ID)},
		})
	}
}

// deliver writes one entry. The caller releases the payload.
func (c *conn) deliver(d *delivery) {
	data := d.Entry.Payload.Data
	c.sink.queued.Add(-int64(len(data)))
	k := c.consumers[d.consumer.ID]
	if c.IsClosed || k == nil || k.topic != d.consumer || k.state == opening || k.holdForTranslation(d) {
		return
	}
	c.writeMessage(k, d)
}

func (c *conn) writeMessage(k *consumer, d *delivery) {
	data := d.Entry.Payload.Data
	if !c.brokerEntries {
		data = entryformat.CutBrokerEntry(data)
	}
	m := protocol.Message{
		ConsumerID: k.id, Ledger: uint64(d.Entry.Position.Ledger), Entry: uint64(d.Entry.Position.Entry),
		Partition: int32(k.loaded.Name.Partition), RedeliveryCount: d.Redelivery, AckSet: d.AckSet, ConsumerEpoch: d.epoch,
	}
	c.state.buf = protocol.AppendMessageHeader(c.state.buf[:0], &m, len(data))
	c.IO.Write(c.state.buf)
	c.IO.WriteRef(data, d.Entry.Payload.Owner)
	if d.dispatched != 0 {
		c.traceDelivery(k, d)
	}
	k.loaded.Out.Add(int64(d.Messages), int64(len(data)))
}
