package kafka_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

func creation(topic string, partitions int32, configs ...string) *kmsg.CreateTopicsRequest {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: partitions, ReplicationFactor: 3}
	for _, pair := range configs {
		name, value, _ := strings.Cut(pair, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

func createBy(c *kafkatest.Client, req *kmsg.CreateTopicsRequest) int16 {
	return kafkatest.Call[*kmsg.CreateTopicsResponse](c, req).Topics[0].ErrorCode
}

func deleteTopic(c *kafkatest.Client, topic string) int16 {
	return kafkatest.Call[*kmsg.DeleteTopicsResponse](c, &kmsg.DeleteTopicsRequest{
		Version: 5, TopicNames: []string{topic},
	}).Topics[0].ErrorCode
}

func growTopic(c *kafkatest.Client, topic string, count int32, validateOnly bool) int16 {
	req := &kmsg.CreatePartitionsRequest{
		Version: 3, ValidateOnly: validateOnly, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}},
	}
	return kafkatest.Call[*kmsg.CreatePartitionsResponse](c, req).Topics[0].ErrorCode
}

func deleteRecords(c *kafkatest.Client, topic string, before int64) kmsg.DeleteRecordsResponseTopicPartition {
	req := &kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}},
	}}
	return kafkatest.Call[*kmsg.DeleteRecordsResponse](c, req).Topics[0].Partitions[0]
}

func describeConfigs(
	c *kafkatest.Client, kind kmsg.ConfigResourceType, name string, only ...string,
) kmsg.DescribeConfigsResponseResource {
	req := &kmsg.DescribeConfigsRequest{
		Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: only}},
	}
	return kafkatest.Call[*kmsg.DescribeConfigsResponse](c, req).Resources[0]
}

// ownConfigs shows what a topic sets as " name=value" each.
func ownConfigs(c *kafkatest.Client, topic string) (text string) {
	for _, config := range describeConfigs(c, kmsg.ConfigResourceTypeTopic, topic).Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			text += " " + config.Name + "=" + *config.Value
		}
	}
	return text
}

func replaceConfigs(c *kafkatest.Client, kind kmsg.ConfigResourceType, resource, name, value string) int16 {
	req := &kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}}},
	}}
	return kafkatest.Call[*kmsg.AlterConfigsResponse](c, req).Resources[0].ErrorCode
}

// changeConfigs takes changes such as "set name=value".
func changeConfigs(c *kafkatest.Client, topic string, validateOnly bool, changes ...string) int16 {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for _, change := range changes {
		verb, pair, _ := strings.Cut(change, " ")
		name, value, _ := strings.Cut(pair, "=")
		op := kmsg.IncrementalAlterConfigOp(slices.Index([]string{"set", "delete", "append", "subtract"}, verb))
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: &value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{r},
	}
	return kafkatest.Call[*kmsg.IncrementalAlterConfigsResponse](c, req).Resources[0].ErrorCode
}

