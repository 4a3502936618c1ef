//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/franz-go/pkg/kgo"
)

// goProbeCommand as the first argument makes this program a probe; see probes.go.
const goProbeCommand = "probe"

// runGoProbe returns only with an error.
func runGoProbe(args []string) error {
	tuned, brokers, url, group := args[0] == "tuned", args[1], args[2], args[3]
	failed := make(chan error)
	go func() { failed <- probeFranz(tuned, brokers, group) }()
	go func() { failed <- probePulsar(tuned, url, group) }()
	return <-failed
}

func probeFranz(tuned bool, brokers, group string) error {
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Rack("a"), kgo.ConsumerGroup(group), kgo.ConsumeTopics("in"),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, now)),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { fmt.Println("franz-go rebalance 0") }),
	}
	if tuned {
		options = append(options, kgo.DialTimeout(2*time.Second), kgo.RequestTimeoutOverhead(2*time.Second),
			kgo.ProduceRequestTimeout(3*time.Second), kgo.FetchMaxWait(time.Second), kgo.MetadataMinAge(time.Second))
	}
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	go func() {
		for range time.Tick(tick) {
			for partition := range int32(partitions) {
				cl.Produce(context.Background(), &kgo.Record{Topic: "out", Partition: partition, Value: []byte("x")}, noteProduced)
			}
		}
	}()
	for {
		cl.PollFetches(context.Background()).EachRecord(func(r *kgo.Record) { fmt.Println("franz-go consume", r.Partition) })
	}
}

func now() string { return time.Now().Format(time.TimeOnly + " ") }

func noteProduced(r *kgo.Record, err error) {
	if err == nil {
		fmt.Println("franz-go produce", r.Partition)
	}
}

func probePulsar(tuned bool, url, subscription string) error {
	options := pulsar.ClientOptions{URL: url}
	if tuned {
		options.ConnectionTimeout, options.KeepAliveInterval, options.OperationTimeout = 2*time.Second, 2*time.Second, 5*time.Second
	}
	client, err := pulsar.NewClient(options)
	if err != nil {
		return err
	}
	for partition := range partitions {
		producer, err := client.CreateProducer(pulsar.ProducerOptions{Topic: fmt.Sprint("out-partition-", partition)})
		if err != nil {
			return err
		}
		go keepSending(producer, partition)
	}
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{
		Topic: "in", SubscriptionName: "pulsar-" + subscription, Type: pulsar.Shared,
	})
	if err != nil {
		return err
	}
	for {
		m, err := consumer.Receive(context.Background())
		if err != nil {
			return err
		}
		fmt.Println("pulsar-go consume", m.ID().PartitionIdx())
		_ = consumer.Ack(m) // the message comes again
	}
}

func keepSending(producer pulsar.Producer, partition int) {
	sent := func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
		if err == nil {
			fmt.Println("pulsar-go produce", partition)
		}
	}
	for range time.Tick(tick) {
		producer.SendAsync(context.Background(), &pulsar.ProducerMessage{Payload: []byte("x")}, sent)
	}
}
