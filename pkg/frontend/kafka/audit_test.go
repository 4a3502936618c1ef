package kafka_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/kafkatest"
)

// unaudited are the requests that change nothing, and the daily work of producers and consumers. Only their refusals are audited.
const unaudited = `
	ApiVersions Metadata ListOffsets OffsetForLeaderEpoch FindCoordinator OffsetFetch ListGroups ListTransactions
	ListConfigResources ListPartitionReassignments ElectLeaders SASLHandshake SASLAuthenticate
	Produce InitProducerID AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit
	Fetch JoinGroup SyncGroup Heartbeat LeaveGroup ConsumerGroupHeartbeat ShareGroupHeartbeat ShareFetch ShareAcknowledge`

func resetTo(offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
	}}
}

func setRetention(millis string) *kmsg.IncrementalAlterConfigsRequest {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &millis}},
	}}}
}

func changingRequests() []kmsg.Request {
	return []kmsg.Request{
		&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}},
		&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "new", Count: 2}}},
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: 2, ResourceName: "t"}}},
		setRetention("3600000"),
		&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "t", Partitions: make([]kmsg.AlterPartitionAssignmentsRequestTopicPartition, 1)},
		}},
		&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
		}},
		&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
			{ProducerID: 7, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}},
		}},
		&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
			{ResourceType: 2, ResourceName: "t", Principal: "User:x", Host: "*", Operation: 3, PermissionType: 3},
		}},
		&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 2, Operation: 1, PermissionType: 1}}},
		&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: "x", Mechanism: 1, Iterations: 4096, Salt: []byte("s"), SaltedPassword: make([]byte, 32)},
		}},
		&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e9}},
		}}},
		resetTo(1),
		&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: "t", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)},
		}},
		&kmsg.DeleteGroupsRequest{Groups: []string{"g"}},
		&kmsg.AlterShareGroupOffsetsRequest{GroupID: "s", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}}},
		}},
		&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "s", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}},
		&kmsg.DeleteTopicsRequest{TopicNames: []string{"new"}},
	}
}

func startAudited(t *testing.T) (*rig, *authtest.AuditLog) {
	log := &authtest.AuditLog{}
	r := startGuarded(t, func(o *brokertest.Options) { o.Logger, o.Transactions.Enabled = log.Logger(), true })
	c := r.dialAs("root")
	metadataOf(c, "t", true)
	produce(c, "t", batchOf("x", "y"))
	log.Take()
	return r, log
}

func TestEveryChangingRequestIsAudited(t *testing.T) {
	r, log := startAudited(t)
	known := strings.Fields(unaudited)
	for _, role := range []string{"stranger", "root"} {
		c := r.dialAs(role)
		for _, req := range changingRequests() {
			name := kmsg.NameForKey(req.Key())
			known = append(known, name)
			kafkatest.Call[kmsg.Response](c, req)
			got := log.Take()
			if len(got) != 1 || got[0].Action != name || got[0].Role != role || got[0].Resource == "" ||
				(got[0].Outcome == "denied") != (role == "stranger") {
				t.Errorf("%s as %s has the records %+v", name, role, got)
			}
		}
	}
	for _, key := range kafkatest.Call[*kmsg.ApiVersionsResponse](r.dial(), &kmsg.ApiVersionsRequest{}).ApiKeys {
		if name := kmsg.NameForKey(key.ApiKey); !slices.Contains(known, name) && !strings.Contains(name, "Describe") {
			t.Errorf("%s is served: add it to changingRequests or to unaudited", name)
		}
	}
}

func TestAuditRecordsNameValuesAndRefusals(t *testing.T) {
	r, log := startAudited(t)
	root, stranger := r.dialAs("root"), r.dialAs("stranger")
	for _, req := range []kmsg.Request{setRetention("3600000"), setRetention("7200000"), resetTo(1), resetTo(2), resetTo(0)} {
		kafkatest.Call[kmsg.Response](root, req)
	}
	for range 3 { // repetitions are summed up later
		produce(stranger, "t", batchOf("x"))
		fetch(stranger, "t", 0)
	}
	r.dialSASL().LogIn("PLAIN", "ann\x00SECRET")
	var got []string
	for _, r := range log.Take() {
		if strings.Contains(r.Line, "SECRET") {
			t.Errorf("a secret is in %s", r.Line)
		}
		got = append(got, r.String())
	}
	want := `root done IncrementalAlterConfigs topic:persistent://public/default/t {} {"retention.ms":"3600000"}
root done IncrementalAlterConfigs topic:persistent://public/default/t {"retention.ms":"3600000"} {"retention.ms":"7200000"}
root done OffsetCommit group:g {} {"t/0":1}
root done OffsetCommit group:g {"t/0":2} {"t/0":0}
stranger denied Produce topic:persistent://public/default/t
stranger denied Fetch topic:persistent://public/default/t
denied login cluster`
	if all := strings.Join(got, "\n"); all != want {
		t.Errorf("the records are:\n%s", all)
	}
}
