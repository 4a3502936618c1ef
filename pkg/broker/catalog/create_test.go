package catalog_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// storeOld stores an empty topic as a build without checks of names, and without schemas, did.
func storeOld(g *brokertest.Stage, name string) {
	g.Cluster.Transact(metadata.Txn{}.Then(metadata.Put(topic.Key(brokertest.Parse(g.T, name)), []byte(`{"epoch":0,"ledgers":[]}`))))
	synctest.Wait()
}

// The table in create.go, whether a build without its checks has stored the topic or not.
func TestNamesThatNobodyReads(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		d, ctx := g.Broker.Services(), g.T.Context()
		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, brokertest.Parse(t, "t"), 3), nil)
		for i, c := range []struct {
			topic    string
			code     pulsarpb.ServerError
			stranded bool
		}{
			{"t", pulsarpb.ServerError_NotAllowedError, true},
			{"t-partition-3", pulsarpb.ServerError_TopicNotFound, true},
			{"topic-1-partition-0", pulsarpb.ServerError_TopicNotFound, false},
			{"none-partition-0", pulsarpb.ServerError_TopicNotFound, false},
		} {
			if code := g.Refusal(c.topic); code != c.code || g.Has(c.topic) {
				t.Errorf("%s: %v, stored: %t", c.topic, code, g.Has(c.topic))
			}
			storeOld(g, c.topic)
			g.Subscribe(brokertest.Subscribing{Topic: c.topic, Name: "drain", Id: uint64(i)})
			if !c.stranded {
				g.Producer(c.topic, uint64(10+i), "")
			} else if code := g.Refusal(c.topic); code != c.code {
				t.Errorf("%s, stored: %v", c.topic, code)
			}
		}
		brokertest.Steps(t, d.Catalog.UpdatePartitions(ctx, brokertest.Parse(t, "t"), 4), nil)
		g.Producer("t-partition-3", 20, "")

		g.Partitions("own-partition-5", true)
		g.Producer("own-partition-5", 21, "")
		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, brokertest.Parse(t, "own"), 5), catalog.ErrStrayPartition,
			d.Catalog.CreatePartitions(ctx, brokertest.Parse(t, "own"), 6), nil)
		brokertest.Steps(t, d.Topics.DeleteTopic(ctx, brokertest.Parse(t, "t"), true), nil,
			d.Topics.DeleteTopic(ctx, brokertest.Parse(t, "t"), true), catalog.ErrPartitioned)
	})
}

// Partitions that are added, or deleted and used again, get the subscriptions, also more than fit into a transaction and
// through a commit whose outcome is not known. One that has never shared a subscription does not.
func TestPartitionsInheritSubscriptions(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		const many = 2*catalog.OpsAtOnce + 1
		d, ctx, whole := g.Broker.Services(), g.T.Context(), brokertest.Parse(t, "t")
		subscribe := func(partition int) {
			for i := range many {
				brokertest.Steps(t, d.Subscriptions.CreateSubscription(ctx, whole.WithPartition(partition), fmt.Sprint(i),
					serving.MessageID{Ledger: -1, Entry: -1}, nil), nil)
			}
		}
		inherits := func(partition int) {
			n, id := whole.WithPartition(partition), uint64(10+partition)
			g.Lookup(n.String())
			g.Cluster.UnknownNext(bookietest.Commit, 1)
			g.Producer(n.String(), id, "")
			g.Publish(id, 0, "early")
			st, err := d.Topics.TopicStats(ctx, n)
			if err != nil || len(st.Subscriptions) != many || st.Subscriptions["7"].MsgBacklog != 1 {
				t.Errorf("partition %d: %d subscriptions, %v", partition, len(st.Subscriptions), err)
			}
		}
		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, whole, 2), nil)
		subscribe(0)
		brokertest.Steps(t, d.Subscriptions.CreateSubscription(ctx, whole.WithPartition(1), "its own", serving.MessageID{}, nil), nil,
			d.Topics.DeleteTopic(ctx, whole.WithPartition(1), false), nil)
		subscribe(1)
		brokertest.Steps(t, d.Topics.DeleteTopic(ctx, whole.WithPartition(0), false), nil)
		inherits(0)
		brokertest.Steps(t, d.Catalog.UpdatePartitions(ctx, whole, 3), nil,
			d.Subscriptions.CreateSubscription(ctx, whole.WithPartition(0), "later, its own", serving.MessageID{}, nil), nil)
		inherits(2)
	})
}

// A producer that reconnects during a deletion is told to come again, and gets its partition if the deletion fails.
func TestNoPartitionsDuringADeletion(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		d, ctx, failed := g.Broker.Services(), g.T.Context(), errors.New("failed")
		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, brokertest.Parse(t, "t"), 1), nil,
			d.Catalog.DeletePartitions(ctx, brokertest.Parse(t, "t"), func(p naming.TopicName) error {
				if code := g.Refusal(p.String()); code != pulsarpb.ServerError_ServiceNotReady {
					t.Errorf("told %v", code)
				}
				return failed
			}), failed)
		g.Producer("t-partition-0", 2, "")

		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, brokertest.Parse(t, "u"), 1), nil)
		err := d.Catalog.MarkDeleting(ctx, brokertest.Parse(t, "u")) // by a broker that then dies
		brokertest.Steps(t, err, nil)
		brokertest.Elapse(2 * time.Minute)
		g.Producer("u-partition-0", 3, "")
	})
}

func TestNoAutoNamespaces(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) { o.Rules.DisableAutoNamespaceCreation = true }, func(g *brokertest.Stage) {
		d, ctx, n := g.Broker.Services(), g.T.Context(), brokertest.Parse(t, "public/new/t")
		if r := g.Lookup(n.String()); r.GetError() != pulsarpb.ServerError_TopicNotFound || g.Partitions(n.String(), true) != -1 {
			t.Errorf("%v", r)
		}
		brokertest.Steps(t, d.Topics.CreateTopic(ctx, n), catalog.ErrNoNamespace, d.Catalog.CreatePartitions(ctx, n, 2),
			catalog.ErrNoNamespace,
			d.Namespaces.CreateNamespace(ctx, n.NamespaceName(), nil), nil, d.Topics.CreateTopic(ctx, n), nil,
			d.Topics.DeleteTopic(ctx, n, false), nil, d.Namespaces.DeleteNamespace(ctx, n.NamespaceName()), nil)
		if code := g.Lookup(n.String()).GetError(); code != pulsarpb.ServerError_TopicNotFound {
			t.Errorf("in a deleted namespace: %v", code)
		}
	})
}

func TestForcedDeletionRefusesNewTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t, func(o *brokertest.Options) { o.Rules.ForceDeleteNamespaces = true })
		d, ctx, n := s.Services(), t.Context(), brokertest.Parse(t, brokertest.Name(1))
		var meanwhile error
		brokertest.Steps(t, d.Topics.CreateTopic(ctx, n), nil,
			d.ForceDeleter.ForceDeleteNamespace(ctx, n.NamespaceName(), func(naming.TopicName) error {
				meanwhile = d.Topics.CreateTopic(ctx, n.WithLocal("new"))
				return context.DeadlineExceeded
			}), context.DeadlineExceeded)
		brokertest.Steps(t, meanwhile, catalog.ErrDeleting, d.Topics.CreateTopic(ctx, n.WithLocal("new")), nil)
	})
}
