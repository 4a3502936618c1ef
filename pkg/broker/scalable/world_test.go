package scalable_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/policy"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/topics/layout"
	"geminga/rpc/pulsarpb"
)

const quiet = 100 * time.Millisecond

// world is a broker in virtual time, and the topic that a test is about.
type world struct {
	*brokertest.Broker
	t       *testing.T
	cluster *bookietest.Cluster
	store   *mortalStore
	options func(*brokertest.Options)
	name    naming.TopicName
}

// mortalStore kills its broker at a commit.
type mortalStore struct {
	metastore.Async
	client      *bookietest.Client
	commitsLeft atomic.Int64 // not above 0: it lives
}

func (m *mortalStore) Commit(txn metadata.Txn, done func(metadata.Outcome, error)) {
	if m.commitsLeft.Add(-1) == 0 {
		m.client.Cut()
	}
	m.Async.Commit(txn, done)
}

func inWorld(t *testing.T, options func(*brokertest.Options), f func(*world)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		w := &world{t: t, cluster: bookietest.New(bookietest.Options{Groups: 1}), options: options, name: brokertest.Parse(t, "x")}
		t.Cleanup(w.cluster.Close)
		w.start()
		f(w)
	})
}

func (w *world) start() {
	w.Broker = brokertest.StartOn(w.t, w.cluster, brokertest.InBubble, func(o *brokertest.Options) {
		w.store = &mortalStore{Async: o.Store, client: o.Store.(*bookietest.Client)}
		o.Store, o.Scalable.Rules = w.store, layout.DefaultRules()
		o.Scalable.Rules.Enabled, o.KeepAliveInterval = false, 1000*time.Hour
		if w.options != nil {
			w.options(o)
		}
	})
	synctest.Wait()
}

// crash replaces the broker by one that finds whatever it has left.
func (w *world) crash() {
	w.store.client.Cut()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	_ = w.Close(ctx) // it reaches nothing any more
	w.start()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) create(segments int) {
	w.t.Helper()
	w.must(w.Scalable.CreateAsAdmin(w.t.Context(), w.name, segments, nil))
}

func (w *world) record() *layout.Record {
	w.t.Helper()
	r, err := w.Scalable.Record(w.t.Context(), w.name)
	w.must(err)
	return r
}

func (w *world) ids() (ids []int64) {
	for _, s := range w.record().Segments {
		ids = append(ids, s.ID)
	}
	return ids
}

func (w *world) wantSegments(want ...int64) {
	w.t.Helper()
	if got := w.ids(); !slices.Equal(got, want) {
		w.t.Fatalf("the graph has the segments %v, want %v", got, want)
	}
}

func (w *world) segment(id int64) string {
	r := w.record()
	return r.NameOf(w.name, *r.Segment(id)).String()
}

func (w *world) trySplit(ctx context.Context, id int64) error {
	return w.Scalable.Change(ctx, w.name, func(r *layout.Record) (*layout.Change, error) { return r.Split(id) })
}

func (w *world) split(id int64) {
	w.t.Helper()
	w.must(w.trySplit(w.t.Context(), id))
}

func (w *world) setPolicies(edit func(*policy.Policies)) {
	w.t.Helper()
	w.must(w.Catalog.Policies.EditTopicPolicies(w.t.Context(), w.name, edit))
}

func (w *world) connect() *brokertest.Peer {
	p := brokertest.Pipe(w.t, w.Broker)
	p.Handshake()
	return p
}

func (w *world) publish(topic string, bodies ...string) {
	w.t.Helper()
	p := w.connect()
	defer p.Conn.Close()
	p.Producer(topic, 1, "")
	for i, body := range bodies {
		p.Publish(1, uint64(i), body)
	}
}

