package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func (s *groupSite) coordinator(groupID string) *harness.Proc {
	s.t.Helper()
	found := s.admin().FindGroupCoordinators(s.ctx(), groupID)[groupID]
	testkit.AllSucceed(s.t, found.Err)
	return s.brokers[slices.Index(s.seeds, fmt.Sprint(found.Host, ":", found.Port))]
}

// backlog returns what Pulsar's stats show of a group, or -1.
func (s *groupSite) backlog(asked *harness.Proc, topic, groupID string) int64 {
	var stats struct {
		Subscriptions map[string]struct{ MsgBacklog int64 }
	}
	answer := testkit.MustAdmin(s.t, asked, "GET", "persistent/public/default/"+topic+"/partitioned-stats", "")
	testkit.AllSucceed(s.t, json.Unmarshal([]byte(answer), &stats))
	if sub, ok := stats.Subscriptions[groupID]; ok {
		return sub.MsgBacklog
	}
	return -1
}

// dialingAny sends a refused connection to another broker, as a load balancer does. Without it, a client that picks a dead broker
// twice in a row fails its commit or ends its session, and so causes a rebalance by itself.
func dialingAny(brokers []string) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, host string) (c net.Conn, err error) {
		for _, addr := range append([]string{host}, brokers...) {
			if c, err = new(net.Dialer).DialContext(ctx, network, addr); err == nil {
				break
			}
		}
		return c, err
	})
}

func TestGroupsOutliveTheirCoordinator(t *testing.T) {
	t.Parallel()
	s := clusterForGroups(t, 2)
	s.createTopic("t")
	groups, generations := map[string][]*groupMember{}, map[*groupMember]string{}
	for _, name := range []string{"eager", "uniform"} {
		options := append([]kgo.Opt{kgo.RetryTimeout(time.Minute), kgo.RequestRetries(1000), dialingAny(s.seeds)},
			groupStyles[name].options...)
		groups[name] = []*groupMember{s.member(name, "t", options...), s.member(name, "t", options...)}
	}
	for _, members := range groups {
		s.awaitShares(3, members...)
	}
	total := 0
	goOn := func(after string) {
		s.fill("t", 2)
		total += 12
		for name, members := range groups {
			s.awaitRead(total, members...)
			if s.committed(name) != int64(total) {
				t.Fatalf("after %s, %s has committed %d of %d", after, name, s.committed(name), total)
			}
			for _, m := range members {
				id, generation := m.GroupMetadata()
				now := fmt.Sprint(id, " in ", generation, " without ", m.partitionsTaken())
				if before := generations[m]; before != "" && before != now {
					t.Errorf("after %s, %s has rebalanced: %s was %s", after, name, now, before)
				}
				generations[m] = now
			}
		}
	}
	goOn("the start")

	from := s.coordinator("eager")
	to := s.brokers[1-slices.Index(s.brokers, from)]
	moveAll := func(to *harness.Proc) {
		var bundles struct{ Boundaries []string }
		testkit.AllSucceed(t, json.Unmarshal([]byte(testkit.MustAdmin(t, to, "GET", "namespaces/pulsar/system/bundles", "")), &bundles))
		for i, high := range bundles.Boundaries[1:] {
			testkit.AdminCall(s.ctx(), to, "PUT",
				"namespaces/pulsar/system/"+bundles.Boundaries[i]+"_"+high+"/unload?destinationBroker="+to.HTTP, "")
		}
	}
	moveAll(to)
	if s.coordinator("eager") != to || s.coordinator("uniform") != to {
		t.Fatal("the coordinators have not moved")
	}
	goOn("a move")

	testkit.AllSucceed(t, s.commit("idle", "t", 0, 1), s.commit("idle", "t", 1, 0))
	testkit.AwaitTrue(t, "the lag in the stats", func() bool {
		return s.backlog(from, "t", "idle") == 7 && s.backlog(from, "t", "eager") == 0
	})
	testkit.AwaitTrue(t, "the lag in the metrics", func() bool {
		return testkit.MetricSum(t, from, "geminga_broker_kafka_group_lag")+testkit.MetricSum(t, to,
			"geminga_broker_kafka_group_lag") == 7
	})

	to.Kill()
	s.seeds = []string{s.seeds[slices.Index(s.brokers, from)]}
	goOn("a kill")
	s.wantNoFailures(slices.Concat(groups["eager"], groups["uniform"])...)
	listed := testkit.Must[kadm.ListedGroups](t)(s.admin().ListGroups(s.ctx()))
	if got := strings.Join(listed.Groups(), " "); got != "eager idle uniform" || s.committed("idle") != 1 {
		t.Errorf("after a kill there are the groups %s", got)
	}
}

func TestLagShowsOnAClosedTopic(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t, "brokerClosedTopicsSweepIntervalSeconds=1")
	b := s.brokers[0]
	s.createTopic("t")
	s.fill("t", 5)
	testkit.AllSucceed(t, s.commit("idle", "t", 0, 1), s.commit("idle", "t", 1, 4))
	testkit.AwaitTrue(t, "the lag in the stats", func() bool { return s.backlog(b, "t", "idle") == 5 })
	testkit.MustAdmin(t, b, "PUT", "persistent/public/default/t/unload", "")
	testkit.AwaitTrue(t, "the lag of the closed partitions", func() bool {
		return testkit.MetricSum(t, b, "geminga_broker_topic_closed_count") == 6 &&
			testkit.MetricSum(t, b, "geminga_broker_kafka_group_lag") == 5
	})
}
