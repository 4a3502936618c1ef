package serving_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

// A topic that is in use is deleted by force only; its producers and consumers are closed, and those that come back find
// an empty one.
func TestDeleteTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		p.Publish(1, 0, "gone")
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 7})
		n := brokertest.Parse(t, brokertest.Name(1))
		brokertest.Steps(t, d.Topics.DeleteTopic(ctx, n, false), refusal.ErrInUse, d.Topics.DeleteTopic(ctx, n, true), nil)
		told := []pulsarpb.BaseCommand_Type{}
		for range 2 {
			cmd, _, err := p.Frame()
			if err != nil {
				t.Fatal(err)
			}
			told = append(told, cmd.GetType())
		}
		slices.Sort(told)
		if !slices.Equal(told, []pulsarpb.BaseCommand_Type{pulsarpb.BaseCommand_CLOSE_PRODUCER, pulsarpb.BaseCommand_CLOSE_CONSUMER}) {
			t.Errorf("told %v", told)
		}
		brokertest.NothingLeft(t, cluster)
		brokertest.Steps(t, d.Topics.DeleteTopic(ctx, n, true), catalog.ErrNoSuchTopic)
		p.Producer(brokertest.Name(1), 2, "")
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 8})
		p.Publish(2, 0, "new")
		p.Flow(8, 10)
		if _, body := p.Receive(); body != "new" {
			t.Errorf("got %q", body)
		}
	})
}

// TestDeleteTopicThatCannotBeOpened: its ledgers are in a group without a quorum, and a client wants it all the same. By force it
// goes, and the ledgers when the group is back.
func TestDeleteTopicThatCannotBeOpened(t *testing.T) {
	for _, wanted := range []bool{false, true} {
		brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
			g.Publish(1, 0, "gone")
			closed := make(chan error, 1)
			g.Broker.Topics.Unload(g.Broker.Topics.Serving(brokertest.Name(1)), func(err error) { closed <- err })
			brokertest.Steps(t, <-closed, nil)
			g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
			group := g.Cluster.Ledgers()[0].Group
			g.Cluster.Down(group)
			if wanted {
				g.Send(brokertest.ProducerCommand(brokertest.Name(1), 2, *g.Id(), ""))
				synctest.Wait()
			}
			brokertest.Steps(t,
				g.Broker.Services().Topics.DeleteTopic(context.Background(), brokertest.Parse(t, brokertest.Name(1)), true), nil)
			if wanted {
				g.Expect(pulsarpb.BaseCommand_ERROR)
			}
			if left := brokertest.RecordsLeft(t, g.Cluster.Client()); len(left) > 0 || len(g.Cluster.Ledgers()) == 0 {
				t.Errorf("left: %q and %v", left, g.Cluster.Ledgers())
			}
			g.Cluster.Up(group)
			brokertest.Elapse(2 * time.Minute)
			if left := g.Cluster.Ledgers(); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// TestDeleteTopicThatIsAskedForAllTheTime: a topic cannot be opened, and whenever that has failed a client asks anew, at once.
// Deleting it by force takes its turn all the same.
func TestDeleteTopicThatIsAskedForAllTheTime(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		g.Publish(1, 0, "gone")
		closed := make(chan error, 1)
		g.Broker.Topics.Unload(g.Broker.Topics.Serving(brokertest.Name(1)), func(err error) { closed <- err })
		brokertest.Steps(t, <-closed, nil)
		g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		group := g.Cluster.Ledgers()[0].Group
		g.Cluster.Down(group)
		left := 5
		var ask func(*serving.Loaded, error)
		ask = func(*serving.Loaded, error) {
			left--
			if left > 0 {
				g.Broker.Topics.Get(brokertest.Parse(t, brokertest.Name(1)), true, ask)
			}
		}
		ask(nil, nil)
		began := time.Now()
		brokertest.Steps(t,
			g.Broker.Services().Topics.DeleteTopic(context.Background(), brokertest.Parse(t, brokertest.Name(1)), true), nil)
		if took := time.Since(began); took > 40*time.Second {
			t.Errorf("it took %v", took)
		}
		g.Cluster.Up(group)
		brokertest.Elapse(2 * time.Minute)
	})
}

// TestOpenWhileOthersAreDeleted: a topic that exists is opened although others are deleted all the time.
func TestOpenWhileOthersAreDeleted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		brokertest.Connect(t, s).Producer(brokertest.Name(1), 1, "")
		n, asked := brokertest.Parse(t, brokertest.Name(1)), 0
		there := func(context.Context, naming.TopicName) (bool, error) {
			asked++
			if asked < 100 {
				s.Topics.CountDeletion(brokertest.Name(1 + asked))
			}
			return true, nil
		}
		_, err := jobs.Await(t.Context(), "open", func(done func(*serving.Loaded, error)) {
			s.Topics.OpenIf(there, n, s.Owners.Owned(n), done)
		})
		brokertest.Steps(t, err, nil)
		if asked > 2 {
			t.Errorf("looked %d times whether it exists", asked)
		}
	})
}

