package pulsar_test

import (
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// More consumers wait for one connection than are resumed at once. In the second case most have nothing left by then, so no
// delivery of theirs leads to the next round.
func TestAllWaitingConsumersAreResumed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const consumers, messages = 700, 2
		for _, drained := range []uint64{0, 600} {
			s, _ := brokertest.Start(t)
			in, slow, other := brokertest.Connect(t, s), brokertest.Pipe(t, s), brokertest.Connect(t, s)
			slow.Handshake()
			subscribe := func(p *brokertest.Peer, topic int, id uint64) {
				p.Subscribe(brokertest.Subscribing{
					Topic: brokertest.Name(topic), Name: fmt.Sprint(id), Id: id, Kind: pulsarpb.CommandSubscribe_Shared,
				})
			}
			for id := range uint64(consumers) {
				subscribe(slow, 1, id)
				slow.Flow(id, messages)
			}
			subscribe(slow, 2, consumers)
			slow.Flow(consumers, 1)

			in.Producer(brokertest.Name(1), 1, "")
			in.Producer(brokertest.Name(2), 2, "")
			in.Publish(2, 0, strings.Repeat("x", 1<<20))
			large := s.Topics.Serving(brokertest.Name(2))
			brokertest.Eventually(t, "the connection is full", func() bool { return large.Out.Messages.Load() > 0 })
			for i := range uint64(messages) {
				in.Publish(1, i, strings.Repeat("x", 1000))
			}
			for id := range drained {
				subscribe(other, 1, id)
				other.Flow(id, messages)
				for range messages {
					other.Receive()
				}
			}

			got := map[uint64]int{}
			for range 1 + (consumers-drained)*messages {
				m, _ := slow.Receive()
				got[m.GetConsumerId()]++
			}
			for id := drained; id < consumers; id++ {
				if got[id] != messages {
					t.Fatalf("%d drained: consumer %d got %d messages", drained, id, got[id])
				}
			}
		}
	})
}
