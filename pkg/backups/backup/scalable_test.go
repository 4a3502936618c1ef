package backup_test

import (
	"testing"
	"time"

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
