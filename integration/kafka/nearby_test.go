package kafka

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

const nearbyRun = "TestThroughANearbyBroker"

// TestThroughANearbyBroker repeats tests of consumers on a site where they read from a broker that owns nothing.
func TestThroughANearbyBroker(t *testing.T) {
	t.Parallel()
	t.Run("groups", TestGroups)
	t.Run("hidden records", TestNoRecordIsHidden)
	t.Run("holds", TestGroupsHoldMessages)
	t.Run("another topic", TestAConsumerNoticesThatItsTopicIsAnother)
	t.Run("created again", TestAGroupMissesNothingOfATopicThatIsCreatedAgain)
}

func readsNearby(t *testing.T) bool { return strings.HasPrefix(t.Name(), nearbyRun) }

// siteWithANearbyBroker takes the place of a standalone. Its first broker owns the topics of public/default, and its clients are in
// the rack of the second.
func siteWithANearbyBroker(t *testing.T, sets []string) *groupSite {
	s := &groupSite{t: t, options: []kgo.Opt{kgo.Rack("b")}}
	c := testkit.StartCluster(t, harness.Options{Bookies: 1})
	for _, rack := range []string{"a", "b"} {
		p := testkit.Must[*harness.Proc](t)(c.NewBroker(append(s.brokerSets(sets...), "rack="+rack)...))
		c.Brokers = append(c.Brokers, p)
		testkit.Restart(testkit.Deadline(t, time.Minute), t, p)
	}
	s.brokers, s.service, s.seeds = c.Brokers[:1], c.URLs[0], s.seeds[:1]
	testkit.AwaitBrokers(t, c)
	testkit.MustAdmin(t, c.Brokers[0], "POST", "namespaces/public/default/preferredRacks", `"a"`)
	t.Cleanup(func() {
		nearby := c.Brokers[1:]
		if traffic(t, nearby, "produce", "unknown") > 0 {
			t.Error("the nearby broker has taken records, so it owns a topic")
		}
		if traffic(t, nearby, "consume", "same") == 0 {
			t.Error("the nearby broker has served no record")
		}
	})
	return s
}
