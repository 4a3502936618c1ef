package kafka

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"

	"geminga/integration/internal/testkit"
)

const orderedKeys = 20

// keyOrder is an application that processes numbered messages. The key of a message is its number modulo orderedKeys.
type keyOrder struct {
	*groupSite
	topic string
	sent  int

	mu         sync.Mutex
	processed  map[int]bool
	overtaking []int
	consumers  map[string]map[string]bool // by key
}

func newKeyOrder(s *groupSite, topic string) *keyOrder {
	s.createWith(topic)
	return &keyOrder{groupSite: s, topic: topic, processed: map[int]bool{}, consumers: map[string]map[string]bool{}}
}

func (o *keyOrder) next() (key string, value []byte) {
	o.sent++
	return fmt.Sprint("key-", (o.sent-1)%orderedKeys), fmt.Append(nil, o.sent-1)
}

func (o *keyOrder) sendByKafka(n int) {
	var records []*kgo.Record
	for range n {
		key, value := o.next()
		records = append(records, &kgo.Record{Topic: o.topic, Key: []byte(key), Value: value})
	}
	testkit.AllSucceed(o.t, o.client().ProduceSync(o.ctx(), records...).FirstErr())
}

func (o *keyOrder) sendByPulsar(n int) {
	producer := testkit.Must[pulsar.Producer](o.t)(o.pulsarClient().CreateProducer(pulsar.ProducerOptions{Topic: o.topic}))
	defer producer.Close()
	for range n {
		key, value := o.next()
		producer.SendAsync(o.ctx(), &pulsar.ProducerMessage{Key: key, Payload: value}, func(pulsar.MessageID, *pulsar.ProducerMessage, error) {})
	}
	testkit.AllSucceed(o.t, producer.FlushWithCtx(o.ctx()))
}

// join starts a consumer that leaves after so many messages, or never for -1.
func (o *keyOrder) join(messages int, options pulsar.ConsumerOptions) {
	options.Topic, options.SubscriptionName, options.Type = o.topic, "s", pulsar.KeyShared
	options.SubscriptionInitialPosition = pulsar.SubscriptionPositionEarliest
	consumer := testkit.Must[pulsar.Consumer](o.t)(o.pulsarClient().Subscribe(options))
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	o.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	running.Go(func() {
		defer consumer.Close()
		for ; messages != 0; messages-- {
			m, err := consumer.Receive(ctx)
			if err != nil {
				return
			}
			o.process(consumer.Name(), m)
			_ = consumer.Ack(m) // if that fails, the message comes again
		}
	})
}

func (o *keyOrder) process(consumer string, m pulsar.Message) {
	n, _ := strconv.Atoi(string(m.Payload()))
	o.mu.Lock()
	defer o.mu.Unlock()
	if n >= orderedKeys && !o.processed[n-orderedKeys] {
		o.overtaking = append(o.overtaking, n)
	}
	if o.consumers[m.Key()] == nil {
		o.consumers[m.Key()] = map[string]bool{}
	}
	o.processed[n], o.consumers[m.Key()][consumer] = true, true
}

func (o *keyOrder) awaitProcessed() {
	o.t.Helper()
	testkit.AwaitTrue(o.t, "all messages", func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return len(o.processed) == o.sent
	})
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.overtaking) > 0 {
		o.t.Fatalf("%d of %d messages have overtaken another with their key", len(o.overtaking), o.sent)
	}
}

func (o *keyOrder) awaitAcknowledged() {
	o.t.Helper()
	testkit.AwaitTrue(o.t, "an empty backlog", func() bool { return o.backlog(o.brokers[0], o.topic, "s") == 0 })
}

// wantKeysDivided wants each key at one consumer, and not all at the same.
func (o *keyOrder) wantKeysDivided() {
	o.t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	busy := map[string]bool{}
	for key, consumers := range o.consumers {
		for consumer := range consumers {
			busy[consumer] = true
		}
		if len(consumers) > 1 {
			o.t.Errorf("%s has reached %d consumers", key, len(consumers))
		}
	}
	if len(busy) < 2 {
		o.t.Error("one consumer has got all keys")
	}
}

