package scalable_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/scalable"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/refusal"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/authtest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/topics/layout"
	"geminga/pkg/topics/topic"
	"geminga/rpc/pulsarpb"
)

const day = 24 * time.Hour

// deleting switches on all that deletes by itself, and makes a pause of days cheap.
func deleting(o *brokertest.Options) {
	o.Rules.DeleteInactive, o.Rules.CaughtUp, o.Rules.InactiveCheck, o.Rules.SweepInterval = true, true, time.Hour, time.Hour
	o.Scalable.Interval, o.Topic.Backlog.SubscriptionExpiration = time.Hour, time.Hour
}

func TestASubscriptionThatIsAwayMissesNothing(t *testing.T) {
	inWorld(t, deleting, func(w *world) {
		w.create(2)
		w.publish(w.segment(1), "too early")
		w.wantMessages(0, "s") // its consumer never reaches segment 1
		w.publish(w.segment(0), "a")
		w.publish(w.segment(1), "b")
		w.split(0)
		w.publish(w.segment(2), "c")
		brokertest.Elapse(3 * time.Hour)
		w.crash()
		brokertest.Elapse(day)
		w.wantMessages(0, "s", "a")
		w.wantMessages(1, "s", "b")
		w.wantMessages(2, "s", "c")
		pruned := w.segment(0)
		brokertest.Elapse(2 * time.Hour)
		w.wantSegments(1, 2, 3)
		if code := w.connect().Refusal(pruned); code != pulsarpb.ServerError_TopicNotFound {
			w.t.Errorf("a producer of the pruned segment gets %v", code)
		}
		w.setPolicies(func(p *policy.Policies) { p.MessageTTL = new(int32(5)) })
		w.must(w.Scalable.Delete(w.t.Context(), w.name, false))
		w.wantNothingLeft()
	})
}

func TestWhatKeepsASealedSegment(t *testing.T) {
	for name, c := range map[string]struct {
		policies policy.Policies
		kept     time.Duration // 0: for good
	}{
		"retention":  {policy.Policies{Retention: &policy.Retention{Minutes: 600, MB: -1}}, 9 * time.Hour},
		"no limit":   {policy.Policies{Retention: &policy.Retention{Minutes: -1, MB: -1}}, 0},
		"compaction": {policy.Policies{CompactionThreshold: new(int64(1 << 30))}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, deleting, func(w *world) {
				w.create(1)
				w.setPolicies(func(p *policy.Policies) { *p = c.policies })
				w.publish(w.segment(0), "a")
				w.split(0)
				brokertest.Elapse(c.kept)
				w.wantSegments(0, 1, 2)
				brokertest.Elapse(4 * time.Hour)
				if c.kept == 0 {
					w.wantSegments(0, 1, 2)
				} else {
					w.wantSegments(1, 2)
				}
			})
		})
	}
}

// Each operation is cut short at each of its commits. The next broker ends it, or it has never begun.
func TestTheNextOwnerFinishes(t *testing.T) {
	operations := map[string]func(context.Context, *world) error{
		"split": func(ctx context.Context, w *world) error { return w.trySplit(ctx, 0) },
		"subscribe": func(ctx context.Context, w *world) error {
			return w.Scalable.CreateSubscription(ctx, w.name, "new", false)
		},
		"delete":  func(ctx context.Context, w *world) error { return w.Scalable.Delete(ctx, w.name, true) },
		"migrate": func(ctx context.Context, w *world) error { return w.Scalable.Migrate(ctx, w.name, true) },
	}
	for name, operation := range operations {
		for commits, ended := int64(1), false; !ended && !t.Failed(); commits++ {
			inWorld(t, nil, func(w *world) {
				first := w.name.WithPartition(0).String()
				if name == "migrate" {
					w.must(w.Catalog.CreatePartitions(w.t.Context(), w.name, 2))
				} else {
					w.create(2)
					first = w.segment(0)
				}
				w.read(first, "s", 0)
				w.publish(first, "a")
				w.store.commitsLeft.Store(commits)
				ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
				defer cancel()
				ended = operation(ctx, w) == nil
				w.crash()
				brokertest.Elapse(5 * time.Second)
				w.checkFinished(fmt.Sprint(name, " cut at commit ", commits), first)
			})
		}
	}
}

