package topic

import (
	"testing"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/subscription"
	"geminga/rpc/pulsarpb"
)

func TestMarkersThatOlderBuildsStoredAreHidden(t *testing.T) {
	withBacklog(t, Options{}, func(b *backlogged) {
		data, _ := entryformat.AppendSection(nil, &pulsarpb.MessageMetadata{
			ProducerName: new("pulsar.marker"), SequenceId: new(uint64(0)), PublishTime: new(uint64(1)), MarkerType: new(int32(10)),
		}, []byte("request"))
		marker := Message{Producer: b.p, Messages: 1, Payload: ledger.Payload{Data: data}}
		for range 2 {
			b.publish(1, 0)
			b.on(func() { b.topic.Publish([]Message{marker, marker}, time.Now()) })
		}
		b.close()
		b.connect()
		got := b.in.took()
		same(t, "deliveries", len(got), 2)
		b.has("the markers are acknowledged", 2)
		var last subscription.LastMessage
		b.on(func() { b.topic.Finder().LastMessage(func(m subscription.LastMessage, _ error) { last = m }) })
		same(t, "last message", last, subscription.LastMessage{Position: got[1].at, BatchIndex: 4})
	})
}
