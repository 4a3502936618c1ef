package schemabridge

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/kafkatest"
)

func entryAt(offset int64, value string) []byte {
	batch := kafkatest.Batch([]kafkatest.Record{{Value: []byte(value)}}, nil)
	return kafkabatch.ToPulsar(kafkabatch.AppendEntry(nil, batch, kafkabatch.Stamp{BaseOffset: offset}), 0)
}

func shared(a, b []byte) bool { return &a[0] == &b[0] }

func TestOnlyTheSameEntryOfTheSameLogIsShared(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c conversionCache
		value := strings.Repeat("x", minEntry)
		first := c.Fetched("log", entryAt(1, value), false)
		for _, next := range []struct {
			log    string
			entry  []byte
			shared bool
		}{
			{"log", entryAt(1, value), true},
			{"other log", entryAt(1, value), false},
			{"log", entryAt(2, value), false},
			{"log", entryAt(1, strings.ToUpper(value)), false},
		} {
			got := c.Fetched(next.log, next.entry, false)
			if shared(got, first) != next.shared || !bytes.Equal(got, kafkabatch.AppendFetched(nil, next.entry)) {
				t.Errorf("%s: shared %v, batch %q", next.log, shared(got, first), got)
			}
		}
	})
}

func TestTheCacheForgetsWithTimeAndWithBytes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c conversionCache
		value := strings.Repeat("x", 1<<20)
		first := c.Fetched(1, entryAt(0, value), false)
		for i := range int64(2 * generationBytes >> 20) {
			c.Fetched(1, entryAt(1+i, value), false)
		}
		if shared(first, c.Fetched(1, entryAt(0, value), false)) {
			t.Error("it holds more than two generations")
		}
		time.Sleep(2*generationTime + 1)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.newer != nil || c.older != nil || c.timer != nil {
			t.Error("an idle cache still holds memory or a timer")
		}
	})
}
