package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geminga/integration/perf/check"
)

func (s *Scenario) validate() error {
	err := errors.Join(
		within("cluster.brokers", s.Cluster.Brokers, 0, 15),
		within("cluster.bookies", s.Cluster.Bookies, 0, 15),
		within("topics", s.Topics, 1, 10_000),
		within("producers", s.Producers, 1, 10_000),
		within("connections", s.Connections, 0, 10_000),
		within("keys", s.Keys, 1, 1_000_000),
		within("size", s.Size, check.HeaderSize, 4<<20),
		within("rate", s.Rate, 0, 10_000_000),
		within("window", s.Window, 1, 1_000_000),
		within("subscriptions", s.Subscriptions, 0, 1000),
		within("consumers", s.Consumers, 1, 1000),
		within("receiverQueue", s.ReceiverQueue, 0, 1_000_000),
		within("backlog", s.Backlog, 0, 1_000_000_000),
		within("maxMiB", s.MaxMiB, 1, 1<<20),
		within("rounds", s.Rounds, 0, 100),
		within("warmup", s.Warmup, 0, time.Hour),
		within("duration", s.Duration, 100*time.Millisecond, 24*time.Hour),
		within("timeout", s.Timeout, 100*time.Millisecond, time.Hour),
		within("restart.every", s.Restart.Every, 10*time.Millisecond, 24*time.Hour),
		within("restart.share", s.Restart.Share, 0.001, 1),
		within("goals.cpuRatio", s.Goals.CPURatio, 0, 1000),
		within("goals.p99", s.Goals.P99, 0, time.Hour),
		within("goals.diskShare", s.Goals.DiskShare, 0, 1),
		oneOf("generator", s.Generator, GoClients, PulsarPerf),
		oneOf("type", s.Type, "Key_Shared", "Shared", "Failover", "Exclusive"),
		oneOf("restart.what", s.Restart.What, Nothing, Consumers, Brokers, Bookies),
	)
	if err != nil {
		return err
	}
	for _, at := range s.Join {
		if at < 0 || at >= s.Duration {
			return fmt.Errorf("join: %v is not within the duration, %v", at, s.Duration)
		}
	}
	return s.consistent()
}

func (s *Scenario) consistent() error {
	subscriptions := s.Subscriptions + len(s.Join)
	for _, rule := range []struct {
		broken bool
		text   string
	}{
		{(s.Cluster.Brokers == 0) != (s.Cluster.Bookies == 0), "cluster needs both brokers and bookies, or neither for a standalone"},
		{s.Producers < s.Topics, "producers must be at least topics: each producer has one topic"},
		{s.Window < s.Producers, "window must be at least producers: it is shared among them"},
		{s.Window*s.Size > 2<<30, "window × size must be at most 2 GiB"},
		{subscriptions == 0, "subscriptions is 0 and join is empty, so no message could be checked"},
		{subscriptions*s.Producers*s.Keys > 20_000_000, "subscriptions × producers × keys must be at most 20 million"},
		{subscriptions*s.Consumers*s.Topics > 100_000, "subscriptions × consumers × topics must be at most 100,000"},
		{s.Type == "Exclusive" && s.Consumers > 1, "type Exclusive needs consumers: 1"},
		{s.Backlog > 0 && len(s.Join) == 0, "backlog needs a subscription in join to read it"},
		{int64(max(s.Backlog, 1)) > s.MaxMessages(), "size, and backlog × size, must be at most maxMiB"},
		{float64(s.Rate)*s.Duration.Seconds() > float64(s.MaxMessages()), "rate × duration × size is more than maxMiB"},
		{s.Restart.What != Nothing && s.Restart.Every >= s.Duration, "restart.every must be less than duration"},
		{s.Restart.What == Consumers && s.Subscriptions == 0, "restarts of consumers need subscriptions"},
		{s.Cluster.Standalone() && s.Restart.What == Bookies, "restarts of bookies need a cluster"},
		{s.Generator == PulsarPerf && !s.plain(), "pulsar-perf takes one topic and one subscription, and no schema, join or restart"},
		{s.Secure && (s.Cluster.Standalone() || s.Generator != GoClients), "secure needs a cluster and generator: go"},
		{s.Cluster.Standalone() && len(s.Bookie) > 0, "bookie needs a cluster: a standalone takes all its settings from broker"},
	} {
		if rule.broken {
			return errors.New(rule.text)
		}
	}
	return nil
}

func (s *Scenario) plain() bool {
	return s.Topics == 1 && s.Subscriptions == 1 && !s.Schema && len(s.Join) == 0 && s.Restart.What == Nothing
}

func within[T cmp.Ordered](key string, v, least, most T) error {
	if v >= least && v <= most {
		return nil
	}
	return fmt.Errorf("%s is %v, and must be from %v to %v", key, v, least, most)
}

func oneOf(key, v string, allowed ...string) error {
	if slices.Contains(allowed, v) {
		return nil
	}
	return fmt.Errorf("%s is %q, and must be one of %s", key, v, strings.Join(allowed, ", "))
}
