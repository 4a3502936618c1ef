package replicator

import (
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/topics/replication"
)

// subscriptionSync keeps a topic's replicated subscriptions in step with the other clusters. It runs on the topic's executor.
type subscriptionSync struct {
	*topicReplicators
	scheduled bool

	// The last snapshot that was started. Without new entries, the wait for the next one doubles.
	startedAt  time.Time
	startedFor ledger.Position
	wait       time.Duration

	updates map[updateKey]updateState
	round   int               // counts startOver
	logs    map[string]string // by cluster, of its latest session
}

type updateKey struct{ subscription, cluster string }

type updateState struct {
	there    ledger.Position // what the update names
	received bool
}

func newSubscriptionSync(t *topicReplicators) *subscriptionSync {
	s := &subscriptionSync{topicReplicators: t, updates: map[updateKey]updateState{}, logs: map[string]string{}}
	t.part.OnMarker, t.part.OnReplicated = s.take, s.schedule
	return s
}

// schedule starts the ticks, which go on while there are replicated subscriptions and other clusters. s may be nil.
func (s *subscriptionSync) schedule() {
	if s == nil || s.scheduled || len(s.byCluster) == 0 || !s.part.Running() || len(s.part.Replicated()) == 0 {
		return
	}
	s.scheduled = true
	s.exec.After(s.manager.opts.SnapshotInterval, executor.Func(s.tick))
}

func (s *subscriptionSync) tick() {
	s.part.Acknowledged(func(acknowledged map[string]ledger.Position) {
		if s.part.Running() && len(s.byCluster) > 0 {
			s.applyLogs()
			for name, p := range acknowledged {
				s.update(name, p)
			}
			s.snapshot(time.Now())
		}
		s.scheduled = false
		s.schedule()
	})
}

func (s *subscriptionSync) snapshot(now time.Time) {
	snapshots, last, o, names := s.part.Snapshots(), s.part.Last(), &s.manager.opts, s.part.Replicated()
	snapshots.Keep(names)
	maps.DeleteFunc(s.updates, func(key updateKey, _ updateState) bool { return !slices.Contains(names, key.subscription) })
	if snapshots.Expire(now.Add(-o.SnapshotTimeout)) > 0 {
		s.manager.warnOfSnapshots(s.name.String())
	}
	if last != s.startedFor {
		s.wait = 0
	}
	if !snapshots.Due(last) || now.Sub(s.startedAt) < s.wait {
		return
	}
	for _, r := range s.byCluster {
		if r.failing.Load() {
			return
		}
	}
	s.startedAt, s.startedFor, s.wait = now, last, min(max(o.SnapshotInterval, 2*s.wait), o.SnapshotTimeout)
	id := rand.Text()
	snapshots.Start(id, slices.Collect(maps.Keys(s.byCluster)), last, now)
	s.request(id, last)
}

func (s *subscriptionSync) request(id string, after ledger.Position) {
	for cluster, r := range s.byCluster {
		m := replication.Marker{Type: replication.Request, Snapshot: id}
		r.queue(queuedMarker{Marker: m, log: s.part.Snapshots().Logs[cluster], after: after})
	}
}

// setLog takes the log that a session writes to. s may be nil.
func (s *subscriptionSync) setLog(cluster, log string) {
	if s == nil {
		return
	}
	s.logs[cluster] = log
	s.applyLogs()
}

// applyLogs is called again for each snapshot, because a topic without replicated subscriptions keeps no Snapshots.
func (s *subscriptionSync) applyLogs() {
	for cluster, log := range s.logs {
		if s.part.Snapshots().SetLog(cluster, log) {
			s.startOver()
		}
	}
}

// stored takes the position that an entry has got in another cluster. s may be nil.
func (s *subscriptionSync) stored(cluster string, at ledger.Position) {
	if s != nil && s.part.Snapshots().Stored(cluster, at) {
		s.startOver()
	}
}

