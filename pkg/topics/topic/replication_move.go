package topic

import (
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/subscription"
)

// BeginMove makes the topic keep a replication.Move. backlog is the last entry that the other cluster has now.
func (r *Replication) BeginMove(cluster string, backlog ledger.Position, done func(*replication.MoveStats, error)) {
	if _, err := r.managedLedger(); err != nil {
		done(nil, err)
		return
	}
	if r.state.Move == nil || r.state.Move.Cluster != cluster {
		r.state.Move = &replication.Move{Cluster: cluster, Subscriptions: r.untouchedBy(cluster)}
	}
	r.state.Move.Backlog = backlog
	r.moving.Store(true)
	stats := r.state.Move.Stats()
	r.save(func(err error) { done(stats, err) })
}

// untouchedBy returns the subscriptions that cannot have passed an entry which is also in a cluster: all of them, or none.
func (r *Replication) untouchedBy(cluster string) map[string]*replication.Passed {
	all, slots := map[string]*replication.Passed{}, r.subs.slots
	exchanges := r.state.Sources[cluster] != nil || slots[r.nameFor(cluster)] != nil
	if exchanges && r.log.Stats().Entries > 0 {
		return all
	}
	for name, s := range slots {
		if s.durable && !s.sub.IsReplicator() {
			all[name] = replication.NewPassed()
		}
	}
	return all
}

// EndMove forgets the move from a cluster.
func (r *Replication) EndMove(cluster string, done func(error)) {
	if _, err := r.managedLedger(); err != nil || r.moveFrom(cluster) == nil {
		done(err)
		return
	}
	if w := r.state.Sources[cluster]; w != nil {
		w.Ended = true
	}
	r.state.Move = nil
	r.moving.Store(false)
	r.save(done)
}

func (r *Replication) moveFrom(cluster string) *replication.Move {
	if m := r.state.Move; m != nil && m.Cluster == cluster {
		return m
	}
	return nil
}

// noteMoved records what a subscription has passed without consuming it.
func (r *Replication) noteMoved(name string, from, to ledger.Position, rewound bool) {
	if r.state.Move == nil || r.state.Move.Subscriptions[name] == nil || !r.Running() {
		return
	}
	passed := r.state.Move.Subscriptions[name]
	if from.Less(to) {
		passed.Skip(replication.Range{After: from, Through: to})
	}
	if rewound {
		passed.Rewind(to)
	}
	r.save(func(error) {})
}

// CarryRequest says where a subscription is in another cluster.
type CarryRequest struct {
	Subscription, Cluster string
	To                    ledger.Position // there
	// Rewind first takes the subscription back to the oldest entry that it has passed although To does not cover it.
	Rewind bool
}

// Carried is the result of Carry.
type Carried struct {
	Acknowledged int64 `json:"acknowledged"` // entries
	// Reached says that the topic has got that position's entry or a later one, so that no more are to come.
	Reached bool `json:"reached"`

	last ledger.Position // of those acknowledged
}

// carrying is a CarryRequest on the subscription's executor.
type carrying struct {
	CarryRequest
	since ledger.Position // see replication.Watermark
}

// Carry acknowledges, in a subscription, the entries that came from a cluster and lie at or before a position there. All others
// stay.
func (r *Replication) Carry(request CarryRequest, done func(Carried, error)) {
	if _, err := r.subscription(request.Subscription); err != nil {
		done(Carried{}, err)
		return
	}
	c, reached := &carrying{request, ledger.Earliest}, false
	if w := r.state.Sources[c.Cluster]; w != nil {
		c.since, reached = w.Since, !w.Stored.Less(c.To)
	}
	collectOne(r.subs, c.Subscription, c.run, func(result Carried, err error) {
		result.Reached = reached
		if err != nil || !r.noteCarried(c, result) {
			done(result, err)
			return
		}
		r.save(func(err error) { done(result, err) })
	})
}

// noteCarried reports whether the move's record has changed.
func (r *Replication) noteCarried(c *carrying, result Carried) bool {
	m := r.moveFrom(c.Cluster)
	if m == nil || !c.Rewind && (result.Acknowledged == 0 || m.Subscriptions[c.Subscription] == nil) {
		return false
	}
	if m.Subscriptions[c.Subscription] == nil {
		m.Subscriptions[c.Subscription] = replication.NewPassed()
	}
	passed := m.Subscriptions[c.Subscription]
	if c.Rewind || passed.CarriedFrom.Less(c.To) {
		passed.CarriedFrom = c.To
	}
	if result.Acknowledged > 0 && passed.CarriedTo.Less(result.last) {
		passed.CarriedTo = result.last
	}
	return true
}

// judge reports whether an entry has come from the log that To was taken from, and whether To covers it.
func (c *carrying) judge(e ledger.Entry) (theirs, covered bool) {
	origin, _ := replication.StoredOrigin(e.Payload.Data)
	theirs = string(origin.Cluster) == c.Cluster && origin.HasPosition && !e.Position.Less(c.since)
	return theirs, theirs && !c.To.Less(origin.Position)
}

func (c *carrying) run(s *subscription.Subscription, done func(Carried, error)) {
	acknowledge := func(err error) {
		if err != nil {
			done(Carried{}, err)
			return
		}
		s.AcknowledgeCovered(c.judge, func(entries int64, last ledger.Position, err error) {
			done(Carried{Acknowledged: entries, last: last}, err)
		})
	}
	if c.Rewind {
		s.RewindToUncovered(c.judge, acknowledge)
	} else {
		acknowledge(nil)
	}
}
