package scalable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/layout"
)

// migratedCompactionThreshold is the one that a migration gives a topic that was compacted only on request.
const migratedCompactionThreshold = 100 << 20

var (
	errDeleting = metastore.NewRetryable("the scalable topic is being deleted")
	errPending  = metastore.NewRetryable("another change of the topic's segments is under way")
)

// CreateAsAdmin makes a topic with so many segments.
func (s *Service) CreateAsAdmin(ctx context.Context, name naming.TopicName, segments int, properties map[string]string) error {
	if err := s.env.Catalog.Namespaces.UseNamespaceAsAdmin(ctx, name.NamespaceName()); err != nil {
		return err
	}
	return s.create(ctx, name, segments, properties)
}

func (s *Service) create(ctx context.Context, name naming.TopicName, segments int, properties map[string]string) error {
	graph, err := layout.NewGraph(segments, s.opts.Buckets, now())
	if err := cmp.Or(s.mayAddTopic(), err); err != nil {
		return err
	}
	return s.records.Create(ctx, name, &layout.Record{Graph: graph, CreatedAt: now(), Properties: properties})
}

// Plan returns a change of a record's graph, or nil for none. It may be called more than once.
type Plan func(*layout.Record) (*layout.Change, error)

// Change replaces segments as a plan says. If it fails after it has stored the plan, the controller goes on with it.
func (s *Service) Change(ctx context.Context, name naming.TopicName, plan Plan) error {
	for {
		var earlier bool
		r, err := s.records.Edit(ctx, name, func(r *layout.Record) (err error) {
			earlier = r.Pending != nil
			if r.Deleting {
				return errDeleting
			}
			if !earlier {
				r.Pending, err = plan(r)
			}
			if err == nil && (earlier || r.Pending == nil) {
				return catalog.ErrUnchanged
			}
			return err
		})
		if err != nil || r.Pending == nil {
			return err
		}
		if err := s.finishChange(ctx, name, r); err != nil || !earlier {
			return err
		}
	}
}

func (s *Service) finishChange(ctx context.Context, name naming.TopicName, r *layout.Record) error {
	change := r.Pending
	if _, err := s.askEach(ctx, name, r, change.Children, call{Op: opOpen}); err != nil {
		return err
	}
	parents := slices.DeleteFunc(r.Active(), func(a layout.Segment) bool { return !slices.Contains(change.Parents, a.ID) })
	began := time.Now()
	sealed := make([]answer, len(parents))
	err := jobs.Each(len(parents), func(i int) (err error) {
		sealed[i], err = s.ask(ctx, r.NameOf(name, parents[i]), call{Op: opSeal})
		return err
	})
	if err == nil && change.Kind == layout.Migration {
		err = cmp.Or(s.adoptSubscriptions(ctx, name, sealed), s.keepCompacting(ctx, name, sealed))
	}
	if err != nil {
		return err
	}
	var published bool
	_, err = s.records.Edit(ctx, name, func(latest *layout.Record) error {
		published = latest.CreatedAt == r.CreatedAt && latest.Pending != nil && latest.NextID == r.NextID
		if !published {
			return catalog.ErrUnchanged
		}
		latest.Publish(now())
		return nil
	})
	if published && err == nil {
		s.meters.changed(change.Kind, time.Since(began))
		s.env.Logger.Info("segments of a scalable topic replaced", "topic", name.AsScalable(), "change", change.Kind,
			"sealed", change.Parents, "children", len(change.Children))
	}
	return err
}

// adoptSubscriptions gives the children of a migration all subscriptions of its sealed partitions.
func (s *Service) adoptSubscriptions(ctx context.Context, name naming.TopicName, sealed []answer) error {
	var names []string
	for _, a := range sealed {
		names = append(names, a.Subscriptions...)
	}
	for _, subscription := range slices.Compact(slices.Sorted(slices.Values(names))) {
		err := s.join(ctx, name, serving.Joining{Subscription: subscription}, func(*layout.Record) error { return nil })
		if err != nil {
			return err
		}
	}
	return nil
}

// keepCompacting makes sure that the children of compacted partitions are compacted too. The compacted messages stay for good, so
// the newer values of their keys must stay as well.
func (s *Service) keepCompacting(ctx context.Context, name naming.TopicName, sealed []answer) error {
	if !slices.ContainsFunc(sealed, func(a answer) bool { return a.Compacted }) {
		return nil
	}
	return s.records.EnableCompaction(ctx, name, migratedCompactionThreshold)
}

