package main

import (
	"math"
	"time"

	"geminga/cmd/internal/settings"
)

func (c *config) registerCompaction(s *settings.Set) {
	o := &c.options.Compaction
	s.Int(&c.policies.compactAt, "brokerServiceCompactionThresholdInBytes", 0, settings.Range{Min: 0, Max: math.MaxInt}, "compact a topic when so much has come since its last compaction; 0: only on request").In("bytes")
	s.DurationOrNone(&o.Check, "brokerServiceCompactionMonitorIntervalInSeconds", 60, time.Second, "between two looks for such topics; 0: none")
	s.Bool(&o.KeepKeyless, "topicCompactionRetainNullKey", false, "compaction keeps messages without a key")
}
