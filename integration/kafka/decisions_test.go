package kafka

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"geminga/integration/internal/testkit"
)

var recordDecisions = flag.String("decisions.kafka", "", "PLAINTEXT,SASL_PLAINTEXT: two addresses of an empty Kafka whose decisions "+
	"are recorded anew. It has one node, the StandardAuthorizer, SCRAM-SHA-512 and super.users=User:ANONYMOUS")

// recordedDecisions has a line for each seed, with what Apache Kafka 4.4.0 has answered to each request of probe.ask.
const recordedDecisions = "testdata/kafka-decisions.txt"

const recordedSeeds = 300

var probedNames = []string{"a", "ab", "b"}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func randomACL(r *rand.Rand) kmsg.CreateACLsRequestCreation {
	const allow, literal = kmsg.ACLPermissionTypeAllow, kmsg.ACLResourcePatternTypeLiteral
	c := kmsg.CreateACLsRequestCreation{
		ResourceType: oneOf[kmsg.ACLResourceType](r, 2, 2, 2, 3, 3, 4, 5), ResourceName: oneOf(r, "a", "a", "ab", "b", "*"),
		ResourcePatternType: oneOf(r, literal, kmsg.ACLResourcePatternTypePrefixed),
		Principal:           "User:" + oneOf(r, "alice", "alice", "alice", "bob", "*"),
		Host:                oneOf(r, "*", "*", "*", "127.0.0.1", "192.0.2.1"),
		Operation:           oneOf[kmsg.ACLOperation](r, 2, 2, 3, 3, 4, 4, 5, 6, 7, 8, 10, 11, 12),
		PermissionType:      oneOf(r, allow, allow, allow, kmsg.ACLPermissionTypeDeny),
	}
	if c.ResourceType == kmsg.ACLResourceTypeCluster {
		c.ResourceName, c.ResourcePatternType = "kafka-cluster", literal
	}
	return c
}

func TestDecisionsAreKafkas(t *testing.T) {
	t.Parallel()
	if plain, sasl, ok := strings.Cut(*recordDecisions, ","); ok {
		var text strings.Builder
		for _, p := range probeAll(&groupSite{t: t, seeds: []string{plain}}, sasl, firstSeeds(recordedSeeds)) {
			fmt.Fprintln(&text, strings.Join(p.answers, " "))
		}
		testkit.AllSucceed(t, os.WriteFile(recordedDecisions, []byte(text.String()), 0o644))
	}
	recorded := strings.Split(string(testkit.Must[[]byte](t)(os.ReadFile(recordedDecisions))), "\n")
	sets, plain, sasl := guardedSets(t)
	testkit.StartStandalone(t, sets...)
	compared := 0
	seeds := firstSeeds(testkit.Sizes(20, recordedSeeds))
	if len(seeds) < recordedSeeds {
		seeds = append(seeds, 128, 145) // they have rare cases
	}
	for _, p := range probeAll(&groupSite{t: t, seeds: []string{plain}}, sasl, seeds) {
		for i, answer := range p.answers {
			compared++
			if want := strings.Fields(recorded[p.seed])[i]; answer != want {
				t.Errorf("seed %d: %s: %s, and on Kafka %s", p.seed, p.requests[i], answer, want)
			}
		}
	}
	t.Logf("%d decisions compared", compared)
}

func firstSeeds(n int) (seeds []int) {
	for seed := range n {
		seeds = append(seeds, seed)
	}
	return seeds
}

func probeAll(root *groupSite, sasl string, seeds []int) (all []*probe) {
	t, cl := root.t, root.client()
	admin := kadm.NewClient(cl)
	addUser(root, "alice")
	testkit.Must[kadm.CreateTopicResponses](t)(admin.CreateTopics(root.ctx(), 1, 1, nil, probedNames...))
	for _, group := range probedNames {
		testkit.AwaitTrue(t, "a commit", func() bool { return cmp.Or(root.commit(group, "a", 0, 0), root.commit(group, "b", 0, 0)) == nil })
	}
	alice := userSite(t, "alice", sasl).client(byNames())
	for _, seed := range seeds {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		p := &probe{site: root, cl: alice, topic: oneOf(r, probedNames...), group: oneOf(r, probedNames...), id: oneOf(r, probedNames...)}
		p.seed, p.spare = seed, fmt.Sprint(p.topic, "-", seed)
		testkit.Must[kadm.CreateTopicResponse](t)(admin.CreateTopic(root.ctx(), 1, 1, nil, p.spare))
		acls := make([]kmsg.CreateACLsRequestCreation, 1+r.IntN(40))
		for i := range acls {
			acls[i] = randomACL(r)
		}
		replaceACLs(root, cl, acls, p.spare)
		p.askFilter(cl, randomACL(r), oneOf[kmsg.ACLResourcePatternType](r, 1, 2, 3, 4))
		p.ask()
		testkit.Must[kadm.DeleteTopicResponses](t)(admin.DeleteTopics(root.ctx(), p.spare, p.spare+"-new"))
		all = append(all, p)
	}
	return all
}

