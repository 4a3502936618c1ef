package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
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

// ClusterID asks for no topic.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	m, err := c.admin.BrokerMetadata(ctx)
	return m.Cluster, c.failed("Metadata", err)
}

// Describe returns the named topics that exist, or all topics if none is named. It creates none.
func (c *Client) Describe(ctx context.Context, topics ...string) (Cluster, error) {
	m, err := c.admin.Metadata(ctx, topics...)
	if err != nil {
		return Cluster{}, c.failed("Metadata", err)
	}
	cluster := Cluster{ID: m.Cluster, Topics: map[string]Topic{}}
	for name, t := range m.Topics {
		if t.Err != nil && topics == nil {
			return cluster, c.failed(name, t.Err)
		}
		topic := Topic{ID: t.ID}
		for _, p := range t.Partitions.Sorted() {
			topic.Leaders, topic.Replicas = append(topic.Leaders, p.Leader), len(p.Replicas)
		}
		if !t.IsInternal && t.Err == nil {
			cluster.Topics[name] = topic
		}
	}
	return cluster, nil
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
		described, err := c.admin.DescribeTopicConfigs(ctx, some...)
		if err != nil {
			return nil, c.failed("DescribeConfigs", err)
		}
		for _, r := range described {
			if r.Err != nil {
				return nil, c.refusedWith("the configs of "+r.Name, r.Err, r.ErrMessage)
			}
			all[r.Name] = Settings{}
			for _, e := range r.Configs {
				all[r.Name][e.Key] = Setting{
					Value: e.MaybeValue(), Own: e.Source == kmsg.ConfigSourceDynamicTopicConfig,
					Default: e.Source == kmsg.ConfigSourceDefaultConfig,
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
	ID      [16]byte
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
			all[t.Topic] = Created{t.TopicID, map[string]string{}, c.refused(t.Topic, t.ErrorCode, t.ErrorMessage)}
			for _, e := range t.Configs {
				all[t.Topic].Configs[e.Name] = text(e.Value)
			}
		}
	}
	return all, nil
}

// Grow gives a topic so many partitions.
func (c *Client) Grow(ctx context.Context, topic string, partitions int) error {
	results, err := c.admin.UpdatePartitions(ctx, partitions, topic)
	r := results[topic]
	return c.refusedWith(fmt.Sprintf("%d partitions for %s", partitions, topic), cmp.Or(err, r.Err), r.ErrMessage)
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

// DeleteTopic succeeds if the topic does not exist.
func (c *Client) DeleteTopic(ctx context.Context, topic string) error {
	_, err := c.admin.DeleteTopic(ctx, topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	return c.failed("the deletion of "+topic, err)
}

// DeleteRecords moves the starts of partitions forward.
func (c *Client) DeleteRecords(ctx context.Context, starts map[Partition]int64) error {
	var offsets kadm.Offsets
	for p, start := range starts {
		offsets.AddOffset(p.Topic, p.Index, start, -1)
	}
	results, err := c.admin.DeleteRecords(ctx, offsets)
	return c.failed("DeleteRecords", cmp.Or(err, results.Error()))
}