// TestDeleteTopicThatCloses: by force it goes, too, as soon as it has closed.
func TestDeleteTopicThatCloses(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		g.Publish(1, 0, "gone")
		lt, deleted := g.Broker.Topics.Serving(brokertest.Name(1)), make(chan error, 1)
		g.Broker.Topics.Unload(lt, func(error) {})
		g.Broker.Topics.ForceDelete(lt.Name, lt.Bundle, func(err error) { deleted <- err })
		brokertest.Steps(t, <-deleted, nil)
		brokertest.NothingLeft(t, g.Cluster)
	})
}

// TestDeleteTopicThatWaitsForItsTurn: one topic may be opened at a time, and that one cannot be. Another, which waits for it, is
// deleted at once.
func TestDeleteTopicThatWaitsForItsTurn(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) { o.Limits.TopicLoads = 1 }, func(g *brokertest.Stage) {
		g.Publish(1, 0, "stays")
		g.Producer(brokertest.Name(2), 2, "")
		_ = g.Conn.SetDeadline(time.Time{})
		g.Publish(2, 0, "gone")
		for i := 1; i <= 2; i++ {
			g.Broker.Topics.Unload(g.Broker.Topics.Serving(brokertest.Name(i)), func(error) {})
			g.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		}
		synctest.Wait()
		group := g.Cluster.Ledgers()[0].Group
		g.Cluster.Down(group)
		for i := 1; i <= 2; i++ {
			g.Broker.Topics.Get(brokertest.Parse(t, brokertest.Name(i)), true, func(*serving.Loaded, error) {})
		}
		began := time.Now()
		brokertest.Steps(t,
			g.Broker.Services().Topics.DeleteTopic(context.Background(), brokertest.Parse(t, brokertest.Name(2)), true), nil)
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v", took)
		}
		g.Cluster.Up(group)
		brokertest.Elapse(time.Minute)
	})
}

// TestDeleteTopicWithoutItsGroup: a topic is open, with a subscription, and its group has no quorum. It goes all the same.
func TestDeleteTopicWithoutItsGroup(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		g.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 7})
		g.Flow(7, 10)
		var ids []*pulsarpb.MessageIdData
		for i := range 3 {
			ids = append(ids, g.Publish(1, uint64(i), "gone"))
			g.Receive()
		}
		g.Ack(7, pulsarpb.CommandAck_Individual, ids[1])
		g.Cluster.Down(1)
		g.Send(&pulsarpb.BaseCommand{
			Type: pulsarpb.BaseCommand_ACK.Enum(),
			Ack: &pulsarpb.CommandAck{
				ConsumerId: proto.Uint64(7), AckType: pulsarpb.CommandAck_Individual.Enum(), MessageId: ids[:1], RequestId: g.Id(),
			},
		})
		synctest.Wait()
		start := time.Now()
		brokertest.Steps(t,
			g.Broker.Services().Topics.DeleteTopic(context.Background(), brokertest.Parse(t, brokertest.Name(1)), true), nil)
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("it took %s", took)
		}
		brokertest.NothingLeft(t, g.Cluster)
	})
}

func TestDeletePartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		n := brokertest.Parse(t, brokertest.Name(1))
		remove := func(force bool) error {
			return d.Catalog.DeletePartitions(ctx, n, func(p naming.TopicName) error { return d.Topics.DeleteTopic(ctx, p, force) })
		}
		brokertest.Steps(t, remove(false), catalog.ErrNoSuchTopic, d.Catalog.CreatePartitions(ctx, n, 3), nil)
		p := brokertest.Connect(t, s)
		p.Producer(n.WithPartition(1).String(), 1, "")
		brokertest.Steps(t,
			d.Topics.DeleteTopic(ctx, n, true), catalog.ErrPartitioned,
			remove(false), refusal.ErrInUse,
			remove(true), nil,
			remove(true), catalog.ErrNoSuchTopic,
		)
		brokertest.NothingLeft(t, cluster)
	})
}