// replaceACLs adds one with a mark last, by which it sees that Kafka's broker has caught up with its controller.
func replaceACLs(root *groupSite, cl *kgo.Client, acls []kmsg.CreateACLsRequestCreation, mark string) {
	answerOf[*kmsg.DeleteACLsResponse](root, cl, &kmsg.DeleteACLsRequest{
		Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}},
	})
	last := acls[0]
	last.Principal = "User:" + mark
	for _, some := range [][]kmsg.CreateACLsRequestCreation{acls, {last}} {
		for _, r := range answerOf[*kmsg.CreateACLsResponse](root, cl, &kmsg.CreateACLsRequest{Creations: some}).Results {
			if r.ErrorCode != 0 {
				root.t.Fatalf("CreateAcls: error %d", r.ErrorCode)
			}
		}
	}
	marked := &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, Principal: &last.Principal}
	for ctx := root.ctx(); ctx.Err() == nil && len(answerOf[*kmsg.DescribeACLsResponse](root, cl, marked).Resources) == 0; {
		testkit.Wait(ctx, 5*time.Millisecond)
	}
}

// probe sends requests as a user. Most have a fault that shows only after the check of permissions, and so change nothing.
type probe struct {
	site                    *groupSite
	cl                      *kgo.Client
	seed                    int
	topic, group, id, spare string
	requests, answers       []string
}

func (p *probe) note(request string, answer any) {
	p.requests = append(p.requests, request)
	p.answers = append(p.answers, strings.ReplaceAll(fmt.Sprint(answer), " ", ","))
}

// send notes the first code of a denial that the answer has anywhere, or 0.
func (p *probe) send(req kmsg.Request) kmsg.Response {
	resp := answerOf[kmsg.Response](p.site, p.cl, req)
	denial := "0"
	if found := denialPattern.FindStringSubmatch(fmt.Sprintf("%+v", resp)); found != nil {
		denial = found[1]
	}
	p.note(fmt.Sprint(kmsg.NameForKey(req.Key()), "#", len(p.requests)), denial)
	return resp
}

var denialPattern = regexp.MustCompile(`\bErrorCode:(29|30|31|53)\b`)

func (p *probe) askFilter(root *kgo.Client, like kmsg.CreateACLsRequestCreation, pattern kmsg.ACLResourcePatternType) {
	n := 0
	for _, r := range answerOf[*kmsg.DescribeACLsResponse](p.site, root, &kmsg.DescribeACLsRequest{
		ResourceType: like.ResourceType, ResourceName: &like.ResourceName, ResourcePatternType: pattern, Operation: 1,
		PermissionType: like.PermissionType,
	}).Resources {
		n += len(r.ACLs)
	}
	p.note("the ACLs of a filter", n)
}

func (p *probe) ask() {
	p.askTopics()
	p.askGroups()
	p.askTransactions()
	p.askCluster()
}

func (p *probe) askTopics() {
	const config = kmsg.ConfigResourceTypeTopic
	t := p.topic
	described := p.send(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t}}, IncludeTopicAuthorizedOperations: true})
	p.note("the operations on a topic", max(0, described.(*kmsg.MetadataResponse).Topics[0].AuthorizedOperations))
	var listed []string
	for _, topic := range p.send(&kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).Topics {
		if slices.Contains(probedNames, *topic.Topic) {
			listed = append(listed, *topic.Topic)
		}
	}
	p.note("the topics", slices.Sorted(slices.Values(listed)))
	for _, req := range []kmsg.Request{
		&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(p.spare + "-new")}}, AllowAutoTopicCreation: true},
		&kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: t, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: []byte{}}}},
		}},
		&kmsg.FetchRequest{ReplicaID: -1, SessionEpoch: -1, ReplicaState: kmsg.NewFetchRequestReplicaState(), Topics: []kmsg.FetchRequestTopic{
			{Topic: t, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}},
		}},
		&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: t, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}},
		}},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: t, Partitions: []int32{0}}}},
		&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: t, Partitions: make([]kmsg.DeleteRecordsRequestTopicPartition, 1)},
		}},
		&kmsg.CreateTopicsRequest{TimeoutMillis: 9000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: t}}},
		&kmsg.CreatePartitionsRequest{TimeoutMillis: 9000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t, Count: 1}}},
		&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: config, ResourceName: t}}},
		&kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: config, ResourceName: t}}},
		&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: config, ResourceName: t},
		}},
		&kmsg.DeleteTopicsRequest{TimeoutMillis: 9000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &p.spare}}},
	} {
		p.send(req)
	}
}

