package sharing_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/frontend/admin"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

func TestRecordsOfABatchGoTheirOwnWays(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "abcde")
		one, other := r.join(), r.join()
		r.want(one.fetch(4), "a1 b1 c1 d1")
		r.want(other.fetch(4), "e1")
		r.want(other.ack(3, accept, accept), 121)
		r.want(one.ack(0, accept, release, reject), 0)
		r.want(other.fetch(4), "b2")
		r.want(r.progress(), "start 1, lag 3")
		st := r.stats()
		r.want([]any{st.Type, st.MsgBacklog, st.UnackedMessages, st.MsgOutCounter, st.ShareGroup.Rejected, len(st.Consumers)},
			"[Shared 3 3 6 1 2]")
		other.hangUp()
		r.want(one.fetch(4), "b3 e2")
	})
}

func TestLocksExpireUnlessTheyAreRenewed(t *testing.T) {
	withRig(t, func(r *rig) {
		r.want(r.configure(r.root, "share.record.lock.duration.ms", "10000"), 0)
		r.produce(0, "ab")
		slow, heir := r.join(), r.join()
		r.want(slow.fetch(9), "a1 b1")
		began := time.Now()
		r.pause(6 * time.Second)
		r.want(slow.ack(0, renew), 0)
		waiting := heir.fetchRequest(9)
		waiting.MaxWaitMillis = 15_000
		r.want(heir.shown(kafkatest.Call[*kmsg.ShareFetchResponse](heir.c, waiting)), "b2")
		r.want(time.Since(began).Round(time.Second), 10*time.Second)
		r.want(slow.ack(1, accept), 121)
		r.pause(5 * time.Second)
		r.want(heir.fetch(9), "")
		r.pause(2 * time.Second)
		r.want(heir.fetch(9), "a2")
	})
}

func TestAFetchWaitsForRecordsAndForRoom(t *testing.T) {
	withRig(t, func(r *rig) {
		r.want(r.configure(r.root, "share.partition.max.record.locks", "100"), 0)
		one, other := r.join(), r.join()
		wait := func(m *member, meanwhile func()) string {
			req, began := m.fetchRequest(500), time.Now()
			req.MaxWaitMillis = 10_000
			m.c.Send(req)
			r.pause(time.Second)
			meanwhile()
			resp := m.c.Receive(req).(*kmsg.ShareFetchResponse)
			r.want(time.Since(began).Round(time.Second), time.Second)
			return m.shown(resp)
		}
		r.want(len(strings.Fields(wait(one, func() { r.produce(0, strings.Repeat("a", 100)) }))), 100)
		r.produce(0, "b")
		r.want(wait(other, func() { r.want(one.ack(1, slices.Repeat([]int8{accept}, 99)...), 0) }), "b1")
	})
}

func TestAcknowledgementsAndMembersSurviveACrash(t *testing.T) {
	withRig(t, func(r *rig) {
		for _, batch := range []string{"ab", "c", "d", "ef"} {
			r.produce(0, batch)
		}
		m := r.join()
		r.want(m.fetch(5), "a1 b1 c1 d1 e1")
		r.want(m.ack(0, accept, release, reject), 0)
		r.want(m.ack(4, accept), 0)
		r.crash()
		m.c = r.dial("ann")
		r.want(m.heartbeat(m.beat).ErrorCode, 0)
		r.want(m.fetch(9), "error 122")
		m.epoch = 0
		r.want(m.fetch(9), "b2 d1 f1")
	})
}

func TestNoAcknowledgementIsAnsweredBeforeItIsStored(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "a")
		m := r.join()
		r.want(m.fetch(1), "a1")
		r.store.Kill()
		req := m.fetchRequest(1)
		req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{AcknowledgeTypes: []int8{accept}},
		}
		m.c.Send(req)
		r.must(m.c.Conn.SetReadDeadline(time.Now().Add(time.Second)))
		if n, _ := m.c.Conn.Read(make([]byte, 1)); n > 0 {
			r.t.Error("it was answered")
		}
		r.crash()
		r.want(r.join().fetch(1), "a1")
	})
}

