package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
	"geminga/pkg/remote/adminclient"
)

// worker is an application that handles one record after the other with franz-go's defaults, and is restarted when it fails.
type worker struct {
	*groupSite
	group  string
	topics []string
	dies   bool // on a failure; else it closes its client

	handled  []string
	failures []int32 // the delivery count of each
}

// run restarts the worker until its group has finished every record.
func (w *worker) run() {
	w.t.Helper()
	ctx := w.ctx()
	for finished := false; !finished; {
		var network breakable
		cl := w.client(kgo.ShareGroup(w.group), kgo.ConsumeTopics(w.topics...), kgo.Dialer(network.dial),
			kgo.FetchMaxWait(500*time.Millisecond))
		failed := false
		for !failed && !finished {
			if ctx.Err() != nil || len(w.failures) > 20 {
				w.t.Fatalf("it has handled %v, and failed at the deliveries %v", w.handled, w.failures)
			}
			poll, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
			fetches := cl.PollFetches(poll)
			cancel()
			failed = !w.handle(fetches)
			finished = fetches.NumRecords() == 0 && !slices.ContainsFunc(w.topics, w.hasBacklog)
		}
		if failed && w.dies {
			network.cut()
			go cl.Close() // it would wait for its retries
		} else {
			cl.Close()
		}
	}
}

func (w *worker) hasBacklog(topic string) bool {
	group, begun := w.shareStats(topic, w.group)
	return !begun || group.MsgBacklog > 0
}

func (s *groupSite) shareStats(topic, groupID string) (_ adminclient.SubscriptionStats, begun bool) {
	var stats adminclient.TopicStats
	testkit.AllSucceed(s.t, json.Unmarshal([]byte(s.rest("GET", "persistent/"+topic+"/partitioned-stats", "")), &stats))
	group, begun := stats.Subscriptions[groupID]
	return group, begun
}

func (w *worker) handle(fetches kgo.Fetches) bool {
	for _, r := range fetches.Records() {
		if bytes.HasPrefix(r.Value, []byte("poison")) {
			time.Sleep(50 * time.Millisecond) // it works on the record, and its client fetches ahead meanwhile
			w.failures = append(w.failures, r.DeliveryCount())
			return false
		}
		if !slices.Contains(w.handled, string(r.Value)) {
			w.handled = append(w.handled, string(r.Value))
		}
		r.Ack(kgo.AckAccept)
	}
	return true
}

// breakable is the network of a process that can die.
type breakable struct {
	mu    sync.Mutex
	conns []net.Conn
	dead  bool
}

func (b *breakable) dial(ctx context.Context, network, address string) (net.Conn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.dead {
		return nil, context.Canceled
	}
	c, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		b.conns = append(b.conns, c)
	}
	return c, err
}

func (b *breakable) cut() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dead = true
	for _, c := range b.conns {
		c.Close()
	}
}

func (s *groupSite) writeBatch(topic string, values ...string) {
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	testkit.AllSucceed(s.t, s.client().ProduceSync(s.ctx(), records...).FirstErr())
}

func TestAPoisonRecordIsGivenUpAndTakesNoOtherAlong(t *testing.T) {
	t.Parallel()
	site := standaloneForGroups(t)
	for name, dies := range map[string]bool{"closes": false, "dies": true} {
		t.Run(name, func(t *testing.T) {
			s := site.in(t)
			s.createWith(name)
			beginAtEarliest(s.ctx(), t, s.client(), name)
			s.writeBatch(name, "poison", "a", "b")
			w := worker{groupSite: s, group: name, topics: []string{"public/default/" + name}, dies: dies}
			w.run()
			if got := fmt.Sprint(w.failures, w.handled); got != "[1 2 3 4 5] [a b]" {
				t.Errorf("the failures and the records are %s", got)
			}
		})
	}
}