func (p *probe) askGroups() {
	t, g := p.topic, p.group
	described := p.send(&kmsg.DescribeGroupsRequest{Groups: []string{g}, IncludeAuthorizedOperations: true})
	p.note("the operations on a group", max(0, described.(*kmsg.DescribeGroupsResponse).Groups[0].AuthorizedOperations))
	p.note("the groups", len(p.send(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups))
	offsets := p.send(&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: g, MemberEpoch: -1}}})
	p.note("the topics of a group", len(offsets.(*kmsg.OffsetFetchResponse).Groups[0].Topics))
	for _, req := range []kmsg.Request{
		&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{g}},
		&kmsg.JoinGroupRequest{Group: g, MemberID: "x", ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{
			{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{t}}).AppendTo(nil)},
		}},
		&kmsg.SyncGroupRequest{Group: g, ProtocolType: new("consumer"), Protocol: new("range")},
		&kmsg.HeartbeatRequest{Group: g},
		&kmsg.LeaveGroupRequest{Group: g, Members: []kmsg.LeaveGroupRequestMember{{MemberID: "x"}}},
		&kmsg.ConsumerGroupHeartbeatRequest{Group: g, MemberID: "x", MemberEpoch: 9, SubscribedTopicNames: []string{t}},
		&kmsg.ConsumerGroupDescribeRequest{Groups: []string{g}},
		&kmsg.OffsetCommitRequest{Group: g, Generation: 9, MemberID: "x", Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: t, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
		}},
		&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: g, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: t, Partitions: []int32{0}}}},
		}},
		&kmsg.OffsetDeleteRequest{Group: g, Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: t, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 9}}},
		}},
		&kmsg.DeleteGroupsRequest{Groups: []string{g + "-missing"}},
	} {
		p.send(req)
	}
}

func (p *probe) askTransactions() {
	for _, req := range []kmsg.Request{
		&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{p.id}},
		&kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1},
		&kmsg.InitProducerIDRequest{TransactionalID: &p.id, ProducerID: -1, ProducerEpoch: -1},
		&kmsg.AddPartitionsToTxnRequest{TransactionalID: p.id, Topics: []kmsg.AddPartitionsToTxnRequestTopic{
			{Topic: p.topic, Partitions: []int32{0}},
		}},
		&kmsg.AddOffsetsToTxnRequest{TransactionalID: p.id, Group: p.group},
		&kmsg.TxnOffsetCommitRequest{TransactionalID: p.id, Group: p.group, Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: p.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 9}}},
		}},
		&kmsg.EndTxnRequest{TransactionalID: p.id},
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.id}},
	} {
		p.send(req)
	}
}

func (p *probe) askCluster() {
	described := p.send(&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true})
	p.note("the operations on the cluster", described.(*kmsg.DescribeClusterResponse).ClusterAuthorizedOperations)
	for _, req := range []kmsg.Request{
		&kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
		&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
			{ResourceType: 2, ResourcePatternType: 3, Operation: 3, PermissionType: 3, Principal: "User:x", Host: "*"},
		}},
		&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
			{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1, Principal: new("User:x")},
		}},
		// Kafka never answers a denied request for all users.
		&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "x"}}},
		&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "x", Mechanism: 1}}},
		&kmsg.DescribeClientQuotasRequest{},
		&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
			{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}},
		}},
		&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}},
		&kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}},
		&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 9000},
		&kmsg.ElectLeadersRequest{TimeoutMillis: 9000},
	} {
		p.send(req)
	}
}

// byNames keeps a client to the versions of requests that name topics, and that are for clients.
func byNames() kgo.Opt {
	versions := kversion.Stable()
	for key, most := range map[kmsg.Key]int16{
		kmsg.Produce: 12, kmsg.Fetch: 12, kmsg.OffsetCommit: 9, kmsg.OffsetFetch: 9, kmsg.TxnOffsetCommit: 4, kmsg.AddPartitionsToTxn: 3,
	} {
		versions.SetMaxKeyVersion(int16(key), most)
	}
	return kgo.MaxVersions(versions)
}