func (w *world) checkFinished(what, first string) {
	r, err := w.Scalable.Record(w.t.Context(), w.name)
	if errors.Is(err, catalog.ErrNoSuchTopic) && strings.HasPrefix(what, "delete") {
		brokertest.Elapse(2 * time.Minute) // for the ledgers that a deletion has left
		w.wantNothingLeft()
		return
	}
	if got := w.read(first, "s", 10); len(got) != 1 {
		w.t.Fatalf("%s: the subscription gets %q", what, got)
	}
	if errors.Is(err, catalog.ErrNoSuchTopic) {
		w.publish(first, "b")
		return
	}
	w.must(err)
	if r.Unfinished() {
		w.t.Fatalf("%s: %s", what, r.Encode())
	}
	for _, s := range r.Segments {
		if s.Sealed() {
			if code := w.connect().Refusal(w.segment(s.ID)); code != pulsarpb.ServerError_TopicTerminatedError {
				w.t.Fatalf("%s: a producer of the sealed segment %d gets %v", what, s.ID, code)
			}
			continue
		}
		w.publish(w.segment(s.ID), "b")
		for subscription := range r.Subscriptions {
			if got := w.read(w.segment(s.ID), subscription, 10); len(got) == 0 || got[len(got)-1] != "b" {
				w.t.Fatalf("%s: %s gets %q from segment %d", what, subscription, got, s.ID)
			}
		}
	}
}

func TestASealedSegmentLeavesItsProducersToTheClient(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		watcher, p := w.connect(), w.connect()
		watcher.Send(lookupCommand(w.name.AsScalable()))
		watcher.Expect(pulsarpb.BaseCommand_SCALABLE_TOPIC_UPDATE)
		w.read(w.segment(0), "s", 0)
		p.Producer(w.segment(0), 1, "")
		p.Publish(1, 0, "a")
		w.split(0)
		if graph := watcher.Expect(pulsarpb.BaseCommand_SCALABLE_TOPIC_UPDATE).ScalableTopicUpdate.Graph; len(graph.Segments) != 3 {
			w.t.Errorf("the graph after the split is %v", graph)
		}
		p.Write(brokertest.SendFrame(w.t, 1, 1, "too late"))
		if cmd, _, err := p.FrameWithin(4 * time.Second); err == nil {
			w.t.Errorf("the producer gets %v", cmd)
		}
		p.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		w.wantMessages(0, "s", "a")

		w.must(w.Scalable.Delete(w.t.Context(), w.name, true))
		w.must(w.Catalog.Create(w.t.Context(), w.name))
		if cmd, _, err := watcher.FrameWithin(time.Minute); err == nil {
			w.t.Errorf("after the deletion the client is sent %v", cmd)
		}
	})
}

func TestAGroupGetsChildrenWhenTheirParentsAreRead(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create(1)
		w.setPolicies(func(p *policy.Policies) { p.Retention = &policy.Retention{Minutes: -1, MB: -1} })
		one := w.join("s", "one")
		one.wants("0")
		w.read(w.segment(0), "s", 0)
		w.publish(w.segment(0), "a", "b")
		w.split(0)
		w.split(1) // which is empty, and so drained
		w.read(w.segment(0), "s", 1)
		one.wants("0")
		two := w.join("s", "two")
		one.wants("0*")
		two.wants("0*")
		w.read(w.segment(0), "s", 1)
		one.wants("34")
		two.wants("2")

		w.must(two.Conn.Close())
		brokertest.Elapse(50 * time.Second)
		one.wants("34")
		two = w.join("s", "two")
		two.wants("2")
		w.must(two.Conn.Close())
		brokertest.Elapse(70 * time.Second)
		one.wants("234")

		w.must(w.Topics.Admin.Unload(w.t.Context(), brokertest.Parse(w.t, w.segment(0))))
		w.must(w.Scalable.Seek(w.t.Context(), w.name, "s", 0))
		one.wants("0")
		w.wantMessages(0, "s", "a", "b")
		one.wants("234")
		w.crash()
		w.join("s", "one").wants("234")
	})
}

