package backup_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/kafkalog/kafkaimport"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/storetest"
	"geminga/pkg/topics/topic"
	"geminga/pkg/topics/topicstats"
)

// A consumer that keeps its own position may have got beyond a backup. After a restore it must get all new records.

func (s *kafkaSite) restoreElsewhere(id, only string) *kafkaSite {
	s.t.Helper()
	brokertest.Elapse(time.Second)
	other := newKafkaSite(s.t, fmt.Sprint("site-", time.Now().UnixMilli()), s.objects)
	other.do(restoring(id, only, ""))
	return other
}

func (s *kafkaSite) restoreWhole(id string) *kafkaSite { return s.restoreElsewhere(id, "") }

func (s *kafkaSite) restoreInPlace(id string) *kafkaSite {
	s.t.Helper()
	s.deleteOrders()
	s.do(restoring(id, orders, ""))
	return s
}

var waysToRestore = map[string]func(s *kafkaSite, id string) *kafkaSite{
	"everything":       (*kafkaSite).restoreWhole,
	"a part elsewhere": func(s *kafkaSite, id string) *kafkaSite { return s.restoreElsewhere(id, orders) },
	"after a deletion": (*kafkaSite).restoreInPlace,
}

func inEachWay(t *testing.T, name string, test func(s *kafkaSite, restore func(*kafkaSite, string) *kafkaSite)) {
	for way, restore := range waysToRestore {
		t.Run(name+"/"+way, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // until what a crash has left waiting gives up
				s := newKafkaSite(t, "source", &storetest.Store{})
				s.createOrders()
				test(s, restore)
			})
		})
	}
}

func (s *kafkaSite) unload() { s.must(s.Unload(s.t.Context(), firstOfOrders)) }

func (s *kafkaSite) compact() {
	s.must(s.Services().Topics.Compact(s.t.Context(), s.name(firstOfOrders)))
	brokertest.Elapse(time.Second)
}

// expire lets retention take all that the partition has.
func (s *kafkaSite) expire() {
	s.t.Helper()
	s.offsetAt(latest)
	s.setPolicies(orders, func(p *policy.Policies) { p.Retention = &policy.Retention{Minutes: 1, MB: -1} })
	brokertest.Elapse(6 * time.Hour)
	if left := s.list(firstOfOrders).Ledgers; left[0].Closed {
		s.t.Fatalf("retention has left %+v", left)
	}
	s.setPolicies(orders, func(p *policy.Policies) { p.Retention = nil })
}

func steps(all ...func(*kafkaSite)) func(*kafkaSite) {
	return func(s *kafkaSite) {
		for _, step := range all {
			step(s)
		}
	}
}

func TestNoConsumerSkipsRecordsAfterARestore(t *testing.T) {
	fill := func(s *kafkaSite) { s.produce(0, 4) }
	deleteAll := func(s *kafkaSite) { s.deleteRecords(latest) }
	for name, c := range map[string]struct {
		before  func(*kafkaSite) // the backup
		between func(*kafkaSite) // the restore and the new records
	}{
		"at once":                 {},
		"an empty partition":      {before: func(s *kafkaSite) { s.offsetAt(latest) }},
		"a partition never used":  {before: func(*kafkaSite) {}},
		"Pulsar's messages":       {before: func(s *kafkaSite) { s.publish(firstOfOrders, 0, 4) }},
		"all had expired":         {before: steps(fill, (*kafkaSite).expire)},
		"all had been deleted":    {before: steps(fill, deleteAll)},
		"an open transaction":     {before: steps(fill, (*kafkaSite).beginTransaction)},
		"a crash":                 {between: (*kafkaSite).restart},
		"a move":                  {between: (*kafkaSite).unload},
		"all expires":             {between: (*kafkaSite).expire},
		"all expires, then crash": {between: steps((*kafkaSite).expire, (*kafkaSite).restart)},
		"all is deleted":          {between: deleteAll},
		"a compaction": {between: func(s *kafkaSite) {
			s.configure("cleanup.policy", kmsg.IncrementalAlterConfigOpSet, "compact")
			s.compact()
		}},
		"the store is down": {between: func(s *kafkaSite) {
			s.offsetAt(earliest)
			s.unload()
			s.objects.Always(storetest.Refuses)
			s.restart()
		}},
	} {
		inEachWay(t, name, func(s *kafkaSite, restore func(*kafkaSite, string) *kafkaSite) {
			if c.before == nil {
				fill(s)
			} else {
				c.before(s)
			}
			id := s.backUp()
			lost := s.produce(4, 7)
			s = restore(s, id)
			s.wantFrom(lost, nil)
			if c.between != nil {
				c.between(s)
				s.wantFrom(lost, nil)
			}
			if first := s.produce(10, 15)[0]; first <= slices.Max(lost) || first >= 1<<53 {
				s.t.Errorf("the first new record has the offset %d", first)
			}
			s.wantFrom(lost, numbers(10, 15))
			s.restart()
			s.publish(firstOfOrders, 15, 16)
			s.wantFrom(lost, numbers(10, 16))
			s.objects.SetFaults(nil)
		})
	}
}

