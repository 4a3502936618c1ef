package kafka_test

import (
	"testing"
	"time"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

// waitingNearby returns a consumer that has read the first record through broker 2, and waits there for the second.
func (z *zones) waitingNearby() *kafkatest.Client {
	z.t.Helper()
	z.write()
	c := z.dial(2)
	expect(z.t, "the first record", outcome(z.t, c, poll(0)), "end 1 0=0")
	expect(z.t, "at the end", outcome(z.t, c, poll(1)), "end 1")
	return c
}

func TestAnOwnerThatIsCutOffEndsItsLinks(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		c := z.waitingNearby()
		z.broker(1).Ingress.SetCutOff(true)
		expect(t, "the consumer that waits", await(t, c, 1, time.Second), "error 6")
		expect(t, "a new consumer", await(t, z.dial(2), 0, time.Second), "error 6")
		z.broker(1).Ingress.SetCutOff(false)
		brokertest.Elapse(2 * time.Second)
		expect(t, "afterwards", await(t, c, 0, time.Second), "end 1 0=0")
	})
}

// The owner may be of a build that keeps its links, or may not know that the others have given it up.
func TestALinkEndsWhenItsOwnerIsGivenUp(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		c := z.waitingNearby()
		z.drop(1)
		expect(t, "the consumer that waits", await(t, c, 1, 2*time.Second), "error 6")
		z.writer = z.dial(2)
		z.write()
		expect(t, "at the new owner", await(t, c, 1, time.Second), "end 2 1=1")
	})
}
