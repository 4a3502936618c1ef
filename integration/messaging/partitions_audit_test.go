package messaging

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/backoff"

	"geminga/integration/internal/harness"
	"geminga/integration/internal/testkit"
)

// audit notes the acknowledged sends to one topic, and checks that its subscription gets them all.
type audit struct {
	t       *testing.T
	ctx     context.Context
	client  pulsar.Client
	brokers []*harness.Proc
	topic   string

	calls, sent atomic.Int64
	reconnects  sync.RWMutex // held to keep clients from reconnecting

	mu    sync.Mutex
	acked map[string]int32 // the partition of each payload
}

var auditedTopics atomic.Int64

func newAudit(t *testing.T, url string, brokers ...*harness.Proc) *audit {
	return &audit{
		t: t, ctx: testkit.Deadline(t, 2*time.Minute), client: testkit.NewClient(t, url), brokers: brokers, acked: map[string]int32{},
		topic: fmt.Sprintf("persistent://public/default/audit-%04d", auditedTopics.Add(1)),
	}
}

// broker takes the brokers in turn, so that what one has cached is out of date.
func (a *audit) broker() *harness.Proc { return a.brokers[int(a.calls.Add(1))%len(a.brokers)] }

func (a *audit) path(suffix string) string { return strings.Replace(a.topic, "://", "/", 1) + suffix }

func (a *audit) admin(method, suffix, body string) {
	a.t.Helper()
	testkit.MustAdmin(a.t, a.broker(), method, a.path(suffix), body)
}

// try makes a call that the broker may refuse.
func (a *audit) try(method, suffix, body string) bool {
	status, answer := testkit.AdminCall(a.ctx, a.broker(), method, a.path(suffix), body)
	if status/100 != 2 && status/100 != 4 && status != http.StatusServiceUnavailable {
		a.t.Errorf("%s %s: %d %s", method, a.path(suffix), status, answer)
	}
	return status/100 == 2
}

// create makes the topic; with 0 partitions, a plain one.
func (a *audit) create(partitions int) {
	if partitions == 0 {
		a.admin("PUT", "", "")
	} else {
		a.admin("PUT", "/partitions", strconv.Itoa(partitions))
	}
}

func (a *audit) remove(partitions int) {
	if partitions == 0 {
		a.admin("DELETE", "?force=true", "")
	} else {
		a.admin("DELETE", "/partitions?force=true", "")
	}
}

// backoff is called by the client before each reconnect.
func (a *audit) backoff() backoff.Policy {
	a.reconnects.RLock()
	defer a.reconnects.RUnlock()
	return backoff.NewDefaultBackoff()
}

// beforeReconnects runs f while producers that lose their topic wait.
func (a *audit) beforeReconnects(f func()) {
	a.reconnects.Lock()
	defer a.reconnects.Unlock()
	f()
}

// tryProducer opens one that takes its partitions in turn and never learns a new count.
func (a *audit) tryProducer(suffix string) (pulsar.Producer, error) {
	var next atomic.Uint32
	return a.client.CreateProducer(pulsar.ProducerOptions{
		Topic: a.topic + suffix, DisableBatching: true, PartitionsAutoDiscoveryInterval: time.Hour, BackOffPolicyFunc: a.backoff,
		MaxReconnectToBroker: new(uint(4)),
		MessageRouter: func(_ *pulsar.ProducerMessage, m pulsar.TopicMetadata) int {
			return int(next.Add(1) % m.NumPartitions())
		},
	})
}

func (a *audit) producer() pulsar.Producer {
	a.t.Helper()
	return testkit.Must[pulsar.Producer](a.t)(a.tryProducer(""))
}

// consumer starts at the latest message wherever the subscription is missing, as clients do by default.
func (a *audit) consumer() pulsar.Consumer {
	a.t.Helper()
	return testkit.Must[pulsar.Consumer](a.t)(a.client.Subscribe(pulsar.ConsumerOptions{
		Topic: a.topic, SubscriptionName: "audit", Type: pulsar.Shared,
	}))
}

func (a *audit) subscribe() { a.consumer().Close() }

// auditSends is enough for a message to each partition.
const auditSends = 8

// send returns how many messages were acknowledged within the limit.
func (a *audit) send(p pulsar.Producer, limit time.Duration) (acked int) {
	results := make(chan error, auditSends)
	for range auditSends {
		payload := fmt.Sprint("message ", a.sent.Add(1))
		p.SendAsync(a.ctx, &pulsar.ProducerMessage{Payload: []byte(payload)},
			func(id pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
				if err == nil {
					a.mu.Lock()
					a.acked[payload] = id.PartitionIdx()
					a.mu.Unlock()
				}
				results <- err
			})
	}
	timeout := time.After(limit)
	for range auditSends {
		select {
		case err := <-results:
			if err == nil {
				acked++
			}
		case <-timeout:
			return acked
		}
	}
	return acked
}

// trySend is for a producer that the broker may refuse. The client may keep such sends waiting instead of failing them.
func (a *audit) trySend(p pulsar.Producer) { a.send(p, 3*time.Second) }

func (a *audit) mustSend(p pulsar.Producer) {
	a.t.Helper()
	if n := a.send(p, time.Minute); n != auditSends {
		a.t.Fatalf("%d of %d sends were acknowledged", n, auditSends)
	}
}

// check wants every acknowledged message at the subscription, and no topic of the name that consumers do not read.
// It first sends with a new producer, so that a broker cannot pass by refusing everything.
func (a *audit) check() {
	a.t.Helper()
	a.mustSend(a.producer())
	consumer := a.consumer()
	a.mu.Lock()
	missing := maps.Clone(a.acked)
	a.mu.Unlock()
	for len(missing) > 0 {
		m, err := consumer.Receive(testkit.Deadline(a.t, 20*time.Second))
		if err != nil {
			a.t.Fatalf("%s: acknowledged and never delivered (payload:partition): %v", a.topic, missing)
		}
		delete(missing, string(m.Payload()))
	}
	read := testkit.Must[[]string](a.t)(a.client.TopicPartitions(a.topic))
	for _, topic := range a.topics() {
		if !slices.Contains(read, topic) {
			a.t.Errorf("%s exists, but consumers read only %v", topic, read)
		}
	}
}

func (a *audit) topics() []string {
	return slices.DeleteFunc(testkit.AdminList(a.t, a.broker(), "namespaces/public/default/topics"), func(topic string) bool {
		return !strings.HasPrefix(topic, a.topic)
	})
}
