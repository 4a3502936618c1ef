package broker

import (
	"context"
	"errors"
	"time"

	"geminga/pkg/managedledger"
	"geminga/pkg/policy"
	"geminga/pkg/protocol"
)

// TopicRules say which topics and subscriptions come into being because a client names them, and which topics go because
// nobody uses them. All of it can be changed at run time. The zero value makes everything and deletes nothing.
type TopicRules struct {
	DisableAutoNamespaceCreation    bool // allowAutoNamespaceCreation=false
	DisableAutoTopicCreation        bool // allowAutoTopicCreation=false
	DisableAutoSubscriptionCreation bool // allowAutoSubscriptionCreation=false
	AutoPartitioned                 bool // allowAutoTopicCreationType=partitioned: topics that clients make have partitions
	DefaultPartitions               int  // defaultNumPartitions: so many

	ForceDeleteNamespaces bool // forceDeleteNamespaceAllowed
	ForceDeleteTenants    bool // forceDeleteTenantAllowed

	DeleteInactive bool // brokerDeleteInactiveTopicsEnabled
	// CaughtUp deletes topics whose subscriptions have no backlog, too; else those without subscriptions only
	// (brokerDeleteInactiveTopicsMode).
	CaughtUp      bool
	InactiveCheck time.Duration // brokerDeleteInactiveTopicsFrequencySeconds
	// InactiveAfter is for how long nobody must have used a topic; 0: InactiveCheck
	// (brokerDeleteInactiveTopicsMaxInactiveDurationSeconds).
	InactiveAfter time.Duration
}

// EnsureDefaults fills in what is not set.
func (r *TopicRules) EnsureDefaults() {
	def(&r.DefaultPartitions, 1)
	def(&r.InactiveCheck, time.Minute)
	def(&r.InactiveAfter, r.InactiveCheck)
}

func (r *TopicRules) validate(check func(ok bool, format string, args ...any)) {
	check(r.DefaultPartitions > 0, "defaultNumPartitions is %d", r.DefaultPartitions)
	check(r.InactiveCheck > 0, "brokerDeleteInactiveTopicsFrequencySeconds is %v", r.InactiveCheck)
	check(r.InactiveAfter > 0, "brokerDeleteInactiveTopicsMaxInactiveDurationSeconds is %v", r.InactiveAfter)
}

// sweep deletes topics that nobody uses, until ctx ends. Only those that are open here can be told from topics that are in
// use; one that no client has looked up since the broker took it stays.
func (s *Server) sweep(ctx context.Context) {
	for s.nextCheck(ctx) {
		s.topics.resume()
		for _, h := range s.topics.all(nil) {
			h.exec.PostFunc(func() { s.topics.removeUnused(h) })
		}
	}
}

// clear deletes what deleted topics have left in groups that did not answer, until ctx ends. It waits for those that do not answer yet.
// One of the live brokers does it for all; should two think that they are the one, no harm is done.
func (s *Server) clear(ctx context.Context) {
	for s.nextCheck(ctx) {
		if s.brokers.Leader().ID != s.opts.ID {
			continue
		}
		err := awaitErr(ctx, "delete leftovers", func(done func(error)) { managedledger.DeleteLeftovers(s.topicEnv.Ledger, done) })
		if err != nil && ctx.Err() == nil {
			s.log.Warn("Ledgers of deleted topics cannot be deleted yet", "reason", err)
		}
	}
}

// nextCheck waits until it is time for one. False: ctx has ended.
func (s *Server) nextCheck(ctx context.Context) bool {
	return receive(ctx, time.After(s.config.rules.Load().InactiveCheck))
}

// inactivity returns the rules for deleting the topic when it is unused. As in Pulsar, it stays as long as retention keeps
// its messages.
func (h *hosted) inactivity() TopicRules {
	r, p, retention := *h.server.config.rules.Load(), h.policies.Load(), h.server.opts.Ledger.RetentionTime
	if i := p.InactiveTopics; i != nil {
		r.DeleteInactive, r.CaughtUp, r.InactiveAfter = i.Delete, i.Mode == policy.CaughtUp, max(1, time.Duration(i.Seconds)*time.Second)
	}
	if p.Retention != nil {
		retention = p.Retention.Time()
	}
	if h.name.IsPersistent() {
		r.DeleteInactive, r.InactiveAfter = r.DeleteInactive && retention >= 0, max(r.InactiveAfter, retention)
	}
	return r
}

// ifUnused calls then if the topic has been unused for long enough to be deleted, and otherwise if not. Clients connect on
// the same executor, so a client is either seen here or finds the topic closing, and then creates it again.
func (ts *topics) ifUnused(h *hosted, then func(time.Duration), otherwise func()) {
	if ts.serving(h.text) != h || !ts.server.mayDelete() || !h.inactivity().DeleteInactive {
		otherwise()
		return
	}
	r := h.inactivity()
	h.t.UnusedFor(r.CaughtUp, func(d time.Duration) {
		if d >= r.InactiveAfter {
			then(d)
		} else {
			otherwise()
		}
	})
}

// removeUnused queues the deletion of an unused topic. On its executor.
func (ts *topics) removeUnused(h *hosted) {
	ts.ifUnused(h, func(time.Duration) {
		ts.cleanups.add(&job{start: func(finished func(error)) { ts.cleanUp(h, finished) }})
	}, func() {})
}

// cleanUp deletes a topic whose turn has come, unless a client has come meanwhile.
func (ts *topics) cleanUp(h *hosted, finished func(error)) {
	kept := func() { finished(nil) }
	failed := func(err error) {
		ts.server.log.Warn("Inactive topic is not deleted", "topic", h.text, "reason", err)
		finished(err)
	}
	remove := func(d time.Duration) {
		ts.remove(h, false, func(err error) {
			if err != nil {
				failed(err)
				ts.remain(h.name)
				return
			}
			ts.server.log.Info("Inactive topic deleted", "topic", h.text, "unused", d)
			finished(nil)
		})
	}
	prepare := func(time.Duration) {
		h.aside(func(ctx context.Context) error { return ts.server.catalog.beforeDeletion(ctx, h.name) }, failed, func() { ts.ifUnused(h, remove, kept) })
	}
	h.exec.PostFunc(func() { ts.ifUnused(h, prepare, kept) })
}

// remain remembers a topic whose deletion has failed.
func (ts *topics) remain(name protocol.TopicName) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.mu.remains = append(ts.mu.remains, name)
}

// resume opens the topics whose deletion has failed, because only open topics are checked for use.
func (ts *topics) resume() {
	ts.mu.Lock()
	names := ts.mu.remains
	ts.mu.remains = nil
	ts.mu.Unlock()
	for _, name := range names {
		ts.get(name, false, func(_ *hosted, err error) {
			if err != nil && !errors.Is(err, errNoSuchTopic) && !errors.Is(err, errNotOwner) && !errors.Is(err, errShuttingDown) {
				ts.remain(name)
			}
		})
	}
}
