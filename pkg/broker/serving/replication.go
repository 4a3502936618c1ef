package serving

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/security/authz"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/replication"
	"geminga/pkg/topics/topic"
)

// Replicators send the messages of one topic to other clusters. They end by themselves when the topic closes.
type Replicators interface {
	// Configure says to which clusters. With lazy they connect only when they have something to send. On the topic's executor.
	Configure(clusters []string, lazy bool)
}

// otherClusters returns those that a topic's messages go to. A list without this cluster is from before clusterName was changed.
func (ts *Registry) otherClusters(name naming.TopicName, p *policy.Policies) []string {
	if name.IsSegment() {
		return nil
	}
	if len(p.Replication) < 2 || !slices.Contains(p.Replication, ts.opts.ClusterName) || name.Local == naming.ChangeEventsTopic {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(p.Replication), func(cluster string) bool { return cluster == ts.opts.ClusterName })
	slices.Sort(others)
	return slices.Compact(others)
}

// applyReplication starts and stops replicators, on the topic's executor.
func (lt *Loaded) applyReplication() {
	ts := lt.topics
	wanted := ts.otherClusters(lt.Name, lt.Policies())
	if lt.replicators == nil && len(wanted) > 0 {
		lt.replicators = ts.opts.NewReplicators(lt)
	}
	if lt.replicators != nil {
		ts.mu.Lock()
		lazy := lt.entry.onlyVisited
		ts.mu.Unlock()
		lt.replicators.Configure(wanted, lazy)
	}
	lt.dropUnwantedBacklogs(func() {})
}

// dropUnwantedBacklogs removes the subscriptions of the clusters that the topic is no longer replicated to. It reads the policies
// from the metadata first, because this broker's watch may be behind that of the topic's last owner.
func (lt *Loaded) dropUnwantedBacklogs(done func()) {
	ts, r := lt.topics, lt.Topic.Replication()
	var stored []string
	unwanted := func() []string {
		wanted := append(ts.otherClusters(lt.Name, lt.Policies()), stored...)
		return slices.DeleteFunc(r.Clusters(), func(cluster string) bool { return slices.Contains(wanted, cluster) })
	}
	if len(unwanted()) == 0 {
		done()
		return
	}
	lt.runBlocking(func(ctx context.Context) error {
		_, p, err := ts.catalog.Policies.PoliciesOfTopic(ctx, lt.Name)
		stored = p.Replication
		return err
	}, func(error) { done() }, func() {
		for _, cluster := range unwanted() {
			r.Remove(cluster, func(err error) {
				if err == nil {
					ts.log.Info("replication has ended, and its backlog is dropped", "topic", lt.FullName, "cluster", cluster)
				}
			})
		}
		done()
	})
}

// KeyExisting in the metadata of a producer says that its topic must not be created for it. A replicator without messages sets
// it.
const KeyExisting = "geminga.replicator.existing"

// admitReplicator goes on with a producer that has the name of a replicator. A Pulsar's without the permission stays an ordinary
// producer, which it is for builds without replication.
func (p *Producer) admitReplicator(from, to string) {
	lt, r, ts := p.Loaded, p.request, p.Loaded.topics
	log, fromGeminga := r.Metadata[replication.KeyLog]
	if own := ts.opts.ClusterName; fromGeminga && to != own {
		p.done(fmt.Errorf("the addresses of the cluster %q are those of the cluster %q: %w", to, own, refusal.ErrNotAllowed))
		return
	}
	ordinary := func(err error) {
		if fromGeminga || !errors.Is(err, authz.ErrDenied) {
			p.done(err)
			return
		}
		ts.log.Warn("a replicator counts as an ordinary producer: its duplicates are stored, and its subscriptions are not followed",
			"topic", lt.FullName, "producer", r.Name, "reason", err)
		p.checkPolicies()
	}
	maybeSegment := lt.maybeSegment()
	lt.runBlocking(func(ctx context.Context) error {
		if maybeSegment {
			if _, err := ts.catalog.Scalable.Get(ctx, lt.Name); err == nil {
				return fmt.Errorf("%s: %w", lt.Name.Partitioned().AsScalable(), catalog.ErrNotReplicable)
			}
		}
		return ts.catalog.Authorizer.Authorize(ctx, r.Identity, authz.OnTopic(authz.Replicate, lt.Name, ""))
	}, ordinary, func() {
		r.Source, p.Replicator, p.FromGeminga = from, true, fromGeminga
		lt.Topic.Replication().Expect(from, log, p.expected)
	})
}

