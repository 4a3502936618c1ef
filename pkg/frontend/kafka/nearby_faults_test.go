package kafka_test

import (
	"strings"
	"testing"
	"time"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/ratelimit"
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

func TestALinkThatGoesSilentSendsItsConsumersToTheOwner(t *testing.T) {
	for _, direction := range []string{"to the owner", "from the owner"} {
		inZones(t, "ab", func(t *testing.T, z *zones) {
			c, lost := z.waitingNearby(), &z.broker(1).deaf
			if direction == "from the owner" {
				lost = &z.broker(1).mute
			}
			lost.shut()
			var got []string
			for range 4 {
				got = append(got, await(t, c, 1, 4*time.Second))
			}
			expect(t, "without packets "+direction, strings.Join(got, ", "), "error 6, error 6, error 6, go to 1")
		})
	}
}

// reload makes the owner read t from the bookies.
func (z *zones) reload() {
	brokertest.Steps(z.t, z.broker(1).Unload(z.t.Context(), partitionName), nil)
	listOffset(z.writer, "t", -2)
}

func TestAReadThatHangsAtTheOwnerEndsWithAnError(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.write()
		z.reload()
		z.broker(1).reads.shut()
		defer z.broker(1).reads.open()
		expect(t, "the consumer", await(t, z.dial(2), 0, 21*time.Second), "error 6")
	}, keepRecords)
}

func keepRecords(o *brokertest.Options) { o.Ledger.RetentionTime, o.Ledger.RetentionBytes = -1, -1 }

func TestTheOwnerSendsTheRecordsWhileTheNearbyBrokersReadsHang(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		c, nearby := z.waitingNearby(), z.broker(2)
		relayed := func() int64 { return nearby.Options.Traffic.Bytes(traffic.Relay, traffic.OtherRack) }
		nearby.reads.shut()
		z.write()
		expect(t, "the first record", await(t, c, 1, 6*time.Second), "end 2 1=1")
		z.write()
		expect(t, "the next, at once", outcome(t, c, poll(2)), "end 3 2=2")
		expect(t, "bytes from the owner", relayed(), int64(2*len(batchOf("1"))))
		nearby.reads.open()
		brokertest.Elapse(time.Minute)
		z.write()
		expect(t, "later", await(t, c, 3, time.Second), "end 4 3=3")
		expect(t, "bytes from the owner by then", relayed(), int64(2*len(batchOf("1"))))
	})
}

func TestALinkEndsWithItsCredentials(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.broker(1).linkLifetime.Store(int64(time.Minute))
		c := z.waitingNearby()
		expect(t, "when they expire", await(t, c, 1, time.Minute), "error 6")
		z.write()
		expect(t, "on the next link", await(t, c, 1, time.Second), "end 2 1=1")
		expect(t, "links", z.broker(1).links.Load(), 2)
	})
}

func TestRecordsThatTheOwnerHasToSendCountOnce(t *testing.T) {
	onePerSecond := func(o *brokertest.Options) { o.Topic.Subscriptions.DispatchRatePerTopic = ratelimit.Rate{Messages: 1} }
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.broker(2).reads.shut()
		produce(z.writer, "t", batchOf(make([]string, 30)...))
		z.write()
		c, began := z.dial(2), time.Now()
		expect(t, "records at first", strings.Count(await(t, c, 0, 6*time.Second), "="), 30)
		expect(t, "the next", await(t, c, 30, 31*time.Second), "end 31 30=0")
		expect(t, "it has kept the rate", time.Since(began) >= 29*time.Second, true)
		stats, err := z.broker(1).TopicStats(t.Context(), partitionName)
		brokertest.Steps(t, err, nil)
		expect(t, "messages in the stats", stats.MsgOutCounter, 31)
	}, onePerSecond)
}

type unsettledMembers struct{ ownership.Members }

func (unsettledMembers) Settled() bool { return false }

// Owners send their consumers to a broker as soon as gossip shows it, which is seconds before it opens topics of its own.
func TestABrokerThatHasJustStartedServesNearbyConsumersAtOnce(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.write()
		expect(t, "at the owner", outcome(t, z.dial(1), poll(0)), "go to 2")
		began := time.Now()
		expect(t, "nearby", outcome(t, z.dial(2), poll(0)), "end 1 0=0")
		expect(t, "it has waited", time.Since(began) >= time.Second, false)
	}, func(o *brokertest.Options) {
		if o.ID == "broker2" {
			o.Members = unsettledMembers{o.Members}
		}
	})
}
