package replicator_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"geminga/pkg/remote/client"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/topicstats"
	"geminga/rpc/pulsarpb"
)

// seesPulsars makes the other regions look like Pulsars to this one.
func (r *region) seesPulsars(withPIP344 bool) {
	disguise := func(c *pulsarpb.CommandConnected) {
		c.ServerVersion = new("Pulsar Server")
		c.FeatureFlags.SupportsGetPartitionedMetadataWithoutAutoCreation = &withPIP344
	}
	r.link.disguise.Store(&disguise)
}

func (r *region) hasReplicatorOf(other *region, path string) bool {
	st := r.stats(path).Replication[other.name]
	return st != nil && st.InboundConnection != ""
}

func TestAPulsarGetsNoIdleProducer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.seesPulsars(true)
		east.must("PUT", ordersAPI, "")
		brokertest.Eventually(t, "the topic is created there", func() bool { return west.stats(ordersAPI).Replication != nil })
		west.publish("theirs")
		west.awaitSent()
		awaitQuiet(east)
		if west.hasReplicatorOf(east, ordersAPI) {
			t.Fatal("a replicator is connected with nothing to send")
		}
		east.publish("ours")
		east.awaitSent()
		brokertest.Eventually(t, "the replicator has left", func() bool { return !west.hasReplicatorOf(east, ordersAPI) })
		east.publish("later")
		east.awaitSent()
		west.has("theirs", "ours", "later")
	})
}

func TestAPulsarThatCannotBeReachedShowsBeforeTheFirstMessage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.seesPulsars(true)
		east.link.cut(false)
		east.must("PUT", ordersAPI, "")
		east.awaitBlocked(west, topicstats.ReasonPeerUnreachable, "the link is down")
		east.link.cut(true)
		east.awaitReplicator(west, "at rest", func(st *topicstats.Replicator) bool { return st.BlockedOn == "" && !st.Connected })
	})
}

func TestANonPersistentTopicIsConnectedToAPulsarWhileItHasProducers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.seesPulsars(true)
		const name, path = "non-persistent://acme/shop/ticks", "/non-persistent/acme/shop/ticks"
		for _, r := range []*region{west, east} {
			check[*client.Consumer](t)(r.client.Subscribe(t.Context(), client.ConsumerOptions{Topics: []string{name}, Subscription: "s"}))
		}
		awaitQuiet(east)
		if west.hasReplicatorOf(east, path) {
			t.Fatal("a replicator is connected for a consumer")
		}
		p := east.producer(client.ProducerOptions{Topic: name})
		brokertest.Eventually(t, "a replicator before the first message", func() bool { return west.hasReplicatorOf(east, path) })
		check[any](t)(nil, p.Close(t.Context()))
		brokertest.Eventually(t, "the replicator has left", func() bool { return !west.hasReplicatorOf(east, path) })
	})
}

func TestAPulsarThatAnswersZeroForAMissingTopic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		east, west := pair(t)
		east.seesPulsars(false)
		handler := west.web.Config.Handler
		zero := func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method != http.MethodGet || !strings.HasSuffix(r.URL.Path, "/partitions") || r.Header.Get("Asked") != "" {
				return false
			}
			r.Header.Set("Asked", "true")
			answer := httptest.NewRecorder()
			handler.ServeHTTP(answer, r)
			if answer.Code == http.StatusNotFound {
				answer.Body.Reset()
				answer.Body.WriteString(`{"partitions":0}`)
			}
			io.Copy(w, answer.Body)
			return true
		}
		west.intercept.Store(&zero)
		east.must("PUT", ordersAPI+"2/partitions?createLocalTopicOnly=true", "2")
		for _, suffix := range []string{"2-partition-1", "3"} {
			east.send(east.producer(client.ProducerOptions{Topic: orders + suffix}), "m")
			brokertest.Eventually(t, suffix, func() bool { return west.stats(ordersAPI+suffix).MsgInCounter == 1 })
		}
		if text := west.must("GET", ordersAPI+"2/partitions", ""); !strings.Contains(text, `"partitions":2`) {
			t.Error(text)
		}

		// There 0 is also the truth about a topic without partitions.
		west.must("POST", shopAPI+"/replication", `["west"]`)
		west.must("PUT", ordersAPI, "")
		east.must("PUT", ordersAPI+"/partitions?createLocalTopicOnly=true", "2")
		east.send(east.producer(client.ProducerOptions{Topic: orders + "-partition-0"}), "m")
		brokertest.Eventually(t, "a refusal", func() bool {
			return strings.Contains(east.stats(ordersAPI + "-partition-0").Replication["west"].WhyIdle, "2 partitions here and 0 there")
		})
	})
}
