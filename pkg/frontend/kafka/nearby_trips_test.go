package kafka_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

// servedFor returns how long the owner serves a consumer before it sends it to broker 2.
func servedFor(t *testing.T, c *kafkatest.Client, offset int64) time.Duration {
	t.Helper()
	for began := time.Now(); time.Since(began) < time.Hour; brokertest.Elapse(5 * time.Second) {
		req := poll(offset)
		req.MaxWaitMillis = 0
		if got := outcome(t, c, req); got == "go to 2" {
			return time.Since(began)
		} else if !strings.HasPrefix(got, "end") {
			t.Fatal(got)
		}
	}
	return time.Hour
}

// reconnect replaces a connection to the owner, as franz-go does when that has been idle for 30 seconds.
func (z *zones) reconnect(c *kafkatest.Client) *kafkatest.Client {
	_ = c.Conn.Close()
	synctest.Wait()
	return z.dial(1)
}

func TestAConsumerThatDoesNotReachItsBrokerIsServedByTheOwner(t *testing.T) {
	for _, c := range []struct {
		timeout    time.Duration
		reconnects bool
		want       string
	}{
		{0, false, "[10s 20s 40s]"}, // the connection is refused
		{10 * time.Second, false, "[1m40s 3m20s 6m40s]"},
		{30 * time.Second, true, "[5m0s 10m0s 10m0s]"},
		{6 * time.Minute, false, "[10m0s 10m0s 10m0s]"},
	} {
		inZones(t, "ab", func(t *testing.T, z *zones) {
			z.write()
			consumer := z.dial(1)
			expect(t, "at first", servedFor(t, consumer, 0), time.Duration(0))
			var stays []time.Duration
			for range 3 {
				brokertest.Elapse(c.timeout)
				if c.reconnects {
					consumer = z.reconnect(consumer)
				}
				stays = append(stays, servedFor(t, consumer, 0))
			}
			expect(t, fmt.Sprint("after timeouts of ", c.timeout), fmt.Sprint(stays), c.want)
		})
	}
}

func TestAConsumerThatLosesItsBrokerOnTheWayIsServedByTheOwner(t *testing.T) {
	for _, reconnects := range []bool{false, true} {
		inZones(t, "ab", func(t *testing.T, z *zones) {
			consumer := z.dial(1)
			expect(t, "at first", servedFor(t, consumer, 0), time.Duration(0))
			z.waitingNearby() // and then its packets are lost
			z.write()
			brokertest.Elapse(30 * time.Second)
			if reconnects {
				consumer = z.reconnect(consumer)
			}
			expect(t, "the stay", servedFor(t, consumer, 1), 5*time.Minute)
		})
	}
}

func TestAConsumerThatIsWellServedNearbyIsSentThereAgain(t *testing.T) {
	for _, lease := range []time.Duration{20 * time.Second, 5 * time.Minute} {
		inZones(t, "ab", func(t *testing.T, z *zones) {
			consumer := z.dial(1)
			expect(t, "at first", servedFor(t, consumer, 0), time.Duration(0))
			nearby := z.waitingNearby()
			for _, partition := range []string{"busy", "idle"} {
				for began := time.Now(); time.Since(began) < lease; {
					expect(t, "nearby", outcome(t, nearby, poll(1)), "end 1")
				}
				expect(t, "when the lease of a "+partition+" partition ends", servedFor(t, consumer, 1), time.Duration(0))
			}
		})
	}
}

func TestOtherConsumersOfTheSameNameAreSentToTheirBroker(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		first, second := z.dial(1), z.dial(1)
		expect(t, "the first", servedFor(t, first, 0), time.Duration(0))
		expect(t, "one beside it", servedFor(t, second, 0), time.Duration(0))
		_ = z.waitingNearby().Conn.Close()
		brokertest.Elapse(time.Minute)
		expect(t, "its next run, from the same offset", servedFor(t, z.reconnect(second), 0), time.Duration(0))
	})
}

func TestConsumersOfTheSameNameThatLoseTheirBrokerAreAllServed(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		first, second := z.dial(1), z.dial(1)
		servedFor(t, first, 0)
		servedFor(t, second, 0)
		z.waitingNearby()
		z.write()
		brokertest.Elapse(15 * time.Second)
		expect(t, "the first", outcome(t, z.reconnect(first), poll(1)), "end 2 1=1")
		expect(t, "the second", outcome(t, z.reconnect(second), poll(1)), "end 2 1=1")
	})
}

func TestAConsumerIsServedAlthoughAnotherOfItsNameWasSentAwaySince(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.write()
		first, second := z.dial(1), z.dial(1)
		servedFor(t, first, 1)
		z.write()
		brokertest.Elapse(30 * time.Second)
		servedFor(t, second, 0)
		brokertest.Elapse(30 * time.Second)
		expect(t, "the first", outcome(t, z.reconnect(first), poll(1)), "end 2 1=1")
	})
}
