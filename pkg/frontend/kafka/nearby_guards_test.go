package kafka_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/authz"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/topics/topicstats"
)

func TestAPositionFromANearbyBrokerIsNotUsedInTheNextTopic(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		atOwner := z.dial(1)
		expect(t, "at first", outcome(t, atOwner, poll(0)), "go to 2")
		nearby := z.waitingNearby()
		expect(t, "delete", deleteTopic(z.writer, "t"), 0)
		expect(t, "the consumer that waits", await(t, nearby, 1, time.Second), "error 6")
		metadataOf(z.writer, "t", true)
		z.writer = z.dial(1)
		z.write()
		z.write()
		expect(t, "nearby, at its old position", await(t, nearby, 1, time.Second), "go to 1")
		expect(t, "at the owner", outcome(t, atOwner, poll(1)), "error 1")
		expect(t, "nearby, after its reset", await(t, nearby, 0, time.Second), "end 2 0=1 1=2")
	})
}

func TestAConsumerForWhichItsTenantHasNoSecondConnectionIsSentBack(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.broker(1).limit(policy.Connections, new(int64(1)))
		z.write()
		brokertest.Elapse(time.Minute)
		expect(t, "at the owner", outcome(t, z.writer, poll(0)), "go to 2")
		nearby := z.dial(2)
		var got []string
		for range 4 {
			got = append(got, outcome(t, nearby, poll(0)))
		}
		expect(t, "nearby", strings.Join(got, ", "), "error 6, error 6, error 6, go to 1")
		expect(t, "at the owner again", outcome(t, z.writer, poll(0)), "end 1 0=0")
	})
}

// guardTheSecond makes the clients of broker 2 readers, and those of the others superusers.
func guardTheSecond(o *brokertest.Options) {
	role := map[bool]string{true: "reader", false: "root"}[o.ID == "broker2"]
	o.Authenticator, _ = auth.New(auth.Options{Providers: []auth.Provider{authtest.RoleAsToken{}}, AnonymousRole: role})
	o.Authorization = authz.Rules{Enabled: true, Superusers: []string{"root"}}
}

func (z *zones) letConsume(roles ...string) {
	z.broker(1).editNamespace(func(p *policy.Policies) {
		p.Permissions.Roles = policy.Map[[]string]{}
		for _, role := range roles {
			p.Permissions.Roles[role] = []string{"consume"}
		}
	})
	synctest.Wait()
}

func TestAFetchThatWaitsNearbyLosesItsPermission(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.letConsume("reader")
		c, req := z.dial(2), poll(0)
		req.SessionEpoch = 0
		waiting := fetchInRack("b", 0)
		waiting.SessionID, waiting.SessionEpoch, waiting.MaxWaitMillis = kafkatest.Call[*kmsg.FetchResponse](c, req).SessionID, 1, 5000
		c.Send(waiting)
		synctest.Wait()
		z.letConsume()
		z.write()
		p := c.Receive(waiting).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		expect(t, "the error", p.ErrorCode, 29)
		expect(t, "the records", listed(t, p.RecordBatches), "")
	}, guardTheSecond)
}

func TestAPausedPartitionKeepsItsPlaceWhenPermissionsChange(t *testing.T) {
	inZones(t, "ab", func(t *testing.T, z *zones) {
		z.letConsume("reader")
		c := z.waitingNearby()
		z.letConsume("reader", "another")
		outcome(t, c, fetchInRack("b", 0, "missing"))
		brokertest.Elapse(15 * time.Second)
		stats, err := z.broker(1).TopicStats(t.Context(), partitionName)
		brokertest.Steps(t, err, nil)
		expect(t, "consumers at the owner", len(stats.Subscriptions[topicstats.OutsideGroups].Consumers), 1)
	}, guardTheSecond)
}

func TestABatchLargerThanAnAnswerPassesThroughANearbyBroker(t *testing.T) {
	const size = 17 << 20
	inZones(t, "ab", func(t *testing.T, z *zones) {
		expect(t, "produce", produce(z.writer, "t", batchOf(strings.Repeat("x", size))).ErrorCode, 0)
		for _, source := range []string{"the bookies", "the owner"} {
			expect(t, "bytes from "+source, len(await(t, z.dial(2), 0, 6*time.Second)), len("end 1 0=")+size)
			z.broker(2).reads.shut()
		}
	}, func(o *brokertest.Options) { o.MaxMessageSize = size + 1024 })
}
