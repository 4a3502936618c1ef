package ownership_test

import (
	"encoding/json"
	"math"
	"testing"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/rpc/pulsarpb"
)

// A broker that hears nothing believes that it owns a bundle which another has taken and split. It gets nothing stored,
// cannot take the old bundle again, and finds the new one.
func TestSplitFencesAStaleOwner(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		stale, cluster := brokertest.Start(t, brokertest.OneBundle, func(o *brokertest.Options) { o.ID, o.Watch = "stale", nil })
		other, n := brokertest.StartOn(t, cluster), brokertest.Parse(t, brokertest.Name(1))
		ns, p, q := n.NamespaceName(), brokertest.Connect(t, stale), brokertest.Connect(t, other)
		for range 3 { // its epoch is not the first
			brokertest.Steps(t, stale.Services().Bundles.UnloadBundle(t.Context(), ns, brokertest.WholeRange, ""), nil)
		}
		p.Producer(brokertest.Name(1), 1, "")
		p.Publish(1, 0, "before")
		brokertest.Steps(t, other.Services().Bundles.SplitBundle(t.Context(), ns, brokertest.WholeRange,
			[]uint32{catalog.TopicHash(brokertest.Name(1))}, false), nil)
		q.Producer(brokertest.Name(1), 1, "")
		q.Publish(1, 0, "after")
		p.Write(brokertest.SendFrame(t, 1, 1, "fenced"))
		p.Expect(pulsarpb.BaseCommand_CLOSE_PRODUCER)
		brokertest.Eventually(t, "the bundle is given up", func() bool { return stale.Owners.Owned(n) == nil })

		p.Subscribe(brokertest.Subscribing{Topic: brokertest.Name(1), Name: "s", Id: 2})
		key := stale.Owners.Owned(n).Key
		if key != (catalog.Range{Low: catalog.TopicHash(brokertest.Name(1)), High: math.MaxUint32}).Key(ns) {
			t.Errorf("it has taken %s", key)
		}
		p.Producer(brokertest.Name(1), 3, "")
		p.Publish(3, 0, "last")
		p.Flow(2, 10)
		for _, want := range []string{"before", "after", "last"} {
			if _, got := p.Receive(); got != want {
				t.Errorf("%q instead of %q", got, want)
			}
		}
		if json.Unmarshal(cluster.Item(brokertest.WholeRange.Key(ns)).Value, &metadata.OwnerInfo{}) == nil {
			t.Error("a build that knows no splits could take the old bundle")
		}
	})
}

func TestSplitWhoseAnswerIsLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, cluster := brokertest.Start(t, brokertest.OneBundle)
		d, ns, p := s.Services(), brokertest.Parse(t, brokertest.Name(1)).NamespaceName(), brokertest.Connect(t, s)
		p.Lookup(brokertest.Name(1))
		cluster.UnknownNext(bookietest.Commit, 1)
		brokertest.Steps(t, d.Bundles.SplitBundle(t.Context(), ns, brokertest.WholeRange, []uint32{7}, true), nil)
		if b, err := d.Namespaces.Bundles(t.Context(), ns); len(b) != 3 {
			t.Errorf("%v, %v", b, err)
		}
		p.PublishOne(brokertest.Name(1))
	})
}
