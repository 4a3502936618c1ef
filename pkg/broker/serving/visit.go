package serving

import (
	"cmp"
	"context"
	"time"

	"geminga/pkg/backups/offload"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/topic"
)

// SweepRules returns the policies that a topic would have if it were opened now.
func (ts *Registry) SweepRules(name naming.TopicName) SweepRules {
	p, _ := ts.catalog.CachedPolicies(name)
	tp := &topicPolicies{topics: ts, name: name}
	tp.inForce.Store(&p)
	o := &ts.dynamic.Load().Topic
	r := SweepRules{Backlog: o.Backlog, Threshold: o.CompactionThreshold, Inactivity: tp.inactivity()}
	r.Replicators, r.ReplicateFromEarliest = ts.otherClusters(name, &p), o.ReplicationFromEarliest
	tp.setBacklogRules(&r.Backlog, &p)
	var times topic.Options
	tp.setKafkaOptions(&times, &p)
	r.CompactionLag, r.CompactionDelay, r.CompactedRetention = times.CompactionLag, times.CompactionDelay, times.CompactedRetention
	if p.CompactionThreshold != nil {
		r.Threshold = *p.CompactionThreshold
	}
	if times.KafkaCompaction && r.Threshold > 0 {
		r.Threshold = max(r.Threshold, times.Segment.Bytes)
	}
	r.Retention.Time, r.Retention.Bytes = tp.retention()
	r.Retention.Compaction = r.Threshold > 0
	r.Offload = ts.opts.Stores.OffloadRules(&p)
	if ts.opts.Compaction.Check <= 0 {
		r.Threshold = 0
	}
	return r
}

// visitTimeout bounds the wait for one topic. One that takes longer stays open, and its own checks go on.
const visitTimeout = 30 * time.Second

// Visit opens a closed topic, has its policies act, and closes it again unless somebody has asked for it meanwhile. It blocks.
func (ts *Registry) Visit(ctx context.Context, name naming.TopicName, b *ownership.Bundle) error {
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	deletions := ts.deletions(name.String()).Load()
	if ok, err := ts.catalog.IsCreated(ctx, name); err != nil || !ok {
		return cmp.Or(err, catalog.ErrNoSuchTopic)
	}
	return jobs.AwaitErr(ctx, "visit "+name.String(), func(done func(error)) {
		ts.mu.Lock()
		if ts.mu.byName[name.String()] != nil || deletions != ts.deletions(name.String()).Load() {
			ts.mu.Unlock()
			done(nil)
			return
		}
		lt := ts.addLocked(name, b)
		lt.entry.onlyVisited = true
		lt.entry.afterOpening(func(_ *Loaded, err error) {
			if err != nil {
				done(err)
				return
			}
			lt.dropUnwantedBacklogs(func() { ts.enforce(lt, done) })
		})
		ts.mu.Unlock()
		ts.startOpening(lt)
	})
}

// enforce is the work of a visit, on the topic's executor.
func (ts *Registry) enforce(lt *Loaded, done func(error)) {
	lt.Topic.Trimmer().Enforce(func(err error) {
		if err != nil {
			ts.endVisit(lt, func(error) { done(err) })
			return
		}
		lt.Topic.Compaction().Due(func(due bool) {
			if due && ts.opts.Compaction.Check > 0 && lt.compact(lt.Topic.Compaction().DueLimit) == nil {
				done(nil) // compactions have their own queue, and this one ends the visit
				return
			}
			lt.offload(func(busy bool) {
				if busy {
					done(nil) // likewise
					return
				}
				ts.deleteUnused(lt, func(err error) { ts.endVisit(lt, func(closing error) { done(cmp.Or(err, closing)) }) })
			})
		})
	})
}

// endVisit closes a topic that only the sweeper has wanted, unless it has messages for other clusters.
func (ts *Registry) endVisit(lt *Loaded, done func(error)) {
	lt.Exec.PostFunc(func() { lt.Topic.Replication().Backlog(func(has bool) { ts.closeVisited(lt, has, done) }) })
}

func (ts *Registry) closeVisited(lt *Loaded, needed bool, done func(error)) {
	ts.mu.Lock()
	lt.entry.onlyVisited = lt.entry.onlyVisited && !needed
	if ts.mu.byName[lt.FullName] != lt || lt.entry.state != topicServing || !lt.entry.onlyVisited {
		ts.mu.Unlock()
		done(nil)
		return
	}
	lt.entry.beginClosing(done)
	ts.mu.Unlock()
	ts.queueClose(lt)
}

// SweepRules are the policies of a topic that act by themselves.
type SweepRules struct {
	Backlog    topic.BacklogRules
	Retention  topic.Retention
	Threshold  int64 // of compaction
	Inactivity catalog.TopicRules
	Offload    offload.Rules
	Groups     []kafkareaders.Group // for the caller to fill in

	Replicators           []string // the other clusters
	ReplicateFromEarliest bool

	CompactionLag, CompactionDelay, CompactedRetention time.Duration // as in topic.Options
}
