package kafka_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/backups/tiering"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/storetest"
	"geminga/pkg/topics/topicstats"
)

func TestAStoreThatHangsHoldsUpOnlyOldRecords(t *testing.T) {
	objects := &storetest.Store{}
	r := start(t, func(o *brokertest.Options) {
		o.Tiering.Stores = []tiering.Store{{Name: "memory", Store: objects}}
		o.Ledger.RetentionTime, o.Ledger.RetentionBytes, o.Ledger.RetentionCheckInterval = -1, -1, 10*time.Millisecond
	})
	if _, err := r.Metadata.Commit(t.Context(), metadata.Txn{}.Then(metadata.Put(metadata.UUIDKey, []byte("a")))); err != nil {
		t.Fatal(err)
	}
	c := r.dialWith("old", "new")
	for _, topic := range []string{"old", "new"} {
		name := "persistent://public/default/" + topic + "-partition-0"
		for i := range 4 {
			produce(c, topic, batchOf(fmt.Sprint(i)))
		}
		brokertest.Steps(t, r.Unload(t.Context(), name), nil)
		brokertest.Eventually(t, "the topic is offloaded", func() bool {
			listOffset(c, topic, -1)
			stats, _ := r.TopicStats(t.Context(), name)
			return stats.StoreOnlySize > 0
		})
	}
	release := make(chan struct{})
	objects.SetGate(release)
	for _, topic := range []string{"old", "new"} {
		brokertest.Steps(t, r.Unload(t.Context(), "persistent://public/default/"+topic+"-partition-0"), nil)
	}
	produce(c, "new", batchOf("a", "b", "c", "d"))
	if got := listOffset(c, "new", -2); got.ErrorCode != 0 || got.Offset != 0 {
		t.Errorf("the start is %+v", got)
	}
	get := fetchRequest(1, "old", "new")
	get.Topics[1].Partitions[0].FetchOffset, get.MaxWaitMillis, get.MinBytes = 4, 30_000, 1
	got := kafkatest.Call[*kmsg.FetchResponse](c, get).Topics
	if old := got[0].Partitions[0]; old.ErrorCode != 0 || len(old.RecordBatches) > 0 || old.HighWatermark != 4 {
		t.Errorf("the partition that needs the store: %+v", old)
	}
	if records := listed(t, got[1].Partitions[0].RecordBatches); records != " 4=a 5=b 6=c 7=d" {
		t.Errorf("the other has %q", records)
	}
	stats, _ := r.TopicStats(t.Context(), "persistent://public/default/old-partition-0")
	if why := stats.Subscriptions[topicstats.OutsideGroups].BlockedOn; why != topicstats.ReasonObjectStore {
		t.Errorf("the consumer is blocked on %q", why)
	}
	get.Topics[1].Partitions[0].FetchOffset = 8
	c.Send(get)
	close(release)
	if records := listed(t, c.Receive(get).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches); records != " 1=1 2=2 3=3" {
		t.Errorf("when the store answers, it has %q", records)
	}
}
