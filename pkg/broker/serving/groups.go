package serving

import (
	"context"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/topic"
)

// Groups knows where Kafka's groups are in topics, which the topics themselves do not. Its methods do not block.
type Groups interface {
	HaveOffsets(whole naming.TopicName) bool
	// Offsets returns the committed offsets in a partition, by group.
	Offsets(whole catalog.TopicInfo, partition int32) map[string]int64
	// Members returns those that subscribe to a topic, by group.
	Members(whole catalog.TopicInfo) map[string]topic.GroupMembers
}

// describeTimeout bounds what the groups may delay stats, which are needed most when the bookies do not answer.
const describeTimeout = 500 * time.Millisecond

// ShowGroups makes the stats of topics show groups as subscriptions.
func (ts *Registry) ShowGroups(g Groups) { ts.groups.Store(&g) }

// HasGroups reports whether a group may have an offset in a topic or partition.
func (ts *Registry) HasGroups(name naming.TopicName) bool {
	groups := ts.groups.Load()
	return groups != nil && (*groups).HaveOffsets(name.Partitioned())
}

// AddGroups adds its groups to the stats of a topic or partition for which HasGroups has been true.
func (ts *Registry) AddGroups(st *topic.Stats, name naming.TopicName, whole *catalog.TopicInfo) {
	groups := *ts.groups.Load()
	members := groups.Members(*whole)
	for id, offset := range groups.Offsets(*whole, int32(max(0, name.Partition))) {
		st.AddGroup(id, offset, members[id])
	}
}

// addGroups calls done when the stats have the topic's groups. On its executor.
func (lt *Loaded) addGroups(st *topic.Stats, done func(*topic.Stats)) {
	if st.EndOffset < 0 || !lt.topics.HasGroups(lt.Name) {
		done(st)
		return
	}
	add := func() {
		lt.topics.AddGroups(st, lt.Name, lt.whole)
		done(st)
	}
	if lt.whole != nil {
		add()
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(lt.topics.life.Context, describeTimeout)
		defer cancel()
		info, err := lt.topics.catalog.Describe(ctx, lt.Name.Partitioned())
		lt.Exec.PostFunc(func() {
			if err != nil {
				done(st)
				return
			}
			lt.whole = &info
			add()
		})
	}()
}
