package main

import (
	"context"
	"errors"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
)

type pulsarServer string

func (s pulsarServer) prepare(ctx context.Context, topics []string) (func(int) (int, error), error) {
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: string(s), Logger: log.DefaultNopLogger()})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, client.Close)
	options := pulsar.ConsumerOptions{Topics: topics, SubscriptionName: "count"}
	keeper, err := client.Subscribe(options)
	if err != nil {
		return nil, err
	}
	keeper.Close()
	return func(want int) (n int, _ error) {
		consumer, err := client.Subscribe(options)
		for ; err == nil && n < want; n++ {
			if _, err := consumer.Receive(ctx); err != nil {
				return n, err
			}
		}
		return n, err
	}, nil
}

type pulsarWorker struct {
	client      pulsar.Client
	producers   []pulsar.Producer
	transaction pulsar.Transaction
}

func (s pulsarServer) connect(_ string, topics []string) (worker, error) {
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: string(s), EnableTransaction: true, Logger: log.DefaultNopLogger()})
	if err != nil {
		return nil, err
	}
	w := &pulsarWorker{client: client}
	for _, topic := range topics {
		// The client's batches keep the id of their first transaction.
		p, err := client.CreateProducer(pulsar.ProducerOptions{Topic: topic, DisableBatching: true})
		if err != nil {
			client.Close()
			return nil, err
		}
		w.producers = append(w.producers, p)
	}
	return w, nil
}

func (w *pulsarWorker) write(ctx context.Context, payload []byte, each int) (err error) {
	w.transaction, err = w.client.NewTransaction(time.Minute)
	if err != nil {
		return err
	}
	results := make(chan error, each*len(w.producers))
	for _, p := range w.producers {
		for range each {
			p.SendAsync(ctx, &pulsar.ProducerMessage{
				Payload: payload, Transaction: w.transaction,
			}, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) { results <- err })
		}
	}
	for range cap(results) {
		err = errors.Join(err, <-results)
	}
	return err
}

func (w *pulsarWorker) commit(ctx context.Context) error { return w.transaction.Commit(ctx) }

func (w *pulsarWorker) close() { w.client.Close() }
