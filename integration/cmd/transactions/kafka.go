package main

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type kafkaServer string

func (s kafkaServer) prepare(ctx context.Context, topics []string) (func(int) (int, error), error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(string(s)), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, client.Close)
	created, err := kadm.NewClient(client).CreateTopics(ctx, 1, -1, nil, topics...)
	return func(want int) (n int, err error) {
		for client.AddConsumeTopics(topics...); n < want && err == nil; {
			fetches := client.PollFetches(ctx)
			n, err = n+fetches.NumRecords(), fetches.Err()
		}
		return n, err
	}, cmp.Or(err, created.Error())
}

type kafkaWorker struct {
	client *kgo.Client
	topics []string
}

func (s kafkaServer) connect(name string, topics []string) (worker, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(string(s)), kgo.TransactionalID(name), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ConcurrentTransactionsBackoff(time.Millisecond))
	return &kafkaWorker{client, topics}, err
}

func (w *kafkaWorker) write(ctx context.Context, payload []byte, each int) error {
	if err := w.client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for _, topic := range w.topics {
		for range each {
			records = append(records, &kgo.Record{Topic: topic, Value: payload})
		}
	}
	return w.client.ProduceSync(ctx, records...).FirstErr()
}

func (w *kafkaWorker) commit(ctx context.Context) error {
	return w.client.EndTransaction(ctx, kgo.TryCommit)
}

func (w *kafkaWorker) close() { w.client.Close() }
