package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/kafkaadmin"
	"geminga/pkg/kafkalog/topicconfig"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
)

// restTopics implements kafkaadmin.Topics.
type restTopics struct {
	Catalog *catalog.Catalog
	topicconfig.Limits
	// CheckNewName applies Kafka's rules for names.
	CheckNewName func(naming.TopicName) error
	// ConfigsOf returns what decides the configs of a topic.
	ConfigsOf func(context.Context, naming.TopicName) (topicconfig.Topic, error)
}

// Create implements kafkaadmin.Topics.
func (t *restTopics) Create(ctx context.Context, name naming.TopicName, partitions int, wanted map[string]string) (int, error) {
	partitions = cmp.Or(partitions, t.Catalog.Rules().DefaultPartitions)
	if partitions < 1 || partitions > policy.MaxPartitions {
		return 0, fmt.Errorf("%w: the number of partitions must be from 1 to %d", kafkaadmin.ErrInvalid, policy.MaxPartitions)
	}
	configs, changes := topicconfig.Configs{}, map[string]*string{}
	for config, value := range wanted {
		changes[config] = &value
	}
	if err := cmp.Or(t.CheckNewName(name), t.change(configs, changes)); err != nil {
		return 0, err
	}
	if err := t.Catalog.Namespaces.UseNamespaceAsAdmin(ctx, name.NamespaceName()); err != nil {
		return 0, err
	}
	return partitions, t.Catalog.CreatePartitionsWith(ctx, name, partitions, topicconfig.New(configs, t.MaxMessageSize).Own)
}

func (t *restTopics) change(configs topicconfig.Configs, changes map[string]*string) error {
	before := maps.Clone(configs)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		op := kmsg.IncrementalAlterConfigOpSet
		if changes[name] == nil {
			op = kmsg.IncrementalAlterConfigOpDelete
		}
		if err := configs.Change(op, name, changes[name]); err != nil {
			return invalidConfig{err}
		}
	}
	if err := configs.Check(before, t.Limits); err != nil {
		return invalidConfig{err}
	}
	return nil
}

// invalidConfig is a kafkaadmin.ErrInvalid in the words of its cause.
type invalidConfig struct{ error }

func (invalidConfig) Is(target error) bool { return target == kafkaadmin.ErrInvalid }

func (t *restTopics) existing(ctx context.Context, name naming.TopicName) (topicconfig.Topic, error) {
	if _, err := t.Catalog.Describe(ctx, name); err != nil {
		return topicconfig.Topic{}, err
	}
	return t.ConfigsOf(ctx, name)
}

// Configs implements kafkaadmin.Topics.
func (t *restTopics) Configs(ctx context.Context, name naming.TopicName) (kafkaadmin.TopicConfigs, error) {
	topic, err := t.existing(ctx, name)
	if err != nil {
		return kafkaadmin.TopicConfigs{}, err
	}
	all := kafkaadmin.TopicConfigs{KafkaTopic: topic.Own.IsKafkaTopic()}
	for _, e := range topic.Entries() {
		all.Configs = append(all.Configs,
			kafkaadmin.Config{Name: e.Name, Value: e.Value, Own: e.Source == kmsg.ConfigSourceDynamicTopicConfig})
	}
	return all, nil
}

// ChangeConfigs implements kafkaadmin.Topics.
func (t *restTopics) ChangeConfigs(ctx context.Context, name naming.TopicName, changes map[string]*string) error {
	topic, err := t.existing(ctx, name)
	if err != nil {
		return err
	}
	if err := t.change(topic.Configs(), changes); err != nil {
		return err
	}
	var refused error
	err = t.Catalog.Policies.EditTopicPolicies(ctx, name, func(p *policy.Policies) {
		topic.Own = *p
		configs := topic.Configs()
		if refused = t.change(configs, changes); refused == nil {
			*p = topic.With(configs)
		}
	})
	return cmp.Or(refused, err)
}
