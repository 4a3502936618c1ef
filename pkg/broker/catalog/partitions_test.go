package catalog_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
)

// Topics that administrators make, with partitions and without, are seen by clients at once.
func TestCreateTopics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := brokertest.Start(t)
		d, ctx := s.Services(), context.Background()
		parted, plain := brokertest.Parse(t, brokertest.Name(1)), brokertest.Parse(t, brokertest.Name(2))
		for i, step := range []struct {
			err, want error
		}{
			{d.Catalog.CreatePartitions(ctx, parted, 2), nil},
			{d.Catalog.CreatePartitions(ctx, parted, 2), catalog.ErrTopicExists},
			{d.Topics.CreateTopic(ctx, parted), catalog.ErrTopicExists},
			{d.Catalog.UpdatePartitions(ctx, parted, 1), catalog.ErrFewerPartitions},
			{d.Catalog.UpdatePartitions(ctx, parted, 3), nil},
			{d.Topics.CreateTopic(ctx, plain), nil},
			{d.Topics.CreateTopic(ctx, plain), catalog.ErrTopicExists},
			{d.Catalog.CreatePartitions(ctx, plain, 2), catalog.ErrTopicExists},
			{d.Catalog.UpdatePartitions(ctx, plain, 2), catalog.ErrNotPartitioned},
			{d.Catalog.CreatePartitions(ctx, brokertest.Parse(t, brokertest.Name(1)+"-partition-0"), 2), naming.ErrBadTopicName},
			{d.Catalog.CreatePartitions(ctx, brokertest.Parse(t, "non-persistent://public/default/x"), 2), nil},
		} {
			if !errors.Is(step.err, step.want) {
				t.Errorf("step %d: %v instead of %v", i, step.err, step.want)
			}
		}
		p := brokertest.Connect(t, s)
		if got := p.Partitions(brokertest.Name(1), false); got != 3 {
			t.Errorf("%d partitions", got)
		}
		p.Producer(brokertest.Name(1)+"-partition-1", 1, "") // it exists now, and is named once nevertheless
		got, err := d.TopicLists.NamespaceTopics(ctx, parted.NamespaceName())
		want := []string{
			brokertest.Name(1) + "-partition-0", brokertest.Name(1) + "-partition-1",
			brokertest.Name(1) + "-partition-2", brokertest.Name(2),
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%q, %v", got, err)
		}
	})
}
