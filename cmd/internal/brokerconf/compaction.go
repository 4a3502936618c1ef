package brokerconf

import (
	"math"
	"strconv"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/pkg/messaging/policy"
)

func (c *Config) registerCompaction(s *settings.Set) {
	o := &c.Options.Compaction
	s.Int(&c.policies.compactAt, "brokerServiceCompactionThresholdInBytes", 0, settings.Range{Min: math.MinInt, Max: math.MaxInt},
		"compact a topic when so much has come since its last compaction; 0: only on request").In("bytes")
	s.Func("brokerServiceCompactionMonitorIntervalInSeconds", "60", "between two looks for such topics; 0: none",
		func(v string) error {
			n, err := strconv.ParseInt(v, 10, 32)
			o.Check = time.Duration(max(0, n)) * time.Second
			return err
		}).In("seconds")
	s.Func("topicCompactionTombstoneRetentionInMinutes", "10080", "compaction keeps a tombstone for so long while a durable "+
		"readCompacted subscription has not passed it; -1: no limit", func(v string) error {
		n, err := strconv.ParseInt(v, 10, 32)
		o.KeepTombstones = policy.Duration(n, time.Minute)
		if n < 0 {
			o.KeepTombstones = -1
		}
		return err
	}).In("minutes")
	s.Bool(&o.KeepKeyless, "topicCompactionRetainNullKey", false, "compaction keeps messages without a key")
}
