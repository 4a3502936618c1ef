package backup_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/broker/scalable"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
	"geminga/pkg/topics/layout"
)

func scalesByHand(o *brokertest.Options) {
	o.Scalable.Rules, o.Scalable.Interval = layout.DefaultRules(), check
	o.Scalable.Rules.Enabled = false
}

func TestARestoredSegmentIsKeptLikeARestoredLedger(t *testing.T) {
	for retention, kept := range map[time.Duration]time.Duration{0: time.Hour, day: day} {
		bubble.Test(t, func(t *testing.T) {
			ctx, objects := t.Context(), &storetest.Store{}
			old := newSite(t, "old", objects, scalesByHand)
			name := old.name(orders)
			old.must(old.Scalable.CreateAsAdmin(ctx, name, 1, nil))
			r, err := old.Scalable.Record(ctx, name)
			old.must(err)
			first := r.NameOf(name, r.Segments[0]).String()
			old.publish(first, 0, 5)
			old.must(old.Scalable.Change(ctx, name, func(r *layout.Record) (*layout.Change, error) { return r.Split(0) }))
			id := old.backUp()
			old.crash()
			time.Sleep(30 * day)

			fresh := newSite(t, "new", objects, scalesByHand)
			fresh.do(restoring(id, "", ""))
			fresh.setPolicies(orders, func(p *policy.Policies) {
				p.Retention = &policy.Retention{Minutes: int32(retention.Minutes()), MB: -int64(min(1, retention))}
			})
			time.Sleep(kept - 2*check)
			fresh.want(first, 0, 5)
			time.Sleep(5 * check)
			r, err = fresh.Scalable.Record(ctx, name)
			if err != nil || r.Segment(0) != nil {
				t.Errorf("retention %v: the sealed segment is not pruned: %v", retention, err)
			}
		})
	}
}

func TestAStreamConsumerThatStaysConnectedGoesOnInARestoredTopic(t *testing.T) {
	for _, drainedBeforeDeletion := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			s := newSite(t, "site", &storetest.Store{}, scalesByHand)
			name := s.name(orders)
			s.must(s.Scalable.CreateAsAdmin(ctx, name, 1, nil))
			s.must(s.Scalable.CreateSubscription(ctx, name, "stream", false))
			r, err := s.Scalable.Record(ctx, name)
			s.must(err)
			s.publish(r.NameOf(name, r.Segments[0]).String(), 0, 5)
			s.must(s.Scalable.Change(ctx, name, func(r *layout.Record) (*layout.Change, error) { return r.Split(0) }))
			id := s.backUp()

			var last atomic.Pointer[scalable.Assignment]
			member := scalable.Member{Topic: name, Subscription: "stream", Name: "only"}
			go func() { _ = s.Scalable.FollowAssignment(ctx, member, last.Store) }() // wants fails if it does
			wants := func(want ...int64) (epoch int64) {
				t.Helper()
				time.Sleep(10 * time.Second)
				var got []int64
				for _, segment := range last.Load().Segments {
					got = append(got, segment.ID)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("the consumer has the segments %v, want %v", got, want)
				}
				return last.Load().Epoch
			}
			before := wants(0)
			if drainedBeforeDeletion {
				s.must(s.Scalable.SkipAll(ctx, name, "stream"))
				s.must(s.Scalable.Change(ctx, name, func(r *layout.Record) (*layout.Change, error) { return r.Merge(1, 2) }))
				before = wants(3)
			}
			s.must(s.Scalable.Delete(ctx, name, true))
			time.Sleep(10 * time.Second)
			s.do(restoring(id, orders, ""))
			if after := wants(0); after < before {
				t.Errorf("the epoch has fallen from %d to %d, so the client ignores the assignment", before, after)
			}
			s.must(s.Scalable.SkipAll(ctx, name, "stream"))
			wants(1, 2)
		})
	}
}
