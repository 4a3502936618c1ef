package model

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/testkit/kafkatest"
)

// The types of acknowledgements.
const accept, release, reject int8 = 1, 2, 3

// shareRun is one run of an application in a share group.
type shareRun struct {
	*world
	c      *kafkatest.Client
	reader *Reader
	topic  [16]byte
	epoch  int32

	lastFetched map[int64]Delivered // by offset
}

// readByShareGroup acquires all that each partition has, and then finishes with any of those records.
func (w *world) readByShareGroup(t *Topic, r *Reader) {
	s := &shareRun{world: w, c: w.dialKafka(), reader: r}
	defer hangUp(s.c.Conn)
	s.configure(map[string]string{"share.delivery.count.limit": "1000"})
	s.topic = s.heartbeat(t, 0).Assignment.TopicPartitions[0].TopicID
	for _, p := range t.Partitions {
		w.openPartition(s.c, p)
		at, offsets, all := r.Places[p.Index], []int64{}, []Delivered{}
		for more := true; more; {
			before := len(offsets)
			offsets, all = s.fetch(p, offsets, all)
			more = len(offsets) > before
		}
		got := w.Check(r, p, all)
		w.note("the %s %s acquires %v of %s", r.Kind, r.Name, got, p.Name.Local)
		at.BeginSharing(p, got)
		s.acknowledge(p, offsets)
	}
	if w.oneIn(2) {
		s.heartbeat(t, -1)
	}
	w.ApplyRules()
}

func (s *shareRun) configure(configs map[string]string) {
	configs["share.auto.offset.reset"], configs["share.isolation.level"] = "earliest", "read_committed"
	group := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.reader.Name,
	}
	for name, value := range configs {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	call(s.world, s.c, req, func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
}

func (s *shareRun) heartbeat(t *Topic, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	req := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: s.reader.Name, MemberID: "member", MemberEpoch: epoch, SubscribedTopicNames: []string{t.Name.Local},
	}
	return call(s.world, s.c, req, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
}

// fetch appends the offsets and the records that it acquires. The session has only this partition.
func (s *shareRun) fetch(p *Partition, offsets []int64, got []Delivered) ([]int64, []Delivered) {
	req := &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &s.reader.Name, MemberID: new("member"), ShareSessionEpoch: s.epoch, MaxWaitMillis: 500,
		MaxBytes: pick[int32](s.world, 1, 300, 1<<20), MaxRecords: pick[int32](s.world, 1, 2, 500),
		ShareAcquireMode: pick[int8](s.world, 0, 1),
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: s.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: p.Index}}},
		},
		ForgottenTopicsData: []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: s.topic, Partitions: []int32{p.Index - 1}}},
	}
	s.epoch++
	resp := kafkatest.Call[*kmsg.ShareFetchResponse](s.c, req)
	if resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		s.t.Fatalf("ShareFetch: %+v", resp)
	}
	answer, records := resp.Topics[0].Partitions[0], map[int64]kafkatest.Record{}
	for rest := answer.Records; len(rest) > 0; {
		size := 12 + int(binary.BigEndian.Uint32(rest[8:]))
		b, some, err := kafkatest.Read(rest[:size])
		if err != nil || b.Attributes&kafkatest.ControlBit != 0 {
			s.t.Fatalf("a batch is damaged, or is a marker: %v", err)
		}
		for _, r := range some {
			records[r.Offset] = r
		}
		rest = rest[size:]
	}
	s.lastFetched = map[int64]Delivered{}
	for _, a := range answer.AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			r, ok := records[offset]
			if !ok {
				s.t.Fatalf("the offset %d of %s is acquired, and has no record", offset, p.Name.Local)
			}
			offsets = append(offsets, offset)
			for _, d := range s.appendWhole(nil, r) {
				got, s.lastFetched[offset] = append(got, d), d
			}
		}
	}
	return offsets, got
}

func (s *shareRun) acknowledge(p *Partition, offsets []int64) {
	at, acks := s.reader.Places[p.Index], kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.Index}
	finishes := pick(s.world, 0, 50, 90, 100)
	for _, offset := range offsets {
		r, kind := p.ByOffset[offset], release
		if at.Finished[r] {
			s.t.Fatalf("the %s %s has finished with %v, and gets it again", s.reader.Kind, s.reader.Name, r)
		}
		if r != nil && s.random.IntN(100) < finishes {
			s.note("it finishes with %v", r)
			kind, at.Finished[r] = pick(s.world, accept, reject), true
			delete(at.Held, r)
		} else if s.oneIn(2) {
			continue
		}
		acks.AcknowledgementBatches = append(acks.AcknowledgementBatches, ackOf(offset, kind))
	}
	s.send(acks)
}

func ackOf(offset int64, kind int8) kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch {
	return kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
		FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{kind},
	}
}

func (s *shareRun) send(acks kmsg.ShareAcknowledgeRequestTopicPartition) {
	req := &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: &s.reader.Name, MemberID: new("member"), ShareSessionEpoch: s.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{acks}}},
	}
	s.epoch++
	call(s.world, s.c, req, func(r *kmsg.ShareAcknowledgeResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}