func (p *Producer) expected(err error) {
	switch {
	case err != nil:
		p.done(err)
	case p.request.Metadata[replication.KeyKafka] == "":
		p.checkPolicies()
	default:
		p.Loaded.openOffsets(func(_ *offsetlog.Log, err error) {
			p.sendsKafka = err == nil
			if err != nil {
				p.done(err)
				return
			}
			p.checkPolicies()
		})
	}
}

// tooLargeToReplicate keeps out what a replicator could not pass on, and a copy that no consumer could take.
func (lt *Loaded) tooLargeToReplicate(meta *entryformat.Metadata, size int) bool {
	most := lt.topics.opts.MaxMessageSize
	if size <= most || most == 0 {
		return false
	}
	return (meta.Replicated || len(lt.Policies().Replication) > 1) && replication.TooLarge(size, most, meta.Replicated)
}

// CheckKafkaBatch checks the body of a replicator's entry whose metadata say that it is one of Kafka's batches.
func (p *Producer) CheckKafkaBatch(meta *entryformat.Metadata, body []byte) error {
	h, err := kafkabatch.Check(body)
	if err == nil && (!p.sendsKafka || !meta.Replicated || h.ProducerID >= 0 || h.Transactional || h.Records != meta.NumMessages) {
		err = fmt.Errorf("%w: it is not announced, or not as a replicator sends one", kafkabatch.ErrInvalid)
	}
	return err
}

// IsReplicated reports whether a subscription's position goes to other clusters.
func (s *Subscriptions) IsReplicated(ctx context.Context, name naming.TopicName, subscription string) (bool, error) {
	return onTopic(ctx, s.caller, name, func(lt *Loaded, done func(bool, error)) {
		done(lt.Topic.Replication().IsReplicated(subscription))
	})
}

// SetReplicated says whether it does.
func (s *Subscriptions) SetReplicated(ctx context.Context, name naming.TopicName, subscription string, on bool) error {
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) {
		lt.Topic.Replication().SetReplicated(subscription, on, done)
	})
}

// Carry acknowledges what has come from a cluster, up to a position there.
func (s *Subscriptions) Carry(ctx context.Context, name naming.TopicName, r topic.CarryRequest) (topic.Carried, error) {
	return onTopic(ctx, s.caller, name, func(lt *Loaded, done func(topic.Carried, error)) { lt.Topic.Replication().Carry(r, done) })
}

// BeginMove notes that a topic is moved here from a cluster, whose last entry is backlog.
func (s *Subscriptions) BeginMove(
	ctx context.Context, name naming.TopicName, from string, backlog ledger.Position,
) (*replication.MoveStats, error) {
	return onTopic(ctx, s.caller, name, func(lt *Loaded, done func(*replication.MoveStats, error)) {
		lt.Topic.Replication().BeginMove(from, backlog, done)
	})
}

// EndMove forgets that.
func (s *Subscriptions) EndMove(ctx context.Context, name naming.TopicName, cluster string) error {
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) { lt.Topic.Replication().EndMove(cluster, done) })
}

// ResetSource makes a topic take the entries of a cluster again, whatever it has got before.
func (s *Subscriptions) ResetSource(ctx context.Context, name naming.TopicName, cluster string) error {
	return s.caller.call(ctx, name, func(lt *Loaded, done func(error)) { lt.Topic.Replication().ResetSource(cluster, done) })
}
