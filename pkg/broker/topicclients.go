package broker

import (
	"maps"
	"slices"
	"sync"
)

// topicClients is the producers and consumers of a topic. When a new one conflicts with them, their connections are probed.
type topicClients struct {
	mu        sync.Mutex
	producers map[string]*producer
	consumers map[string]map[*consumer]struct{} // by subscription
}

func (tc *topicClients) addProducer(p *producer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.producers == nil {
		tc.producers = make(map[string]*producer)
	}
	tc.producers[p.name] = p
}

func (tc *topicClients) removeProducer(p *producer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.producers[p.name] == p {
		delete(tc.producers, p.name)
	}
}

func (tc *topicClients) addConsumer(k *consumer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	if tc.consumers == nil {
		tc.consumers = make(map[string]map[*consumer]struct{})
	}
	set := tc.consumers[k.subscription]
	if set == nil {
		set = make(map[*consumer]struct{})
		tc.consumers[k.subscription] = set
	}
	set[k] = struct{}{}
}

func (tc *topicClients) removeConsumer(k *consumer) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	set := tc.consumers[k.subscription]
	delete(set, k)
	if len(set) == 0 {
		delete(tc.consumers, k.subscription)
	}
}

// needFixedSchema reports whether a client is connected that would not adapt to a new schema, as AUTO_CONSUME does.
func (tc *topicClients) needFixedSchema() bool {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	for _, set := range tc.consumers {
		for k := range set {
			if !k.autoConsume {
				return true
			}
		}
	}
	return len(tc.producers) > 0
}

func (tc *topicClients) sessions() int {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	n := len(tc.producers)
	for _, consumers := range tc.consumers {
		n += len(consumers)
	}
	return n
}

// producerConns returns the connections of the producers of these names.
func (tc *topicClients) producerConns(names ...string) []*conn {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	var out []*conn
	for _, name := range names {
		if p := tc.producers[name]; p != nil {
			out = append(out, p.c)
		}
	}
	return out
}

// consumerConns returns the connections of the consumers of a subscription, or of all, each once.
func (tc *topicClients) consumerConns(subscription string, all bool) []*conn {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	conns := map[*conn]struct{}{}
	for name, set := range tc.consumers {
		if !all && name != subscription {
			continue
		}
		for k := range set {
			conns[k.c] = struct{}{}
		}
	}
	return slices.Collect(maps.Keys(conns))
}
