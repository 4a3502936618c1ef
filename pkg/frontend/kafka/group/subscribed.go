package group

import (
	"maps"
	"slices"
	"time"
)

// A group remembers the topics that its members have subscribed to for as long as it would keep an offset there. So a topic keeps
// its messages for a consumer that has crashed before its first commit, or has stopped before the first message.
//
// The records for this remove the offsets of partitions that no topic has. Older builds thus read them, and do nothing.
const (
	subscribedPartition int32 = -1
	forgottenPartition  int32 = -2
)

func (g *group) noteSubscribed(topic string) {
	if !g.subscribed[topic] {
		g.applySubscribed(topic, subscribedPartition)
		g.set.changes.offsetRemoved(g.id, topic, subscribedPartition)
	}
}

func (g *group) forgetSubscribed(topic string) {
	if g.subscribed[topic] {
		g.applySubscribed(topic, forgottenPartition)
		g.set.changes.offsetRemoved(g.id, topic, forgottenPartition)
		g.revise()
	}
}

// applySubscribed takes the fields of a record that removes an offset.
func (g *group) applySubscribed(topic string, partition int32) {
	g.scope = nil
	switch partition {
	case subscribedPartition:
		g.subscribed[topic] = true
	case forgottenPartition:
		delete(g.subscribed, topic)
		delete(g.topicIDs, topic)
	}
}

func (g *group) expireSubscribed(now time.Time) {
	var idle []string
	for _, topic := range slices.Sorted(maps.Keys(g.subscribed)) {
		if !g.subscribes(topic) {
			idle = append(idle, topic)
		}
	}
	if len(idle) > 0 && g.reached(now, g.changedAt.Add(g.set.opts.OffsetsRetention)) {
		for _, topic := range idle {
			g.forgetSubscribed(topic)
		}
	}
}
