package brokerconf

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"geminga/cmd/internal/settings"
)

// registerLoad has the settings of the load balancer.
func (c *Config) registerLoad(s *settings.Set) {
	l := &c.Options.Load
	s.Bool(&l.Enabled, "loadBalancerEnabled", true,
		"place, move and split bundles by load, and hand them to other brokers at shutdown; false: place them by their hash")
	s.Bool(&l.Shed, "loadBalancerSheddingEnabled", true, "move bundles from busy to idle brokers").Dynamic()
	s.Func("loadBalancerSheddingIntervalMinutes", "1",
		"between the rounds that decide on moves and splits; may be a fraction; 0: no moves", scaled(&l.Interval,
			time.Minute)).In("minutes").Dynamic()
	s.Limit(&l.ShedHits, "loadBalancerSheddingConditionHitCountThreshold",
		3, "rounds in a row in which a broker must be out of bounds before bundles move").In("rounds").Dynamic()
	s.Func("loadBalancerSheddingGracePeriodMinutes", "30", "the cool-down: how long a bundle stays after a move; may be a fraction",
		scaled(&l.CoolDown, time.Minute)).In("minutes").Dynamic()
	s.List(&l.Excluded, "loadBalancerSheddingExcludedNamespaces", "",
		"namespaces whose bundles are not moved by load, separated by commas").Dynamic()
	s.Func("loadBalancerBrokerThresholdShedderPercentage", "10",
		"how far a broker may be above or below its share of traffic or topics", scaled(&l.Tolerance, 0.01)).In("percent").Dynamic()
	s.Func("minUnloadMessage", "100", "a broker whose traffic is this close to its share is in bounds; a KiB counts as a message",
		scaled(&l.MinTraffic, 1)).In("messages per second").Dynamic()
	s.Limit(&l.MaxMoves, "maxUnloadBundleNumPerShedding", 0, "moves in one round; 0: the most, 1000").In("bundles").Dynamic()
	s.Func("loadBalancerBrokerOverloadedThresholdPercentage", "85",
		"usage of CPU or memory above which a broker gives bundles away and gets none; 0: no limit", scaled(&l.Overloaded,
			0.01)).In("percent").Dynamic()
	s.Limit(&l.MaxTopics, "loadBalancerBrokerMaxTopics", 50_000,
		"a broker with as many open topics gets no bundles while another has room; 0: no limit").In("topics").Dynamic()
	s.Func("loadBalancerCPUResourceWeight", "1.0", "weight of the process's CPU time in the usage",
		scaled(&l.CPUWeight, 1)).Dynamic()
	s.Func("loadBalancerMemoryResourceWeight", "1.0", "weight of the live heap, as a part of GOMEMLIMIT",
		scaled(&l.MemoryWeight, 1)).Dynamic()
	s.Func("loadBalancerDirectMemoryResourceWeight", "0.0", "weight of the receive buffers, as a part of the direct memory",
		scaled(&l.DirectMemoryWeight, 1)).Dynamic()

	s.Bool(&l.Split, "loadBalancerAutoBundleSplitEnabled", true,
		"split bundles that exceed a limit, or are too large to even the load out").Dynamic()
	s.Limit(&l.SplitHits, "loadBalancerNamespaceBundleSplitConditionHitCountThreshold", 3,
		"rounds in a row in which a bundle must exceed a limit").In("rounds").Dynamic()
	s.Limit(&l.MaxSplits, "loadBalancerMaxNumberOfBundlesToSplitPerCycle", 10, "splits in one round").In("bundles").Dynamic()
	s.Limit(&l.MaxBundles, "loadBalancerNamespaceMaximumBundles", 128,
		"a namespace is split automatically up to as many; 0: no limit").In("bundles").Dynamic()
	s.Limit(&l.Limits.Topics, "loadBalancerNamespaceBundleMaxTopics", 1000, "open topics of a bundle; 0: no limit").In("topics").
		Dynamic()
	s.Limit(&l.Limits.Sessions, "loadBalancerNamespaceBundleMaxSessions", 1000, "producers and consumers of a bundle; 0: no limit").
		In("sessions").Dynamic()
	s.Func("loadBalancerNamespaceBundleMaxMsgRate", "30000", "published and delivered by a bundle; 0: no limit",
		scaled(&l.Limits.Messages, 1)).In("messages per second").Dynamic()
	s.Func("loadBalancerNamespaceBundleMaxBandwidthMbytes", "100", "published and delivered by a bundle; 0: no limit",
		scaled(&l.Limits.Bytes, 1<<20)).In("MiB per second").Dynamic()

	s.Func("loadBalancerReportUpdateMinIntervalMillis", "5000", "between two samples of the load; at least 100",
		scaled(&l.ReportEvery, time.Millisecond)).In("milliseconds").Dynamic()
	s.Func("loadBalancerReportUpdateMaxIntervalMinutes", "15", "between two reports of an idle broker",
		scaled(&l.ReportAtLeast, time.Minute)).In("minutes").Dynamic()
	s.Func("loadBalancerReportUpdateThresholdPercentage", "10", "a change of the load that is reported at once",
		scaled(&l.ReportChange, 0.01)).In("percent").Dynamic()
	s.Limit(&l.ReportBundles, "loadBalancerMaxNumberOfBundlesInBundleLoadReport", 50,
		"a report has as many busy, idle and oversized bundles each; 0: the most, 1000").In("bundles").Dynamic()
	s.Func("loadBalancerHistoryResourcePercentage", "0.9", "weight of the past at each sample, from 0 to 1",
		scaled(&l.History, 1)).Dynamic()
}

// scaled parses a number of units. A negative one is 0, since Pulsar's files switch things off with both.
func scaled[N float64 | time.Duration](p *N, unit N) func(string) error {
	return func(v string) error {
		f, err := strconv.ParseFloat(v, 64)
		if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
			return fmt.Errorf("%q is not a number", v)
		}
		*p = N(min(max(f, 0)*float64(unit), 1<<58))
		return nil
	}
}
