//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func asToken(token string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: "any", Pass: "token:" + token}.AsMechanism())
}

func (l *load) kafkaClient(at place, name string, more ...kgo.Opt) (*kgo.Client, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(addresses(at.brokers, 9094)...), kgo.WithLogger(kafkaLog{l.log.With("client", name)}),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return l.dial(ctx, at, address) }),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DisableClientMetrics(),
	}
	if name != "admin" {
		options = append(options, asToken(l.appToken))
	}
	if !l.opts.defaultClients {
		options = append(options, kgo.RequestTimeoutOverhead(clientTimeout), kgo.ProduceRequestTimeout(clientTimeout),
			kgo.FetchMaxWait(clientTimeout/2), kgo.MetadataMinAge(250*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }))
	}
	if at.zone != nil {
		options = append(options, kgo.Rack(at.zone.name), kgo.WithHooks(fetchCounter{l, at.zone}))
	}
	return kgo.NewClient(append(options, more...)...)
}

type kafkaLog struct{ log *slog.Logger }

func (kafkaLog) Level() kgo.LogLevel { return kgo.LogLevelInfo }

func (k kafkaLog) Log(_ kgo.LogLevel, message string, args ...any) { k.log.Info(message, args...) }

// fetchCounter counts from which zone a consumer's records come.
type fetchCounter struct {
	load *load
	zone *zone
}

func (c fetchCounter) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	if from.Host == c.zone.broker.addr.String() {
		c.load.near.Add(int64(batch.NumRecords))
	} else {
		c.load.far.Add(int64(batch.NumRecords))
	}
}

func kafkaRecord(s *stream, n int) *kgo.Record {
	return &kgo.Record{
		Topic: s.topic, Partition: int32(s.partition), Key: []byte(keyOf(n)), Value: s.value(n),
		Headers: []kgo.RecordHeader{{Key: idHeader, Value: []byte(s.id(n))}},
	}
}

// startKafkaProducer starts an idempotent producer that never gives a record up.
func (l *load) startKafkaProducer(workload string, z *zone, streams []*stream) error {
	name, m := named(workload, z), l.pauses.newMeter(workload, z, streams)
	client, err := l.kafkaClient(l.in(z), name, kgo.ProducerOnDataLossDetected(func(topic string, partition int32) {
		l.found.add(lost, name, "the broker has forgotten its sequence numbers in %s/%d", topic, partition)
	}))
	if err != nil {
		return err
	}
	send := func(s *stream, n int) {
		client.Produce(context.Background(), kafkaRecord(s, n), func(_ *kgo.Record, err error) {
			if l.found.check(noService, name, err) {
				s.acknowledged(n)
				m.progress(s)
			}
		})
	}
	if l.opts.control {
		send = withMistakes(send, func(r *kgo.Record) { client.Produce(context.Background(), r, nil) })
	}
	l.producers.Go(func() {
		for pause(l.producing, pace) {
			for _, s := range streams {
				send(s, s.next(false))
			}
		}
		l.found.check(noService, name, client.Flush(context.Background()))
	})
	return nil
}

// withMistakes is for the control run. To a reader, its mistakes look like those of a broker.
func withMistakes(send func(*stream, int), produce func(*kgo.Record)) func(*stream, int) {
	return func(s *stream, n int) {
		switch n % 64 {
		case 63:
			s.acknowledged(n)
		case 20:
			send(s, n)
			send(s, n)
		case 30: // it follows the next one
		case 31:
			send(s, n)
			send(s, n-1)
		case 40:
			damaged := kafkaRecord(s, n)
			damaged.Value = []byte("damaged")
			produce(damaged)
			send(s, n)
		default:
			send(s, n)
		}
	}
}

func (l *load) kafkaTransactions(run func(transaction) error) error {
	client, err := l.kafkaClient(l.in(nil), "Kafka transactions", kgo.TransactionalID(prefix+"transactions"),
		kgo.TransactionTimeout(transactionTimeout), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx := context.Background()
	for err == nil && pause(l.producing, pace) {
		if err = client.BeginTransaction(); err == nil {
			err = run(transaction{
				send:   func(s *stream, n int) error { return client.ProduceSync(ctx, kafkaRecord(s, n)).FirstErr() },
				commit: func() error { return client.EndTransaction(ctx, kgo.TryCommit) },
				abort:  func() error { return client.EndTransaction(ctx, kgo.TryAbort) },
			})
		}
	}
	return err
}

// startKafkaConsumers gives each zone a consumer without a group, and a group of each protocol. One more group spans the zones.
func (l *load) startKafkaConsumers() error {
	var errs []error
	start := func(r *reader, z *zone, options ...kgo.Opt) {
		client, err := l.kafkaClient(l.in(z), r.name, options...)
		errs = append(errs, err)
		if err == nil {
			go l.poll(context.Background(), client, r, pace)
		}
	}
	topics, newProtocol := kgo.ConsumeTopics(logTopics()...), kgo.ServerSideBalancer()
	level := kgo.ReadCommitted()
	if l.opts.control {
		level = kgo.ReadUncommitted()
	}
	for _, z := range l.zones {
		start(l.addReader("Kafka consumer", z, onceInOrder, logTopics()...), z, topics, kgo.FetchIsolationLevel(level))
		start(l.addReader("Kafka group, classic protocol", z, inOrder, logTopics()...), z, topics,
			kgo.ConsumerGroup(prefix+"classic-"+z.name))
		start(l.addReader("Kafka group, consumer protocol", z, inOrder, logTopics()...), z, topics,
			kgo.ConsumerGroup(prefix+"consumer-"+z.name), kgo.Balancers(kgo.StickyBalancer()), newProtocol)
	}
	spread := l.addReader("Kafka group in all zones", nil, inOrder, logTopics()...)
	spread.meter.everyZone = true
	for _, z := range l.zones {
		start(spread, z, topics, kgo.ConsumerGroup(prefix+"spread"), kgo.Balancers(kgo.StickyBalancer()), newProtocol)
	}
	shared := l.addReader("Kafka share group", nil, anyOrder, logTopics()...)
	for range 2 {
		start(shared, nil, topics, kgo.ShareGroup(shareGroup))
	}
	return errors.Join(errs...)
}

// poll passes records to a reader until ctx ends. Each poll commits or accepts the records of the one before.
func (l *load) poll(ctx context.Context, client *kgo.Client, r *reader, interval time.Duration) {
	defer client.Close()
	for pause(ctx, interval) {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(topic string, partition int32, err error) {
			l.log.Warn("fetch failed", "client", r.name, "topic", topic, "partition", partition, "error", err)
			if _, truncated := errors.AsType[*kgo.ErrDataLoss](err); truncated {
				l.found.add(lost, r.name, "%v", err)
			}
		})
		fetches.EachRecord(func(record *kgo.Record) {
			id := ""
			for _, h := range record.Headers {
				if h.Key == idHeader {
					id = string(h.Value)
				}
			}
			r.receive(id, record.Value, record.Offset)
		})
	}
}

// kafkaIsDenied returns an error unless the ACL keeps the role from writing to deniedTopic.
func (l *load) kafkaIsDenied(ctx context.Context, at place) error {
	client, err := l.kafkaClient(at, "denied", kgo.UnknownTopicRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	switch err := client.ProduceSync(ctx, &kgo.Record{Topic: deniedTopic}).FirstErr(); {
	case err == nil:
		l.found.add(notDenied, "Kafka producer", "it has written to %s", deniedTopic)
	case !errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("writing to %s: %w", deniedTopic, err)
	}
	return nil
}
