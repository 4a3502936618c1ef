package topic

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/logerror"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/subscription"
)

// Replication is a topic's part in geo-replication: the subscriptions that its replicators read through, the replicated
// subscriptions, and what comes from other clusters (replication_in.go). Its methods and every done run on the topic's executor.
//
// Its state is stored with every put of the ledger list, so it is fenced and deleted with that, and no entry after At is ever
// trimmed.
type Replication struct {
	// OnMarker, if set, gets the markers of other clusters, each when the entries that came before it are stored.
	OnMarker func(from string, entry []byte)
	// OnReplicated, if set, is called when a subscription has become a replicated one.
	OnReplicated func()
	// OnProducer, if set, is called when a producer of this cluster has connected.
	OnProducer func()

	*core
	subs      *subscriptionSet
	producers *producerSet

	moving  atomic.Bool // state.Move is set; for the subscriptions' executors
	state   replicationState
	unsaved int64 // entries since the state was last stored
	saving  int
	inbound map[string]*inboundCounters
}

type replicationState struct {
	At         ledger.Position                   `json:"at"` // the last entry that Sources cover
	Sources    map[string]*replication.Watermark `json:"sources,omitempty"`
	Replicated map[string]bool                   `json:"replicated,omitempty"` // by subscription
	Snapshots  replication.Snapshots             `json:"snapshots,omitzero"`
	Accepted   map[string]bool                   `json:"accepted,omitempty"` // see Replication.Accepted
	Move       *replication.Move                 `json:"move,omitempty"`
}

// recover restores the state, and gives the replicators to clusters their cursors before any producer can publish.
func (r *Replication) recover(clusters []string, done func(error)) {
	if r.managed == nil {
		done(nil)
		return
	}
	if stored := r.managed.ReplicationState(); stored != nil {
		if err := json.Unmarshal(stored, &r.state); err != nil {
			done(fmt.Errorf("%w: the state of replication: %w", logerror.ErrCorrupt, err))
			return
		}
	}
	maps.DeleteFunc(r.state.Replicated, func(name string, _ bool) bool { return r.subs.slots[name] == nil })
	if m := r.state.Move; m != nil {
		maps.DeleteFunc(m.Subscriptions, func(name string, _ *replication.Passed) bool { return r.subs.slots[name] == nil })
		r.moving.Store(true)
	}
	r.recoverSources(func(err error) {
		waiting := 1
		finish := func(failed error) {
			err = cmp.Or(err, failed)
			waiting--
			if waiting == 0 {
				done(err)
			}
		}
		for _, cluster := range clusters {
			if s := r.slot(cluster); s.state == slotOpening {
				waiting++
				s.waiting = append(s.waiting, finish)
			}
		}
		finish(nil)
	})
}

// checkpoint returns nil for a topic that has nothing to do with other clusters.
func (r *Replication) checkpoint() json.RawMessage {
	r.unsaved = 0
	if len(r.state.Sources)+len(r.state.Replicated)+len(r.state.Accepted) == 0 && r.state.Move == nil {
		return nil
	}
	value, _ := json.Marshal(&r.state) // of numbers and texts
	return value
}

func (r *Replication) save(done func(error)) {
	done = r.untilClosed(done)
	r.saving++
	r.managed.SaveReplicationState(func() {
		r.saving--
		done(nil)
	})
}

// slot returns the subscription of the replicator to a cluster, and creates it if need be.
func (r *Replication) slot(cluster string) *slot {
	name := r.nameFor(cluster)
	if s := r.subs.slots[name]; s != nil {
		return s
	}
	start := r.log.LastConfirmed()
	start.Entry++
	if r.opts.ReplicationFromEarliest {
		start = ledger.Earliest
	}
	return r.subs.open(cursor.Options{Name: name, Durable: r.name.IsPersistent(), Initial: start,
		Properties: map[string]string{cursor.ReplicatorProperty: "true"}})
}

// nameFor returns the name that the subscription of the replicator to a cluster has, or is to get.
func (r *Replication) nameFor(cluster string) string {
	slots := r.subs.slots
	for name, s := range slots {
		if to, _ := naming.ClusterOfSubscription(name); s.sub.IsReplicator() && to == cluster {
			return name
		}
	}
	name := naming.ReplicatorSubscription(cluster)
	for slots[name] != nil {
		name += naming.NameTaken
	}
	return name
}

// Subscribe connects the replicator to a cluster. It gets the entries as they are stored, and no limit of consumers applies to
// it. done is as for Subscriptions.Subscribe.
func (r *Replication) Subscribe(cluster string, sink subscription.ReplicatorSink, done func(*subscription.Consumer, error)) {
	if err := r.ready(); err != nil {
		done(nil, err)
		return
	}
	s := r.slot(cluster)
	if s.state != slotOpen {
		s.await(func() { r.Subscribe(cluster, sink, done) }, func(err error) { done(nil, err) })
		return
	}
	s.sub.Executor().PostFunc(func() {
		if s.sub.Ended() {
			done(nil, refusal.ErrConsumerClosed)
			return
		}
		s.sub.Connect(subscription.Request{Subscription: s.name, Durable: s.durable, ConsumerName: s.name, Sink: sink}, done)
	})
}

// Executor returns the executor of the replicator to a cluster.
func (r *Replication) Executor(cluster string) *executor.Executor {
	return r.subs.executorOf(naming.ReplicatorSubscription(cluster))
}

// Clusters returns those for which the topic keeps a backlog.
func (r *Replication) Clusters() (clusters []string) {
	for name, s := range r.subs.slots {
		cluster, _ := naming.ClusterOfSubscription(name)
		if s.sub.IsReplicator() {
			clusters = append(clusters, cluster)
		}
	}
	return clusters
}