func TestASegmentGetsTheCursorsThatARestoreHasLeftOut(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create(1)
		w.read(w.segment(0), "s", 0)
		w.publish(w.segment(0), "a")
		segment := brokertest.Parse(w.t, w.segment(0))
		w.must(w.Topics.Admin.Unload(w.t.Context(), segment))
		w.cluster.Transact(metadata.Txn{}.Then(metadata.Delete(metadata.CursorKey(topic.Key(segment), "s"))))
		w.must(w.Topics.Admin.Trim(w.t.Context(), segment))
		w.wantMessages(0, "s", "a")
	})
}

func TestMigration(t *testing.T) {
	inWorld(t, deleting, func(w *world) {
		ctx, first := w.t.Context(), w.name.WithPartition(0)
		w.must(w.Catalog.CreatePartitions(ctx, w.name, 2))
		w.read(first.String(), "s", 0)
		older := w.connect()
		older.Producer(first.String(), 1, "")
		older.Publish(1, 0, "a")
		if err := w.Scalable.Migrate(ctx, w.name, false); !errors.Is(err, scalable.ErrOldClients) {
			w.t.Fatal(err)
		}
		w.must(older.Conn.Close())
		w.must(w.Scalable.Migrate(ctx, w.name, true))
		w.publish(w.segment(3), "b")
		_, unknown := w.Catalog.PartitionsForClient(ctx, w.name, true)
		_, toKafka := w.Catalog.Describe(ctx, w.name)
		for _, err := range []error{
			unknown, toKafka, w.Catalog.UpdatePartitions(ctx, w.name, 3),
			w.Catalog.DeletePartitions(ctx, w.name, func(naming.TopicName) error { return nil }),
		} {
			if !errors.Is(err, naming.ErrScalable) {
				w.t.Errorf("a request for the partitioned topic: %v", err)
			}
		}
		if err := w.Topics.Admin.DeleteTopic(ctx, first, true); !errors.Is(err, refusal.ErrNotAllowed) {
			w.t.Errorf("deleting a former partition: %v", err)
		}
		brokertest.Elapse(4 * time.Hour)
		w.wantSegments(0, 2, 3)
		w.wantMessages(0, "s", "a")
		brokertest.Elapse(2 * time.Hour)
		w.wantSegments(2, 3)
		w.wantMessages(3, "s", "b")
		if code := w.connect().Refusal(first.String()); code != pulsarpb.ServerError_NotAllowedError {
			w.t.Errorf("a producer of the pruned partition gets %v", code)
		}
		w.must(w.Scalable.Delete(ctx, w.name, false))
		w.wantNothingLeft()
	})
}

func TestSegmentsFollowTheLoadAndTheConsumers(t *testing.T) {
	inWorld(t, func(o *brokertest.Options) { o.Scalable.Rules.Enabled = true }, func(w *world) {
		w.create(1)
		w.setPolicies(func(p *policy.Policies) {
			p.AutoScale = map[string]any{"splitMsgRateInThreshold": 2, "mergeMsgRateInThreshold": 0.5}
		})
		p := w.connect()
		p.Producer(w.segment(0), 1, "")
		for i := uint64(0); len(w.ids()) == 1 && i < 1000; i++ {
			p.Publish(1, i, "load")
			brokertest.Elapse(230 * time.Millisecond)
		}
		w.must(p.Conn.Close())
		w.wantSegments(0, 1, 2)
		brokertest.Elapse(15 * time.Minute)
		w.wantSegments(3)
		var last *member
		for i := range 5 {
			last = w.join("s", fmt.Sprint("c", i))
			synctest.Wait() // a join that meets unfinished work on the topic counts only in the next round
		}
		w.read(w.segment(3), "s", 0)
		last.wants("4*")
	})
}

