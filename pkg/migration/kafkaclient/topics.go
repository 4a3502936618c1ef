package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// perRequest bounds the topics, groups or rules in one request.
const perRequest = 200

// Cluster is the answer to Metadata.
type Cluster struct {
	ID     string
	Topics map[string]Topic
}

// Topic is one that is not among Kafka's internal ones.
type Topic struct {
	ID       [16]byte // zero before Kafka 2.8
	Leaders  []int32  // by partition; -1: there is none
	Replicas int
}

// Describe returns those of some topics that exist, or all. It creates none.
func (c *Client) Describe(ctx context.Context, topics ...string) (Cluster, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := ask[*kmsg.MetadataResponse](ctx, c, c.conns, req)
	if err != nil {
		return Cluster{}, err
	}
	cluster := Cluster{ID: text(resp.ClusterID), Topics: map[string]Topic{}}
	for _, t := range resp.Topics {
		if t.ErrorCode != 0 && topics == nil {
			return cluster, c.refused(text(t.Topic), t.ErrorCode, nil)
		}
		topic := Topic{ID: t.TopicID}
		slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int {
			return cmp.Compare(a.Partition, b.Partition)
		})
		for _, p := range t.Partitions {
			topic.Leaders, topic.Replicas = append(topic.Leaders, p.Leader), len(p.Replicas)
		}
		if !t.IsInternal && t.ErrorCode == 0 {
			cluster.Topics[text(t.Topic)] = topic
		}
	}
	return cluster, c.refused("Metadata", resp.ErrorCode, nil)
}

func text(s *string) string { return *cmp.Or(s, new("")) }

// Setting is a topic's config as it is in force.
type Setting struct {
	Value   string
	Own     bool // the topic sets it
	Default bool // neither the topic nor the broker does
}

// Settings are by name.
type Settings map[string]Setting

// Configs returns those of some topics.
func (c *Client) Configs(ctx context.Context, topics []string) (map[string]Settings, error) {
	all := map[string]Settings{}
	for some := range slices.Chunk(topics, perRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			req.Resources = append(req.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		resp, err := ask[*kmsg.DescribeConfigsResponse](ctx, c, c.conns, req)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			if err := c.refused("the configs of "+r.ResourceName, r.ErrorCode, r.ErrorMessage); err != nil {
				return nil, err
			}
			all[r.ResourceName] = Settings{}
			for _, e := range r.Configs {
				all[r.ResourceName][e.Name] = Setting{
					Value: text(e.Value), Own: e.Source == kmsg.ConfigSourceDynamicTopicConfig,
					Default: e.Source == kmsg.ConfigSourceDefaultConfig || e.IsDefault,
				}
			}
		}
	}
	return all, nil
}

// NewTopic describes one that is to be created.
type NewTopic struct {
	Name                 string
	Partitions, Replicas int
	Configs              map[string]string
}

// Created is the outcome for one topic.
type Created struct {
	Configs map[string]string // all that it has, or would have
	Err     error
}

// Create returns the outcomes by name.
func (c *Client) Create(ctx context.Context, validateOnly bool, topics ...NewTopic) (map[string]Created, error) {
	all := map[string]Created{}
	for some := range slices.Chunk(topics, perRequest) {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.ValidateOnly = validateOnly
		for _, t := range some {
			asked := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: int32(t.Partitions), ReplicationFactor: int16(t.Replicas)}
			for name, value := range t.Configs {
				asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
			}
			req.Topics = append(req.Topics, asked)
		}
		resp, err := ask[*kmsg.CreateTopicsResponse](ctx, c, c.conns, req)
		if err != nil {
			return nil, err
		}
		for _, t := range resp.Topics {
			all[t.Topic] = Created{map[string]string{}, c.refused(t.Topic, t.ErrorCode, t.ErrorMessage)}
			for _, e := range t.Configs {
				all[t.Topic].Configs[e.Name] = text(e.Value)
			}
		}
	}
	return all, nil
}

// Grow gives a topic so many partitions.
func (c *Client) Grow(ctx context.Context, topic string, partitions int) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: int32(partitions)}}
	resp, err := ask[*kmsg.CreatePartitionsResponse](ctx, c, c.conns, req)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		err = c.refused(fmt.Sprintf("%d partitions for %s", partitions, topic), t.ErrorCode, t.ErrorMessage)
	}
	return err
}

// Changes are new values of configs, by topic and name. Nil deletes one.
type Changes map[string]map[string]*string

// Configure makes all changes of a topic, or none.
func (c *Client) Configure(ctx context.Context, changes Changes) (refused error) {
	for some := range slices.Chunk(slices.Sorted(maps.Keys(changes)), perRequest) {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		for _, topic := range some {
			r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
			for name, value := range changes[topic] {
				change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
				if value == nil {
					change.Op = kmsg.IncrementalAlterConfigOpDelete
				}
				r.Configs = append(r.Configs, change)
			}
			req.Resources = append(req.Resources, r)
		}
		resp, err := ask[*kmsg.IncrementalAlterConfigsResponse](ctx, c, c.conns, req)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			refused = cmp.Or(refused, c.refused("the configs of "+r.ResourceName, r.ErrorCode, r.ErrorMessage))
		}
	}
	return refused
}
