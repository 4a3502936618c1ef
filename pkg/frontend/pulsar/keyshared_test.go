package pulsar_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// Who is active is told to consumers of failover subscriptions, after the answer to SUBSCRIBE even if there is no delay.
func TestActiveConsumerChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) {
			o.Topic = topic.Options{Subscriptions: subscription.Options{ActiveConsumerFailoverDelay: -1}}
		})
		p := brokertest.Connect(t, s)
		p.Lookup(brokertest.Name(1))
		kind := pulsarpb.CommandSubscribe_Failover
		join := func(consumer uint64, named string) {
			sub := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: consumer, Kind: kind}
			cmd := sub.Command(p.Id())
			cmd.Subscribe.ConsumerName = proto.String(named)
			p.Send(cmd)
			p.Expect(pulsarpb.BaseCommand_SUCCESS)
		}
		told := func(consumer uint64, active bool) {
			t.Helper()
			got := p.Expect(pulsarpb.BaseCommand_ACTIVE_CONSUMER_CHANGE).ActiveConsumerChange
			if got.GetConsumerId() != consumer || got.GetIsActive() != active {
				t.Errorf("told %v, expected consumer %d active=%t", got, consumer, active)
			}
		}
		join(1, "b")
		told(1, true)
		join(2, "c")
		told(2, false)
		p.Send(&pulsarpb.BaseCommand{
			Type:          pulsarpb.BaseCommand_CLOSE_CONSUMER.Enum(),
			CloseConsumer: &pulsarpb.CommandCloseConsumer{ConsumerId: proto.Uint64(1), RequestId: p.Id()},
		})
		told(2, true)
		p.Expect(pulsarpb.BaseCommand_SUCCESS)
	})
}

// A range of hashes that is taken, or none, is refused for good; but not before the other connection was found alive.
func TestKeySharedRanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		p := brokertest.Connect(t, s)
		p.Lookup(brokertest.Name(1))
		sticky := func(consumer uint64, from, to int32) *pulsarpb.BaseCommand {
			sub := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: consumer, Kind: pulsarpb.CommandSubscribe_Key_Shared}
			cmd := sub.Command(p.Id())
			cmd.Subscribe.KeySharedMeta = &pulsarpb.KeySharedMeta{
				KeySharedMode: pulsarpb.KeySharedMode_STICKY.Enum(),
				HashRanges:    []*pulsarpb.IntRange{{Start: &from, End: &to}},
			}
			return cmd
		}
		p.Succeeds(sticky(1, 0, 32767))
		for _, x := range [][2]int32{{32767, 40000}, {50000, 65536}, {7, 3}, {-1, 3}} {
			if got := p.Fails(sticky(2, x[0], x[1])).GetError(); got != pulsarpb.ServerError_ConsumerAssignError {
				t.Errorf("%v: %v", x, got)
			}
		}
		p.Succeeds(sticky(2, 32768, 65535))
		sub := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 3, Kind: pulsarpb.CommandSubscribe_Key_Shared}
		if got := p.Fails(sub.Command(p.Id())).GetError(); got != pulsarpb.ServerError_ConsumerBusy {
			t.Errorf("another policy: %v", got)
		}
	})
}