func TestWhatIsRefused(t *testing.T) {
	older := []string{"broker-9"}
	inWorld(t, func(o *brokertest.Options) { o.Scalable.OlderBrokers = func() []string { return older } }, func(w *world) {
		refusal := func(topic string) string {
			p := w.connect()
			p.Send(lookupCommand(topic))
			update := p.Expect(pulsarpb.BaseCommand_SCALABLE_TOPIC_UPDATE).ScalableTopicUpdate
			return update.GetMessage()
		}
		for topic, want := range map[string]string{
			"topic://public/default/x": "finish the upgrade", "non-persistent://public/default/x": "can use only",
			"segment://public/default/x/0000-ffff-0": "can use only", "topic://public/default/a/b": "can use only",
		} {
			if got := refusal(topic); !strings.Contains(got, want) {
				w.t.Errorf("%s: %q, want %q", topic, got, want)
			}
		}
		older = nil
		w.create(1)
		w.setPolicies(func(p *policy.Policies) { p.MaxSubscriptions = new(int32(1)) })
		w.read(w.segment(0), "s", 0)
		for topic, want := range map[string]pulsarpb.ServerError{
			w.name.String(): pulsarpb.ServerError_NotAllowedError, w.name.AsScalable(): pulsarpb.ServerError_NotAllowedError,
			w.name.WithSegment(0, 1, 0).String():               pulsarpb.ServerError_TopicNotFound,
			w.name.WithSegment(0, layout.Hashes-1, 1).String(): pulsarpb.ServerError_TopicNotFound,
		} {
			if got := w.connect().Refusal(topic); got != want {
				w.t.Errorf("a producer of %s gets %v, want %v", topic, got, want)
			}
		}
		p := w.connect()
		if got := p.Fails(brokertest.Subscribing{Topic: w.segment(0), Name: "second"}.Command(p.Id())); w.record().Unfinished() {
			w.t.Errorf("%v has left %s", got, w.record().Encode())
		}
	})
}

func TestCompactionKeepsTheTombstoneOfAValueInAnAncestor(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create(1)
		w.split(0)
		ctx, child, p := w.t.Context(), brokertest.Parse(w.t, w.segment(1)), w.connect()
		p.Producer(child.String(), 1, "")
		for i, value := range []string{"replaced", ""} {
			p.Write(brokertest.FrameWith(w.t, 1, uint64(i), &pulsarpb.MessageMetadata{PartitionKey: new("k")}, value))
			p.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
		}
		w.must(w.Topics.Admin.Compact(ctx, child))
		brokertest.Elapse(time.Second)
		if stats, err := w.Topics.Admin.Compactions(ctx, child); err != nil || stats.LastRemoved != 1 {
			w.t.Errorf("%+v: %v", stats, err)
		}
	})
}

func TestOlderBuildsAreLockedOutWhileATopicIsScalable(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		ctx, denial := w.t.Context(), authtest.ACLs(w.t, "deny a read topic t")
		lockedOut := func(want bool) {
			w.t.Helper()
			if value := w.cluster.Item(metadata.ClusterKey).Value; strings.Contains(string(value), `"format":2`) != want {
				w.t.Errorf("the cluster's record is %s", value)
			}
		}
		w.create(1)
		lockedOut(true)
		_, err := w.Catalog.Access.DeleteACLs(ctx, denial)
		w.must(err)
		lockedOut(true)
		w.must(w.Scalable.Delete(ctx, w.name, false))
		lockedOut(false)
		w.must(w.Catalog.Access.CreateACLs(ctx, denial))
		w.create(1)
		w.must(w.Scalable.Delete(ctx, w.name, false))
		lockedOut(true)
	})
}