func TestNoOffsetIsGivenTwiceAcrossRestores(t *testing.T) {
	inEachWay(t, "chain", func(s *kafkaSite, restore func(*kafkaSite, string) *kafkaSite) {
		s.produce(0, 2)
		older := s.backUp()
		lost := s.produce(2, 3)[1:]
		newer := s.backUp()
		again := func(id string, old []string) {
			s.t.Helper()
			s = restore(s, id)
			fresh := s.produce(10, 12)
			s.wantFrom(lost, numbers(10, 12))
			s.wantFrom([]int64{0}, append(old, numbers(10, 12)...))
			lost = fresh
		}
		again(older, numbers(0, 2))
		again(older, numbers(0, 2))
		again(newer, numbers(0, 3))
		ofRestored := s.backUp()
		lost = s.produce(12, 14)
		again(ofRestored, append(numbers(0, 3), numbers(10, 12)...))

		s = restore(s, older)
		s = restore(s, s.backUp()) // nobody has opened the topic
		s.offsetAt(latest)
		again(s.backUp(), numbers(0, 2)) // nobody has written to it
	})
}

func TestARestoredTopicIsOpenedAgainAfterAnyFailure(t *testing.T) {
	for n := range 4 {
		inEachWay(t, fmt.Sprint(n, " lost answers"), func(s *kafkaSite, restore func(*kafkaSite, string) *kafkaSite) {
			s.produce(0, 4)
			id := s.backUp()
			lost := s.produce(4, 6)
			s = restore(s, id)
			s.client.UnknownNext(bookietest.Commit, n)
			s.produce(10, 12)
			s.restart()
			s.wantFrom(lost, numbers(10, 12))
		})
	}
}

// Messages from before a topic had offsets are numbered by what is left of them, which may differ after a restore.
func TestATopicThatGetsItsOffsetsAfterTheBackup(t *testing.T) {
	for _, written := range []int{4, 6} {
		inEachWay(t, fmt.Sprint(written), func(s *kafkaSite, restore func(*kafkaSite, string) *kafkaSite) {
			s.off = true
			s.restart()
			s.publish(firstOfOrders, 0, 4)
			id := s.backUp()
			s.off = false
			s.restart()
			lost := s.produce(20, 23)
			s = restore(s, id)
			s.publish(firstOfOrders, 4, written)
			s.produce(written, 12)
			s.wantFrom(lost, numbers(0, 12))
		})
	}
}

func TestACopyFromKafkaKeepsItsOffsetsUntilItEnds(t *testing.T) {
	const source = "kafka/topic"
	mark := func(s *kafkaSite, op kmsg.IncrementalAlterConfigOp) {
		s.configure(kafkaimport.Config, op, kafkaimport.Mark{Source: source}.String())
	}
	copyOne := func(s *kafkaSite, n int64) {
		records := numbered(int(n))
		records[0].Offset = n
		stretch := kafkaimport.Stretch{Source: source, After: n, Until: n + 1}
		stretch.Batches = []kafkaimport.Batch{{Data: kafkatest.Stored(n, n+1, records, nil)}}
		s.send(new(kafkaimport.TransactionalID), stretch.Encode())
	}
	inEachWay(t, "copy", func(s *kafkaSite, restore func(*kafkaSite, string) *kafkaSite) {
		mark(s, kmsg.IncrementalAlterConfigOpSet)
		copyOne(s, 0)
		id := s.backUp()
		copyOne(s, 1)
		mark(s, kmsg.IncrementalAlterConfigOpDelete)
		lost := s.produce(2, 5)
		s = restore(s, id)
		copyOne(s, 1)
		s.backUp()
		mark(s, kmsg.IncrementalAlterConfigOpDelete)
		s.produce(10, 14)
		s.wantFrom([]int64{1}, append(numbers(1, 2), numbers(10, 14)...))
		s.wantFrom(lost, numbers(10, 14))
	})
}

// A topic that is deleted and created again resets such a consumer, which then may go to the end.
func TestAConnectionKeepsItsPositionInARestoredTopic(t *testing.T) {
	for from, want := range map[string]int16{orders: 0, orders + "2": codeOutOfRange} {
		bubble.Test(t, func(t *testing.T) {
			s := newKafkaSite(t, "source", &storetest.Store{})
			s.createOrders()
			s.must(s.Catalog.CreatePartitions(t.Context(), s.name(orders+"2"), 1))
			s.publish(orders+"2-partition-0", 0, 9)
			s.produce(0, 2)
			id := s.backUp()
			s.produce(2, 4)
			c := s.dialKafka()
			defer leave(c)
			kafkatest.Call[*kmsg.FetchResponse](c, fetchFrom(0, 0))
			s.deleteOrders()
			s.do(restoring(id, from, orders))
			s.produce(10, 11)
			got := kafkatest.Call[*kmsg.FetchResponse](c, fetchFrom(4, 0)).Topics[0].Partitions[0]
			if got.ErrorCode != want || want == 0 && len(got.RecordBatches) == 0 {
				t.Errorf("when %s has become orders, the consumer gets %+v", from, got)
			}
		})
	}
}

