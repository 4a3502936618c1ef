package serving

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"geminga/pkg/messaging/naming"
)

// topicClients is the producers and consumers of a topic. When a new one conflicts with them, their connections are probed.
type topicClients struct {
	mu        sync.Mutex
	producers map[string]*Producer
	consumers map[string]map[*Consumer]struct{} // by subscription
}

func (tc *topicClients) addProducer(p *Producer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.producers == nil {
		tc.producers = make(map[string]*Producer)
	}
	tc.producers[p.InTopic.Name] = p
}

func (tc *topicClients) removeProducer(p *Producer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.producers[p.InTopic.Name] == p {
		delete(tc.producers, p.InTopic.Name)
	}
}

func (tc *topicClients) addConsumer(k *Consumer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.consumers == nil {
		tc.consumers = make(map[string]map[*Consumer]struct{})
	}
	set := tc.consumers[k.request.Subscription]
	if set == nil {
		set = make(map[*Consumer]struct{})
		tc.consumers[k.request.Subscription] = set
	}
	set[k] = struct{}{}
}

func (tc *topicClients) removeConsumer(k *Consumer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	set := tc.consumers[k.request.Subscription]
	delete(set, k)
	if len(set) == 0 {
		delete(tc.consumers, k.request.Subscription)
	}
}

// needFixedSchema reports whether a client is connected that would not adapt to a new schema, as AUTO_CONSUME does. A consumer that
// was admitted with a schema although the topic has none does not count: it must not keep others from giving the topic one.
func (tc *topicClients) needFixedSchema() bool {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	for _, set := range tc.consumers {
		for k := range set {
			if !k.request.AutoConsume && !k.hasSchema {
				return true
			}
		}
	}
	for name := range tc.producers {
		if _, _, replicator := naming.ClustersOfProducer(name); !replicator { // a replicator brings each message's schema
			return true
		}
	}
	return false
}

func (tc *topicClients) count() int {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	n := len(tc.producers)
	for _, consumers := range tc.consumers {
		n += len(consumers)
	}
	return n
}

// producerConns returns the connections of the producers of these names.
func (tc *topicClients) producerConns(names ...string) []Client {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	var out []Client
	for _, name := range names {
		if p := tc.producers[name]; p != nil {
			out = append(out, p.request.Client)
		}
	}
	return out
}

// consumerConns returns the connections of the consumers of a subscription, or of all, each once.
func (tc *topicClients) consumerConns(subscription string, all bool) []Client {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	conns := map[Client]struct{}{}
	for name, set := range tc.consumers {
		if !all && name != subscription {
			continue
		}
		for k := range set {
			conns[k.request.Client] = struct{}{}
		}
	}
	return slices.Collect(maps.Keys(conns))
}

// Sessions returns the number of producers and consumers, of both protocols. Any goroutine.
func (lt *Loaded) Sessions() int {
	n := lt.clients.count()
	if lt.topics.Serving(lt.FullName) == lt && lt.Name.IsPersistent() {
		n += lt.Topic.Kafka().Fetchers().Active()
	}
	return n
}

// Client is the connection of a producer or consumer. Its methods are called on any goroutine.
type Client interface {
	// Probe tells done whether the other side is alive. If it is not, the connection has been closed, and the removal of its
	// producers and consumers has been posted.
	Probe(done func(alive bool))
	// Gone reports that the connection is closed.
	Gone() bool
}

// probeAll checks the connections whose producers or consumers are in the way of asking. done gets true if one of them is closed,
// or was found dead and closed now: a retry may then succeed, as the removal of its clients has been posted. Any goroutine.
//
// So a client that reconnects after a network failure is not refused as "busy", which it would take as final.
func probeAll(conns []Client, asking Client, done func(gone bool)) {
	if len(conns) == 0 {
		done(true) // it has left between the refusal and the question
		return
	}
	var waiting, gone atomic.Int32
	waiting.Store(int32(len(conns)))
	for _, c := range conns {
		answer := func(alive bool) {
			if !alive {
				gone.Add(1)
			}
			if waiting.Add(-1) == 0 {
				done(gone.Load() > 0)
			}
		}
		if c == asking {
			answer(true)
			continue
		}
		c.Probe(answer)
	}
}
