package sharing

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/topics/sharestate"
)

// Acknowledge serves a ShareAcknowledge. It applies all acknowledgements of a partition or none.
func (s *Service) Acknowledge(ctx context.Context, c Client, req *kmsg.ShareAcknowledgeRequest) kmsg.Response {
	result := s.newRequest(ctx, c).serveAcknowledge(ctx, req)
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	resp.ErrorCode, resp.ErrorMessage, resp.AcquisitionLockTimeoutMillis = result.Code, result.Message, result.LockMillis
	for _, partitions := range result.ByTopic() {
		t := kmsg.ShareAcknowledgeResponseTopic{TopicID: partitions[0].TopicID}
		for _, a := range partitions {
			t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeResponseTopicPartition{
				Partition: a.Partition, ErrorCode: a.AckCode, ErrorMessage: a.AckMessage,
				CurrentLeader: kmsg.ShareAcknowledgeResponseTopicPartitionCurrentLeader{LeaderID: -1, LeaderEpoch: -1},
			})
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func (r *request) serveAcknowledge(ctx context.Context, req *kmsg.ShareAcknowledgeRequest) *Result {
	if refused := r.begin(ctx, req.GroupID, req.MemberID, req.ShareSessionEpoch, false); refused != nil {
		return refused
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			a := r.answerOf(Key{t.TopicID, p.Partition})
			a.named, a.admitted = true, r.session.get(a.Key)
			for _, b := range p.AcknowledgementBatches {
				a.acks = append(a.acks, sharestate.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
		}
	}
	r.open(ctx)
	r.acknowledge()
	return r.finish(ctx, req.ShareSessionEpoch)
}
