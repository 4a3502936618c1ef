package adminclient

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"geminga/pkg/messaging/naming"
)

// Topic is a topic with its number of partitions, on which it depends which routes serve it.
type Topic struct {
	Name       naming.TopicName
	Partitions int // 0: it has none, or is one
}

// Parts returns the partitions, or the topic itself.
func (t Topic) Parts() []naming.TopicName {
	if t.Partitions == 0 {
		return []naming.TopicName{t.Name}
	}
	parts := make([]naming.TopicName, t.Partitions)
	for i := range parts {
		parts[i] = t.Name.WithPartition(i)
	}
	return parts
}

// Topic asks for the number of partitions. Older Pulsars answer 0 for a topic that does not exist.
func (c *Client) Topic(ctx context.Context, name naming.TopicName) (Topic, error) {
	answer, err := get[struct{ Partitions int }](ctx, c, TopicPath(name)+"/partitions")
	return Topic{name, answer.Partitions}, err
}

// Topics lists the topics of a namespace by name. A partitioned topic stands for its partitions.
func (c *Client) Topics(ctx context.Context, ns naming.NamespaceName) ([]naming.TopicName, error) {
	partitioned := map[naming.TopicName]bool{}
	var all []naming.TopicName
	for _, domain := range []string{naming.Persistent, naming.NonPersistent} {
		names, err := c.topicNames(ctx, root+"/"+domain+"/"+namespaceSegments(ns)+"/partitioned")
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			partitioned[name] = true
		}
		all = append(all, names...)
	}
	parts, err := c.topicNames(ctx, NamespacePath(ns)+"/topics?mode=ALL")
	all = append(all, slices.DeleteFunc(parts, func(t naming.TopicName) bool { return partitioned[t.Partitioned()] })...)
	slices.SortFunc(all, func(a, b naming.TopicName) int { return strings.Compare(a.Local, b.Local) })
	return all, err
}

// ScalableTopics lists those of a namespace, which Topics leaves out.
func (c *Client) ScalableTopics(ctx context.Context, ns naming.NamespaceName) ([]string, error) {
	return get[[]string](ctx, c, root+"/scalable/"+namespaceSegments(ns))
}

func (c *Client) topicNames(ctx context.Context, path string) ([]naming.TopicName, error) {
	texts, err := get[[]string](ctx, c, path)
	if err != nil {
		return nil, err
	}
	names := make([]naming.TopicName, len(texts))
	for i, text := range texts {
		names[i], err = naming.ParseTopicName(text)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrBadAnswer, err)
		}
	}
	return names, nil
}

// CreateTopic fails if the topic exists.
func (c *Client) CreateTopic(ctx context.Context, t Topic) error {
	if t.Partitions > 0 {
		return c.Do(ctx, http.MethodPut, TopicPath(t.Name)+"/partitions", t.Partitions, nil)
	}
	return c.Do(ctx, http.MethodPut, TopicPath(t.Name), nil, nil)
}

// GrowTopic raises the number of partitions to that of t.
func (c *Client) GrowTopic(ctx context.Context, t Topic) error {
	return c.Do(ctx, http.MethodPost, TopicPath(t.Name)+"/partitions", t.Partitions, nil)
}

// CreateLocalTopic is CreateTopic without the clusters that the topic is replicated to.
func (c *Client) CreateLocalTopic(ctx context.Context, t Topic) error {
	if t.Partitions == 0 {
		return c.CreateTopic(ctx, t)
	}
	return c.Do(ctx, http.MethodPut, TopicPath(t.Name)+"/partitions?createLocalTopicOnly=true", t.Partitions, nil)
}

// GrowLocalTopic is GrowTopic without the clusters that the topic is replicated to.
func (c *Client) GrowLocalTopic(ctx context.Context, t Topic) error {
	return c.Do(ctx, http.MethodPost, TopicPath(t.Name)+"/partitions?updateLocalTopicOnly=true", t.Partitions, nil)
}

// Created returns when a partition, or a topic without any, was created. It is empty if the broker does not say.
func (c *Client) Created(ctx context.Context, name naming.TopicName) (string, error) {
	answer, err := get[struct{ CreationDate string }](ctx, c, TopicPath(name)+"/internal-info")
	return answer.CreationDate, err
}

// DeleteTopic deletes it with its messages. Without force it fails while clients are connected.
func (c *Client) DeleteTopic(ctx context.Context, t Topic, force bool) error {
	path := TopicPath(t.Name)
	if t.Partitions > 0 {
		path += "/partitions"
	}
	return c.Do(ctx, http.MethodDelete, path+forced(force), nil, nil)
}

// TruncateTopic clears all backlogs and deletes the messages.
func (c *Client) TruncateTopic(ctx context.Context, name naming.TopicName) error {
	return c.Do(ctx, http.MethodDelete, TopicPath(name)+"/truncate", nil, nil)
}

// UnloadTopic closes it; its clients open it again.
func (c *Client) UnloadTopic(ctx context.Context, name naming.TopicName) error {
	return c.Do(ctx, http.MethodPut, TopicPath(name)+"/unload", nil, nil)
}

// Compact starts a compaction.
func (c *Client) Compact(ctx context.Context, name naming.TopicName) error {
	return c.Do(ctx, http.MethodPut, TopicPath(name)+"/compaction", nil, nil)
}

// Compaction is how the last compaction went.
type Compaction struct {
	Status    string `json:"status"` // NOT_RUN, RUNNING, SUCCESS or ERROR
	LastError string `json:"lastError"`
}

// Compaction asks how the last one since the topic was opened went.
func (c *Client) Compaction(ctx context.Context, name naming.TopicName) (Compaction, error) {
	return get[Compaction](ctx, c, TopicPath(name)+"/compaction")
}

// Owner is where a topic's broker serves the binary protocol. A URL is empty if it has no such port.
type Owner struct {
	BrokerURL    string `json:"brokerUrl"`
	BrokerURLTLS string `json:"brokerUrlTls"`
}

// Lookup finds the broker of a topic, which need not exist.
func (c *Client) Lookup(ctx context.Context, name naming.TopicName) (Owner, error) {
	return get[Owner](ctx, c, "/lookup/v2/topic/"+topicSegments(name))
}
