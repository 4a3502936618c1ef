package stats

import (
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/broker/balancer"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/topics/topicstats"
)

// OpenTopics calls visit with the brief stats of each topic that is open here and that keep accepts, in no order. The stats are
// nil if the topic does not answer in time.
func (st *Stats) OpenTopics(keep func(naming.TopicName) bool, visit func(*serving.Loaded, *topicstats.Topic)) {
	loaded := slices.DeleteFunc(st.Topics.All(nil), func(lt *serving.Loaded) bool {
		return !keep(lt.Name) || st.Topics.Serving(lt.FullName) != lt
	})
	answers := make([]atomic.Pointer[topicstats.Topic], len(loaded))
	o := topicstats.Options{Brief: true, NoPublishers: true, NoConsumers: true, KafkaProducers: true}
	select {
	case <-askTopics(loaded, o, func(i int, stats *topicstats.Topic) { answers[i].Store(stats) }):
	case <-time.After(collectTimeout):
	}
	for i, lt := range loaded {
		visit(lt, answers[i].Load())
	}
}

// Counters are the figures of a broker that can be read without asking any topic.
type Counters struct {
	At, Started                                time.Time
	MessagesIn, MessagesOut, BytesIn, BytesOut int64
	CPU                                        time.Duration
	Cores, Bundles                             int
	Connections, MemoryBytes                   int64

	// Of publishes, in milliseconds: the sum and the number ever, and quantiles of the last minute or two, which are NaN without
	// any.
	LatencySum, LatencyCount, LatencyP50, LatencyP99 float64
}

// Counters returns them as of now.
func (st *Stats) Counters() Counters {
	m, now := st.Topics.TopicEnv.Metrics, time.Now()
	var latency [4]float64
	m.PublishLatency.Fill(now, []float64{0.5, 0.99}, latency[:])
	return Counters{
		At: now, Started: st.opened, CPU: balancer.ProcessCPU(), Cores: st.opts.Cores, Bundles: len(st.Owners.All()),
		MessagesIn: m.In.Messages.Load(), MessagesOut: m.Out.Messages.Load(), BytesIn: m.In.Bytes.Load(), BytesOut: m.Out.Bytes.Load(),
		Connections: st.Ingress.Counts.Active(), MemoryBytes: int64(heapUsage().Usage*mebibyte) + st.Ingress.Group.RootBytes(),
		LatencySum: latency[0], LatencyCount: latency[1], LatencyP50: latency[2], LatencyP99: latency[3],
	}
}
