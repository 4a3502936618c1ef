//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/workload"
)

// load is a producer and a consumer on each of a few topics. No send is ever given up.
type load struct {
	client   pulsar.Client
	topics   []*topic
	kafka    *kafkaLoad // or nil
	defaults bool       // the client has its default timeouts and backoff
	pace     time.Duration
	patience time.Duration
	probes   int

	hurryUntil atomic.Int64 // Unix nanoseconds
	stop       context.CancelFunc
	running    sync.WaitGroup
}

type topic struct {
	log     *workload.Log
	cursor  *workload.Cursor
	kind    pulsar.SubscriptionType
	batched bool
	wake    chan struct{}
	slept   atomic.Int64 // by the producer, between attempts to reconnect
}

// turn is how many messages a producer has under way.
const turn = 2

func startLoad(c *cluster) (_ *load, err error) {
	l := &load{defaults: c.job.scenario().measures(), pace: 40 * time.Millisecond, patience: c.job.Options.Patience}
	o := pulsar.ClientOptions{URL: "pulsar://" + addresses(c.brokers, 6650), Logger: plog.NewLoggerWithSlog(slog.Default())}
	if !l.defaults {
		o.KeepAliveInterval, o.ConnectionTimeout, o.OperationTimeout = 2*time.Second, time.Second, 5*time.Second
		l.pace = 250 * time.Millisecond
	}
	l.client, err = pulsar.NewClient(o)
	if err != nil {
		return nil, err
	}
	l.topics = []*topic{
		{kind: pulsar.Failover, cursor: workload.NewCursor(0)},
		{kind: pulsar.Shared, cursor: workload.NewCursor(25), batched: true},
	}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	for _, t := range l.topics {
		t.log = workload.NewLog(fmt.Sprintf("persistent://public/default/t%x", c.random.Uint32()), 1, 4096)
		t.wake = make(chan struct{}, 1)
		producer, err := l.producer(t, o)
		if err != nil {
			return nil, err
		}
		l.running.Go(func() { l.publish(ctx, t, producer) })
		l.running.Go(func() { l.consume(ctx, t, func() bool { return false }) })
	}
	if c.job.speaksKafka() {
		l.kafka, err = startKafkaLoad(c, path.Base(l.topics[1].log.Topic))
	}
	return l, err
}

// producer has a client of its own, so that all of that client's pauses are the producer's.
func (l *load) producer(t *topic, o pulsar.ClientOptions) (p pulsar.Producer, err error) {
	o.Logger = lookupBackoff{o.Logger, &t.slept}
	client, err := pulsar.NewClient(o)
	if err != nil {
		return nil, err
	}
	err = retry(l.patience, func(context.Context) error {
		p, err = client.CreateProducer(pulsar.ProducerOptions{
			Topic: t.log.Topic, DisableBatching: !t.batched, BatchingMaxPublishDelay: time.Second, // each turn ends with a flush
			SendTimeout: -1, BackOffPolicyFunc: l.backoff(&t.slept),
		})
		return err
	})
	return p, err
}

func (l *load) publish(ctx context.Context, t *topic, producer pulsar.Producer) {
	for seq := uint64(0); ctx.Err() == nil; seq += turn {
		t.log.Producers[0].Publish(context.WithoutCancel(ctx), producer, seq, turn)
		if time.Now().UnixNano() > l.hurryUntil.Load() {
			select {
			case <-t.wake:
			case <-time.After(l.pace):
			}
		}
	}
}

// hurry publishes without pauses and returns in the middle of it, so that the fault that follows meets writes under way.
func (l *load) hurry(d time.Duration) {
	l.hurryUntil.Store(time.Now().Add(d + 10*time.Millisecond).UnixNano())
	for _, t := range l.topics {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
	time.Sleep(d)
}

func (l *load) consume(ctx context.Context, t *topic, done func() bool) {
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		consumer, err := l.client.Subscribe(pulsar.ConsumerOptions{
			Topic: t.log.Topic, SubscriptionName: "checked", Type: t.kind,
			SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
			AckWithResponse:             true, EnableBatchIndexAcknowledgment: true,
			AckGroupingOptions: &pulsar.AckGroupingOptions{MaxSize: 1},
			BackOffPolicyFunc:  l.backoff(new(atomic.Int64)),
		})
		if err != nil {
			continue // the client has logged it, and progress fails if it lasts
		}
		t.cursor.Subscribed()
		for !done() {
			if m, err := consumer.Receive(ctx); err != nil || !t.cursor.Message(m, consumer.Ack) {
				break
			}
		}
		consumer.Close()
		if done() {
			return
		}
	}
}