func (s *kafkaSite) summary(name string) *topic.Summary {
	item, err := s.Metadata.Get(s.t.Context(), topic.Key(s.name(name)))
	s.must(err)
	return topic.DecodeSummary(item.Value)
}

func (s *kafkaSite) wantLags(want map[string]int64) {
	s.t.Helper()
	brokertest.Elapse(time.Minute)
	check := func(state string, group string, lag int64) {
		s.t.Helper()
		if lag != want[group] {
			s.t.Errorf("in the %s topic the lag of %s is %d, want %d", state, group, lag, want[group])
		}
	}
	s.offsetAt(latest)
	st, err := s.Services().Topics.StatsOf(s.t.Context(), s.name(firstOfOrders), topicstats.Options{})
	s.must(err)
	for group := range want {
		check("open", group, st.Subscriptions[group].MsgBacklog)
	}
	s.unload()
	closed := s.Topics.GroupStatsOfClosed(s.name(firstOfOrders), s.summary(firstOfOrders))
	if len(closed) == 0 {
		s.t.Error("the closed topic has no groups")
	}
	for _, g := range closed {
		check("closed", g.ID, g.Lag)
	}
}

func (s *kafkaSite) wantShareLag(want int64) {
	s.t.Helper()
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
		{GroupID: "sharing", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "orders", Partitions: []int32{0}}}},
	}}
	resp := ask(s, req, func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 { return r.Groups[0].ErrorCode })
	if got := resp.Groups[0].Topics[0].Partitions[0]; got.Lag != want {
		s.t.Errorf("the share group is at %+v, want a lag of %d", got, want)
	}
}

func TestLagCountsNoOffsetThatARestoreHasLeftOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newKafkaSite(t, "source", &storetest.Store{})
		s.createOrders()
		s.produce(0, 4)
		s.commit("behind", 1)
		s.commit("done", 4)
		share := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "sharing", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "orders", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 2}}},
		}}
		ask(s, share, func(r *kmsg.AlterShareGroupOffsetsResponse) int16 { return r.ErrorCode })
		s = s.restoreWhole(s.backUp())
		s.commit("ahead", 7)
		s.wantLags(map[string]int64{"behind": 3, "done": 0, "ahead": 0, "sharing": 2})
		s.wantShareLag(2)
		s.produce(10, 12)
		s = s.restoreWhole(s.backUp())
		s.produce(12, 13)
		s.wantLags(map[string]int64{"behind": 6, "done": 3, "ahead": 3, "sharing": 5})
		s.wantShareLag(5)
	})
}

// Kafka's clients may have come to a topic only after the backup, so the backup cannot tell that nobody has an offset in it.
func TestARestoredTopicIsNotDeletedAsInactive(t *testing.T) {
	for name, before := range map[string]func(*kafkaSite){
		"never used":        func(*kafkaSite) {},
		"Pulsar's messages": func(s *kafkaSite) { s.publish(firstOfOrders, 0, 2) },
	} {
		for state, then := range map[string]func(*kafkaSite){"open": func(*kafkaSite) {}, "closed": (*kafkaSite).unload} {
			inEachWay(t, name+"/"+state, func(s *kafkaSite, restore func(*kafkaSite, string) *kafkaSite) {
				before(s)
				id := s.backUp()
				lost := s.produce(2, 5)
				s = restore(s, id)
				s.changes = append(s.changes, deletesInactiveTopics)
				s.restart()
				hangUp(s.subscribe(firstOfOrders, "reader"))
				then(s)
				brokertest.Elapse(3 * time.Hour)
				if s.list(firstOfOrders) == nil {
					s.t.Error("the partition is deleted")
				}
				s.produce(10, 20)
				s.wantFrom(lost, numbers(10, 20))
			})
		}
	}
}

func TestARestoredTopicWithoutOffsetsIsDeletedAsInactive(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, "source", &storetest.Store{})
		s.publish(orders, 0, 2)
		other := newSite(t, "other", s.objects, deletesInactiveTopics)
		other.do(restoring(s.backUp(), "", ""))
		brokertest.Elapse(3 * time.Hour)
		if other.list(orders) != nil {
			t.Error("the topic is still there")
		}
	})
}

func deletesInactiveTopics(o *brokertest.Options) {
	o.Rules.DeleteInactive, o.Rules.InactiveCheck = true, check
	o.Ledger.RetentionTime, o.Ledger.RetentionBytes = 0, 0
}