// Remove drops the backlog for a cluster, and closes its replicator's consumer.
func (r *Replication) Remove(cluster string, done func(error)) {
	r.subs.unsubscribe(UnsubscribeRequest{Subscription: r.nameFor(cluster), Force: true}, done)
}

// Backlog tells done whether any replicator has one.
func (r *Replication) Backlog(done func(bool)) {
	subs := slices.DeleteFunc(r.subs.list(false), func(s *subscription.Subscription) bool { return !s.IsReplicator() })
	collect(r.subs, subs, func(s *subscription.Subscription, done func(bool, error)) { done(s.BacklogEntries() > 0, nil) },
		func(has map[*subscription.Subscription]bool, _ error) {
			done(slices.Contains(slices.Collect(maps.Values(has)), true))
		})
}

// Last returns the topic's last entry. Any goroutine.
func (r *Replication) Last() ledger.Position { return r.log.LastConfirmed() }

// HasProducers reports that one of this cluster is connected.
func (r *Replication) HasProducers() bool { return r.producers.len() > 0 }

func (r *Replication) producerAdded(p *Producer) {
	if r.OnProducer != nil && p.inbound == nil {
		r.OnProducer()
	}
}

// Accepted reports that a cluster has stored an entry of this log, so that it calls only those duplicates which it has got
// before.
func (r *Replication) Accepted(cluster string) bool { return r.state.Accepted[cluster] }

// SetAccepted notes that.
func (r *Replication) SetAccepted(cluster string) {
	if r.state.Accepted == nil {
		r.state.Accepted = map[string]bool{}
	}
	r.state.Accepted[cluster] = true
	r.save(func(error) {})
}

// Running reports that the topic is open and not closing.
func (r *Replication) Running() bool { return r.isRunning() }

// Snapshots returns those of the replicated subscriptions. The caller may change them.
func (r *Replication) Snapshots() *replication.Snapshots { return &r.state.Snapshots }

// Replicated returns the names of the replicated subscriptions.
func (r *Replication) Replicated() []string { return slices.Collect(maps.Keys(r.state.Replicated)) }

// IsReplicated reports whether a subscription is.
func (r *Replication) IsReplicated(name string) (bool, error) {
	_, err := r.subscription(name)
	return r.state.Replicated[name], err
}

// SetReplicated says whether a durable subscription's position goes to other clusters.
func (r *Replication) SetReplicated(name string, on bool, done func(error)) {
	if _, err := r.subscription(name); err != nil || r.state.Replicated[name] == on {
		done(err)
		return
	}
	if r.state.Replicated == nil {
		r.state.Replicated = map[string]bool{}
	}
	r.state.Replicated[name] = true
	if !on {
		r.stopReplicating(name)
	} else if r.OnReplicated != nil {
		r.OnReplicated()
	}
	r.save(done)
}

// forget is called when a subscription has been removed.
func (r *Replication) forget(name string) {
	r.stopReplicating(name)
	if m := r.state.Move; m != nil && m.Subscriptions[name] != nil {
		delete(m.Subscriptions, name)
		if r.Running() { // else the next owner would take a new subscription of that name for this one
			r.save(func(error) {})
		}
	}
}

func (r *Replication) stopReplicating(name string) {
	delete(r.state.Replicated, name)
	delete(r.state.Snapshots.Confirmed, name)
	if len(r.state.Replicated) == 0 {
		r.state.Snapshots = replication.Snapshots{}
	}
}

// subscription returns a durable one of the topic's clients.
func (r *Replication) subscription(name string) (*subscription.Subscription, error) {
	subs, err := r.subs.namedPersistent(name)
	switch {
	case err != nil:
		return nil, err
	case name == "" || subs[0].IsReplicator() || !subs[0].Durable():
		return nil, fmt.Errorf("%q is not a durable subscription of consumers: %w", name, refusal.ErrNotAllowed)
	case subs[0].Share() != nil:
		return nil, fmt.Errorf("%q is a share group's, whose position is not replicated: %w", name, refusal.ErrNotAllowed)
	}
	return subs[0], nil
}

// Acknowledged gives done the position up to which each replicated subscription has acknowledged everything.
func (r *Replication) Acknowledged(done func(map[string]ledger.Position)) {
	subs := slices.DeleteFunc(r.subs.list(false), func(s *subscription.Subscription) bool {
		return !r.state.Replicated[s.Name()]
	})
	collect(r.subs, subs, func(s *subscription.Subscription, done func(ledger.Position, error)) {
		done(s.Acknowledged(), nil)
	},
		func(marks map[*subscription.Subscription]ledger.Position, _ error) {
			byName := make(map[string]ledger.Position, len(marks))
			for s, p := range marks {
				byName[s.Name()] = p
			}
			done(byName)
		})
}

// Follow moves a subscription forward to where it is in another cluster. A missing one is created, as a replicated one.
func (r *Replication) Follow(name string, to ledger.Position, done func(error)) {
	if r.subs.slots[name] == nil {
		start := cursor.Options{Name: name, Durable: true, Initial: ledger.Earliest}
		r.subs.createDurable(start, r.opts.MaxSubscriptionsPerTopic, func(err error) {
			if err != nil || r.managed == nil {
				done(err)
				return
			}
			r.SetReplicated(name, true, func(error) {})
			r.Follow(name, to, done)
		})
		return
	}
	s, err := r.subscription(name)
	switch {
	case err != nil, to.Entry < 0:
		done(err)
	case r.Last().Less(to):
		done(fmt.Errorf("%w: %s is behind the last message, %s", refusal.ErrNoEntry, to, r.Last()))
	default:
		r.subs.forEach([]*subscription.Subscription{s},
			func(s *subscription.Subscription, done func(error)) { s.SkipTo(to, done) }, done)
	}
}
