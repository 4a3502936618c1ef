package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/limits"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// metadataPatience bounds a request that waits for the metadata or for an owner. Clients ask again after its error.
const metadataPatience = 5 * time.Second

// topicName translates what a client calls a topic: t, tenant/namespace/t, or the full name.
func (f *Frontend) topicName(name string) (naming.TopicName, error) {
	if slices.Contains(internalTopicNames, name) { // a topic that Pulsar's clients have named so is reached by its full name
		return naming.TopicName{}, errInternalTopic(name)
	}
	if !strings.Contains(name, "/") {
		name = f.own.Namespace.String() + "/" + name
	}
	n, err := naming.ParseTopicName(name)
	if err == nil && n.IsSegment() {
		err = fmt.Errorf("%w: %s: %w", naming.ErrBadTopicName, n, naming.ErrScalable)
	}
	if err == nil && (!n.IsPersistent() || n.Partition >= 0) {
		err = fmt.Errorf("%w: %s is not persistent, or is named like a partition", naming.ErrBadTopicName, n)
	}
	return n, err
}

// kafkaName is the reverse of topicName, in the shortest form.
func (f *Frontend) kafkaName(name naming.TopicName) string {
	if name.NamespaceName() == f.own.Namespace && !strings.Contains(name.Local, "/") &&
		!slices.Contains(internalTopicNames, name.Local) {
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
func (c *client) describe(ctx context.Context, name string, need authz.Need) (catalog.TopicInfo, error) {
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
	topic topicRef
	index int32
}

// openPartition is a partition that this broker serves.
type openPartition struct {
	loaded *serving.Loaded
	log    *offsetlog.Log
	id     [16]byte // of its topic
}

// openPartitions opens partitions for a client that has a permission on them, and calls opened for each, many at a time. It
// blocks.
func (c *client) openPartitions(
	ctx context.Context, keys []partitionKey, need authz.Need, opened func(i int, p openPartition, err error),
) {
	unlearned := c.front.learnIDs(ctx, len(keys), func(i int) topicRef { return keys[i].topic })
	jobs.All(len(keys), func(i int) {
		ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
		defer cancel()
		t, err := c.describeRef(ctx, keys[i].topic, need, unlearned)
		if err != nil {
			opened(i, openPartition{}, err)
			return
		}
		p, err := c.openPartition(ctx, t, keys[i].index, need)
		if err == nil && keys[i].topic.byID { // the topic may have been deleted and made again meanwhile
			_, err = c.describeRef(ctx, keys[i].topic, need, unlearned)
		}
		if err == nil && (need == authz.Produce || need == authz.Consume) {
			err = c.countFor(ctx, p.loaded.Name.Tenant, need)
		}
		opened(i, p, err)
	})
}

// countFor counts the connection toward a tenant's limit, or refuses it. It blocks.
func (c *client) countFor(ctx context.Context, tenant string, need authz.Need) error {
	if c.relayed { // the broker that has its connection has counted it
		return nil
	}
	err := c.front.core.Catalog.Limits.Connections.Admit(ctx, tenant, c.peer)
	if errors.Is(err, limits.ErrConnections) {
		c.Warn(ingress.KindNotAdmitted, "Kafka client has to wait", "client", c.clientID, "reason", err)
		if need == authz.Consume { // producer.refused writes the record of a producer
			c.auditRefusal(kmsg.Fetch.Name(), "tenant:"+tenant, err)
		}
	}
	return err
}

func (c *client) openPartition(ctx context.Context, t catalog.TopicInfo, index int32, need authz.Need) (openPartition, error) {
	name, err := partitionName(t, index)
	if err != nil {
		return openPartition{}, err
	}
	// A broker that has just started has no reason to hold up the consumers that it only serves as their nearby one.
	if need == authz.Consume && !c.front.nodes.allListen() && c.front.hasAnotherOwner(ctx, name) {
		return openPartition{}, ownership.ErrNotOwner
	}
	if !c.front.nodes.awaitAllListen(ctx) {
		c.Warn(ingress.KindNotAdmitted, "Kafka client has to wait", "reason", errNotAllListen)
		return openPartition{}, errNotAllListen
	}
	loaded, log, err := c.front.core.Topics.OpenLog(ctx, c.identity, authz.OnTopic(need, name, ""))
	if serving.IsWaitingForUpgrade(err) {
		c.Warn(ingress.KindNotAdmitted, "Kafka client has to wait", "reason", err)
	}
	return openPartition{loaded, log, t.ID()}, err
}

func (f *Frontend) hasAnotherOwner(ctx context.Context, name naming.TopicName) bool {
	ctx, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	at, err := f.core.Owners.Lookups.Locate(ctx, name, false)
	return err == nil && at.Owned && !at.Here
}

// confirmOwner returns a function that returns nil if this broker still owned a partition after the request had come. An owner
// that was paused or cut off must not tell a client where the log ends: its successor may have written more. It reads each
// bundle's record once.
func (f *Frontend) confirmOwner(ctx context.Context) func(*openPartition) error {
	var confirmed sync.Map
	return func(p *openPartition) error {
		confirm, _ := confirmed.LoadOrStore(p.loaded.Bundle, jobs.OnceValue(func() error {
			ctx, cancel := context.WithTimeout(ctx, metadataPatience)
			defer cancel()
			return f.core.Owners.Confirm(ctx, p.loaded.Bundle)
		}))
		return confirm.(func() error)()
	}
}

// distinct removes the items whose key an earlier one has. Otherwise a small request could ask for one large answer many times.
func distinct[T any, K comparable](items []T, key func(T) K) []T {
	if len(items) < 2 {
		return items
	}
	seen := map[K]bool{}
	return slices.DeleteFunc(items, func(item T) bool {
		k := key(item)
		again := seen[k]
		seen[k] = true
		return again
	})
}

func itself[T any](v T) T { return v }
