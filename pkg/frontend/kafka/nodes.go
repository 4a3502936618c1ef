package kafka

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/roster"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// Kafka's clients know brokers by small numbers, which must be the same on all brokers and listeners. A broker gets its number
// from a counter at its first start, and stores it with its addresses.

// meetingTime is how long after its start a broker may lack the records of others that gossip already knows.
const meetingTime = 5 * time.Second

var errNotAllListen = metastore.NewRetryable("not all brokers are known to have kafkaListeners")

// nodeRecord is the value of a broker's key below metadata.KafkaNodesPrefix.
type nodeRecord struct {
	ID          int32             `json:"id"`
	Incarnation string            `json:"incarnation"` // of the run that listens
	Listeners   map[string]string `json:"listeners"`   // host:port by name
	// Rack is the broker's setting. A build that stores it also serves fetches for the owners in other racks.
	Rack string `json:"rack,omitempty"`
	// Numbers says that it can open a topic whose older messages have been given offsets. A build that cannot drops the field.
	Numbers bool `json:"numbers,omitempty"`
	// Imports says the same of a topic that has been copied from a Kafka.
	Imports bool `json:"imports,omitempty"`
	// Shares says the same of a topic that a share group has used.
	Shares bool `json:"shares,omitempty"`
	// DeadLetters says the same of a topic in which records wait for a dead-letter topic.
	DeadLetters bool `json:"deadLetters,omitempty"`
}

// node is a broker as the clients of one listener see it.
type node struct {
	id   int32
	host string
	port int32
	rack string

	absence time.Duration // of one that is offline
}

// nodes follows the records of all brokers. Any goroutine.
type nodes struct {
	core       *broker.Core
	own        map[string]string
	started    time.Time
	remembered roster.Records
	synced     atomic.Bool   // byKey has had all records
	registered chan struct{} // closed when its own record and those of the others are known
	mu         struct {
		sync.Mutex
		byKey map[string]nodeRecord
	}
}

func nodeKey(brokerID string) string { return metadata.KafkaNodesPrefix + metadata.Escape(brokerID) }

func (n *nodes) setUp(core *broker.Core) {
	n.core, n.registered, n.mu.byKey = core, make(chan struct{}), map[string]nodeRecord{}
	n.started = time.Now()
}

// register tries until it has succeeded or ctx ends. It also waits for the records of the other brokers: an answer without them would
// show fewer replicas, and make groups rebalance.
func (n *nodes) register(ctx context.Context) {
	watch := n.core.Metadata.Watch
	if watch != nil {
		watch(ctx, metadata.KafkaNodesPrefix, n.changed)
		n.remembered.Follow(ctx, n.core.Metadata)
	}
	for n.store(ctx) != nil {
		if !jobs.Receive(ctx, time.After(200*time.Millisecond)) {
			return
		}
	}
	for watch != nil && (!n.synced.Load() || !n.remembered.Synced()) {
		if jobs.Pause(ctx, 5*time.Millisecond) != nil {
			return
		}
	}
	close(n.registered)
}

func (n *nodes) store(ctx context.Context) error {
	meta, key := n.core.Metadata, nodeKey(n.core.Options.ID)
	item, err := meta.Get(ctx, key)
	if err != nil {
		return err
	}
	var r nodeRecord
	if json.Unmarshal(item.Value, &r) != nil {
		out, err := meta.Commit(ctx, metadata.Txn{}.Then(metadata.Add(metadata.KafkaNodeCounterKey, 1)))
		if err != nil {
			return err
		}
		r.ID = int32(out.Versions[0])
	}
	r.Incarnation, r.Listeners, r.Numbers = n.core.Options.Incarnation, n.own, true
	r.Imports, r.Shares, r.DeadLetters = true, true, true
	r.Rack = n.core.Options.Rack
	if err := meta.Put(ctx, key, item.Version, r, metastore.ErrConflict); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.byKey[key] = r
	return nil
}

func (n *nodes) changed(items []metadata.Item, synced bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	own := nodeKey(n.core.Options.ID)
	for _, item := range items {
		var r nodeRecord
		if item.Key != own && json.Unmarshal(item.Value, &r) == nil {
			n.mu.byKey[item.Key] = r
		}
	}
	if synced {
		n.synced.Store(true)
	}
}

// recordOf is false for a broker that runs without a Kafka listener.
func (n *nodes) recordOf(m ownership.Member) (nodeRecord, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r, ok := n.mu.byKey[nodeKey(m.ID)]
	return r, ok && (m.Incarnation == "" || m.Incarnation == r.Incarnation)
}

// live returns the brokers that have a listener of this name, by the service URL that lookups give for them.
func (n *nodes) live(ctx context.Context, listener string) map[string]node {
	jobs.Receive(ctx, n.registered)
	all := map[string]node{}
	for _, m := range n.core.Owners.Live() {
		r, current := n.recordOf(m)
		if at, listens := r.nodeAt(listener); current && listens {
			all[m.Service().Any()] = at
		}
	}
	return all
}

// offline returns the brokers that the cluster remembers with a listener of this name, and that are not among the live ones.
func (n *nodes) offline(live []node, listener string) (all []node) {
	for id, absence := range n.remembered.Absences() {
		r, _ := n.recordOf(ownership.Member{ID: id})
		if at, listens := r.nodeAt(listener); listens && !slices.ContainsFunc(live, func(l node) bool { return l.id == at.id }) {
			at.absence = absence
			all = append(all, at)
		}
	}
	return all
}

func (r nodeRecord) nodeAt(listener string) (_ node, listens bool) {
	host, text, err := net.SplitHostPort(r.Listeners[listener])
	port, _ := strconv.Atoi(text)
	return node{id: r.ID, host: host, port: int32(port), rack: r.Rack}, err == nil
}

// allListen reports whether every live broker has a Kafka listener. Only then may Kafka's clients begin to use a topic: a broker
// of a build that has none refuses such a topic, and would keep it from Pulsar's clients too.
func (n *nodes) allListen() bool {
	silent := func(m ownership.Member) bool {
		_, ok := n.recordOf(m)
		return !ok
	}
	return n.core.Owners.Settled() && !slices.ContainsFunc(n.core.Owners.Live(), silent)
}

// awaitAllListen is allListen, but waits while this broker is new or its gossip unsettled. A refusal lets later batches overtake,
// unless their producer is idempotent.
func (n *nodes) awaitAllListen(ctx context.Context) bool {
	for !n.allListen() {
		if n.core.Owners.Settled() && time.Since(n.started) > meetingTime {
			return n.allListen() // gossip may have settled just now
		}
		if !jobs.Receive(ctx, time.After(20*time.Millisecond)) {
			return false
		}
	}
	return true
}

// allNumber is allListen for brokers that can also open a topic whose older messages have been given offsets.
func (n *nodes) allNumber() bool { return n.all(func(r nodeRecord) bool { return r.Numbers }) }

func (n *nodes) allImport() bool { return n.all(func(r nodeRecord) bool { return r.Imports }) }

func (n *nodes) allShare() bool { return n.all(func(r nodeRecord) bool { return r.Shares }) }

func (n *nodes) allKnowDeadLetters() bool {
	return n.all(func(r nodeRecord) bool { return r.DeadLetters })
}

func (n *nodes) all(can func(nodeRecord) bool) bool {
	older := func(m ownership.Member) bool {
		r, ok := n.recordOf(m)
		return !ok || !can(r)
	}
	return n.core.Owners.Settled() && !slices.ContainsFunc(n.core.Owners.Live(), older)
}