// read acknowledges and returns at most so many messages. It asks for the latest, as clients do by default.
func (w *world) read(topic, subscription string, most uint32) (bodies []string) {
	w.t.Helper()
	p := w.connect()
	defer synctest.Wait()
	defer p.Conn.Close()
	p.Subscribe(brokertest.Subscribing{Topic: topic, Name: subscription, Id: 1, Latest: true})
	if most > 0 {
		p.Flow(1, most)
	}
	var last *pulsarpb.MessageIdData
	for cmd, payload, err := p.FrameWithin(quiet); err == nil; cmd, payload, err = p.FrameWithin(quiet) {
		if cmd.Message != nil {
			var s entryformat.Section
			w.must(s.Parse(payload))
			bodies, last = append(bodies, string(s.Body)), cmd.Message.MessageId
		}
	}
	if last != nil {
		p.Send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_ACK.Enum(), Ack: &pulsarpb.CommandAck{
			ConsumerId: new(uint64(1)), AckType: pulsarpb.CommandAck_Cumulative.Enum(), MessageId: []*pulsarpb.MessageIdData{last},
		}})
		_, _, _ = p.FrameWithin(quiet) // a sealed segment says that it has ended
	}
	return bodies
}

func (w *world) wantMessages(id int64, subscription string, want ...string) {
	w.t.Helper()
	if got := w.read(w.segment(id), subscription, 100); !slices.Equal(got, want) {
		w.t.Fatalf("%s gets %q from segment %d, want %q", subscription, got, id, want)
	}
}

// member is a stream consumer's place in its group.
type member struct {
	*brokertest.Peer
	segments []*pulsarpb.ScalableAssignedSegment
}

func (w *world) join(subscription, name string) *member {
	return w.joinAs(pulsarpb.CommandScalableTopicSubscribe_STREAM, subscription, name)
}

func (w *world) joinAs(kind pulsarpb.CommandScalableTopicSubscribe_ConsumerType, subscription, name string) *member {
	m := &member{Peer: w.connect()}
	m.Send(&pulsarpb.BaseCommand{
		Type: pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE.Enum(),
		ScalableTopicSubscribe: &pulsarpb.CommandScalableTopicSubscribe{
			RequestId: m.Id(), Topic: new(w.name.AsScalable()), Subscription: &subscription, ConsumerName: &name, ConsumerId: new(uint64(1)),
			ConsumerType: &kind,
		},
	})
	r := m.Expect(pulsarpb.BaseCommand_SCALABLE_TOPIC_SUBSCRIBE_RESPONSE).ScalableTopicSubscribeResponse
	if r.Error != nil {
		w.t.Fatal(r)
	}
	m.segments = r.Assignment.Segments
	return m
}

// assigned returns the newest assignment.
func (m *member) assigned() []*pulsarpb.ScalableAssignedSegment {
	for cmd, _, err := m.FrameWithin(time.Second); err == nil; cmd, _, err = m.FrameWithin(time.Second) {
		if update := cmd.ScalableTopicAssignmentUpdate; update != nil {
			m.segments = update.Assignment.Segments
		}
	}
	return m.segments
}

// wants takes the ids, each with a star if the segment is shared.
func (m *member) wants(want string) {
	m.T.Helper()
	got := ""
	for _, s := range m.assigned() {
		got += fmt.Sprint(s.GetSegmentId())
		if len(s.BucketRanges) > 0 {
			got += "*"
		}
	}
	if got != want {
		m.T.Fatalf("the member has the segments %q, want %q", got, want)
	}
}

func lookupCommand(topic string) *pulsarpb.BaseCommand {
	return &pulsarpb.BaseCommand{
		Type:                pulsarpb.BaseCommand_SCALABLE_TOPIC_LOOKUP.Enum(),
		ScalableTopicLookup: &pulsarpb.CommandScalableTopicLookup{SessionId: new(uint64(1)), Topic: &topic},
	}
}

func (w *world) wantNothingLeft() {
	w.t.Helper()
	for _, prefix := range []string{metadata.ScalablePrefix, metadata.TopicPoliciesPrefix, metadata.DedupPrefix} {
		for _, item := range w.cluster.Items(prefix) {
			w.t.Errorf("%s is left", item.Key)
		}
	}
	brokertest.NothingLeft(w.t, w.cluster)
	if ledgers := w.cluster.Ledgers(); len(ledgers) > 0 {
		w.t.Errorf("the ledgers %v are left", ledgers)
	}
}
