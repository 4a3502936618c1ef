package messaging

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"geminga/integration/internal/testkit"
)

// TestClosedTopicsAreSwept: after a kill, policies and metrics reach the topics that nobody opens.
func TestClosedTopicsAreSwept(t *testing.T) {
	t.Parallel()
	ctx := testkit.Deadline(t, 2*time.Minute)
	p, url := testkit.StartStandalone(t, "brokerClosedTopicsSweepIntervalSeconds=1")
	client := testkit.NewClient(t, url)
	for _, topic := range []string{"waiting", "expiring", "inactive"} {
		if topic != "inactive" {
			subscribeAndLeave(t, client, topic, "s")
		}
		producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: topic}))
		for range 5 {
			testkit.Must[pulsar.MessageID](t)(producer.Send(ctx, &pulsar.ProducerMessage{Payload: []byte("message")}))
		}
		producer.Close()
	}
	p.Kill()
	testkit.Restart(ctx, t, p)
	testkit.AwaitTrue(t, "the backlogs show", func() bool { return testkit.MetricSum(t, p, "pulsar_subscription_back_log") == 10 })

	testkit.MustAdmin(t, p, "POST", "persistent/public/default/expiring/messageTTL?messageTTL=1", "")
	testkit.AwaitTrue(t, "the TTL acts", func() bool { return testkit.MetricSum(t, p, "pulsar_msg_backlog") == 5 })

	testkit.MustAdmin(t, p, "POST", "persistent/public/default/inactive/retention",
		`{"retentionTimeInMinutes":0,"retentionSizeInMB":0}`)
	testkit.MustAdmin(t, p, "POST", "namespaces/public/default/inactiveTopicPolicies",
		`{"inactiveTopicDeleteMode":"delete_when_no_subscriptions","maxInactiveDurationSeconds":1,"deleteWhileInactive":true}`)
	testkit.AwaitTrue(t, "the inactive topic is deleted, and named in the log", func() bool {
		return slices.ContainsFunc(strings.Split(p.Tail(1000), "\n"), func(line string) bool {
			return strings.Contains(strings.ToLower(line), "inactive topic deleted") && strings.Contains(line, "default/inactive")
		})
	})
	if topics := testkit.AdminList(t, p, "persistent/public/default"); len(topics) != 2 {
		t.Errorf("left are %v", topics)
	}
	testkit.AwaitTrue(t, "all topics are closed again", func() bool {
		return testkit.MetricSum(t, p, "pulsar_broker_topics_count") == 0
	})
}
