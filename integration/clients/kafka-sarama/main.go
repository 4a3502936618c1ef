// Command kafka-sarama runs the checks of Sarama; see ../README.md.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// fixture is what one check works with. Its topic and its group have the same name.
type fixture struct {
	name, brokers string
	*sarama.Config
}

func main() {
	checks := map[string]func(*fixture){
		"produce-consume/round-trip": func(f *fixture) { f.exchange(0, 100) },
		"groups/commit": func(f *fixture) {
			f.exchange(0, 10)
			f.exchange(10, 20)
		},
		"idempotence/round-trip": func(f *fixture) {
			f.Producer.Idempotent, f.Net.MaxOpenRequests = true, 1
			f.exchange(0, 100)
		},
		"topic-admin/create-grow-delete": topicAdmin,
		"configs/alter":                  configs,
	}
	for _, codec := range []sarama.CompressionCodec{
		sarama.CompressionGZIP, sarama.CompressionSnappy, sarama.CompressionLZ4, sarama.CompressionZSTD,
	} {
		checks["compression/"+codec.String()] = func(f *fixture) {
			f.Producer.Compression = codec
			f.exchange(0, 100)
		}
	}
	if topic := os.Getenv("MARKERS_TOPIC"); topic != "" {
		checks["two-protocols/markers"] = reads(topic, "a", "b", "c", "d")
		checks["two-protocols/compacted"] = reads(os.Getenv("COMPACTED_TOPIC"), "2")
	}
	if os.Getenv("PULSAR_CREDENTIALS") != "" {
		checks = map[string]func(*fixture){"tls/certificate": certificate, "sasl-plain/password": password}
	}
	var running sync.WaitGroup
	for name, check := range checks {
		running.Go(func() { run(name, check) })
	}
	running.Wait()
}

func run(name string, check func(*fixture)) {
	defer func() {
		if failure := recover(); failure != nil {
			fmt.Printf("FAIL %s: %v\n", name, failure)
		}
	}()
	f := &fixture{os.Getenv("PREFIX") + "-" + strings.ReplaceAll(name, "/", "-"), os.Getenv("KAFKA_BROKERS"), sarama.NewConfig()}
	f.Producer.Return.Successes, f.Producer.RequiredAcks, f.Consumer.Offsets.Initial = true, sarama.WaitForAll, sarama.OffsetOldest
	check(f)
	fmt.Println("PASS", name)
}

func ok(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	ok(err)
	return v
}

func until(what string, condition func() bool) {
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			panic("waited in vain for " + what)
		}
	}
}

func (f *fixture) addrs() []string { return strings.Split(f.brokers, ",") }

// exchange sends a range of numbers, and reads them as a member of the group.
func (f *fixture) exchange(from, to int) {
	var messages []*sarama.ProducerMessage
	for n := from; n < to; n++ {
		messages = append(messages, &sarama.ProducerMessage{Topic: f.name, Value: sarama.StringEncoder(strconv.Itoa(n))})
	}
	producer := must(sarama.NewSyncProducer(f.addrs(), f.Config))
	ok(errors.Join(producer.SendMessages(messages), producer.Close()))

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	group, m := must(sarama.NewConsumerGroup(f.addrs(), f.name, f.Config)), &member{from, to}
	ok(errors.Join(group.Consume(ctx, []string{f.name}, m), group.Close()))
	if m.next != to {
		panic(fmt.Sprintf("number %d did not come in its place", m.next))
	}
}

type member struct{ next, end int }

func (*member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		if string(message.Value) != strconv.Itoa(m.next) || message.Offset != int64(m.next) {
			break
		}
		session.MarkMessage(message, "")
		m.next++
		if m.next == m.end {
			break
		}
	}
	return nil
}

func (f *fixture) createTopic() sarama.ClusterAdmin {
	admin := must(sarama.NewClusterAdmin(f.addrs(), f.Config))
	ok(admin.CreateTopic(f.name, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	return admin
}

func topicAdmin(f *fixture) {
	admin := f.createTopic()
	ok(admin.CreatePartitions(f.name, 3, nil, false))
	until("three partitions", func() bool { return len(must(admin.DescribeTopics([]string{f.name}))[0].Partitions) == 3 })
	ok(admin.DeleteTopic(f.name))
	until("the topic to go", func() bool { return must(admin.ListTopics())[f.name].NumPartitions == 0 })
}

func configs(f *fixture) {
	admin := f.createTopic()
	change := map[string]sarama.IncrementalAlterConfigsEntry{"retention.ms": {Value: new("3600000")}}
	ok(admin.IncrementalAlterConfig(sarama.TopicResource, f.name, change, false))
	until("the config", func() bool {
		return must(admin.DescribeConfig(sarama.ConfigResource{
			Type: sarama.TopicResource, Name: f.name, ConfigNames: []string{"retention.ms"},
		}))[0].Value == "3600000"
	})
}

// reads checks that a topic has these values and no more.
func reads(topic string, values ...string) func(*fixture) {
	return func(f *fixture) {
		f.Consumer.IsolationLevel, f.Consumer.Return.Errors = sarama.ReadCommitted, true
		partition := must(must(sarama.NewConsumer(f.addrs(), f.Config)).ConsumePartition(topic, 0, sarama.OffsetOldest))
		for patience := time.Minute; ; values = values[1:] {
			if len(values) == 0 {
				patience = time.Second
			}
			select {
			case m := <-partition.Messages():
				if len(values) == 0 || string(m.Value) != values[0] {
					panic(fmt.Sprintf("got %q, and these are left: %q", m.Value, values))
				}
			case err := <-partition.Errors():
				panic(err)
			case <-time.After(patience):
				if len(values) > 0 {
					panic(fmt.Sprintf("waited in vain for %q", values))
				}
				return
			}
		}
	}
}

func pem(name string) string { return filepath.Join(os.Getenv("PULSAR_CREDENTIALS"), name+".pem") }

func (f *fixture) useTLS(protocol string) {
	f.brokers, f.Net.TLS.Enable, f.Net.TLS.Config = os.Getenv("KAFKA_"+protocol+"_BROKERS"), true,
		&tls.Config{RootCAs: x509.NewCertPool()}
	f.Net.TLS.Config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(pem("cacert"))))
}

func certificate(f *fixture) {
	f.useTLS("SSL")
	f.Net.TLS.Config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(pem("client-cert"), pem("client-key")))}
	f.exchange(0, 10)
}

func password(f *fixture) {
	f.useTLS("SASL_SSL")
	f.Net.SASL.Enable, f.Net.SASL.User, f.Net.SASL.Password = true, "admin", "123456"
	f.exchange(0, 10)
}
