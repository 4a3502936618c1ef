package brokertest

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/serving"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/eventloop"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bookietest"
	"geminga/rpc/pulsarpb"
)

func Parse(t *testing.T, text string) naming.TopicName {
	t.Helper()
	n, err := naming.ParseTopicName(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Steps compares outcomes, in order.
func Steps(t testing.TB, pairs ...error) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !errors.Is(pairs[i], pairs[i+1]) {
			t.Errorf("step %d: %v instead of %v", i/2, pairs[i], pairs[i+1])
		}
	}
}

// HeldStore is a Store whose reads can be held back.
type HeldStore struct {
	metastore.Async
	mu struct {
		sync.Mutex
		held    bool
		waiting []func()
	}
}

func (h *HeldStore) Get(key string, done func(metadata.Item, error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.held {
		h.mu.waiting = append(h.mu.waiting, func() { h.Async.Get(key, done) })
		return
	}
	h.Async.Get(key, done)
}

func (h *HeldStore) Hold() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.held = true
}

func (h *HeldStore) Release() {
	h.mu.Lock()
	waiting := h.mu.waiting
	h.mu.held, h.mu.waiting = false, nil
	h.mu.Unlock()
	for _, f := range waiting {
		f()
	}
}

// StartHeld starts a server in a bubble, whose store can be held back.
func StartHeld(t *testing.T, change func(*Options)) (*Broker, *HeldStore) {
	t.Helper()
	store := &HeldStore{}
	cluster := bookietest.New(bookietest.Options{})
	t.Cleanup(cluster.Close)
	s := StartOn(t, cluster, func(o *Options) {
		InBubble(o)
		change(o)
		store.Async, o.Store = o.Store, store
	})
	return s, store
}

// InBubble makes a broker that lives in virtual time and is reached through pipes.
func InBubble(o *Options) {
	o.Pulsar.NoPorts, o.Backend, o.Loops, o.ExecutorThreads, o.KeepAliveInterval = true, eventloop.Portable, 1, 1, time.Hour
}

type FixedMembers struct {
	list      atomic.Pointer[[]ownership.Member]
	Unsettled atomic.Bool
	Silent    atomic.Bool
}

func (m *FixedMembers) Answers(_ string, done func(bool)) { done(!m.Silent.Load()) }

func (m *FixedMembers) Settled() bool { return !m.Unsettled.Load() }

func (m *FixedMembers) Set(list ...ownership.Member) { m.list.Store(&list) }

func (m *FixedMembers) Brokers() []ownership.Member {
	if list := m.list.Load(); list != nil {
		return *list
	}
	return nil
}

func OneBundle(o *Options) { o.DefaultNumberOfNamespaceBundles = 1 }

var WholeRange = catalog.Range{Low: 0, High: math.MaxUint32}

func NothingLeft(t *testing.T, c *bookietest.Cluster) {
	t.Helper()
	if left := RecordsLeft(t, c.Client()); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}

func RecordsLeft(t *testing.T, c *bookietest.Client) (left []string) {
	t.Helper()
	for _, prefix := range []string{metadata.TopicsPrefix, metadata.CursorsPrefix, metadata.PartitionedPrefix} {
		got := make(chan []metadata.Item, 1)
		c.List(prefix, func(items []metadata.Item, _ error) { got <- items })
		for _, item := range <-got {
			left = append(left, item.Key)
		}
	}
	return left
}

func Primitive(kind pulsarpb.Schema_Type) *pulsarpb.Schema {
	return &pulsarpb.Schema{Name: new(""), Type: &kind, SchemaData: []byte{}}
}

func FrameWith(t *testing.T, producer, sequence uint64, m *pulsarpb.MessageMetadata, body string) []byte {
	m.ProducerName, m.SequenceId, m.PublishTime = new("p"), &sequence, new(uint64(1))
	section, err := entryformat.AppendSection(nil, m, []byte(body))
	frame, bad := protocol.AppendPayloadFrame(nil, &pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SEND.Enum(), Send: &pulsarpb.CommandSend{ProducerId: &producer, SequenceId: &sequence},
	}, section)
	Steps(t, err, nil, bad, nil)
	return frame
}

func SetPublishRate(ctx context.Context, d *services, ns naming.NamespaceName, r serving.Rate) error {
	return d.Policies.EditNamespacePolicies(ctx, ns, func(p *policy.Policies) {
		p.PublishRate = map[string]*policy.PublishRate{d.Policies.ClusterName(): {Messages: r.Messages, Bytes: r.Bytes}}
	})
}

func LoadOf(o jobs.Occupancy) (running, waiting int) { return o.Running, o.Pending() - o.Running }
