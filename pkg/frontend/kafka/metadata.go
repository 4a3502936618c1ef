package kafka

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/frontend/kafka/topicconfig"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
)

// ownerPatience is how long Metadata waits for the owner of a bundle. The other partitions must not wait for a dead broker.
const ownerPatience = 2 * time.Second

// Metadata names the brokers, and the leader of each partition: the owner of its bundle, or the broker that should take it.
// Without names it lists those topics of the default namespace that the client may use. A missing topic is created if the
// client asks for that and the policies allow it.
func handleMetadata(ctx context.Context, c *conn, req *kmsg.MetadataRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, metadataPatience)
	defer cancel()
	resp, live := kmsg.NewPtrMetadataResponse(), c.front.nodes.live(ctx, c.Listener)
	resp.ClusterID = orNull(c.front.own.ClusterID(ctx))
	for _, n := range sortedNodes(live) {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: n.id, Host: n.host, Port: n.port})
	}
	if len(resp.Brokers) > 0 {
		resp.ControllerID = resp.Brokers[0].NodeID // any broker takes an administrator's requests
	}
	topics := make([]namedTopic, len(req.Topics))
	byID := sync.OnceValues(func() (map[[16]byte]namedTopic, error) { return c.topicsByID(ctx, req.Topics) })
	eachAtOnce(len(topics), func(i int) {
		t := &topics[i]
		if t.name = *cmp.Or(req.Topics[i].Topic, new("")); t.name == "" && req.Version >= 12 {
			all, err := byID()
			id := req.Topics[i].TopicID
			*t = cmp.Or(all[id], namedTopic{askedID: id, err: cmp.Or(err, errUnknownTopicID)})
			return
		}
		t.info, t.err = c.describeOrCreate(ctx, t.name, req.Version < 4 || req.AllowAutoTopicCreation)
	})
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		var err error
		if topics, err = c.allTopics(ctx); err != nil {
			c.refusal = err // an empty list would say that all topics are gone
			return noAnswer{resp}
		}
	}
	leaders := c.front.leadersOf(ctx, topics, live)
	for _, t := range topics {
		resp.Topics = append(resp.Topics, t.metadata(leaders))
	}
	return resp
}

func sortedNodes(live map[string]node) []node {
	return slices.SortedFunc(maps.Values(live), func(a, b node) int { return cmp.Compare(a.id, b.id) })
}

// namedTopic is a topic under the name that the client has used.
type namedTopic struct {
	name string
	info catalog.TopicInfo
	err  error

	askedID [16]byte // if that was not found
}

func (t *namedTopic) metadata(leaders leaders) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	if out.Topic, out.ErrorCode = &t.name, codeOf(t.err); out.ErrorCode == codeNotLeader {
		out.ErrorCode = codeLeaderNotAvailable
	}
	if t.err != nil {
		if out.TopicID = t.askedID; t.askedID != [16]byte{} {
			out.Topic = nil
		}
		return out
	}
	out.TopicID = topicID(t.info)
	for i := range int32(partitionCount(t.info)) {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition, p.Leader, p.ErrorCode = i, -1, codeLeaderNotAvailable
		name, _ := partitionName(t.info, i)
		if n, ok := leaders.of(name); ok {
			p.Leader, p.Replicas, p.ISR, p.ErrorCode = n.id, []int32{n.id}, []int32{n.id}, 0
		}
		out.Partitions = append(out.Partitions, p)
	}
	return out
}

func (c *conn) allTopics(ctx context.Context) ([]namedTopic, error) {
	return c.topicsIn(ctx, c.front.own.Namespace)
}

func (c *conn) topicsIn(ctx context.Context, ns naming.NamespaceName) (topics []namedTopic, _ error) {
	all, err := c.front.core.Catalog.DescribeAll(ctx, ns)
	for _, t := range all {
		if c.may(authz.OnTopic(authz.Lookup, t.Name, "")) {
			topics = append(topics, namedTopic{name: c.front.kafkaName(t.Name), info: t})
		}
	}
	return topics, err
}

func (c *conn) describeOrCreate(ctx context.Context, name string, create bool) (catalog.TopicInfo, error) {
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
	if err := checkNewName(t.Name); err != nil {
		return t, err
	}
	policies := topicconfig.New(nil, c.front.core.Options.MaxMessageSize).Own
	if err := records.CreatePartitionsWith(ctx, t.Name, partitions, policies); err != nil && !errors.Is(err, catalog.ErrTopicExists) {
		return t, err
	}
	return records.Describe(ctx, t.Name)
}
