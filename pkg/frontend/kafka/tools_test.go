package kafka_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/backups/tiering"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
	"geminga/pkg/testkit/storetest"
)

func newestListOffset(c *kafkatest.Client, millis int64, wait time.Duration) kmsg.ListOffsetsResponseTopicPartition {
	req := &kmsg.ListOffsetsRequest{Version: 11, TimeoutMillis: int32(wait.Milliseconds()), Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: millis}}},
	}}
	return kafkatest.Call[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0]
}

func TestOffsetsOfTheTiers(t *testing.T) {
	objects := &storetest.Store{}
	r := start(t, func(o *brokertest.Options) {
		o.Tiering.Stores = []tiering.Store{{Name: "memory", Store: objects}}
		o.Ledger.RetentionTime, o.Ledger.RetentionBytes, o.Ledger.RetentionCheckInterval = -1, -1, 10*time.Millisecond
	})
	if _, err := r.Metadata.Commit(t.Context(), metadata.Txn{}.Then(metadata.Put(metadata.UUIDKey, []byte("a")))); err != nil {
		t.Fatal(err)
	}
	c := r.dialWith("t")
	offload := func(threshold, lag int64) {
		r.editNamespace(func(p *policy.Policies) {
			p.OffloadThreshold, p.OffloadThresholdSeconds, p.OffloadDeletionLag = &threshold, &threshold, &lag
		})
	}
	closeLedger := func() { brokertest.Steps(t, r.Unload(t.Context(), "persistent://public/default/t-partition-0"), nil) }
	await := func(local, tiered, pending int64) {
		t.Helper()
		is := func(millis, want int64) bool {
			got := newestListOffset(c, millis, time.Minute)
			return got.ErrorCode == 0 && got.Offset == want
		}
		brokertest.Eventually(t, fmt.Sprintln("the offsets are", local, tiered, pending), func() bool {
			return is(-4, local) && is(-5, tiered) && is(-6, pending) && is(-2, 0)
		})
	}
	offload(-1, -1)
	produce(c, "t", batchOf("a", "b", "c"))
	await(0, -1, -1)
	offload(0, -1)
	await(0, -1, 0)
	closeLedger()
	await(0, 2, 3)
	offload(0, 0)
	await(3, 2, 3)
	offload(0, -1)
	closeLedger()
	produce(c, "t", batchOf("d", "e"))
	closeLedger()
	produce(c, "t", batchOf("f"))
	await(3, 4, 5)
	offload(-1, -1)

	// Only a search by time needs the store.
	release := make(chan struct{})
	defer close(release)
	objects.SetGate(release)
	closeLedger()
	await(3, 4, 5)
	if got := newestListOffset(c, 0, 50*time.Millisecond); got.ErrorCode != 7 || got.Offset != -1 {
		t.Errorf("a search in a store that hangs: %+v", got)
	}
	if got := newestListOffset(c, -7, time.Minute); got.ErrorCode != 35 {
		t.Errorf("a kind of offset that does not exist: %+v", got)
	}
}

