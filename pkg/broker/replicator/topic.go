package replicator

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/subscription"
	"geminga/pkg/topics/topic"
)

// freshFor is how long after its creation a topic is created in other clusters even if it has no messages.
const freshFor = 10 * time.Second

// topicReplicators are the replicators of one topic. It runs on the topic's executor; name and log never change.
type topicReplicators struct {
	manager *Manager
	name    naming.TopicName
	log     string // see replication.KeyLog
	exec    *executor.Executor
	loaded  *serving.Loaded
	part    *topic.Replication

	byCluster map[string]*replicator
	idleCheck *executor.Timer
	positions *subscriptionSync // nil: off
}

// NewReplicators is serving.Options.NewReplicators.
func (m *Manager) NewReplicators(lt *serving.Loaded) serving.Replicators {
	t := &topicReplicators{
		manager: m, name: lt.Name, log: strconv.FormatInt(lt.Topic.LedgerStats().CreatedAt, 10), exec: lt.Exec, loaded: lt,
		part: lt.Topic.Replication(), byCluster: map[string]*replicator{},
	}
	if !m.opts.NoSubscriptions && lt.Name.IsPersistent() {
		t.positions = newSubscriptionSync(t)
	}
	if !lt.Name.IsPersistent() {
		t.part.OnProducer = t.checkProducers
	}
	return t
}

// Configure implements serving.Replicators.
func (t *topicReplicators) Configure(clusters []string, lazy bool) {
	for cluster, r := range t.byCluster {
		if !slices.Contains(clusters, cluster) {
			t.remove(r)
		}
	}
	fresh := time.Since(time.UnixMilli(t.loaded.Topic.LedgerStats().CreatedAt)) < freshFor
	for _, cluster := range clusters {
		if t.byCluster[cluster] == nil {
			r := &replicator{
				manager: t.manager, topic: t, peer: t.manager.peer(cluster), exec: t.part.Executor(cluster),
				eager: !lazy, fresh: fresh, accepted: t.part.Accepted(cluster),
			}
			t.byCluster[cluster] = r
			t.subscribe(r)
		}
	}
	if !t.name.IsPersistent() {
		t.checkProducers()
	} else if t.idleCheck == nil && len(t.byCluster) > 0 {
		t.checkIdle()
	}
	t.positions.schedule()
}

func (t *topicReplicators) remove(r *replicator) {
	delete(t.byCluster, r.peer.name)
	r.exec.PostFunc(r.stop)
	if len(t.byCluster) == 0 && t.idleCheck != nil {
		t.idleCheck.Stop()
		t.idleCheck = nil
	}
}

// subscribe gives a replicator its consumer, or removes it if the topic is closing.
func (t *topicReplicators) subscribe(r *replicator) {
	if t.byCluster[r.peer.name] != r {
		return
	}
	if !t.part.Running() {
		t.remove(r)
		return
	}
	t.part.Subscribe(r.peer.name, r, func(c *subscription.Consumer, err error) {
		if err == nil {
			r.attach(c)
			return
		}
		if !errors.Is(err, refusal.ErrNotReady) && !errors.Is(err, refusal.ErrConsumerClosed) {
			t.manager.log.Warn("replicator cannot read, and will try again", "topic", t.name.String(), "cluster",
				r.peer.name, "reason", err)
		}
		t.exec.PostFunc(func() { t.exec.After(time.Second, executor.Func(func() { t.subscribe(r) })) })
	})
}
