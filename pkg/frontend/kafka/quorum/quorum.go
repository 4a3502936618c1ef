package quorum

import (
	"hash/crc32"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/storage/bookieclient"
)

const (
	metadataTopic = "__cluster_metadata"

	codeUnknownPartition = 3
	codeNotLeader        = 6
)

// Source is bookieclient.Client.Quorum.
type Source func() bookieclient.Quorum

// nodeID is the same on all brokers and for ever, and above those of brokers.
func nodeID(bookie string) int32 {
	const least = 1_000_000_000
	return int32(least + crc32.ChecksumIEEE([]byte(bookie))%least)
}

// Describe answers a request that has been authorized. As in Kafka, it must name only the one partition of the metadata.
func (source Source) Describe(req *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	for _, t := range req.Topics {
		out := kmsg.DescribeQuorumResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			answer := kmsg.DescribeQuorumResponseTopicPartition{Partition: p.Partition, ErrorCode: codeUnknownPartition}
			if len(req.Topics) == 1 && len(t.Partitions) == 1 && t.Topic == metadataTopic && p.Partition == 0 {
				q := source()
				answer, resp.Nodes = partitionOf(q), nodesOf(q)
			}
			out.Partitions = append(out.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// partitionOf counts offsets from 0 and Raft's indexes from 1, so the last index is the end offset.
func partitionOf(q bookieclient.Quorum) (p kmsg.DescribeQuorumResponseTopicPartition) {
	if q.Leader == "" {
		p.LeaderID, p.ErrorCode, p.ErrorMessage = -1, codeNotLeader, new("the metadata group of the bookies has no leader")
		return p
	}
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = nodeID(q.Leader), int32(q.Term), int64(q.Applied)
	for _, m := range q.Members {
		voter := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID: nodeID(m.ID), LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1,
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

func nodesOf(q bookieclient.Quorum) (nodes []kmsg.DescribeQuorumResponseNode) {
	for _, m := range q.Members {
		node := kmsg.DescribeQuorumResponseNode{NodeID: nodeID(m.ID)}
		host, text, _ := net.SplitHostPort(m.Address)
		if port, err := strconv.ParseUint(text, 10, 16); err == nil {
			node.Listeners = []kmsg.DescribeQuorumResponseNodeListener{{Name: "BOOKIE", Host: host, Port: uint16(port)}}
		}
		nodes = append(nodes, node)
	}
	return nodes
}
