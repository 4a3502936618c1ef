package serving_test

import (
	"testing"
	"time"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// One consumer too many is refused only when all the others live: a client that comes back after its network broke must
// not be refused because of what it has left behind, on whatever subscription.
func TestTooManyConsumers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) {
			o.ConnectionLivenessCheckTimeout = 100 * time.Millisecond
			o.Topic.Subscriptions.MaxConsumersPerTopic, o.Topic.MaxSubscriptionsPerTopic = 1, 2
		})
		old, next := brokertest.Connect(t, s), brokertest.Connect(t, s)
		old.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "a", Id: 1})
		next.Lookup(brokertest.Name(1))
		ask := brokertest.Subscribing{Topic: brokertest.Name(1), Name: "b", Id: 1}.Command(next.Id())

		brokertest.TakePlace(t, old, next, ask)

		next.Send(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "c", Id: 2}.Command(next.Id()))
		if got := next.Expect(pulsarpb.BaseCommand_ERROR).Error.GetError(); got != pulsarpb.ServerError_NotAllowedError {
			t.Errorf("%v", got)
		}
	})
}