// AwaitChildren implements serving.ScalableTopics.
func (s *Service) AwaitChildren(ctx context.Context, segment naming.TopicName) error {
	if s.env.Metadata.Watch == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, metastore.RetryFor)
	defer cancel()
	changes := s.records.ChangesOfTopic(ctx, segment.Partitioned())
	for {
		r, err := s.records.Get(ctx, segment)
		if errors.Is(err, catalog.ErrNoSuchTopic) || err == nil && r.Pending == nil {
			return nil
		}
		if err != nil {
			return err
		}
		if found, live := r.Find(segment); !live || found.Sealed() {
			return nil
		}
		if !jobs.Receive(ctx, changes) {
			return errPending
		}
	}
}

// Migrate makes a persistent topic scalable. Its partitions become the first, sealed segments, so no message is copied.
func (s *Service) Migrate(ctx context.Context, name naming.TopicName, force bool) error {
	if err := cmp.Or(s.mayAddTopic(), name.CheckScalable()); err != nil {
		return err
	}
	r, err := s.resolve(ctx, name)
	if err != nil {
		return err
	}
	if r.CreatedAt == 0 {
		err = s.checkNoReplicator(ctx, name, r)
	}
	if err == nil && r.CreatedAt == 0 && !force {
		err = s.checkClients(ctx, name, r, ErrOldClients, true)
	}
	if err != nil {
		return err
	}
	if err := s.records.BeginMigration(ctx, name, s.opts.Buckets); err != nil {
		return err
	}
	return s.finish(ctx, name)
}

// checkNoReplicator refuses a topic to which another cluster's replicator is connected, whether or not it has the permission to
// replicate. BeginMigration knows those that have disconnected.
func (s *Service) checkNoReplicator(ctx context.Context, name naming.TopicName, r *layout.Record) error {
	answers, err := s.askEach(ctx, name, r, r.Segments, call{Op: opStats})
	for _, a := range answers {
		if a.Stats == nil {
			continue
		}
		for cluster, replicator := range a.Stats.Replication {
			if replicator.InboundConnection != "" {
				return catalog.ReplicatedIntoError(name, cluster)
			}
		}
		for _, p := range a.Stats.Publishers {
			if cluster, _, ok := naming.ClustersOfProducer(p.ProducerName); ok {
				return catalog.ReplicatedIntoError(name, cluster)
			}
		}
	}
	return err
}

// checkClients returns refused if a segment has a producer or consumer. With allowV5 those of the V5 client do not count, and
// neither do readers, which cannot be told apart.
func (s *Service) checkClients(ctx context.Context, name naming.TopicName, r *layout.Record, refused error, allowV5 bool) error {
	answers, err := s.askEach(ctx, name, r, r.Segments, call{Op: opStats})
	for _, a := range answers {
		if a.Stats == nil {
			continue
		}
		for _, p := range a.Stats.Publishers {
			if !allowV5 || !serving.IsV5(p.ProducerName, p.Metadata) {
				return fmt.Errorf("%s has the producer %q: %w", name.AsScalable(), p.ProducerName, refused)
			}
		}
		for subscription, sub := range a.Stats.Subscriptions {
			for _, c := range sub.Consumers {
				if !allowV5 || sub.IsDurable && !serving.IsV5(c.ConsumerName, c.Metadata) {
					return fmt.Errorf("%s has a consumer of %q: %w", name.AsScalable(), subscription, refused)
				}
			}
		}
	}
	return err
}

// Delete removes a topic with its messages, subscriptions, schema and policies. Without force, clients make it fail.
func (s *Service) Delete(ctx context.Context, name naming.TopicName, force bool) error {
	r, err := s.records.Edit(ctx, name, func(r *layout.Record) error {
		if r.Deleting {
			return catalog.ErrUnchanged
		}
		r.Deleting = true
		if force {
			return nil
		}
		return s.checkClients(ctx, name, r, refusal.ErrInUse, false)
	})
	if err != nil {
		return err
	}
	return s.finishDeletion(ctx, name, r)
}

func (s *Service) finishDeletion(ctx context.Context, name naming.TopicName, r *layout.Record) error {
	if _, err := s.askEach(ctx, name, r, slices.Concat(r.Live(), r.Pruned), call{Op: opDelete}); err != nil {
		return err
	}
	return s.records.Remove(ctx, name, r.CreatedAt)
}

// finish takes the remaining steps of all that a topic's record says has been begun.
func (s *Service) finish(ctx context.Context, name naming.TopicName) error {
	r, err := s.records.Get(ctx, name)
	if err != nil {
		return err
	}
	if r.Deleting {
		return s.finishDeletion(ctx, name, r)
	}
	var errs []error
	if r.Pending != nil { // first, because producers may be waiting
		errs = append(errs, s.finishChange(ctx, name, r))
	}
	for subscription, state := range r.Subscriptions {
		if state.State != layout.Complete {
			errs = append(errs, s.finishSubscription(ctx, name, r, subscription, nil))
		}
	}
	if len(r.Pruned) > 0 {
		errs = append(errs, s.finishPruning(ctx, name, r))
	}
	return errors.Join(errs...)
}