func TestKeySharedRoutesEachMessageOfABatch(t *testing.T) {
	t.Parallel()
	site := standaloneForGroups(t)
	for name, c := range map[string]struct {
		send    func(*keyOrder, int)
		options pulsar.ConsumerOptions
	}{
		"kafka":      {(*keyOrder).sendByKafka, pulsar.ConsumerOptions{}},
		"pulsar":     {(*keyOrder).sendByPulsar, pulsar.ConsumerOptions{}},
		"index-acks": {(*keyOrder).sendByKafka, pulsar.ConsumerOptions{EnableBatchIndexAcknowledgment: true, ReceiverQueueSize: 5}},
	} {
		t.Run(name, func(t *testing.T) {
			o := newKeyOrder(site.in(t), name)
			for range 3 {
				o.join(-1, c.options)
			}
			for o.sent < 2000 {
				c.send(o, 333)
			}
			o.awaitProcessed()
			o.wantKeysDivided()
			o.awaitAcknowledged()
		})
	}
}

func TestKeySharedKeepsOrderWhileConsumersAndBrokersChange(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	o := newKeyOrder(s, "t")
	o.sendByKafka(500)
	o.join(130, pulsar.ConsumerOptions{}) // it is alone, gets the batch whole, and leaves in the middle
	o.join(250, pulsar.ConsumerOptions{})
	o.sendByKafka(500)
	o.join(-1, pulsar.ConsumerOptions{})
	o.join(-1, pulsar.ConsumerOptions{})
	o.sendByKafka(500)
	s.brokers[0].Kill()
	testkit.Restart(s.ctx(), t, s.brokers[0])
	o.sendByKafka(500)
	o.awaitProcessed()
	o.awaitAcknowledged()
}

func TestKeySharedRedeliversOnlyTheFailedMessage(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	o, messages := newKeyOrder(s, "t"), make(chan pulsar.ConsumerMessage, 200)
	options := pulsar.ConsumerOptions{
		Topic: "t-partition-0", SubscriptionName: "s", Type: pulsar.KeyShared, MessageChannel: messages, NackRedeliveryDelay: time.Millisecond,
	}
	for range 2 {
		t.Cleanup(testkit.Must[pulsar.Consumer](t)(s.pulsarClient().Subscribe(options)).Close)
	}
	o.sendByKafka(100)
	ctx := s.ctx()
	for range 101 {
		var m pulsar.ConsumerMessage
		select {
		case m = <-messages:
		case <-ctx.Done():
			t.Fatal("messages are missing")
		}
		failing := string(m.Payload()) == "7"
		switch {
		case m.RedeliveryCount() > 0 && !failing:
			t.Fatalf("message %s comes again", m.Payload())
		case m.RedeliveryCount() == 0 && failing:
			m.Nack(m)
		default:
			testkit.AllSucceed(t, m.Ack(m))
		}
	}
	o.awaitAcknowledged()
}

// After a seek the Go client drops all messages with lower ids, and the id of a message that was split off its batch is high.
func TestASeekThatWouldSkipMessagesIsRefused(t *testing.T) {
	t.Parallel()
	s := standaloneForGroups(t)
	o := newKeyOrder(s, "t")
	options := pulsar.ConsumerOptions{Topic: "t-partition-0", SubscriptionName: "s", Type: pulsar.KeyShared}
	seeker := testkit.Must[pulsar.Consumer](t)(s.pulsarClient().Subscribe(options))
	other := testkit.Must[pulsar.Consumer](t)(s.pulsarClient().Subscribe(options))
	o.sendByKafka(100)
	m := testkit.Must[pulsar.Message](t)(seeker.Receive(s.ctx()))
	if err := seeker.Seek(m.ID()); err == nil || !strings.Contains(err.Error(), "publish time") {
		t.Fatalf("the seek ends with %v", err)
	}
	other.Close()
	for seen := map[string]bool{}; len(seen) < 100; {
		seen[string(testkit.Must[pulsar.Message](t)(seeker.Receive(s.ctx())).Payload())] = true
	}
}