func TestTheLargestRecordComesWhateverTheFetchAllows(t *testing.T) {
	withRig(t, func(r *rig) {
		large := strings.Repeat("x", r.Core.Options.MaxMessageSize-100)
		r.produce(0, "a")
		r.produceRecords(0, kafkatest.Record{Value: []byte(large)})
		r.produce(0, "b")
		m := r.join()
		r.want([]any{m.fetch(9), m.fetch(9) == large+"1", m.fetch(9)}, "[a1 true b1]")
	})
}

func TestSessionsCountTheirRequests(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, "ab")
		m := r.join()
		r.want(m.ack(0, accept), 123)
		r.want(m.ack(0, accept), 122)
		m.epoch = 0
		r.want(m.fetch(1), "a1")
		m.epoch = 7
		r.want(m.fetch(1), "error 123")
		m.epoch = 0
		r.want(m.fetch(1), "b1")
		r.want(m.ack(0, accept), 0)
		m.leave()
		r.want(r.join().fetch(9), "b2")
	})
}

func TestWhereAGroupBegins(t *testing.T) {
	for reset, want := range map[string]string{
		"": "", "earliest": "a1 b1", "by_duration:PT1M30S": "b1", "by_duration:P1D": "a1 b1",
	} {
		withRig(t, func(r *rig) {
			r.want(r.configure(r.root, "share.auto.offset.reset", reset), 0)
			for _, batch := range []string{"a", "b"} {
				r.produce(0, batch)
				r.pause(time.Minute)
			}
			r.want(r.join().fetch(9), want)
		})
	}
}

func TestATopicThatIsCreatedAfterTheSubscriptionIsReadFromItsBeginning(t *testing.T) {
	withRig(t, func(r *rig) {
		r.want(r.configure(r.root, "share.auto.offset.reset", "latest"), 0)
		name, topics := brokertest.Parse(r.t, "t"), admin.NewTopicAdmin(&r.Core, nil, false)
		r.must(topics.Delete(r.t.Context(), name))
		m := r.client("ann")
		m.beat = m.heartbeat(0).MemberEpoch
		for _, value := range []string{"a", "b"} { // the second time, it takes the place of one that the group has read
			r.must(r.Catalog.CreatePartitions(r.t.Context(), name, 1))
			r.root = r.dial("root")
			r.produce(0, value)
			r.want(m.heartbeat(m.beat).ErrorCode, 0)
			m.epoch = 0
			r.want(m.fetch(9), value+"1")
			r.must(topics.Delete(r.t.Context(), name))
		}
	})
}

func TestANewPartitionIsReadFromItsBeginning(t *testing.T) {
	withRig(t, func(r *rig) {
		r.edit(func(p *policy.Policies) { p.Retention = nil })
		r.want(r.configure(r.root, "share.auto.offset.reset", "latest"), 0)
		r.produce(0, "old")
		m := r.join()
		r.want(m.fetch(9), "")
		m.hangUp()
		r.must(admin.NewTopicAdmin(&r.Core, nil, false).Grow(r.t.Context(), brokertest.Parse(r.t, "t"), 2))
		for _, batch := range []string{"a", "b", "c"} {
			r.produce(1, batch)
		}
		r.pause(2 * time.Minute)
		r.must(r.Services().Topics.Trim(r.t.Context(), brokertest.Parse(r.t, "t-partition-1")))
		m = r.client("ann")
		r.want(m.heartbeat(0).Assignment.TopicPartitions[0].Partitions, "[0 1]")
		m.partition = 1
		r.want(m.fetch(9), "a1 b1 c1")
	})
}

func TestAGroupKeepsOnlyWhatItHasNotFinished(t *testing.T) {
	withRig(t, func(r *rig) {
		r.edit(func(p *policy.Policies) { p.Retention = nil })
		m := r.join()
		r.want(m.fetch(9), "")
		for _, batch := range strings.Split("abcdefgh", "") {
			r.produce(0, batch)
		}
		m.fetch(9)
		r.want(m.ack(0, accept, accept, accept, accept, release, accept, accept, accept), 0)
		r.pause(2 * time.Minute)
		r.must(r.Services().Topics.Trim(r.t.Context(), brokertest.Parse(r.t, fullName)))
		r.want(r.join().fetch(9), "e2")
		req := &kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -2}}},
		}}
		r.want(kafkatest.Call[*kmsg.ListOffsetsResponse](r.root, req).Topics[0].Partitions[0].Offset, 4)
	})
}