// progress waits until every topic has had more receipts and confirmed acknowledgements than can have been under way.
func (l *load) progress() error {
	var receipts, acks []int64
	for _, t := range l.topics {
		receipts, acks = append(receipts, t.log.Acked.Load()), append(acks, t.cursor.Confirmed.Load())
	}
	l.hurry(0)
	return retry(l.patience, func(context.Context) error {
		for i, t := range l.topics {
			if r, a := t.log.Acked.Load()-receipts[i], t.cursor.Confirmed.Load()-acks[i]; r <= turn || a <= 1 {
				return fmt.Errorf("no service: %s had %d receipts and %d acknowledgements in %v", t.log.Topic, r, a, l.patience)
			}
		}
		return nil
	})
}

// fullService also asks for what needs the metadata: a new subscription of every topic, and a new topic.
func (l *load) fullService() error {
	l.probes++
	name := fmt.Sprint("probe-", l.probes)
	topics := []string{name}
	for _, t := range l.topics {
		topics = append(topics, t.log.Topic)
	}
	for _, topic := range topics {
		if err := retry(l.patience, func(context.Context) error {
			consumer, err := l.client.Subscribe(pulsar.ConsumerOptions{Topic: topic, SubscriptionName: name, Type: pulsar.Shared})
			if err == nil {
				consumer.Close()
			}
			return err
		}); err != nil {
			return fmt.Errorf("no service: subscribing to %s: %w", topic, err)
		}
	}
	if l.kafka != nil {
		return errors.Join(l.progress(), l.kafka.progress())
	}
	return l.progress()
}

// longestGap covers the time since its last call.
func (l *load) longestGap() (r round) {
	for _, t := range l.topics {
		if gap, slept := t.log.Gap(), t.slept.Swap(0); gap > r.Gap {
			r.Gap, r.Backoff = gap, time.Duration(slept)
		}
	}
	return r
}

// check ends the load, reads every topic from its beginning, and drains its subscription with a new consumer.
func (l *load) check(v *verdict) error {
	l.stop()
	stopped := make(chan struct{})
	go func() {
		l.running.Wait()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(l.patience):
		return errors.New("not checked: a send or an acknowledgement has no outcome")
	}
	var errs []error
	for _, t := range l.topics {
		errs = append(errs, l.checkTopic(t, v))
	}
	if l.kafka != nil {
		errs = append(errs, l.kafka.check(v))
	}
	return errors.Join(errs...)
}

func (l *load) checkTopic(t *topic, v *verdict) error {
	var seen *workload.Seen
	if err := retry(l.patience, func(ctx context.Context) (err error) {
		seen, err = workload.ReadAll(ctx, l.client, t.log.Topic)
		return err
	}); err != nil {
		return fmt.Errorf("not checked: %w", err)
	}
	tally := t.log.Tally(seen)
	ctx, cancel := context.WithTimeout(context.Background(), l.patience)
	defer cancel()
	// What is lost cannot be waited for.
	l.consume(ctx, t, func() bool { return t.cursor.Tally(t.log).Skipped <= tally.Lost })
	v.Receipts, v.Acks = v.Receipts+t.log.Acked.Load(), v.Acks+t.cursor.Confirmed.Load()
	v.Tally = v.Tally.Plus(tally).Plus(t.cursor.Tally(t.log))
	if n := t.log.Failed(); n > 0 {
		return fmt.Errorf("%d sends to %s failed", n, t.log.Topic)
	}
	return t.log.Check(seen, workload.Rules{Ordered: true})
}