// namespaceOn creates a namespace whose topics one broker owns, until it dies.
func (s *groupSite) namespaceOn(owner *harness.Proc, name string) {
	s.rest("PUT", "namespaces/"+name, `{"bundles":{"numBundles":1}}`)
	s.createWith(name + "/first")
	s.bounds(name + "/first")
	testkit.MoveBundle(s.t, s.brokers[0], owner, name+"/0x00000000_0xffffffff")
}

func (s *groupSite) useDeadLetterTopic(groupID, topic string) {
	cl := s.client()
	beginAtEarliest(s.ctx(), s.t, cl, groupID)
	configureGroup(s.ctx(), s.t, cl, groupID, "errors.deadletterqueue.topic.name", topic)
	configureGroup(s.ctx(), s.t, cl, groupID, "errors.deadletterqueue.copy.record.enable", "true")
}

// rejectShared has a member reject so many records, and returns when the broker has stored that.
func (s *groupSite) rejectShared(groupID, topic string, count int) {
	cl, ctx := s.client(kgo.ShareGroup(groupID), kgo.ConsumeTopics(topic)), s.ctx()
	defer cl.Close()
	for count > 0 {
		fetches := cl.PollFetches(ctx)
		testkit.AllSucceed(s.t, fetches.Err())
		cl.MarkAcks(kgo.AckReject)
		count -= fetches.NumRecords()
	}
	testkit.AllSucceed(s.t, cl.FlushAcks(ctx))
}

func headersOf(r *kgo.Record) string {
	var all []string
	for _, h := range r.Headers {
		all = append(all, fmt.Sprintf("%s=%s", strings.TrimPrefix(h.Key, "__dlq.errors."), h.Value))
	}
	return strings.Join(all, " ")
}

const allowsDeadLetters = "errors.deadletterqueue.group.enable=true"

func TestFailingWorkersOnACluster(t *testing.T) {
	t.Parallel()
	s := clusterForGroups(t, 2, "loadBalancerEnabled=false", "brokerClosedTopicsSweepIntervalSeconds=1")
	s.namespaceOn(s.brokers[0], "public/one")
	s.namespaceOn(s.brokers[1], "public/two")
	t.Run("while both brokers run", func(t *testing.T) {
		t.Run("poison", func(t *testing.T) { s.in(t).poisonTakesNoRecordOfAnotherBroker() })
		t.Run("isolation", func(t *testing.T) { s.in(t).isolationCoversBothBrokers() })
		t.Run("Pulsar's messages", func(t *testing.T) { s.in(t).pulsarsMessagesBecomeDeadLetters() })
	})
	s.deadLettersOutliveTheirBroker()
}

func (s *groupSite) poisonTakesNoRecordOfAnotherBroker() {
	w := worker{groupSite: s, group: "poisoned", topics: []string{"public/one/p", "public/two/p"}, dies: true}
	const letters = "public/two/p-letters"
	s.createWith(letters, allowsDeadLetters)
	s.useDeadLetterTopic(w.group, letters)
	configureGroup(s.ctx(), s.t, s.client(), w.group, "share.delivery.count.limit", "3")
	for i, topic := range w.topics {
		s.createWith(topic)
		s.writeBatch(topic, fmt.Sprint("a", i), fmt.Sprint("poison", i), fmt.Sprint("b", i), fmt.Sprint("c", i))
	}
	w.run()
	var lost []string
	for _, r := range s.readUntil(letters, 1) {
		lost = append(lost, string(r.Value))
	}
	slices.Sort(lost)
	slices.Sort(w.handled)
	if got := fmt.Sprint(lost, w.handled); got != "[poison0 poison1] [a0 a1 b0 b1 c0 c1]" {
		s.t.Errorf("the dead letters and the handled records are %s", got)
	}
}

