package stats

import (
	"maps"
	"math"
	runtimemetrics "runtime/metrics"
	"slices"
	"time"

	"geminga/pkg/broker/balancer"
	"geminga/pkg/observe/series"
)

// LoadReport is Pulsar's LocalBrokerData. The load balancer works with the smaller storedReport.
type LoadReport struct {
	Type                string `json:"loadReportType"`
	Version             string `json:"brokerVersionString"`
	WebServiceURL       string `json:"webServiceUrl"`
	WebServiceURLTLS    string `json:"webServiceUrlTls,omitempty"`
	ServiceURL          string `json:"pulsarServiceUrl"`
	ServiceURLTLS       string `json:"pulsarServiceUrlTls,omitempty"`
	PersistentTopics    bool   `json:"persistentTopicsEnabled"`
	NonPersistentTopics bool   `json:"nonPersistentTopicsEnabled"`
	StartTimestamp      int64  `json:"startTimestamp"`
	LastUpdate          int64  `json:"lastUpdate"`

	CPU          ResourceUsage `json:"cpu"`          // percent of one core
	Memory       ResourceUsage `json:"memory"`       // MiB of heap
	DirectMemory ResourceUsage `json:"directMemory"` // MiB of I/O buffers
	BandwidthIn  ResourceUsage `json:"bandwidthIn"`  // kbit/s of messages
	BandwidthOut ResourceUsage `json:"bandwidthOut"`

	MessageRates
	Topics     int                    `json:"numTopics"`
	NumBundles int                    `json:"numBundles"`
	Consumers  int                    `json:"numConsumers"`
	Producers  int                    `json:"numProducers"`
	Bundles    []string               `json:"bundles"`
	LastStats  map[string]*BundleLoad `json:"lastStats"`
}

// ResourceUsage has the limit -1 where none is known.
type ResourceUsage struct {
	Usage float64 `json:"usage"`
	Limit float64 `json:"limit"`
}

// MessageRates are per second.
type MessageRates struct {
	MsgRateIn        float64 `json:"msgRateIn"`
	MsgRateOut       float64 `json:"msgRateOut"`
	MsgThroughputIn  float64 `json:"msgThroughputIn"`
	MsgThroughputOut float64 `json:"msgThroughputOut"`
}

// BundleLoad is the sum over the open topics of a bundle.
type BundleLoad struct {
	MessageRates
	Topics    int `json:"topics"`
	Consumers int `json:"consumerCount"`
	Producers int `json:"producerCount"`
}

func (b *BundleLoad) add(t topicRow) {
	b.MsgRateIn += t.MsgRateIn
	b.MsgRateOut += t.MsgRateOut
	b.MsgThroughputIn += t.MsgThroughputIn
	b.MsgThroughputOut += t.MsgThroughputOut
	b.Topics++
	b.Consumers += t.ConsumerCount
	b.Producers += t.ProducerCount
}

const mebibyte = 1 << 20

// LoadReport returns the load of this broker. A standalone has no report, as in Pulsar.
func (st *Stats) LoadReport() *LoadReport {
	if st.opts.Standalone {
		return nil
	}
	var all BundleLoad
	var cpu float64
	bundles := map[string]*BundleLoad{}
	for _, b := range st.Owners.All() {
		bundles[b.FullName()] = &BundleLoad{}
	}
	st.withSnapshot(func(r *snapshot) {
		cpu = st.cpu.percent(time.Now())
		for _, t := range r.topicStats {
			name := t.loaded.bundle.FullName()
			if bundles[name] == nil {
				bundles[name] = &BundleLoad{}
			}
			bundles[name].add(t)
			all.add(t)
		}
	})
	self := st.Owners.Self()
	return &LoadReport{
		Type: "LocalBrokerData", Version: st.opts.Version, PersistentTopics: true, NonPersistentTopics: true,
		WebServiceURL: self.WebURL, WebServiceURLTLS: self.WebURLTLS, ServiceURL: self.ServiceURL, ServiceURLTLS: self.TLSURL,
		StartTimestamp: st.opened.UnixMilli(), LastUpdate: time.Now().UnixMilli(),
		CPU: ResourceUsage{cpu, 100 * float64(st.opts.Cores)}, Memory: heapUsage(),
		DirectMemory: ResourceUsage{
			float64(st.Ingress.Group.RootBytes()) / mebibyte, float64(st.opts.Admission.MaxDirectMemory) / mebibyte,
		},
		BandwidthIn:  ResourceUsage{all.MsgThroughputIn * 8 / 1000, -1},
		BandwidthOut: ResourceUsage{all.MsgThroughputOut * 8 / 1000, -1},
		MessageRates: all.MessageRates, Topics: all.Topics, Consumers: all.Consumers, Producers: all.Producers,
		NumBundles: len(bundles), Bundles: append([]string{}, slices.Sorted(maps.Keys(bundles))...), LastStats: bundles,
	}
}

func heapUsage() ResourceUsage {
	samples := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	runtimemetrics.Read(samples)
	u := ResourceUsage{float64(samples[0].Value.Uint64()) / mebibyte, -1}
	if limit := samples[1].Value.Uint64(); limit < math.MaxInt64 {
		u.Limit = float64(limit) / mebibyte
	}
	return u
}

// cpuMeter tells the mean use of CPU since the start, or since a report that is at least series.RateWindow old. Guarded by
// Stats.turn.
type cpuMeter struct{ older, newer cpuSample }

type cpuSample struct {
	at   time.Time
	used time.Duration
}

func (m *cpuMeter) percent(now time.Time) float64 {
	sample := cpuSample{now, balancer.ProcessCPU()}
	switch {
	case m.newer.at.IsZero():
		m.older, m.newer = sample, sample
	case now.Sub(m.newer.at) >= series.RateWindow:
		m.older, m.newer = m.newer, sample
	}
	return 100 * (sample.used - m.older.used).Seconds() / max(1, now.Sub(m.older.at).Seconds())
}