// TestDeletePartitionsBehindOneThatFails: one partition cannot be deleted. The others are, and the topic remains until all are.
func TestDeletePartitionsBehindOneThatFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		n := brokertest.Parse(t, brokertest.Name(1))
		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, n, 3), nil)
		p := brokertest.Connect(t, s)
		for i := range 3 {
			p.Producer(n.WithPartition(i).String(), uint64(i), "")
		}
		remove := func(fail error) error {
			return d.Catalog.DeletePartitions(ctx, n, func(p naming.TopicName) error {
				if p.Partition == 0 && fail != nil {
					return fail
				}
				return d.Topics.DeleteTopic(ctx, p, true)
			})
		}
		brokertest.Steps(t, remove(metastore.ErrNoOwner), metastore.ErrNoOwner)
		left := brokertest.RecordsLeft(t, cluster.Client())
		if !slices.Equal(left, []string{
			topic.Key(n.WithPartition(0)), metadata.PartitionedKey(n.Tenant, n.Namespace, n.Domain, n.Local),
		}) {
			t.Errorf("left: %q", left)
		}
		brokertest.Steps(t, remove(nil), nil)
		brokertest.NothingLeft(t, cluster)
	})
}

// TestDeletePartitionsOfWhichAllFail: there may be ten thousand, and an administrator reads the answer.
func TestDeletePartitionsOfWhichAllFail(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		n := brokertest.Parse(t, brokertest.Name(1))
		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, n, 1000), nil)
		err := d.Catalog.DeletePartitions(ctx, n, func(p naming.TopicName) error {
			return fmt.Errorf("%s: %w", p, metastore.ErrNoOwner)
		})
		brokertest.Steps(t, err, metastore.ErrNoOwner)
		if lines := strings.Split(err.Error(), "\n"); len(lines) != 6 || lines[5] != "and 995 others" {
			t.Errorf("%d lines, the last is %q", len(lines), lines[len(lines)-1])
		}
	})
}

func TestSubscriptionsOfAdministrators(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		n := brokertest.Parse(t, brokertest.Name(1))
		p := brokertest.Connect(t, s)
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "b", Id: 1})
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "a", Id: 2})
		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "reader", Id: 3, Transient: true})
		if got, err := d.Subscriptions.ListSubscriptions(ctx, n); err != nil || !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("%q, %v", got, err)
		}
		brokertest.Steps(t,
			d.Subscriptions.DeleteSubscription(ctx, n, "a", false), refusal.ErrConsumerBusy,
			d.Subscriptions.DeleteSubscription(ctx, n, "a", true), nil,
			d.Subscriptions.DeleteSubscription(ctx, n, "a", true), refusal.ErrNoSubscription,
			d.Subscriptions.DeleteSubscription(ctx, brokertest.Parse(t, brokertest.Name(2)), "a", true), catalog.ErrNoSuchTopic,
		)
		p.Expect(pulsarpb.BaseCommand_CLOSE_CONSUMER)
	})
}

// Topics that are deleted while clients make them anew are either gone or whole: nobody hangs, and every message that
// has its receipt after the last deletion is there.
func TestDeleteWhileTopicsAreMade(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		n := brokertest.Parse(t, brokertest.Name(1))
		brokertest.Connect(t, s).Lookup(brokertest.Name(1))
		var wg sync.WaitGroup
		wg.Go(func() {
			for range 100 {
				_ = d.Topics.DeleteTopic(ctx, n, true)
			}
		})
		for i := range 2 {
			c := brokertest.Connect(t, s)
			wg.Go(func() {
				for j := range 50 {
					c.Send(brokertest.ProducerCommand(brokertest.Name(1), uint64(j), *c.Id(), fmt.Sprint("p", i)))
					for answered := false; !answered; {
						cmd, _, err := c.Frame()
						if err != nil {
							t.Error(err)
							return
						}
						answered = cmd.GetType() == pulsarpb.BaseCommand_PRODUCER_SUCCESS || cmd.GetType() == pulsarpb.BaseCommand_ERROR
					}
				}
			})
		}
		wg.Wait()
		_ = d.Topics.DeleteTopic(ctx, n, true)
		p := brokertest.Connect(t, s)
		p.Producer(brokertest.Name(1), 1, "")
		id := p.Publish(1, 0, "here")
		e, err := d.Messages.ReadEntry(ctx, n, int64(id.GetLedgerId()), int64(id.GetEntryId()))
		if err != nil || string(e.Body) != "here" || e.Metadata.GetProducerName() != "p" || e.Metadata.GetPublishTime() != 1 ||
			e.Metadata.NumMessagesInBatch != nil {
			t.Errorf("%+v, %v", e, err)
		}
		_, err = d.Messages.ReadEntry(ctx, n, int64(id.GetLedgerId()), 1)
		brokertest.Steps(t, err, refusal.ErrNoEntry)
		_, err = d.Messages.ReadEntry(ctx, brokertest.Parse(t, brokertest.Name(2)), 0, 0)
		brokertest.Steps(t, err, catalog.ErrNoSuchTopic)
	})
}