// isolationCoversBothBrokers has a record wait for its last delivery at each broker, and a member that fetches from both.
func (s *groupSite) isolationCoversBothBrokers() {
	const id = "isolated"
	topics := []string{"public/one/i", "public/two/i"}
	beginAtEarliest(s.ctx(), s.t, s.client(), id)
	configureGroup(s.ctx(), s.t, s.client(), id, "share.delivery.count.limit", "2")
	for _, topic := range topics {
		s.createWith(topic)
		s.writeBatch(topic, "r")
	}
	await := func(what string, members int, held int64) {
		testkit.AwaitTrue(s.t, what, func() bool {
			one, _ := s.shareStats(topics[0], id)
			other, _ := s.shareStats(topics[1], id)
			return len(one.Consumers)+len(other.Consumers) == 2*members && one.UnackedMessages+other.UnackedMessages >= held
		})
	}
	first := s.client(kgo.ShareGroup(id), kgo.ConsumeTopics(topics...))
	await("the first member holds both records", 1, 2)
	first.Close()
	await("it has left", 0, 0)

	second := s.client(kgo.ShareGroup(id), kgo.ConsumeTopics(topics...))
	defer second.Close()
	await("the second member holds a record", 1, 1)
	time.Sleep(200 * time.Millisecond) // for the other broker to make a mistake
	for range topics {
		if fetches := second.PollFetches(s.ctx()); fetches.NumRecords() != 1 {
			s.t.Fatalf("the member got %d records at once: %v", fetches.NumRecords(), fetches.Err())
		}
	}
}

func (s *groupSite) pulsarsMessagesBecomeDeadLetters() {
	const source, letters, id = "public/one/m", "public/two/m-letters", "of Pulsar's"
	s.createWith(source)
	s.createWith(letters, allowsDeadLetters)
	s.useDeadLetterTopic(id, letters)
	options := pulsar.ConsumerOptions{Topic: letters, SubscriptionName: "s"}
	consumer := testkit.Must[pulsar.Consumer](s.t)(s.pulsarClient().Subscribe(options))
	defer consumer.Close()
	own, large := map[string]string{"own": "p"}, randomBytes(6<<20)
	s.send(pulsar.ProducerOptions{Topic: source, CompressionType: pulsar.LZ4},
		&pulsar.ProducerMessage{Key: "batched", Payload: []byte("small"), Properties: own})
	s.send(pulsar.ProducerOptions{Topic: source, EnableChunking: true, DisableBatching: true},
		&pulsar.ProducerMessage{Key: "chunked", Payload: large, Properties: own})
	s.rejectShared(id, source, 2)

	records := s.readUntil(letters, 2)
	for i, want := range []struct {
		key    string
		value  []byte
		offset string
	}{{"batched", []byte("small"), "0"}, {"chunked", large, "2"}} {
		r, headers := records[i], "own=p topic="+source+" partition=0 offset="+want.offset+" group="+id+
			" delivery.count=1 message=Offset rejected by client."
		if string(r.Key) != want.key || !bytes.Equal(r.Value, want.value) || headersOf(r) != headers {
			s.t.Errorf("Kafka's consumer gets %s with %d bytes and %s", r.Key, len(r.Value), headersOf(r))
		}
		m := testkit.Must[pulsar.Message](s.t)(consumer.Receive(s.ctx()))
		if m.Key() != want.key || !bytes.Equal(m.Payload(), want.value) || m.Properties()["__dlq.errors.offset"] != want.offset {
			s.t.Errorf("Pulsar's consumer gets %s with %d bytes and %v", m.Key(), len(m.Payload()), m.Properties())
		}
	}
}

// deadLettersOutliveTheirBroker kills the broker while the letters wait. No client uses their topic afterwards.
func (s *groupSite) deadLettersOutliveTheirBroker() {
	const source, letters, id = "public/two/k", "public/one/k-letters", "killed"
	s.createWith(source)
	s.useDeadLetterTopic(id, letters)
	s.writeBatch(source, "a", "b")
	s.rejectShared(id, source, 2)
	s.brokers[1].Kill()
	testkit.Restart(s.ctx(), s.t, s.brokers[1])
	s.createWith(letters, allowsDeadLetters)
	if got := s.readUntil(letters, 1); string(got[0].Value)+string(got[1].Value) != "ab" {
		s.t.Errorf("the dead letters are %s", shown(got))
	}
}
