package catalog_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

func watchTopics(p *brokertest.Peer) {
	p.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_WATCH_TOPIC_LIST.Enum(), WatchTopicList: &pulsarpb.CommandWatchTopicList{
		RequestId: p.Id(), WatcherId: new(uint64(1)), Namespace: new("public/default"),
		TopicsPattern: new("public/default/topic-[1-4]"),
	}})
}

func TestWatcherWithoutTheMetadata(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) {
		o.Watch = func(context.Context, string, func([]metadata.Item, bool)) {}
	}, func(g *brokertest.Stage) {
		watchTopics(g.Peer)
		g.HearsNothing()
		brokertest.Elapse(metastore.RetryFor)
		if e := g.Expect(pulsarpb.BaseCommand_ERROR).Error; e.GetError() != pulsarpb.ServerError_ServiceNotReady {
			t.Error(e)
		}
	})
}

// Topics come, grow and go at random. Within a second a watcher's updates add up to the list, each with its hash, and
// nothing is watched once the client has gone.
func TestWatcherFollowsTheList(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		d, ctx, rnd := g.Broker.Services(), g.T.Context(), rand.New(rand.NewPCG(1, 2))
		watchTopics(g.Peer)
		known := g.Expect(pulsarpb.BaseCommand_WATCH_TOPIC_LIST_SUCCESS).WatchTopicListSuccess.Topic
		for range 150 {
			n, began := brokertest.Parse(t, brokertest.Name(2+rnd.IntN(4))), time.Now()
			switch rnd.IntN(5) { // many of these are refused
			case 0:
				d.Topics.CreateTopic(ctx, n)
			case 1:
				d.Catalog.CreatePartitions(ctx, n, 2)
			case 2:
				d.Catalog.UpdatePartitions(ctx, n, 4)
			case 3:
				d.Topics.DeleteTopic(ctx, n, true)
			case 4:
				d.Catalog.DeletePartitions(ctx, n, func(p naming.TopicName) error { return d.Topics.DeleteTopic(ctx, p, true) })
			}
			want, _ := d.TopicLists.NamespaceTopics(ctx, n.NamespaceName())
			want = slices.DeleteFunc(want, func(s string) bool { return strings.HasPrefix(s, brokertest.Name(5)) })
			if !slices.Equal(known, want) {
				u := g.Expect(pulsarpb.BaseCommand_WATCH_TOPIC_UPDATE).WatchTopicUpdate
				known = slices.Sorted(slices.Values(append(slices.DeleteFunc(known, func(name string) bool {
					return slices.Contains(u.DeletedTopics, name)
				}), u.NewTopics...)))
				if !slices.Equal(known, want) || u.GetTopicsHash() != catalog.ListHash(want) || time.Since(began) > time.Second {
					g.T.Fatalf("%v after %v gives %q instead of %q", u, time.Since(began), known, want)
				}
			}
			g.HearsNothing()
		}
		_ = g.Conn.Close()
		synctest.Wait()
		if n := g.Broker.Catalog.Watches.Namespaces(); n != 0 {
			t.Errorf("%d namespaces are still watched", n)
		}
	})
}