// startOver forgets the updates that were sent or are under way.
func (s *subscriptionSync) startOver() {
	s.updates, s.wait = map[updateKey]updateState{}, 0
	s.round++
}

// update tells the clusters that do not know it yet of the newest snapshot that a subscription has passed.
func (s *subscriptionSync) update(name string, acknowledged ledger.Position) {
	snapshot, ok := s.part.Snapshots().Passed(name, acknowledged)
	if _, known := s.part.Snapshots().Confirmed[name]; !ok && known {
		return
	}
	if !ok { // an update that moves nothing makes them create the subscription, and so keep its messages
		snapshot = replication.Snapshot{Local: ledger.Earliest, Remote: map[string]ledger.Position{}}
		for cluster := range s.byCluster {
			snapshot.Remote[cluster] = ledger.Earliest
		}
	}
	all := true
	for cluster, there := range snapshot.Remote {
		key, r := updateKey{name, cluster}, s.byCluster[cluster]
		state, known := s.updates[key]
		if r == nil || state == (updateState{there, true}) {
			continue
		}
		all = false
		if known && !state.received || r.failing.Load() {
			continue
		}
		s.updates[key] = updateState{there: there}
		s.sendUpdate(r, key, snapshot)
	}
	if all {
		s.part.Snapshots().Confirm(name, snapshot.Local)
	}
}

func (s *subscriptionSync) sendUpdate(r *replicator, key updateKey, snapshot replication.Snapshot) {
	m := replication.Marker{Type: replication.Update, Subscription: key.subscription, Position: snapshot.Remote[key.cluster]}
	round := s.round
	r.queue(queuedMarker{Marker: m, log: s.part.Snapshots().Logs[key.cluster], after: ledger.Earliest, done: func(ok bool) {
		s.exec.PostFunc(func() {
			if round == s.round {
				s.updated(key, snapshot, ok)
			}
		})
	}})
}

func (s *subscriptionSync) updated(key updateKey, snapshot replication.Snapshot, ok bool) {
	s.updates[key] = updateState{snapshot.Remote[key.cluster], true}
	if !ok {
		delete(s.updates, key)
		return
	}
	if s.part.Snapshots().Differs(snapshot) { // a newer one has taken its place
		return
	}
	for cluster, there := range snapshot.Remote {
		state := s.updates[updateKey{key.subscription, cluster}]
		if s.byCluster[cluster] != nil && state != (updateState{there, true}) {
			return
		}
	}
	s.part.Snapshots().Confirm(key.subscription, snapshot.Local)
}

// take handles a marker of another cluster.
func (s *subscriptionSync) take(from string, entry []byte) {
	m, err := replication.ParseMarker(entry, s.manager.cluster)
	r, last := s.byCluster[from], s.part.Last()
	switch {
	case err != nil:
		s.manager.log.Debug("marker ignored", "topic", s.name.String(), "cluster", from, "reason", err)
	case r == nil: // as in Pulsar, positions need replication in both directions
	case m.Type == replication.Request:
		response := replication.Marker{Type: replication.Response, Snapshot: m.Snapshot, Position: replication.Seal(last, s.log)}
		r.queue(queuedMarker{Marker: response, after: last})
	case m.Type == replication.Response:
		if again := s.part.Snapshots().Answer(from, m, last, time.Now()); again != "" {
			s.request(again, ledger.Earliest)
		}
	default:
		s.follow(from, m)
	}
}

func (s *subscriptionSync) follow(from string, m replication.Marker) {
	failed := func(err error) {
		if err != nil && s.part.Running() {
			s.manager.log.Warn("a subscription does not follow another cluster", "topic", s.name.String(), "subscription", m.Subscription,
				"cluster", from, "reason", err)
		}
	}
	if err := serving.CheckSubscriptionName(m.Subscription); err != nil {
		failed(err)
		return
	}
	to, _ := replication.Unseal(m.Position, s.log) // an update from another log still creates the subscription
	s.part.Follow(m.Subscription, to, failed)
}
