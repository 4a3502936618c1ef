package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/kafkalog/topicconfig"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/observe/audit"
	"geminga/pkg/security/acl"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// ownerPatience is how long Metadata waits for the owner of a bundle. The other partitions must not wait for a dead broker.
const ownerPatience = 2 * time.Second

// Metadata names the brokers, and the leader of each partition: the owner of its bundle, or the broker that should take it.
// Without names it lists those topics of the default namespace that the client may use. A missing topic is created if the
// client asks for that and the policies allow it.
func handleMetadata(ctx context.Context, c *client, req *kmsg.MetadataRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	resp, live := kmsg.NewPtrMetadataResponse(), c.front.nodes.live(ctx, c.listener)
	resp.ClusterID = orNull(c.front.own.ClusterID(ctx))
	brokers := c.front.listOf(live, c.listener)
	for _, n := range c.brokersToName(brokers, req) {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: n.id, Host: n.host, Port: n.port, Rack: orNull(n.rack)})
	}
	if len(resp.Brokers) > 0 {
		resp.ControllerID = resp.Brokers[0].NodeID // any broker takes an administrator's requests
	}
	topics := askedTopics(ctx, c, req)
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		var err error
		if topics, err = c.allTopics(ctx); err != nil {
			c.refusal = err // an empty list would say that all topics are gone
			return noAnswer{resp}
		}
	}
	leaders := c.front.leadersOf(ctx, topics, live)
	for _, t := range topics {
		topic := c.front.metadataOf(ctx, t, leaders, brokers)
		if req.IncludeTopicAuthorizedOperations && t.err == nil {
			topic.AuthorizedOperations = c.authorizedOperations(ctx, acl.Topic, authz.OnTopic("", t.info.Name, ""))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = c.clusterOperations(ctx)
	}
	return resp
}

// brokersToName returns the live brokers, and to a consumer of Kafka's Java client also those that have gone offline lately. That
// client rebalances its group when the racks of a partition's replicas change, and knows only the racks of the brokers that are
// named. It reads from no replica that is offline. Other clients would keep trying to, and tools would ask each broker.
func (c *client) brokersToName(brokers brokerList, req *kmsg.MetadataRequest) []node {
	namesNoTopic := req.Topics != nil && len(req.Topics) == 0
	if !c.consumes || namesNoTopic || !strings.HasPrefix(c.software, "apache-kafka-java ") {
		return brokers.nodes
	}
	isLeftOut := func(n node) bool { return n.rack == "" || n.absence > keepPlaceFor }
	return slices.Concat(brokers.nodes, slices.DeleteFunc(slices.Clone(brokers.offline), isLeftOut))
}

// namedTopic is a topic under the name that the client has used.
type namedTopic struct {
	name string
	info catalog.TopicInfo
	err  error

	askedID [16]byte // if that was not found
}

// askedTopics returns each topic once, however often the request names it.
func askedTopics(ctx context.Context, c *client, req *kmsg.MetadataRequest) []namedTopic {
	var refs []topicRef
	for _, t := range req.Topics {
		refs = append(refs, refIn(orEmpty(t.Topic) == "" && req.Version >= 12, orEmpty(t.Topic), t.TopicID))
	}
	refs = distinct(refs, itself)
	unlearned := c.front.learnIDs(ctx, len(refs), func(i int) topicRef { return refs[i] })
	topics := make([]namedTopic, len(refs))
	jobs.All(len(refs), func(i int) {
		t := &topics[i]
		if !refs[i].byID {
			t.name = refs[i].name
			t.info, t.err = describeOrCreate(ctx, c, t.name, req.Version < 4 || req.AllowAutoTopicCreation)
			return
		}
		t.info, t.err = c.describeRef(ctx, refs[i], authz.Lookup, unlearned)
		if errors.Is(t.err, authz.ErrDenied) { // the client must not learn that the topic exists
			t.err = errUnknownTopicID
		}
		if t.err != nil {
			t.askedID = refs[i].id
		} else {
			t.name = c.front.kafkaName(t.info.Name)
		}
	})
	return topics
}

func (f *Frontend) metadataOf(ctx context.Context, t namedTopic, leaders leaders, brokers brokerList) kmsg.MetadataResponseTopic {
	var policies policy.Policies
	if t.err == nil {
		policies, t.err = f.core.Catalog.EffectivePolicies(ctx, t.info.Name)
	}
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.ErrorCode = &t.name, codeOf(t.err)
	if out.ErrorCode == codeNotLeader {
		out.ErrorCode = codeLeaderNotAvailable
	}
	if t.askedID != [16]byte{} {
		out.Topic, out.TopicID = nil, t.askedID
	}
	if t.err != nil {
		return out
	}
	out.TopicID = f.ids.add(t.info)
	factor := topicconfig.ReplicationFactor(&policies, f.defaultFactor(brokers))
	for i := range int32(partitionCount(t.info)) {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition, p.Leader, p.ErrorCode = i, -1, codeLeaderNotAvailable
		name, _ := partitionName(t.info, i)
		if n, ok := leaders.of(name); ok {
			p.Leader, p.ErrorCode = n.id, 0
		}
		p.Replicas = brokers.replicasOf(p.Leader, i, factor)
		p.ISR, p.OfflineReplicas = brokers.split(p.Replicas)
		if p.ErrorCode != 0 {
			p.ISR = nil
		}
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

func (c *client) allTopics(ctx context.Context) (topics []namedTopic, _ error) {
	all, err := c.front.core.Catalog.DescribeAll(ctx, c.front.own.Namespace)
	for _, t := range all {
		if c.may(authz.OnTopic(authz.Lookup, t.Name, "")) {
			topics = append(topics, namedTopic{name: c.front.kafkaName(t.Name), info: t})
		}
	}
	return topics, err
}

func describeOrCreate(ctx context.Context, c *client, name string, create bool) (catalog.TopicInfo, error) {
	records := c.front.core.Catalog
	t, missing := c.describe(ctx, name, authz.Lookup)
	if !create || !errors.Is(missing, catalog.ErrNoSuchTopic) {
		return t, missing
	}
	auto, err := records.AutoCreation(ctx, t.Name, true)
	if err != nil || !auto.Allow {
		return t, cmp.Or(err, missing)
	}
	partitions := records.Rules().DefaultPartitions
	if auto.Partitions != nil {
		partitions = int(*auto.Partitions)
	}
	if err := cmp.Or(c.authorize(ctx, authz.OnTopic(authz.CreateByUse, t.Name, "")), checkNewName(t.Name)); err != nil {
		return t, err
	}
	policies := topicconfig.New(nil, c.front.core.Options.MaxMessageSize).Own
	switch err := records.CreatePartitionsWith(ctx, t.Name, partitions, policies); {
	case err == nil:
		audit.NoteChange(ctx, audit.Change{Resource: c.front.topicResource(name), New: asJSON(map[string]int{"partitions": partitions})})
	case !errors.Is(err, catalog.ErrTopicExists):
		return t, err
	}
	return records.Describe(ctx, t.Name)
}