func logDirTopics(c *kafkatest.Client, topics ...kmsg.DescribeLogDirsRequestTopic) []kmsg.DescribeLogDirsResponseDirTopic {
	return kafkatest.Call[*kmsg.DescribeLogDirsResponse](c, &kmsg.DescribeLogDirsRequest{Version: 4, Topics: topics}).Dirs[0].Topics
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestCreateTopics(t *testing.T) {
	c := start(t).dial()
	changed := func(change func(*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsRequestTopic)) *kmsg.CreateTopicsRequest {
		req := creation("t", -1)
		change(req, &req.Topics[0])
		return req
	}
	assigned := func(factor int16, partitions ...int32) *kmsg.CreateTopicsRequest {
		req := creation("t", -1)
		topic := &req.Topics[0]
		topic.ReplicationFactor = factor
		for _, p := range partitions {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
				Partition: p, Replicas: []int32{1},
			})
		}
		return req
	}
	for code, requests := range map[int16][]*kmsg.CreateTopicsRequest{
		0: {changed(func(r *kmsg.CreateTopicsRequest, _ *kmsg.CreateTopicsRequestTopic) { r.ValidateOnly = true })},
		17: {
			creation("", 1), creation("..", 1), creation("a b", 1), creation("ä", 1), creation(strings.Repeat("x", 250), 1),
			creation("t-partition-1", 1),
		},
		37: {creation("t", 0), creation("t", -2), creation("t", policy.MaxPartitions+1)},
		38: {assigned(0), assigned(-2)},
		39: {assigned(-1, 0, 2), assigned(-1, 0, 0)},
		40: {creation("t", 1, "retention=1"), creation("t", 1, "retention.ms=soon")},
		42: {
			assigned(1, 0), changed(func(r *kmsg.CreateTopicsRequest, t *kmsg.CreateTopicsRequestTopic) {
				r.Topics = append(r.Topics, *t)
			}),
		},
	} {
		for _, req := range requests {
			expect(t, fmt.Sprintf("%+v", req.Topics), createBy(c, req), code)
		}
	}
	expect(t, "a topic after all that", metadataOf(c, "t", false).ErrorCode, 3)
	expect(t, "a bad name in Metadata", metadataOf(c, "a b", true).ErrorCode, 17)

	for topic, req := range map[string]*kmsg.CreateTopicsRequest{
		"t": assigned(-1, 1, 0), "a/b/t": creation("a/b/t", 2), strings.Repeat("x", 249): creation(strings.Repeat("x", 249), 2),
	} {
		made := kafkatest.Call[*kmsg.CreateTopicsResponse](c, req).Topics[0]
		m := metadataOf(c, topic, false)
		if made.ErrorCode != 0 || made.NumPartitions != 2 || len(m.Partitions) != 2 || m.TopicID != made.TopicID {
			t.Errorf("%s: error %d; in Metadata %+v", topic, made.ErrorCode, m)
		}
		expect(t, "produce", produce(c, topic, batchOf("a")).ErrorCode, 0)
		expect(t, "once more", createBy(c, req), 36)
	}
	expect(t, "fewer partitions", growTopic(c, "t", 1, false), 37)
	expect(t, "as many partitions", growTopic(c, "t", 2, false), 37)
	expect(t, "more, in theory", growTopic(c, "t", 9, true), 0)
	expect(t, "more", growTopic(c, "t", 3, false), 0)
	expect(t, "partitions", len(metadataOf(c, "t", false).Partitions), 3)
}

func TestDeletedTopicsStayAwayUnderTheirClients(t *testing.T) {
	r := start(t)
	c := r.dialWith("partitioned")
	brokertest.Steps(t, r.Catalog.Create(t.Context(), brokertest.Parse(t, "plain")), nil)
	expect(t, "partitions for a topic without", growTopic(c, "plain", 2, false), 37)
	for _, topic := range []string{"partitioned", "plain"} {
		expect(t, "set a config", changeConfigs(c, topic, false, "set flush.ms=1"), 0)
		expect(t, "produce", produce(c, topic, batchOf("old")).ErrorCode, 0)
		expect(t, "fetch", listed(t, fetch(c, topic, 0).RecordBatches), " 0=old")
		expect(t, "delete", deleteTopic(r.dial(), topic), 0)
		brokertest.Eventually(t, "the producer learns it", func() bool { return produce(c, topic, batchOf("lost")).ErrorCode == 3 })
		expect(t, "fetch afterwards", fetch(c, topic, 0).ErrorCode, 3)
		expect(t, "delete again", deleteTopic(c, topic), 3)

		expect(t, "create again", metadataOf(c, topic, true).ErrorCode, 0)
		expect(t, "produce again", produce(c, topic, batchOf("new")).ErrorCode, 0)
		expect(t, "fetch again", listed(t, fetch(c, topic, 0).RecordBatches), " 0=new")
		expect(t, "configs", ownConfigs(c, topic), "")
	}
}

