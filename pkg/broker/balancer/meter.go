package balancer

import (
	"math"
	runtimemetrics "runtime/metrics"
	"slices"
	"time"

	"geminga/pkg/broker/balance"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/naming"
)

// loadSample is the load of this broker at one time. It is never changed.
type loadSample struct {
	total       balance.Report // without bundles
	cpu, memory float64        // cores, bytes
	bundles     map[string]sampledBundle
}

type sampledBundle struct {
	balance.Bundle
	namespace naming.NamespaceName
	topics    []balance.Topic
}

// loadMeter computes rates from the topics' counters. It posts to no executor, so sampling does not delay messages.
type loadMeter struct {
	at     time.Time
	used   time.Duration // CPU time
	cpu    average
	topics map[string]*topicMeter
}

type topicMeter struct {
	of              *serving.Loaded
	counted         balance.Rates
	messages, bytes average
}

// average is a moving average that starts as the plain mean, so that a topic which has just arrived does not look idle.
type average struct{ value, samples float64 }

func (a *average) add(v, history float64) {
	a.samples++
	a.value += (v - a.value) * max(1-history, 1/a.samples)
}

// rounded reaches 0 when a topic has fallen idle.
func (a *average) rounded() float64 { return math.Round(a.value*100) / 100 }

func (m *loadMeter) sample(l *Balancer, o *LoadOptions) *loadSample {
	now, used := time.Now(), ProcessCPU()
	seconds := now.Sub(m.at).Seconds()
	if !m.at.IsZero() {
		m.cpu.add((used-m.used).Seconds()/seconds, o.History)
	}
	m.at, m.used = now, used
	unopened := map[*ownership.Bundle]int{} // counted first, or a topic that opens meanwhile would be in neither count
	for _, b := range l.owners.All() {
		unopened[b] = len(b.Unopened())
	}
	topics := m.sampleTopics(l.topics.All(nil), seconds, o.History)
	out := &loadSample{cpu: m.cpu.value, bundles: map[string]sampledBundle{}}
	out.total = balance.Report{Broker: l.self.ID, Cores: l.self.Cores, Rack: l.self.Rack}
	_, others := l.notLeaving(l.owners.Live())
	for _, b := range l.owners.All() {
		ns, _ := ownership.BundleOfKey(b.Key)
		load := balance.Summarize(topics[b], o.Limits)
		load.Key, load.Epoch, load.Racks = b.Key, uint64(b.Epoch), l.self.PreferredRacks(ns)
		preferred := balance.PreferredRacks(load.Racks, others)
		load.Misplaced = len(preferred) > 0 && !slices.Contains(preferred, l.self.Rack)
		load.Pinned = o.pins(ns, b, load.Misplaced)
		load.Topics = max(load.Topics, unopened[b], len(b.Unopened()))
		if o.MaxBundles > 0 && l.owners.KnownBundles(ns) >= o.MaxBundles {
			load.Divisible, load.Exceeds = false, ""
		}
		out.bundles[b.Key] = sampledBundle{load, ns, topics[b]}
		out.total.Rates, out.total.Topics = out.total.Plus(load.Rates), out.total.Topics+load.Topics
	}
	// Live heap, because garbage fills whatever GOMEMLIMIT allows.
	heap := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	runtimemetrics.Read(heap)
	out.memory = float64(heap[0].Value.Uint64())
	out.total.Usage = max(o.CPUWeight*out.cpu/float64(out.total.Cores),
		o.MemoryWeight*out.memory/float64(max(1, heap[1].Value.Uint64())))
	out.total.Usage = max(out.total.Usage, o.DirectMemoryWeight*l.self.BufferUsage())
	return out
}

func (m *loadMeter) sampleTopics(loaded []*serving.Loaded, seconds, history float64) map[*ownership.Bundle][]balance.Topic {
	byBundle, meters := map[*ownership.Bundle][]balance.Topic{}, make(map[string]*topicMeter, len(loaded))
	for _, lt := range loaded {
		counted := balance.Rates{
			Messages: float64(lt.In.Messages.Load() + lt.Out.Messages.Load()), Bytes: float64(lt.In.Bytes.Load() + lt.Out.Bytes.Load()),
		}
		t := m.topics[lt.FullName]
		switch {
		case t == nil:
			t = &topicMeter{}
		case t.of == lt:
			t.messages.add((counted.Messages-t.counted.Messages)/seconds, history)
			t.bytes.add((counted.Bytes-t.counted.Bytes)/seconds, history)
		}
		t.of, t.counted, meters[lt.FullName] = lt, counted, t
		rates := balance.Rates{Messages: t.messages.rounded(), Bytes: t.bytes.rounded()}
		byBundle[lt.Bundle] = append(byBundle[lt.Bundle], balance.Topic{
			Rates: rates, Hash: catalog.TopicHash(lt.FullName), Sessions: lt.Sessions(),
		})
	}
	m.topics = meters
	return byBundle
}

// pins reports whether the balancer must leave a bundle where it is. One that is outside its preferred racks has no cool-down.
// A time in the future is that of a clock that is ahead.
func (o *LoadOptions) pins(ns naming.NamespaceName, b *ownership.Bundle, misplaced bool) bool {
	coolsDown := b.MovedAt != 0 && time.Since(time.UnixMilli(b.MovedAt)).Abs() < o.CoolDown
	return coolsDown && !misplaced || slices.Contains(o.Excluded, ns.String())
}
