package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/kafkalog/topicconfig"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/security/authz"
)

const maxTopicName = 249

var internalTopicNames = []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata"}

// CreateTopics makes partitioned topics, each in one step with its configs. The bookies decide how many replicas there are and
// the balancer who leads, so of a replication factor or an assignment only the number of replicas is kept, to be shown.
func handleCreateTopics(ctx context.Context, c *client, req *kmsg.CreateTopicsRequest) kmsg.Response {
	resp := kmsg.NewPtrCreateTopicsResponse()
	for _, t := range req.Topics {
		out := kmsg.NewCreateTopicsResponseTopic()
		out.Topic = t.Topic
		resp.Topics = append(resp.Topics, out)
	}
	errs := administer(ctx, req.Topics, func(t kmsg.CreateTopicsRequestTopic) string { return t.Topic },
		func(ctx context.Context, i int) error {
			return createTopic(ctx, c, &req.Topics[i], req.ValidateOnly, &resp.Topics[i])
		})
	for i, err := range errs {
		resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage = adminResult(err)
	}
	return resp
}

func createTopic(
	ctx context.Context, c *client, t *kmsg.CreateTopicsRequestTopic, validateOnly bool, out *kmsg.CreateTopicsResponseTopic,
) error {
	info, err := c.describe(ctx, t.Topic, authz.CreateTopic)
	if !errors.Is(err, catalog.ErrNoSuchTopic) {
		return cmp.Or(err, fmt.Errorf("%s: %w", t.Topic, catalog.ErrTopicExists))
	}
	records, name, configs := c.front.core.Catalog, info.Name, topicconfig.Configs{}
	partitions, err := partitionsWanted(t, records.Rules().DefaultPartitions)
	for _, config := range t.Configs {
		err = cmp.Or(err, configs.Change(kmsg.IncrementalAlterConfigOpSet, config.Name, config.Value))
	}
	maxMessageSize := c.front.core.Options.MaxMessageSize
	if err := cmp.Or(checkNewName(name), err, configs.Check(nil, c.front.configLimits())); err != nil {
		return err
	}
	made := topicconfig.New(configs, maxMessageSize)
	made.Own.Kafka.ReplicationFactor, err = factorWanted(t)
	if err != nil {
		return err
	}
	made.Inherited, err = c.front.inheritedIn(ctx, name.NamespaceName())
	if err != nil {
		return err
	}
	if !validateOnly {
		if err := records.Namespaces.UseNamespaceAsAdmin(ctx, name.NamespaceName()); err != nil {
			return err
		}
		if err := records.CreatePartitionsWith(ctx, name, partitions, made.Own); err != nil {
			return err
		}
		if info, err := records.Describe(ctx, name); err == nil {
			out.TopicID = info.ID()
		}
	}
	out.NumPartitions, out.ReplicationFactor = int32(partitions), topicconfig.ReplicationFactor(&made.Own,
		c.front.defaultFactor(c.front.brokers(ctx, c.listener)))
	if !c.may(authz.OnTopic(authz.DescribeConfigs, name, "")) {
		out.ConfigErrorCode = codeTopicNotAuthorized
		return nil
	}
	for _, e := range made.Entries() {
		out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{Name: e.Name, Value: &e.Value, Source: int8(e.Source)})
	}
	return nil
}

// errInternalTopic refuses one of internalTopicNames. A tool that read such a topic would find it empty, and report that all is
// well.
func errInternalTopic(name string) error {
	return fmt.Errorf("%w: %s is one of Kafka's internal topics, which this cluster does not have", naming.ErrBadTopicName, name)
}

// checkNewName applies Kafka's rules. Topics that Pulsar's clients have made may have other names.
func checkNewName(name naming.TopicName) error {
	if slices.Contains(internalTopicNames, name.Local) {
		return errInternalTopic(name.Local)
	}
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	if n := name.Local; n == "." || n == ".." || len(n) > maxTopicName || strings.Trim(n, allowed) != "" {
		return fmt.Errorf("%w: %.300q must be up to %d ASCII letters, digits, '.', '_' and '-', and not . or .. alone",
			naming.ErrBadTopicName, n, maxTopicName)
	}
	return nil
}

func partitionsWanted(t *kmsg.CreateTopicsRequestTopic, byDefault int) (int, error) {
	n := int(t.NumPartitions)
	switch assigned := len(t.ReplicaAssignment); {
	case assigned > 0 && (n != -1 || t.ReplicationFactor != -1):
		return 0, fmt.Errorf("%w: with an assignment, the number of partitions and the replication factor must be -1", errBadRequest)
	case assigned > 0:
		n = assigned
	case n == -1:
		n = byDefault
	}
	if n < 1 || n > policy.MaxPartitions {
		return 0, fmt.Errorf("%w: %d is not from 1 to %d", errBadPartitions, n, policy.MaxPartitions)
	}
	seen := map[int32]bool{}
	for _, a := range t.ReplicaAssignment {
		if a.Partition < 0 || int(a.Partition) >= n || seen[a.Partition] || len(a.Replicas) == 0 {
			return 0, fmt.Errorf("%w: each partition from 0 to %d needs one list of brokers", errBadAssignment, n-1)
		}
		seen[a.Partition] = true
	}
	return n, nil
}

// factorWanted returns 0 for the default.
func factorWanted(t *kmsg.CreateTopicsRequestTopic) (int16, error) {
	n := int(t.ReplicationFactor)
	if len(t.ReplicaAssignment) > 0 {
		n = len(t.ReplicaAssignment[0].Replicas)
	}
	switch {
	case n == -1:
		return 0, nil
	case n < 1 || n > topicconfig.MaxReplicationFactor:
		return 0, errBadReplication
	}
	return int16(n), nil
}
