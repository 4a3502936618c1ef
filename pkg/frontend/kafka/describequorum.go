package kafka

import (
	"context"
	"hash/crc32"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/security/authz"
	"geminga/pkg/storage/bookieclient"
)

const metadataTopic = "__cluster_metadata"

// QuorumSource is bookieclient.Client.Quorum.
type QuorumSource func() bookieclient.Quorum

// DescribeQuorum answers with the Raft group that keeps the metadata. Its members are bookies, which Kafka's tools show as
// dedicated controllers. Brokers keep no copy of its log, so there are no observers.
//
// It tells the addresses of bookies only to those who administer the cluster.
func handleDescribeQuorum(ctx context.Context, c *client, req *kmsg.DescribeQuorumRequest) kmsg.Response {
	if code, message := adminResult(c.onCluster(ctx, authz.SeeBrokers)); code != 0 {
		return &kmsg.DescribeQuorumResponse{ErrorCode: code, ErrorMessage: message}
	}
	resp := c.front.own.Quorum.describe(req)
	if !c.may(authz.Request{Need: authz.DescribeCluster}) {
		for i := range resp.Nodes {
			resp.Nodes[i].Listeners = nil
		}
	}
	return resp
}

// bookieNodeID is the same on all brokers and for ever, and above those of brokers.
func bookieNodeID(bookie string) int32 {
	const least = 1_000_000_000
	return int32(least + crc32.ChecksumIEEE([]byte(bookie))%least)
}

// describe answers a request that has been authorized. As in Kafka, it must name only the one partition of the metadata.
func (source QuorumSource) describe(req *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	for _, t := range req.Topics {
		out := kmsg.DescribeQuorumResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			answer := kmsg.DescribeQuorumResponseTopicPartition{Partition: p.Partition, ErrorCode: codeUnknownTopic}
			if len(req.Topics) == 1 && len(t.Partitions) == 1 && t.Topic == metadataTopic && p.Partition == 0 {
				q := source()
				answer, resp.Nodes = quorumPartition(q), quorumNodes(q)
			}
			out.Partitions = append(out.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// quorumPartition counts offsets from 0 and Raft's indexes from 1, so the last index is the end offset.
func quorumPartition(q bookieclient.Quorum) (p kmsg.DescribeQuorumResponseTopicPartition) {
	if q.Leader == "" {
		p.LeaderID, p.ErrorCode, p.ErrorMessage = -1, codeNotLeader, new("the metadata group of the bookies has no leader")
		return p
	}
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = bookieNodeID(q.Leader), int32(q.Term), int64(q.Applied)
	for _, m := range q.Members {
		voter := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID: bookieNodeID(m.ID), LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1,
		}
		if !m.Answered.IsZero() {
			voter.LogEndOffset, voter.LastFetchTimestamp = int64(m.LastIndex), m.Answered.UnixMilli()
		}
		if voter.LogEndOffset >= p.HighWatermark {
			voter.LastCaughtUpTimestamp = voter.LastFetchTimestamp
		}
		p.CurrentVoters = append(p.CurrentVoters, voter)
	}
	return p
}

func quorumNodes(q bookieclient.Quorum) (nodes []kmsg.DescribeQuorumResponseNode) {
	for _, m := range q.Members {
		node := kmsg.DescribeQuorumResponseNode{NodeID: bookieNodeID(m.ID)}
		host, text, _ := net.SplitHostPort(m.Address)
		if port, err := strconv.ParseUint(text, 10, 16); err == nil {
			node.Listeners = []kmsg.DescribeQuorumResponseNodeListener{{Name: "BOOKIE", Host: host, Port: uint16(port)}}
		}
		nodes = append(nodes, node)
	}
	return nodes
}
