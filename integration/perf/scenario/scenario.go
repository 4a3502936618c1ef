// Package scenario reads the files that describe a load. files/base.yaml explains every key.
package scenario

import (
	"fmt"
	"strings"
	"time"
)

// Scenario is a load, and the servers that it is meant for. The names in JSON are also the keys of the files.
type Scenario struct {
	Name  string `json:"name"`
	About string `json:"about"`

	Cluster Cluster           `json:"cluster"`
	Secure  bool              `json:"secure,omitempty"`
	Broker  map[string]string `json:"broker,omitempty"`
	Bookie  map[string]string `json:"bookie,omitempty"`
	Env     map[string]string `json:"env,omitempty"`

	Generator string `json:"generator"`

	Topics      int  `json:"topics"`
	Producers   int  `json:"producers"`
	Connections int  `json:"connections"`
	Keys        int  `json:"keys"`
	Size        int  `json:"size"`
	Rate        int  `json:"rate"`
	Window      int  `json:"window"`
	Batching    bool `json:"batching"`
	Schema      bool `json:"schema"`

	Subscriptions int             `json:"subscriptions"`
	Consumers     int             `json:"consumers"`
	ReceiverQueue int             `json:"receiverQueue"`
	Type          string          `json:"type"`
	Join          []time.Duration `json:"join,omitempty"`
	Backlog       int             `json:"backlog"`
	Restart       Restart         `json:"restart"`

	Warmup   time.Duration `json:"warmup"`
	Duration time.Duration `json:"duration"`
	MaxMiB   int           `json:"maxMiB"`
	Timeout  time.Duration `json:"timeout"`
	Rounds   int           `json:"rounds"`

	Variants []string `json:"variants,omitempty"`
	Metrics  []string `json:"metrics,omitempty"`
	Goals    Goals    `json:"goals"`
}

// Values of Generator.
const (
	GoClients  = "go"
	PulsarPerf = "pulsar-perf"
)

// Cluster counts processes. The zero value is a standalone.
type Cluster struct {
	Brokers int `json:"brokers"`
	Bookies int `json:"bookies"`
}

// Standalone says whether one process does everything.
func (c Cluster) Standalone() bool { return c == Cluster{} }

// Copies is how many times a message is stored.
func (c Cluster) Copies() int { return min(max(c.Bookies, 1), 3) }

func (c Cluster) String() string {
	if c.Standalone() {
		return "standalone"
	}
	return fmt.Sprintf("%d + %d", c.Brokers, c.Bookies)
}

// Restart says what is restarted during the measurement.
type Restart struct {
	What  string        `json:"what"`
	Every time.Duration `json:"every"`
	Share float64       `json:"share"`
	Kill  bool          `json:"kill"`
}

// Values of Restart.What.
const (
	Nothing   = "nothing"
	Consumers = "consumers"
	Brokers   = "brokers"
	Bookies   = "bookies"
)

// Daemons says whether servers are restarted.
func (r Restart) Daemons() bool { return r.What == Brokers || r.What == Bookies }

// Goals are what the report holds the results against. Zero means no goal.
type Goals struct {
	CPURatio  float64       `json:"cpuRatio,omitempty"`
	P99       time.Duration `json:"p99,omitempty"`
	DiskShare float64       `json:"diskShare,omitempty"`
}

// Clients is the number of clients that the producers share.
func (s *Scenario) Clients() int {
	if s.Connections == 0 {
		return s.Producers
	}
	return min(s.Connections, s.Producers)
}

// MaxMessages is the most that one measurement publishes.
func (s *Scenario) MaxMessages() int64 { return int64(s.MaxMiB) << 20 / int64(s.Size) }

// Load describes the scenario in one line.
func (s *Scenario) Load() string {
	parts := []string{s.Cluster.String(), fmt.Sprintf("%d B", s.Size)}
	add := func(when bool, format string, args ...any) {
		if when {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(s.Secure, "TLS and tokens")
	add(s.Generator == PulsarPerf, PulsarPerf)
	add(s.Rate > 0, "%d/s", s.Rate)
	add(s.Rate == 0, "no rate limit, %d in flight", s.Window)
	add(s.Batching, "batches")
	add(!s.Batching, "no batches")
	add(s.Schema, "Avro schema")
	add(true, "%d producers on %d connections · %d keys", s.Producers, s.Clients(), s.Producers*s.Keys)
	add(s.Topics > 1, "%d topics", s.Topics)
	add(s.Subscriptions > 0, "%d × %d %s consumers", s.Subscriptions, s.Consumers, s.Type)
	add(s.ReceiverQueue > 0, "receiver queues of %d", s.ReceiverQueue)
	add(len(s.Join) > 0, "more subscriptions join at %v", s.Join)
	add(s.Backlog > 0, "%d messages behind", s.Backlog)
	add(s.Restart.What != Nothing, "%s restart every %v", s.Restart.What, s.Restart.Every)
	add(true, "%v or %d MiB, after %v of warm-up", s.Duration, s.MaxMiB, s.Warmup)
	return strings.Join(parts, " · ")
}
