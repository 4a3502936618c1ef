package serving

import (
	"context"
	"errors"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/topics/topic"
)

// confirmTimeout bounds the wait for the newest offsets of groups. After it, nothing is deleted until the next check.
const confirmTimeout = 10 * time.Second

// topicGroups implements topic.KafkaGroups.
type topicGroups struct {
	topics *Registry
	name   naming.TopicName
	whole  string
	// id is nil if no group had anything under the topic's name when it was opened. All that comes later is then about this topic.
	id []byte
}

// groupsOf finds out which groups are those of a topic that is being opened. It blocks.
func (ts *Registry) groupsOf(ctx context.Context, name naming.TopicName) (*topicGroups, error) {
	g := &topicGroups{topics: ts, name: name, whole: name.Partitioned().String()}
	if !ts.Groups.Has(g.whole) {
		return g, nil
	}
	info, err := ts.catalog.Describe(ctx, name.Partitioned())
	if errors.Is(err, catalog.ErrNoSuchTopic) || errors.Is(err, naming.ErrScalable) { // it is named like a partition, or a segment
		return g, nil
	}
	id := info.ID()
	g.id = id[:]
	return g, err
}

func (g *topicGroups) TopicID() []byte { return g.id }

func (g *topicGroups) List() []kafkareaders.Group {
	return g.topics.Groups.Groups(g.whole, g.id, int32(max(0, g.name.Partition)))
}

func (g *topicGroups) Confirm(done func(error)) {
	if !g.topics.mayHaveGroups() {
		done(nil)
		return
	}
	go func() { done(g.topics.confirmGroups(g.topics.life.Context)) }()
}

// mayHaveGroups is false where nobody uses Kafka's protocol, so that such a cluster pays nothing for groups.
func (ts *Registry) mayHaveGroups() bool {
	return ts.meta.Watch != nil && (ts.dynamic.Load().Topic.Offsets || !ts.Groups.Unused())
}

// confirmGroups waits until the broker knows of every group that has got an answer.
func (ts *Registry) confirmGroups(ctx context.Context) error {
	if !ts.mayHaveGroups() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return metastore.Unreachable(ts.Groups.Confirm(ctx, ts.meta.Get))
}

// GroupsOfClosed returns the groups of a topic or partition that is not open. summary may be nil. Any goroutine.
func (ts *Registry) GroupsOfClosed(name naming.TopicName, summary *topic.Summary) []kafkareaders.Group {
	if !name.IsPersistent() || ts.Groups.Unused() {
		return nil
	}
	g := topicGroups{topics: ts, name: name, whole: name.Partitioned().String()}
	if summary != nil {
		g.id = summary.Kafka.TopicID
	}
	return g.List()
}

// GroupStatsOfClosed is GroupsOfClosed with their lag, which is 0 without a summary.
func (ts *Registry) GroupStatsOfClosed(name naming.TopicName, summary *topic.Summary) []kafkareaders.GroupStats {
	if summary == nil {
		summary = &topic.Summary{}
	}
	return summary.Kafka.GroupStats(ts.GroupsOfClosed(name, summary), summary.EndOffset)
}
