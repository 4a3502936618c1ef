package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"geminga/pkg/broker"
	"geminga/pkg/protocol"
	"geminga/pkg/topic"
)

// Reporter tells figures of topics and of the broker.
type Reporter interface {
	StatsOf(ctx context.Context, name protocol.TopicName, o topic.StatsOptions) (*topic.Stats, error)
	TopicSummaries(ctx context.Context) (broker.TopicSummaries, error)
	MetricSets() []broker.MetricSet
	LoadReport() *broker.LoadReport
}

var _ Reporter = broker.Directory{}

// statsAtOnce is how many partitions are asked at a time.
const statsAtOnce = 16

func (h *handler) statsRoutes() []route {
	const brokerStats = pathAdmin + "/broker-stats"
	return []route{
		{"GET", pathTopic + "/stats", mayLookUp, "rates, backlogs, producers and consumers", h.serveStats},
		{"GET", pathTopic + "/partitioned-stats", mayLookUp, "the same of all partitions, and their sum", onTopic(h, h.servePartitionedStats)},
		{"GET", brokerStats + "/topics", superuser, "figures of all topics that are open on this broker", with(h, serveTopicSummaries)},
		{"GET", brokerStats + "/metrics", superuser, "metrics of namespaces, cache and connections as JSON", with(h, serveMetricSets)},
		{"GET", brokerStats + "/load-report", superuser, "CPU, memory and traffic by bundle; 204 from a standalone", with(h, serveLoadReport)},
	}
}

func (h *handler) serveStats(w http.ResponseWriter, r *http.Request) {
	h.withOwned(w, r, func(ctx context.Context, name protocol.TopicName) error {
		stats, err := h.statsHere(ctx, name, r.URL.Query())
		if err == nil {
			writeJSON(w, http.StatusOK, stats)
		}
		if c, ok := h.opts.Broker.(Counter); ok && errors.Is(err, broker.ErrNoSuchTopic) {
			if n, _ := c.Partitions(ctx, name); n > 0 {
				return fmt.Errorf("%w by itself: it has %d partitions, ask for partitioned-stats", err, n)
			}
		}
		return err
	})
}

// statsHere follows the query. getPreciseBacklog changes nothing, because backlogs are always counted exactly.
func (h *handler) statsHere(ctx context.Context, name protocol.TopicName, query url.Values) (*topic.Stats, error) {
	reporter, ok := h.opts.Broker.(Reporter)
	if !ok {
		stats, err := h.opts.Broker.TopicStats(ctx, name)
		return &stats, err
	}
	return reporter.StatsOf(ctx, name, topic.StatsOptions{
		NoPublishers:  strings.EqualFold(query.Get("excludePublishers"), "true"),
		NoConsumers:   strings.EqualFold(query.Get("excludeConsumers"), "true"),
		NoBacklogSize: strings.EqualFold(query.Get("subscriptionBacklogSize"), "false"),
		EarliestTime:  strings.EqualFold(query.Get("getEarliestTimeInBacklog"), "true"),
	})
}

type partitionedStats struct {
	topic.Stats
	Metadata   partitionsAnswer        `json:"metadata"`
	Partitions map[string]*topic.Stats `json:"partitions"`
}

func (h *handler) servePartitionedStats(c Counter, name protocol.TopicName, w http.ResponseWriter, r *http.Request) error {
	n, err := c.Partitions(r.Context(), name)
	if err != nil {
		return err
	}
	if n == 0 {
		return fmt.Errorf("partitioned topic %s: %w", name, broker.ErrNoSuchTopic)
	}
	query := r.URL.Query()
	query.Del(queryAuthoritative)
	all := partitionedStats{Metadata: partitionsAnswer{Partitions: n}, Partitions: map[string]*topic.Stats{}}
	if all.Metadata.Properties, err = h.topicProperties(r.Context(), name); err != nil {
		return err
	}
	all.Merge(&topic.Stats{}) // so that lists are empty, not null, when no partition has been used
	for first := 0; first < n; first += statsAtOnce {
		stats, errs := make([]*topic.Stats, min(statsAtOnce, n-first)), [statsAtOnce]error{}
		var wg sync.WaitGroup
		for i := range stats {
			wg.Go(func() { stats[i], errs[i] = h.statsAtOwner(r.Context(), name.WithPartition(first+i), query) })
		}
		wg.Wait()
		for i, st := range stats {
			switch {
			case errors.Is(errs[i], broker.ErrNoSuchTopic): // not used yet
				continue
			case errs[i] != nil: // a sum without this partition would look right and be wrong
				return errs[i]
			case !strings.EqualFold(query.Get("perPartition"), "false"):
				all.Partitions[name.WithPartition(first+i).String()] = st
			}
			all.Merge(st)
		}
	}
	writeJSON(w, http.StatusOK, &all)
	return nil
}

func (h *handler) statsAtOwner(ctx context.Context, name protocol.TopicName, query url.Values) (*topic.Stats, error) {
	stats := &topic.Stats{}
	err := h.atOwner(ctx, name, call{method: http.MethodGet, below: "/stats", query: query, answer: stats}, func() (err error) {
		stats, err = h.statsHere(ctx, name, query)
		return err
	})
	return stats, err
}

func serveTopicSummaries(b Reporter, w http.ResponseWriter, r *http.Request) error {
	summaries, err := b.TopicSummaries(r.Context())
	if err == nil {
		writeJSON(w, http.StatusOK, summaries)
	}
	return err
}

func serveMetricSets(b Reporter, w http.ResponseWriter, _ *http.Request) error {
	writeJSON(w, http.StatusOK, b.MetricSets())
	return nil
}

func serveLoadReport(b Reporter, w http.ResponseWriter, _ *http.Request) error {
	if report := b.LoadReport(); report != nil {
		writeJSON(w, http.StatusOK, report)
	} else {
		w.WriteHeader(http.StatusNoContent)
	}
	return nil
}