func TestAlterConfigs(t *testing.T) {
	r := start(t)
	c := r.dial()
	expect(t, "create", createBy(c, creation("t", 1, "retention.ms= 90000 ", "flush.ms=5")), 0)
	for _, step := range []struct {
		changes []string
		code    int16
		want    string
	}{
		{[]string{"set flush.ms=6", "set retention.ms=x"}, 40, " flush.ms=5 retention.ms=90000"},
		{[]string{"set flush.ms=6", "delete flush.ms"}, 42, " flush.ms=5 retention.ms=90000"},
		{[]string{"append flush.ms=6"}, 40, " flush.ms=5 retention.ms=90000"},
		{[]string{"delete flush.ms", "append cleanup.policy=compact"}, 0, " cleanup.policy=delete,compact retention.ms=90000"},
		{[]string{"subtract cleanup.policy=delete"}, 0, " cleanup.policy=compact retention.ms=90000"},
	} {
		before := ownConfigs(c, "t")
		expect(t, "validate", changeConfigs(c, "t", true, step.changes...), step.code)
		expect(t, "after validating", ownConfigs(c, "t"), before)
		expect(t, fmt.Sprint(step.changes), changeConfigs(c, "t", false, step.changes...), step.code)
		expect(t, fmt.Sprint(step.changes), ownConfigs(c, "t"), step.want)
	}
	expect(t, "replace", replaceConfigs(c, kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "1"), 0)
	expect(t, "replaced", ownConfigs(c, "t"), " retention.bytes=1")
	p, _, err := r.Catalog.Policies.PoliciesOfTopic(t.Context(), brokertest.Parse(t, "t"))
	if err != nil || *p.Retention != (policy.Retention{Minutes: 7 * 24 * 60, MB: 1}) || *p.CompactionThreshold != 0 ||
		p.InactiveTopics.Delete {
		t.Errorf("policies: %+v, %v", p, err)
	}
	shown := describeConfigs(c, kmsg.ConfigResourceTypeBroker, "1", "message.max.bytes").Configs
	if len(shown) != 1 || *shown[0].Value != fmt.Sprint(r.Options.MaxMessageSize) {
		t.Errorf("message.max.bytes: %+v", shown)
	}
}

func TestConfigsActOnProduce(t *testing.T) {
	c := start(t).dial()
	expect(t, "create", createBy(c, creation("t", 1, "max.message.bytes=200", "message.timestamp.type=LogAppendTime")), 0)
	expect(t, "a large batch", produce(c, "t", batchOf(strings.Repeat("x", 200))).ErrorCode, 10)
	before := time.Now().UnixMilli()
	stamped := produce(c, "t", batchOf("a")).LogAppendTime
	if found := listOffset(c, "t", 0); stamped < before || found.Timestamp != stamped {
		t.Errorf("appended at %d, not before %d; the record has %d", stamped, before, found.Timestamp)
	}
	expect(t, "alter", replaceConfigs(c, kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "compact"), 0)
	brokertest.Eventually(t, "records need keys", func() bool { return produce(c, "t", batchOf("a")).ErrorCode == 87 })
	for codec := range int16(5) {
		compress := func(b *kmsg.RecordBatch) { b.Attributes = codec }
		expect(t, "no key", produce(c, "t", batchWith(compress, "a")).ErrorCode, 87)
		got := produce(c, "t", kafkatest.Batch([]kafkatest.Record{{Key: []byte{}, Value: make([]byte, 300)}}, compress))
		expect(t, "an empty key", fmt.Sprint(got.ErrorCode, got.LogAppendTime), "0 -1")
	}
	expect(t, "delete records", deleteRecords(c, "t", 1).ErrorCode, 44)
}

func TestRetentionSparesTheLastValuesOfACompactedTopic(t *testing.T) {
	r := start(t, func(o *brokertest.Options) {
		o.Ledger.MaxEntriesPerLedger, o.Ledger.MinRolloverTime, o.Compaction.Check = 1, time.Nanosecond, 10*time.Millisecond
	})
	c := r.dial()
	for _, cleanup := range []string{"delete", "compact"} {
		expect(t, "create", createBy(c, creation(cleanup, 1, "cleanup.policy="+cleanup, "retention.bytes=1", "segment.bytes=100")), 0)
		for _, key := range []string{"once", "often", "often", "often", "often", "often"} {
			produce(c, cleanup, kafkatest.Batch([]kafkatest.Record{
				{Key: []byte(key), Value: []byte(key), Headers: []kmsg.Header{{Value: make([]byte, 600<<10)}}},
			}, nil))
		}
		name := brokertest.Parse(t, cleanup+"-partition-0")
		brokertest.Eventually(t, "the log is trimmed", func() bool {
			err := r.Topics.Admin.Trim(t.Context(), name)
			in, unknown := r.Topics.Admin.Internals(t.Context(), name)
			return err == nil && unknown == nil && len(in.Ledgers) <= 4
		})
	}
	expect(t, "the first record of the other topic", fetch(c, "delete", 0).ErrorCode, 1)
	expect(t, "the first key", listed(t, fetch(c, "compact", 0).RecordBatches), " 0=once")
	brokertest.Eventually(t, "old values are gone", func() bool {
		return listed(t, fetch(c, "compact", 1).RecordBatches) == " 5=often"
	})
}

