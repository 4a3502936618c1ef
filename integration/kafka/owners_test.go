package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"geminga/integration/internal/testkit"
	"geminga/pkg/testkit/kafkatest"
)

func fetchAt(topic string, offset int64) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func endOf(topic string) *kmsg.ListOffsetsRequest {
	req, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = -1
	req.Version, req.Topics = 7, []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
	}
	return req
}

// The requests wait in the sockets of the paused owner, so they are the first that it sees when it wakes.
func TestAPausedOwnerResetsNoConsumer(t *testing.T) {
	t.Parallel()
	s := clusterForGroups(t, 2)
	s.createWith("t")
	s.write("t", "a", "b", "c")
	metadata := testkit.Must[kadm.Metadata](t)(s.admin().Metadata(s.ctx(), "t"))
	leader := metadata.Brokers[slices.IndexFunc(metadata.Brokers, func(b kadm.BrokerDetail) bool {
		return b.NodeID == metadata.Topics["t"].Partitions[0].Leader
	})]
	at := slices.Index(s.seeds, net.JoinHostPort(leader.Host, fmt.Sprint(leader.Port)))
	fetcher, lister := kafkatest.Dial(t, s.seeds[at]), kafkatest.Dial(t, s.seeds[at])
	kafkatest.Call[*kmsg.FetchResponse](fetcher, fetchAt("t", 3))
	kafkatest.Call[*kmsg.ListOffsetsResponse](lister, endOf("t"))

	owner := s.brokers[at]
	testkit.AllSucceed(t, owner.Signal(syscall.SIGSTOP))
	s.seeds = slices.Delete(s.seeds, at, at+1)
	s.options = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, s.seeds[0])
	})}
	s.write("t", "d", "e")
	fetcher.Send(fetchAt("t", 5))
	lister.Send(endOf("t"))
	testkit.AllSucceed(t, owner.Signal(syscall.SIGCONT))
	if p := fetcher.Receive(fetchAt("t",
		5)).(*kmsg.FetchResponse).Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("Fetch is answered with %v", kerr.ErrorForCode(p.ErrorCode))
	}
	if p := lister.Receive(
		endOf("t")).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("ListOffsets is answered with offset %d and %v", p.Offset, kerr.ErrorForCode(p.ErrorCode))
	}
}

// A consumer must get an error or all records of the new topic, whichever version of Fetch it speaks.
func TestAConsumerNoticesThatItsTopicIsAnother(t *testing.T) {
	t.Parallel()
	site := standaloneForGroups(t)
	for name, versions := range map[string]*kversion.Versions{"by-id": kversion.Stable(), "by-name": kversion.V3_0_0()} {
		t.Run(name, func(t *testing.T) {
			s := site.in(t)
			s.createWith(name)
			s.write(name, "a", "b", "c")
			cl := s.client(kgo.ConsumeTopics(name), kgo.MaxVersions(versions), kgo.MaxConcurrentFetches(0),
				kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
			for read := 0; read < 3; read += cl.PollFetches(s.ctx()).NumRecords() {
				testkit.AllSucceed(t, t.Context().Err())
			}
			testkit.Must[kadm.DeleteTopicResponse](t)(s.admin().DeleteTopic(s.ctx(), name))
			s.createWith(name)
			s.write(name, "1", "2", "3", "4", "5")
			fetches := cl.PollFetches(s.ctx())
			_, reset := errors.AsType[*kgo.ErrDataLoss](fetches.Err())
			err := fetches.Err()
			if !reset && !errors.Is(err, kerr.UnknownTopicID) && !strings.HasPrefix(shown(fetches.Records()), "0:1") {
				t.Errorf("the consumer gets %s, and the error %v", shown(fetches.Records()), err)
			}
		})
	}
}

// Terraform's provider replaces a topic whose replicas it does not count as it has asked.
func TestTheReplicationFactorIsShownAsItWasGiven(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t, "kafkaDefaultReplicationFactor=5")
	s.createTopic("older")
	shown := testkit.Must[kadm.TopicDetails](t)(s.admin().ListTopics(s.ctx(), "older"))["older"].Partitions[0]
	if len(shown.Replicas) != 5 {
		t.Errorf("a topic without a factor has the partition %+v", shown)
	}
	want := func(n int) {
		t.Helper()
		for _, p := range testkit.Must[kadm.TopicDetails](t)(s.admin().ListTopics(s.ctx(), "t"))["t"].Partitions {
			if len(p.Replicas) != n || len(p.ISR) != n || p.Replicas[0] != p.Leader {
				t.Errorf("partition %+v, want %d replicas", p, n)
			}
		}
	}
	created := testkit.Must[kadm.CreateTopicResponse](t)(s.admin().CreateTopic(s.ctx(), 2, 3, nil, "t"))
	if created.ReplicationFactor != 3 {
		t.Errorf("created with the factor %d", created.ReplicationFactor)
	}
	want(3)
	s.write("t", "a")
	var reassign kadm.AlterPartitionAssignmentsReq
	reassign.Assign("t", 0, []int32{1, 2})
	reassign.Assign("t", 1, []int32{2, 1})
	testkit.AllSucceed(t,
		testkit.Must[kadm.AlterPartitionAssignmentsResponses](t)(s.admin().AlterPartitionAssignments(s.ctx(), reassign)).Error())
	want(2)
	s.wantRecords("0:a", s.readUntil("t", 0))
}
