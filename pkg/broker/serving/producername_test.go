package serving_test

import (
	"fmt"
	"testing"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// A producer whose name another one asks for either goes on, or is told that it is closed. Its sends never vanish.
func TestProducerNeverLosesItsNameSilently(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		for _, tc := range []struct {
			sameConnection bool
			id, epoch      uint64
		}{{true, 2, 0}, {true, 2, 3}, {false, 1, 3}, {false, 2, 3}} {
			first, producer := brokertest.Connect(t, s), fmt.Sprint(tc)
			first.Producer(brokertest.Name(1), 1, producer)
			rival := brokertest.ProducerCommand(brokertest.Name(1), tc.id, 99, producer)
			rival.Producer.Epoch = &tc.epoch
			if !tc.sameConnection {
				brokertest.Connect(t, s).Send(rival)
				first.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
				continue
			}
			if e := first.Fails(rival); e.GetError() != pulsarpb.ServerError_ProducerBusy {
				t.Errorf("%+v: %v", tc, e)
			}
			first.Publish(1, 0, "still mine")
		}
	})
}
