package overview

import (
	"context"
	"math"
	"sync"
	"time"

	"geminga/pkg/broker/stats"
	"geminga/pkg/frontend/admin/inventory"
	"geminga/pkg/observe/health"
)

// Pulse is what a broker says of itself.
type Pulse struct {
	Version string `json:"version"`
	Rack    string `json:"rack,omitempty"`
	health.Readiness
	StartedAt   int64   `json:"startedAt"`
	Cores       int     `json:"cores"`
	CPUCores    float64 `json:"cpuCores"` // in use
	MemoryBytes int64   `json:"memoryBytes"`
	Bundles     int     `json:"bundles"`
	Connections int64   `json:"connections"`
	inventory.Rates
	PublishLatency Latency `json:"publishLatency"`
	// Settings are those that the brokers must agree on. An overview has only the conflicts.
	Settings map[string]string `json:"settings,omitempty"`
}

// Latency is the time from reading a send to its receipt. It is 0 without sends.
type Latency struct {
	MeanMs float64 `json:"meanMs"` // over the same time as the rates
	P50Ms  float64 `json:"p50Ms"`  // over the last minute or two
	P99Ms  float64 `json:"p99Ms"`
}

// Rates are taken since a former poll, which is at least minWindow old unless it is the only one. Without one in the last
// maxWindow, the counters are watched for firstWindow.
const (
	firstWindow = 250 * time.Millisecond
	minWindow   = 900 * time.Millisecond
	maxWindow   = 15 * time.Second
)

type meter struct {
	mu           sync.Mutex
	older, newer stats.Counters
}

// base returns the counters to compare with.
func (m *meter) base(now stats.Counters) stats.Counters {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch age := now.At.Sub(m.newer.At); {
	case age > maxWindow:
		m.older, m.newer = now, now
	case age >= minWindow:
		m.older, m.newer = m.newer, now
	}
	return m.older
}

// PulseHere returns that of this broker.
func (o *Overview) PulseHere(ctx context.Context) Pulse {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	before := o.meter.base(o.from.Counters())
	p := Pulse{Version: o.from.Version(), Rack: o.from.Rack, Readiness: o.from.Readiness(ctx)}
	if settings, err := o.from.Settings(); err == nil {
		p.Settings = sharedSettings(settings)
	}
	<-time.After(firstWindow - time.Since(before.At))
	now := o.from.Counters()
	seconds := now.At.Sub(before.At).Seconds()
	rate := func(n int64) float64 { return float64(n) / seconds }
	p.StartedAt, p.Cores, p.CPUCores = now.Started.UnixMilli(), now.Cores, (now.CPU-before.CPU).Seconds()/seconds
	p.MemoryBytes, p.Bundles, p.Connections = now.MemoryBytes, now.Bundles, now.Connections
	p.Rates = inventory.Rates{
		MsgRateIn: rate(now.MessagesIn - before.MessagesIn), MsgRateOut: rate(now.MessagesOut - before.MessagesOut),
		BytesRateIn: rate(now.BytesIn - before.BytesIn), BytesRateOut: rate(now.BytesOut - before.BytesOut),
	}
	p.PublishLatency.MeanMs = (now.LatencySum - before.LatencySum) / max(1, now.LatencyCount-before.LatencyCount)
	if !math.IsNaN(now.LatencyP50) {
		p.PublishLatency.P50Ms, p.PublishLatency.P99Ms = now.LatencyP50, now.LatencyP99
	}
	return p
}
