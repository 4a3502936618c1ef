package kafka

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

func TestTheQuorumIsThatOfTheBookies(t *testing.T) {
	t.Parallel()
	s := &groupSite{t: t}
	c := testkit.StartCluster(t, harness.Options{Bookies: 3, Brokers: 1, BrokerSets: s.brokerSets()})
	broker := s.client().SeedBrokers()[0]
	var leader *harness.Proc
	var epoch int32
	for answering := 3; answering > 0; answering-- {
		testkit.AwaitTrue(t, fmt.Sprint("the quorum shows that ", answering, " bookies answer"), func() bool {
			req := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
				{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
			}}
			resp := testkit.Must[*kmsg.DescribeQuorumResponse](t)(req.RequestWith(s.ctx(), broker))
			p, current := resp.Topics[0].Partitions[0], 0
			for i, v := range p.CurrentVoters {
				if v.LogEndOffset >= p.HighWatermark {
					current++
				}
				if at := resp.Nodes[i].Listeners[0]; v.ReplicaID == p.LeaderID {
					leader = c.Bookies[slices.Index(c.Services(), fmt.Sprint(at.Host, ":", at.Port))]
				}
			}
			if len(p.CurrentVoters) == 3 && current == answering && p.LeaderEpoch > epoch && p.HighWatermark > 0 {
				epoch = p.LeaderEpoch
				return true
			}
			return answering == 1 && p.ErrorCode != 0
		})
		if answering > 1 {
			leader.Kill()
		}
	}
}
