package kafka

import (
	"context"
	"fmt"
	"strings"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/metastore"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/offsetlog"
	"geminga/pkg/security/authz"
	"geminga/pkg/sys/jobs"
)

// metadataPatience bounds a request that waits for the metadata or for an owner. Clients ask again after its error.
const metadataPatience = 5 * time.Second

// topicName translates what a client calls a topic: t, tenant/namespace/t, or the full name.
func (f *Frontend) topicName(name string) (naming.TopicName, error) {
	if !strings.Contains(name, "/") {
		name = f.own.Namespace.String() + "/" + name
	}
	n, err := naming.ParseTopicName(name)
	if err == nil && (!n.IsPersistent() || n.Partition >= 0) {
		err = fmt.Errorf("%w: %s is not persistent, or is named like a partition", naming.ErrBadTopicName, n)
	}
	return n, err
}

// kafkaName is the reverse of topicName, in the shortest form.
func (f *Frontend) kafkaName(name naming.TopicName) string {
	if name.NamespaceName() == f.own.Namespace && !strings.Contains(name.Local, "/") {
		return name.Local
	}
	return name.NamespaceName().String() + "/" + name.Local
}

// partitionCount counts a topic without partitions as one.
func partitionCount(t catalog.TopicInfo) int { return max(1, t.Partitions) }

// partitionName returns the Pulsar topic that holds a partition.
func partitionName(t catalog.TopicInfo, index int32) (naming.TopicName, error) {
	switch {
	case index < 0 || int(index) >= partitionCount(t):
		return t.Name, fmt.Errorf("partition %d of %s: %w", index, t.Name, catalog.ErrNoSuchTopic)
	case t.Partitions == 0:
		return t.Name, nil
	}
	return t.Name.WithPartition(int(index)), nil
}

// describe returns a topic to a client that has a permission on it. Others do not learn whether it exists.
func (c *conn) describe(ctx context.Context, name string, need authz.Need) (catalog.TopicInfo, error) {
	n, err := c.front.topicName(name)
	if err == nil {
		err = c.authorize(ctx, authz.OnTopic(need, n, ""))
	}
	if err != nil {
		return catalog.TopicInfo{Name: n}, err
	}
	return c.front.core.Catalog.Describe(ctx, n)
}

// partitionKey is a partition as a client names it.
type partitionKey struct {
	topic string
	index int32
}

// openPartition is a partition that this broker serves.
type openPartition struct {
	loaded *serving.Loaded
	log    *offsetlog.Log
}

// openPartition opens one for a client that has a permission on it. It blocks.
func (c *conn) openPartition(ctx context.Context, key partitionKey, need authz.Need) (p openPartition, _ error) {
	ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	t, err := c.describe(ctx, key.topic, need)
	if err != nil {
		return p, err
	}
	name, err := partitionName(t, key.index)
	if err != nil {
		return p, err
	}
	if !c.front.nodes.awaitAllListen(ctx) {
		c.Warn(ingress.KindNotAdmitted, "Kafka client has to wait", "reason", errNotAllListen)
		return p, errNotAllListen
	}
	p.loaded, p.log, err = c.front.core.Topics.OpenLog(ctx, c.identity, authz.OnTopic(need, name, ""))
	return p, err
}

// eachAtOnce calls do for 0 to n-1, many at a time.
func eachAtOnce(n int, do func(i int)) {
	if n == 1 {
		do(0)
		return
	}
	_ = jobs.Each(n, func(i int) error {
		do(i)
		return nil
	})
}
