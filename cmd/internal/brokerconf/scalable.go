package brokerconf

import (
	"math"
	"strconv"
	"time"

	"geminga/cmd/internal/settings"
	"geminga/pkg/topics/layout"
)

func (c *Config) registerScalable(s *settings.Set) {
	o, def := &c.Options.Scalable, layout.DefaultRules()
	s.Func("scalableTopicsEnabled", "true", "serve Pulsar's V5 clients, and let topics be scalable", func(text string) error {
		enabled, err := strconv.ParseBool(text)
		o.Disabled = !enabled
		return err
	})
	buckets := settings.Range{Min: 1, Max: layout.MaxBuckets}
	s.Int(&o.Buckets, "scalableTopicEntryBucketBudget", 4, buckets,
		"how many stream consumers can share a new scalable topic").In("buckets")
	s.Int(&o.Rules.MaxBuckets, "scalableTopicEntryBucketMaxPerSegment", def.MaxBuckets, buckets,
		"most buckets that a segment gets for its consumers").In("buckets")
	s.Duration(&o.Grace, "scalableTopicConsumerSessionGracePeriodSeconds", 60, time.Second,
		"how long a consumer keeps its segments after it has lost its connection; at least 2")
	s.Duration(&o.Interval, "scalableTopicAutoScaleIntervalSeconds", 60, time.Second,
		"how often segments are split, merged and pruned")
	registerScalingRules(s, &o.Rules, &def)
}

func registerScalingRules(s *settings.Set, r, def *layout.Rules) {
	segments, count := settings.Range{Min: 1, Max: layout.MaxSegments / 2}, settings.Range{Min: 0, Max: math.MaxInt32}
	s.Bool(&r.Enabled, "scalableTopicAutoScaleEnabled", def.Enabled, "split and merge segments by their load and their consumers")
	s.Int(&r.MinSegments, "scalableTopicMinSegments", def.MinSegments, segments, "fewest active segments").In("segments")
	s.Int(&r.MaxSegments, "scalableTopicMaxSegments", def.MaxSegments, segments, "most active segments").In("segments")
	s.Int(&r.MaxMerges, "scalableTopicMaxDagDepth", def.MaxMerges, count,
		"a segment with so many merges among its remaining ancestors is not merged").In("merges")
	seconds := func(p *int, name string, def int, doc string) {
		s.Int(p, "scalableTopic"+name+"Seconds", def, count, doc).In("seconds")
	}
	seconds(&r.SplitCooldown, "SplitCooldown", def.SplitCooldown, "least time between two splits")
	seconds(&r.RebucketCooldown, "RebucketCooldown", def.RebucketCooldown, "least time between two changes of buckets")
	seconds(&r.MergeCooldown, "MergeCooldown", def.MergeCooldown, "least time between two merges")
	seconds(&r.MergeWindow, "MergeWindow", def.MergeWindow, "how long two segments must be below all thresholds for a merge")
	rate := func(p *float64, name string, def float64, unit, doc string) {
		s.Func("scalableTopic"+name+"Threshold", strconv.FormatFloat(def, 'f', -1, 64), doc, func(text string) (err error) {
			*p, err = strconv.ParseFloat(text, 64)
			return err
		}).In(unit)
	}
	const messages, bytes = "messages a second", "bytes a second"
	const split, merge = " rate above which a segment is split", " rate below which a segment may be merged"
	rate(&r.SplitMessagesIn, "SplitMsgRateIn", def.SplitMessagesIn, messages, "publish"+split)
	rate(&r.SplitBytesIn, "SplitBytesRateIn", def.SplitBytesIn, bytes, "publish"+split)
	rate(&r.SplitMessagesOut, "SplitMsgRateOut", def.SplitMessagesOut, messages, "dispatch"+split)
	rate(&r.SplitBytesOut, "SplitBytesRateOut", def.SplitBytesOut, bytes, "dispatch"+split)
	rate(&r.MergeMessagesIn, "MergeMsgRateIn", def.MergeMessagesIn, messages, "publish"+merge)
	rate(&r.MergeBytesIn, "MergeBytesRateIn", def.MergeBytesIn, bytes, "publish"+merge)
	rate(&r.MergeMessagesOut, "MergeMsgRateOut", def.MergeMessagesOut, messages, "dispatch"+merge)
	rate(&r.MergeBytesOut, "MergeBytesRateOut", def.MergeBytesOut, bytes, "dispatch"+merge)
	rate(&r.SplitForConsumers, "SplitVsRebucketMinMsgRateIn", def.SplitForConsumers, messages,
		"publish rate from which surplus consumers get a new segment, and not more buckets")
}
