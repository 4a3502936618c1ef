// Command probe is Sarama's part in the measurement of outages; see integration/cmd/outage/probes.go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	sarama.Logger = log.Default()
	config, brokers, name := sarama.NewConfig(), strings.Split(os.Args[2], ","), os.Args[4]
	config.RackID, config.Producer.Partitioner = "a", sarama.NewManualPartitioner
	config.Producer.Return.Successes, config.Producer.Return.Errors = true, false
	if os.Args[1] == "tuned" {
		config.Net.DialTimeout, config.Net.ReadTimeout, config.Net.WriteTimeout = 2*time.Second, 5*time.Second, 5*time.Second
		config.Metadata.RefreshFrequency = 30 * time.Second
	}
	partitions, err := strconv.Atoi(os.Args[5])
	check(err)
	producer, err := sarama.NewAsyncProducer(brokers, config)
	check(err)
	group, err := sarama.NewConsumerGroup(brokers, name, config)
	check(err)
	go produce(producer, int32(partitions))
	for {
		if err := group.Consume(context.Background(), []string{"in"}, handler{}); err != nil {
			log.Print(err)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func produce(producer sarama.AsyncProducer, partitions int32) {
	go func() {
		for m := range producer.Successes() {
			fmt.Println("sarama produce", m.Partition)
		}
	}()
	for range time.Tick(500 * time.Millisecond) {
		for partition := range partitions {
			producer.Input() <- &sarama.ProducerMessage{Topic: "out", Partition: partition, Value: sarama.StringEncoder("x")}
		}
	}
}

type handler struct{}

func (handler) Setup(sarama.ConsumerGroupSession) error {
	fmt.Println("sarama rebalance 0")
	return nil
}

func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		fmt.Println("sarama consume", m.Partition)
		session.MarkMessage(m, "")
	}
	return nil
}
