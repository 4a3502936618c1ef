package serving_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/messaging/protocol"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// A producer that waits for the topic is told so at once, and again when it has got it. Those that leave while they wait
// are not in the way.
func TestWaitForExclusive(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		a, b, c := brokertest.Connect(t, s), brokertest.Connect(t, s), brokertest.Connect(t, s)
		ask := func(p *brokertest.Peer, id uint64, mode pulsarpb.ProducerAccessMode) *pulsarpb.BaseCommand {
			cmd := brokertest.ProducerCommand(brokertest.Name(1), id, *p.Id(), "")
			cmd.Producer.ProducerAccessMode = mode.Enum()
			return cmd
		}
		wait := func(p *brokertest.Peer, id uint64) {
			t.Helper()
			p.Send(ask(p, id, pulsarpb.ProducerAccessMode_WaitForExclusive))
			if p.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS).ProducerSuccess.GetProducerReady() {
				t.Error("has not waited")
			}
		}
		closing := func(p *brokertest.Peer, id uint64) *pulsarpb.BaseCommand {
			return &pulsarpb.BaseCommand{
				Type:          pulsarpb.BaseCommand_CLOSE_PRODUCER.Enum(),
				CloseProducer: &pulsarpb.CommandCloseProducer{ProducerId: proto.Uint64(id), RequestId: p.Id()},
			}
		}
		a.Lookup(brokertest.Name(1))
		a.Send(ask(a, 1, pulsarpb.ProducerAccessMode_Exclusive))
		first := a.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS).ProducerSuccess
		if !first.GetProducerReady() || first.GetTopicEpoch() == 0 {
			t.Errorf("%v", first)
		}
		if got := a.Fails(ask(a, 2, pulsarpb.ProducerAccessMode_Exclusive)).GetError(); got != pulsarpb.ServerError_ProducerFenced {
			t.Errorf("exclusive: %v", got)
		}
		if got := a.Fails(ask(a, 2, pulsarpb.ProducerAccessMode_Shared)).GetError(); got != pulsarpb.ServerError_ProducerBusy {
			t.Errorf("shared: %v", got)
		}
		wait(c, 1)
		wait(b, 1)
		wait(b, 2)
		_ = c.Conn.Close()
		b.Succeeds(closing(b, 1))
		a.Succeeds(closing(a, 1))
		got := b.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS).ProducerSuccess
		if !got.GetProducerReady() || got.GetTopicEpoch() <= first.GetTopicEpoch() {
			t.Errorf("%v", got)
		}
		b.Publish(2, 0, "alone")
	})
}

// ProducerFenced ends a client's producer for good, so it is said only after the one in the way has been found alive.
func TestExclusiveProducerTakeover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.ConnectionLivenessCheckTimeout = 100 * time.Millisecond })
		old, next := brokertest.Connect(t, s), brokertest.Connect(t, s)
		ask := func(p *brokertest.Peer) *pulsarpb.BaseCommand {
			cmd := brokertest.ProducerCommand(brokertest.Name(1), 1, *p.Id(), "")
			cmd.Producer.ProducerAccessMode = pulsarpb.ProducerAccessMode_Exclusive.Enum()
			return cmd
		}
		old.Lookup(brokertest.Name(1))
		old.Send(ask(old))
		old.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
		next.Send(ask(next))
		old.Expect(pulsarpb.BaseCommand_PING)
		old.Write(protocol.AppendPong(nil)) // it lives
		if got := next.Expect(pulsarpb.BaseCommand_ERROR).Error.GetError(); got != pulsarpb.ServerError_ProducerFenced {
			t.Errorf("%v", got)
		}
		next.Send(ask(next)) // this time it does not answer
		next.Expect(pulsarpb.BaseCommand_PRODUCER_SUCCESS)
		old.Closed()
	})
}