func TestDeleteRecordsAndLogDirs(t *testing.T) {
	r := start(t)
	c := r.dialWith("t")
	produce(c, "t", batchOf("a", "b", "c"))
	size := logDirTopics(c)[0].Partitions[0].Size
	expect(t, "it has a size", size > 60, true)
	expect(t, "another partition", len(logDirTopics(c, kmsg.DescribeLogDirsRequestTopic{Topic: "t", Partitions: []int32{1}})), 0)
	brokertest.Steps(t, r.Unload(t.Context(), "persistent://public/default/t-partition-0"), nil)
	expect(t, "its size when it is closed", logDirTopics(c)[0].Partitions[0].Size, size)

	expect(t, "beyond the end", deleteRecords(c, "t", 4).ErrorCode, 1)
	expect(t, "new start", deleteRecords(c, "t", 2).LowWatermark, 2)
	expect(t, "fetch before it", fetch(c, "t", 1).ErrorCode, 1)
	expect(t, "back", deleteRecords(c, "t", 1).LowWatermark, 2)
	expect(t, "all", deleteRecords(c, "t", -1).LowWatermark, 3)
}

func TestPermissionsOfAdministration(t *testing.T) {
	r := startGuarded(t)
	root := r.dialAs("root")
	for _, role := range roles {
		c, isAdmin := r.dialAs(role), role == "admin" || role == "root"
		mayUse := role != "nobody" && role != "stranger"
		expect(t, "create", createBy(root, creation(role, 1)), 0)
		produce(root, role, batchOf("a"))
		for _, request := range []struct {
			name    string
			allowed bool
			call    func(topic string) int16
		}{
			{"DescribeConfigs", mayUse, func(t string) int16 { return describeConfigs(c, kmsg.ConfigResourceTypeTopic, t).ErrorCode }},
			{"AlterConfigs", isAdmin, func(t string) int16 { return replaceConfigs(c, kmsg.ConfigResourceTypeTopic, t, "flush.ms", "1") }},
			{"IncrementalAlterConfigs", isAdmin, func(t string) int16 { return changeConfigs(c, t, false, "set flush.ms=2") }},
			{"CreatePartitions", isAdmin, func(t string) int16 { return growTopic(c, t, 2, false) }},
			{"DeleteRecords", isAdmin, func(t string) int16 { return deleteRecords(c, t, -1).ErrorCode }},
			{"DeleteTopics", isAdmin, func(t string) int16 { return deleteTopic(c, t) }},
		} {
			want := map[bool]string{true: "0 3", false: "29 29"}[request.allowed]
			expect(t, request.name+" as "+role, fmt.Sprint(request.call(role), request.call("missing")), want)
		}
		got := fmt.Sprint(createBy(c, creation("nobody", 1)), createBy(c, creation(role+"2", 1)))
		expect(t, "CreateTopics as "+role, got, map[bool]string{true: "36 0", false: "29 29"}[isAdmin])
		expect(t, "the topic after "+role, ownConfigs(root, role)+listed(t, fetch(root, role, 0).RecordBatches),
			map[bool]string{false: " 0=a"}[isAdmin])

		expect(t, "DescribeLogDirs as "+role, len(logDirTopics(c)) > 0, mayUse)
		expect(t, "DescribeLogDirs by name as "+role,
			len(logDirTopics(c, kmsg.DescribeLogDirsRequestTopic{Topic: "nobody", Partitions: []int32{0}})) > 0, mayUse)
		expect(t, "alter a broker as "+role, replaceConfigs(c, kmsg.ConfigResourceTypeBroker, "1", "a", "b"),
			map[bool]int16{true: 42, false: 31}[role == "root"])
		expect(t, "describe a broker as "+role, describeConfigs(c, kmsg.ConfigResourceTypeBroker, "1").ErrorCode, 0)
		expect(t, "DescribeCluster as "+role,
			len(kafkatest.Call[*kmsg.DescribeClusterResponse](c, &kmsg.DescribeClusterRequest{}).Brokers), 1)
		expect(t, "ListPartitionReassignments as "+role,
			kafkatest.Call[*kmsg.ListPartitionReassignmentsResponse](c, &kmsg.ListPartitionReassignmentsRequest{}).ErrorCode, 0)
	}
}
