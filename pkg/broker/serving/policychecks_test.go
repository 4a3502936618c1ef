package serving_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/rpc/pulsarpb"
)

// setPolicies replaces the policies of public/default.
func setPolicies(g *brokertest.Stage, p policy.Policies) {
	g.T.Helper()
	_ = g.Conn.SetDeadline(time.Time{})
	brokertest.Steps(g.T, g.Broker.Services().Policies.EditNamespacePolicies(g.T.Context(),
		brokertest.Parse(g.T, "t").NamespaceName(), func(q *policy.Policies) { *q = p }), nil)
}

// A refused message is answered between the receipts of its neighbours, and no consumer gets it.
func TestRefusedMessagesKeepTheirPlace(t *testing.T) {
	keys := []*pulsarpb.EncryptionKeys{{Key: new("k"), Value: []byte("v")}}
	for says, p := range map[string]policy.Policies{
		"maxMessageSize":           {MaxMessageSize: new(int32(100))},
		"maxDeliveryDelayInMillis": {DelayedDelivery: &policy.DelayedDelivery{Active: true, MaxMillis: 1000}},
		"encrypted":                {EncryptionRequired: true},
	} {
		for _, topic := range []string{"t", "non-persistent://public/default/t"} {
			brokertest.OnStage(t, func(o *brokertest.Options) {
				o.Topic.Dedup.Enabled, o.Topic.AppendIndex = true, true
			}, func(g *brokertest.Stage) {
				g.Producer(topic, 2, "")
				g.Subscribe(brokertest.Subscribing{Topic: topic, Name: "s", Id: 7})
				reader := g.Join()
				reader.Subscribe(brokertest.Subscribing{Topic: topic, Name: "r", Id: 1})
				reader.Flow(1, 10)
				setPolicies(g, p)
				synctest.Wait()
				good := &pulsarpb.MessageMetadata{EncryptionKeys: keys, DeliverAtTime: new(int64(1001))}
				bad := &pulsarpb.MessageMetadata{DeliverAtTime: new(int64(1002))}
				g.Write(slices.Concat(brokertest.FrameWith(t, 2, 0, good, "a"), brokertest.FrameWith(t, 2, 1, bad, strings.Repeat("x", 100)),
					brokertest.FrameWith(t, 2, 2, good, "b")))
				g.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
				e := g.Expect(pulsarpb.BaseCommand_SEND_ERROR).SendError
				if e.GetSequenceId() != 1 || !strings.Contains(e.GetMessage(), says) {
					t.Errorf("%s on %s: %v", says, topic, e)
				}
				g.Expect(pulsarpb.BaseCommand_SEND_RECEIPT)
				for i, want := range []string{"a", "b"} {
					if m, body := reader.Receive(); body != want || m.MessageId.GetEntryId() != uint64(i) {
						t.Errorf("%s on %s: got %q at %v", says, topic, body, m.MessageId)
					}
				}
			})
		}
	}
}

func TestDispatchRatePolicies(t *testing.T) {
	rate := func(key string, r policy.DispatchRate) map[string]*policy.DispatchRate {
		return map[string]*policy.DispatchRate{key: &r}
	}
	slow, relative := policy.DispatchRate{Messages: 5, Seconds: 10}, policy.DispatchRate{Messages: 1, Relative: true}
	for i, c := range []struct {
		policies policy.Policies
		want     int64 // of 500 messages and 5 more a second, in a minute
	}{
		{policy.Policies{}, 120},
		{policy.Policies{DispatchRate: rate("here", slow)}, 30},
		{policy.Policies{DispatchRate: rate("elsewhere", slow)}, 120},
		{policy.Policies{SubscriptionDispatchRate: rate("here", policy.DispatchRate{Messages: -1})}, 800},
		{policy.Policies{SubscriptionDispatchRate: rate("here", relative)}, 356},
		{policy.Policies{SubscriptionDispatchRate: rate("here", relative), NamedDispatchRate: rate("s", slow)}, 30},
		{policy.Policies{NamedDispatchRate: rate("other", slow)}, 120},
	} {
		brokertest.OnStage(t, func(o *brokertest.Options) {
			o.ClusterName, o.Topic.Subscriptions.DispatchRatePerSubscription.Messages = "here", 2
		}, func(g *brokertest.Stage) {
			consumer := g.Join()
			_ = consumer.Conn.SetDeadline(time.Time{})
			consumer.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 1})
			var got atomic.Int64
			for n := range uint64(800) {
				if n == 500 {
					setPolicies(g, c.policies)
					brokertest.Elapse(50 * time.Millisecond) // no message at the very moment at which a second ends
					consumer.Flow(1, 1000)
					go func() {
						for _, _, err := consumer.Frame(); err == nil; _, _, err = consumer.Frame() {
							got.Add(1)
						}
					}()
				}
				g.Publish(1, n, "x")
				if n >= 500 {
					brokertest.Elapse(200 * time.Millisecond)
				}
			}
			if n := got.Load(); n < c.want-5 || n > c.want+5 {
				t.Errorf("case %d: %d messages, want %d", i, n, c.want)
			}
		})
	}
}