func TestConfigResourcesAndDeletionByID(t *testing.T) {
	c := start(t).dialWith("kept", "t")
	wantList := func(want string, version int16, kinds ...int8) {
		t.Helper()
		req := &kmsg.ListConfigResourcesRequest{Version: version, ResourceTypes: kinds}
		resp := kafkatest.Call[*kmsg.ListConfigResourcesResponse](c, req)
		got := fmt.Sprint(resp.ErrorCode)
		for _, r := range resp.ConfigResources {
			got += fmt.Sprint(" ", r.Type, ":", r.Name)
		}
		if got != want {
			t.Errorf("version %d lists %q of %v, want %q", version, got, kinds, want)
		}
	}
	wantList("0 2:kept 2:t 4:1", 1)
	wantList("0 4:1", 1, 4, 4, 8, 16, 32)
	wantList("0", 0)
	wantList("35", 1, 2, 3)

	describe := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
	describe.AllowAutoTopicCreation = true
	id := kafkatest.Call[*kmsg.MetadataResponse](c, describe).Topics[0].TopicID
	remove := &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
	if got := kafkatest.Call[*kmsg.DeleteTopicsResponse](c, remove).Topics[0]; got.ErrorCode != 0 || got.TopicID != id {
		t.Fatalf("%+v", got)
	}
	wantList("0 2:kept", 1, 2)
	deleted := time.Now().UnixMilli() // an id is made from the time of creation, and bookies in memory need none for all this
	brokertest.Eventually(t, "the next millisecond", func() bool { return time.Now().UnixMilli() > deleted })
	kafkatest.Call[*kmsg.MetadataResponse](c, describe)
	if got := kafkatest.Call[*kmsg.DeleteTopicsResponse](c, remove).Topics[0]; got.ErrorCode != 100 {
		t.Errorf("the id of an earlier topic: %+v", got)
	}
	wantList("0 2:kept 2:t", 1, 2)
}

func TestWhatToolsSeeAsEachRole(t *testing.T) {
	r := startGuarded(t)
	root := r.dialAs("root")
	create := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: "t", NumPartitions: 1, ReplicationFactor: 1},
	}}
	expect(t, "CreateTopics", kafkatest.Call[*kmsg.CreateTopicsResponse](root, create).Topics[0].ErrorCode, 0)
	quorum := &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}
	list := &kmsg.ListConfigResourcesRequest{Version: 1, ResourceTypes: []int8{2}}
	for _, role := range roles {
		c := r.dialAs(role)
		addresses := kafkatest.Call[*kmsg.DescribeQuorumResponse](c, quorum).Nodes[0].Listeners
		topics := kafkatest.Call[*kmsg.ListConfigResourcesResponse](c, list).ConfigResources
		expect(t, role+" sees addresses of bookies", len(addresses) > 0, role == "root")
		expect(t, role+" sees the topic", len(topics) > 0, role != "nobody" && role != "stranger")
	}

	allow := &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: "kafka-cluster", Principal: "User:stranger", Host: "*",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation:           kmsg.ACLOperationDescribe, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}
	expect(t, "CreateACLs", kafkatest.Call[*kmsg.CreateACLsResponse](root, allow).Results[0].ErrorCode, 0)
	for role, want := range map[string]string{"nobody": "31 31", "stranger": "0 31", "consumer": "0 0"} {
		c := r.dialAs(role)
		brokertest.Eventually(t, "with ACLs, "+role+" gets "+want, func() bool {
			return want == fmt.Sprint(kafkatest.Call[*kmsg.DescribeQuorumResponse](c, quorum).ErrorCode,
				kafkatest.Call[*kmsg.ListConfigResourcesResponse](c, list).ErrorCode)
		})
	}
}

func TestThrottlesOfAReassignmentCanBeClearedAndNotSet(t *testing.T) {
	c := start(t).dialWith("t")
	alter := func(kind kmsg.ConfigResourceType, name, config string, op kmsg.IncrementalAlterConfigOp) int16 {
		return kafkatest.Call[*kmsg.IncrementalAlterConfigsResponse](c, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kind, ResourceName: name,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config, Op: op, Value: new("1")}},
			}},
		}).Resources[0].ErrorCode
	}
	const set, remove = kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete
	expect(t, "clear a broker's", alter(kmsg.ConfigResourceTypeBroker, "1", "leader.replication.throttled.rate", remove), 0)
	expect(t, "clear a topic's", alter(kmsg.ConfigResourceTypeTopic, "t", "leader.replication.throttled.replicas", remove), 0)
	expect(t, "set a broker's", alter(kmsg.ConfigResourceTypeBroker, "1", "leader.replication.throttled.rate", set), 42)
	expect(t, "clear another config", alter(kmsg.ConfigResourceTypeBroker, "1", "log.retention.ms", remove), 42)
}
