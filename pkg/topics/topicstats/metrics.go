package topicstats

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/observe/series"
)

// Metrics count for all topics of a broker, closed ones included.
type Metrics struct {
	In, Out          Traffic
	Searched         Traffic // entries read to find a time
	Acked            atomic.Int64
	ShareDropped     atomic.Int64 // see ShareGroup.Dropped
	ShareDeadLetters atomic.Int64 // see ShareGroup.DeadLetters
	PublishLatency   series.Summary

	// OldestReads has, for each executor, the queue in which its subscriptions wait to read the age of their backlogs.
	OldestReads sync.Map

	searches metric.Float64Histogram
	serials  atomic.Uint64
}

// Traffic counts messages and bytes. Any goroutine.
type Traffic struct{ Messages, Bytes atomic.Int64 }

// Add counts more.
func (t *Traffic) Add(messages, bytes int64) {
	t.Messages.Add(messages)
	t.Bytes.Add(bytes)
}

// NewMetrics creates the metrics of a broker.
func NewMetrics(p metric.MeterProvider) (*Metrics, error) {
	searches, err := p.Meter("geminga/pkg/topic").Float64Histogram("pulsar.broker.message.find.duration",
		metric.WithUnit("s"), metric.WithDescription("Time to find a message by its publish time."))
	return &Metrics{searches: searches}, err
}

// NoMetrics returns metrics that are exported nowhere.
func NoMetrics() *Metrics {
	m, _ := NewMetrics(noop.NewMeterProvider())
	return m
}

// SearchEnded records the duration of a search by time.
func (m *Metrics) SearchEnded(began time.Time) {
	m.searches.Record(context.Background(), time.Since(began).Seconds())
}

// Serial returns the number that distinguishes a producer, subscription or consumer from others of its name. The first call
// assigns it.
func (m *Metrics) Serial(kept *uint64) uint64 {
	if *kept == 0 {
		*kept = m.serials.Add(1)
	}
	return *kept
}
