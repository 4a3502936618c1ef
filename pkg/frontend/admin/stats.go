package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/stats"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/observe/health"
	"geminga/pkg/topics/topicstats"
)

// statsAtOnce is how many partitions are asked at a time.
const statsAtOnce = 16

// statsAPI serves the figures of topics and of the broker.
type statsAPI struct {
	on       *adapter
	owners   *forwarder
	catalog  Catalog
	topics   Topics
	policies Policies
	stats    *stats.Stats
}

func (a *statsAPI) statsRoutes() []route {
	const brokerStats = pathAdmin + "/broker-stats"
	return []route{
		{"GET", pathTopic + "/stats", mayLookUp, "rates, backlogs, producers and consumers", a.on.owner(a.serveStats)},
		{
			"GET", pathTopic + "/partitioned-stats", mayLookUp, "the same of all partitions, and their sum",
			a.on.topic(a.servePartitionedStats),
		},
		{
			"GET", brokerStats + "/topics", superuser, "figures of all topics that are open on this broker",
			a.on.broker(a.serveTopicSummaries),
		},
		{
			"GET", brokerStats + "/metrics", superuser, "metrics of namespaces, cache and connections as JSON",
			a.on.broker(a.serveMetricSets),
		},
		{
			"GET", brokerStats + "/load-report", superuser, "CPU, memory and traffic by bundle; 204 from a standalone",
			a.on.broker(a.serveLoadReport),
		},
	}
}

func (a *statsAPI) serveStats(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	stats, err := a.statsHere(r.Context(), name, r.URL.Query())
	if errors.Is(err, catalog.ErrNoSuchTopic) {
		if n, _ := a.catalog.Partitions(r.Context(), name); n > 0 {
			return fmt.Errorf("%w by itself: it has %d partitions, ask for partitioned-stats", err, n)
		}
	}
	return reply(w, stats, err)
}

// statsHere follows the query. getPreciseBacklog changes nothing, because backlogs are always counted exactly.
func (a *statsAPI) statsHere(ctx context.Context, name naming.TopicName, query url.Values) (*topicstats.Topic, error) {
	return a.topics.StatsOf(ctx, name, topicstats.Options{
		NoPublishers:  strings.EqualFold(query.Get("excludePublishers"), "true"),
		NoConsumers:   strings.EqualFold(query.Get("excludeConsumers"), "true"),
		NoBacklogSize: strings.EqualFold(query.Get("subscriptionBacklogSize"), "false"),
		EarliestTime:  strings.EqualFold(query.Get("getEarliestTimeInBacklog"), "true"),
	})
}

type partitionedStats struct {
	topicstats.Topic
	Metadata   partitionsAnswer             `json:"metadata"`
	Partitions map[string]*topicstats.Topic `json:"partitions"`
}

func (a *statsAPI) servePartitionedStats(name naming.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := a.catalog.Partitions(r.Context(), name)
	if err != nil {
		return err
	}
	if n == 0 {
		return fmt.Errorf("partitioned topic %s: %w", name, catalog.ErrNoSuchTopic)
	}
	query := r.URL.Query()
	query.Del(queryAuthoritative)
	all := partitionedStats{Metadata: partitionsAnswer{Partitions: n}, Partitions: map[string]*topicstats.Topic{}}
	all.Metadata.Properties, err = topicProperties(r.Context(), a.policies, name)
	if err != nil {
		return err
	}
	all.Merge(&topicstats.Topic{}) // so that lists are empty, not null, when no partition has been used
	for first := 0; first < n; first += statsAtOnce {
		stats, errs := make([]*topicstats.Topic, min(statsAtOnce, n-first)), [statsAtOnce]error{}
		var wg sync.WaitGroup
		for i := range stats {
			wg.Go(func() { stats[i], errs[i] = a.statsAtOwner(r.Context(), name.WithPartition(first+i), query) })
		}
		wg.Wait()
		for i, st := range stats {
			switch {
			case errors.Is(errs[i], catalog.ErrNoSuchTopic): // not used yet
				continue
			case errs[i] != nil: // a sum without this partition would look right and be wrong
				return errs[i]
			case !strings.EqualFold(query.Get("perPartition"), "false"):
				all.Partitions[name.WithPartition(first+i).String()] = st
			}
			all.Merge(st)
		}
	}
	health.WriteJSON(w, http.StatusOK, &all)
	return nil
}

func (a *statsAPI) statsAtOwner(ctx context.Context, name naming.TopicName, query url.Values) (*topicstats.Topic, error) {
	stats := &topicstats.Topic{}
	err := a.owners.atOwner(ctx, name,
		peerCall{method: http.MethodGet, subpath: "/stats", query: query, answer: stats}, func() (err error) {
			stats, err = a.statsHere(ctx, name, query)
			return err
		})
	return stats, err
}

var errNotEmpty = errors.New("the topic has messages or producers")

// isEmpty reports that the owners of all partitions have answered, and that none has a message or a producer.
func (a *statsAPI) isEmpty(ctx context.Context, name naming.TopicName) bool {
	n, err := a.catalog.Partitions(ctx, name)
	if n == 0 {
		return err == nil && a.checkEmpty(ctx, name) == nil
	}
	return catalog.EachPartition(name, n, func(p naming.TopicName) error { return a.checkEmpty(ctx, p) }) == nil
}

func (a *statsAPI) checkEmpty(ctx context.Context, name naming.TopicName) error {
	st, err := a.statsAtOwner(ctx, name, nil)
	switch {
	case errors.Is(err, catalog.ErrNoSuchTopic): // a partition that is not used yet
		return nil
	case err != nil:
		return err
	case st.StorageSize > 0 || len(st.Publishers) > 0:
		return errNotEmpty
	}
	var stored struct{ CompactedLedger struct{ Entries int64 } }
	err = a.owners.atOwner(ctx, name, peerCall{method: http.MethodGet, subpath: "/internalStats", answer: &stored}, func() error {
		in, err := a.topics.Internals(ctx, name)
		if c := in.Stats.Compacted; c != nil {
			stored.CompactedLedger.Entries = c.Entries
		}
		return err
	})
	if stored.CompactedLedger.Entries > 0 {
		return errNotEmpty
	}
	return err
}

func (a *statsAPI) serveTopicSummaries(w http.ResponseWriter, r *http.Request) error {
	summaries, err := a.stats.TopicSummaries(r.Context())
	return reply(w, summaries, err)
}

func (a *statsAPI) serveMetricSets(w http.ResponseWriter, _ *http.Request) error {
	health.WriteJSON(w, http.StatusOK, a.stats.MetricSets())
	return nil
}

func (a *statsAPI) serveLoadReport(w http.ResponseWriter, _ *http.Request) error {
	if report := a.stats.LoadReport(); report != nil {
		health.WriteJSON(w, http.StatusOK, report)
	} else {
		w.WriteHeader(http.StatusNoContent)
	}
	return nil
}