func TestNamespaces(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		ns := func(text string) naming.NamespaceName {
			n, err := naming.ParseNamespaceName(text)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		brokertest.Steps(t,
			d.Namespaces.CreateNamespace(ctx, ns("acme/one"), nil), catalog.ErrNoTenant,
			d.Tenants.CreateTenant(ctx, "acme", []byte("null")), nil,
			d.Tenants.CreateTenant(ctx, "acme", nil), catalog.ErrTenantExists,
			d.Tenants.CreateTenant(ctx, "public", nil), catalog.ErrTenantExists,
			d.Tenants.CreateTenant(ctx, "a b/c", nil), catalog.ErrInvalidName,
			d.Namespaces.CreateNamespace(ctx, ns("acme/one"), []byte(`{"bundles":{"numBundles":3},"x":1}`)), policy.ErrNotSupported,
			d.Namespaces.CreateNamespace(ctx, ns("acme/one"), []byte(`{"bundles":{"numBundles":3},"deleted":false}`)), nil,
			d.Namespaces.CreateNamespace(ctx, ns("acme/one"), nil), catalog.ErrNamespaceExists,
			d.Namespaces.CreateNamespace(ctx, ns("acme/two"), []byte(`[]`)), catalog.ErrBadPolicies,
			d.Namespaces.CreateNamespace(ctx, ns("acme/two"), []byte("null")), nil,
			d.Namespaces.DeleteNamespace(ctx, ns("acme/three")), catalog.ErrNoNamespace,
		)
		topicName := "persistent://acme/one/t"
		p := brokertest.Connect(t, s)
		p.Producer(topicName, 1, "")
		if n := s.Owners.KnownBundles(ns("acme/one")); n != 3 {
			t.Errorf("%d bundles", n)
		}
		if got, err := d.Tenants.ListNamespaces(ctx, "acme"); err != nil || !slices.Equal(got, []string{"acme/one", "acme/two"}) {
			t.Errorf("%q, %v", got, err)
		}
		if got, err := d.Policies.NamespacePolicies(ctx, ns("acme/one")); err != nil ||
			!strings.Contains(string(got), `"numBundles":3}`) {
			t.Errorf("%s, %v", got, err)
		}
		_, noTopics := d.TopicLists.NamespaceTopics(ctx, ns("acme/three"))
		brokertest.Steps(t,
			noTopics, catalog.ErrNoNamespace,
			d.Namespaces.DeleteNamespace(ctx, ns("acme/one")), catalog.ErrNamespaceNotEmpty,
			d.Topics.DeleteTopic(ctx, brokertest.Parse(t, topicName), true), nil,
			d.Namespaces.DeleteNamespace(ctx, ns("acme/one")), nil,
			d.Namespaces.DeleteNamespace(ctx, ns("acme/one")), catalog.ErrNoNamespace,
		)
		if got, err := d.Tenants.ListNamespaces(ctx, "acme"); err != nil || !slices.Equal(got, []string{"acme/two"}) {
			t.Errorf("%q, %v", got, err)
		}
		brokertest.Steps(t, d.Namespaces.CreateNamespace(ctx, ns("acme/one"), nil), nil)
		if got, err := d.Tenants.ListTenants(ctx); err != nil || !slices.Equal(got, []string{"acme", "public", "pulsar"}) {
			t.Errorf("%q, %v", got, err)
		}
	})
}

// TestOneBrokerClears: a group does not answer, and a deleted topic has left a ledger there. One of two brokers has it deleted,
// again and again.
func TestOneBrokerClears(t *testing.T) {
	both := &brokertest.FixedMembers{}
	both.Set(ownership.Member{ID: "a"}, ownership.Member{ID: "b"})
	brokertest.OnStage(t, func(o *brokertest.Options) { o.ID, o.Members = "a", both }, func(g *brokertest.Stage) {
		brokertest.StartOn(g.T, g.Cluster, func(o *brokertest.Options) {
			o.Pulsar.NoPorts, o.Backend, o.Loops, o.ExecutorThreads, o.ID, o.Members = true, eventloop.Portable, 1, 1, "b", both
		})
		g.Publish(1, 0, "gone")
		group := g.Cluster.Ledgers()[0].Group
		g.Cluster.Down(group)
		brokertest.Steps(t,
			g.Broker.Services().Topics.DeleteTopic(context.Background(), brokertest.Parse(t, brokertest.Name(1)), true), nil)
		brokertest.Elapse(time.Second)
		before := g.Cluster.Count(bookietest.Delete)
		brokertest.Elapse(10 * time.Minute)
		if n := g.Cluster.Count(bookietest.Delete) - before; n != 10 {
			t.Errorf("asked %d times in 10 minutes", n)
		}
		g.Cluster.Up(group)
		brokertest.Elapse(2 * time.Minute)
		if left := g.Cluster.Ledgers(); len(left) > 0 {
			t.Errorf("left: %v", left)
		}
	})
}
