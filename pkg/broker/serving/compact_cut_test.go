package serving_test

import (
	"testing"
	"time"

	"geminga/pkg/broker/serving"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/brokertest"
)

// Each call to the storage takes 10 ms, so that the topic is unloaded or truncated in every step of a compaction.
func TestCompactionCutShort(t *testing.T) {
	for n := range 36 {
		onCompactedTopic(t, 0, 1<<40, func(c *compactedTopic) {
			d, ctx := c.Broker.Services(), c.T.Context()
			delay := func(each time.Duration) {
				c.Cluster.Delay(ledger.MetadataGroup, each)
				c.Cluster.Delay(1, each)
			}
			for i := range 16 {
				c.publishSome()
				if i == 9 {
					c.compact()
				}
			}
			delay(10 * time.Millisecond)
			brokertest.Steps(c.T, d.Topics.Compact(ctx, c.name), nil)
			brokertest.Elapse(time.Duration(n/2) * 7 * time.Millisecond)
			if n%2 == 0 {
				c.reopen()
			} else {
				brokertest.Steps(c.T, d.Topics.Truncate(ctx, c.name), nil)
				c.want = nil
			}
			brokertest.Elapse(2 * serving.CompactionStep)
			delay(0)
			c.compact()
			c.read()
			brokertest.Steps(c.T, d.Topics.DeleteTopic(ctx, c.name, true), nil)
			brokertest.Elapse(time.Second)
			brokertest.NothingLeft(c.T, c.Cluster)
		})
	}
}