func TestInactivityAndRetentionPolicies(t *testing.T) {
	const never = 10
	for i, c := range []struct {
		policies policy.Policies
		minutes  int
	}{
		{policy.Policies{}, 0},
		{policy.Policies{InactiveTopics: &policy.InactiveTopics{}}, never},
		{policy.Policies{InactiveTopics: &policy.InactiveTopics{Delete: true, Seconds: 120}}, 2},
		{policy.Policies{Retention: &policy.Retention{Minutes: 3, MB: -1}}, 3},
		{policy.Policies{Retention: &policy.Retention{Minutes: -1, MB: 5}}, never},
		{policy.Policies{Retention: &policy.Retention{Minutes: 1<<31 - 1, MB: 1<<63 - 1}}, never},
	} {
		brokertest.OnStage(t, func(o *brokertest.Options) {
			o.Rules = catalog.TopicRules{DeleteInactive: true, InactiveCheck: 20 * time.Second}
		}, func(g *brokertest.Stage) {
			g.Publish(1, 0, "x")
			setPolicies(g, c.policies)
			g.CloseProducer()
			minutes := 0
			for brokertest.Elapse(time.Minute); minutes < never && g.Has("topic-1"); brokertest.Elapse(time.Minute) {
				minutes++
			}
			if minutes != c.minutes {
				t.Errorf("case %d: kept for %d minutes, want %d", i, minutes, c.minutes)
			}
		})
	}
}

func TestMaxTopicsHoldsForCreationsAtOnce(t *testing.T) {
	brokertest.OnStage(t, nil, func(g *brokertest.Stage) {
		d, ctx, whole := g.Broker.Services(), g.T.Context(), brokertest.Parse(t, "whole")
		setPolicies(g, policy.Policies{MaxTopics: new(int32(150))})
		brokertest.Steps(t, d.Catalog.CreatePartitions(ctx, whole, 150), catalog.ErrTooManyTopics,
			d.Catalog.CreatePartitions(ctx, whole, 9), nil)
		var created atomic.Int32
		for i := range 200 {
			go func() {
				if d.Topics.CreateTopic(ctx, brokertest.Parse(t, fmt.Sprint("t", i))) == nil {
					created.Add(1)
				}
			}()
		}
		brokertest.Elapse(time.Second)
		if created.Load() != 140 {
			t.Errorf("%d topics were created beside the first 10", created.Load())
		}
		brokertest.Steps(t, d.Catalog.UpdatePartitions(ctx, whole, 10), catalog.ErrTooManyTopics)
		g.Producer("whole-partition-8", 2, "")
	})
}

func TestSnapshotIntervalPolicy(t *testing.T) {
	brokertest.OnStage(t, func(o *brokertest.Options) { o.Topic.Dedup.Enabled = true }, func(g *brokertest.Stage) {
		for i, seconds := range []int32{3600, 0, 5} {
			setPolicies(g, policy.Policies{DeduplicationInterval: &seconds})
			brokertest.Elapse(10 * time.Minute)
			before := fmt.Sprint(g.Cluster.Items("/dedup"))
			g.Publish(1, uint64(i), "x")
			synctest.Wait()
			if written := before != fmt.Sprint(g.Cluster.Items("/dedup")); written != (seconds == 5) {
				t.Errorf("with %d s a snapshot is written: %t", seconds, written)
			}
		}
	})
}
