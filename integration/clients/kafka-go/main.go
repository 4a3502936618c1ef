// Command kafka-go runs the checks of segmentio/kafka-go; see ../README.md.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"

	"geminga/pkg/frontend/kafka"
)

// fixture is what one check works with. Its topic and its group have the same name.
type fixture struct {
	name, brokers string
	codec         kafka.Compression
	dialer        kafka.Dialer
}

func main() {
	checks := map[string]func(context.Context, *fixture){
		"produce-consume/round-trip": roundTrip,
		"groups/commit":              commit,
		"seek/time":                  seek,
		"topic-admin/create-delete":  topicAdmin,
	}
	for _, codec := range []kafka.Compression{kafka.Gzip, kafka.Snappy, kafka.Lz4, kafka.Zstd} {
		checks["compression/"+codec.String()] = func(ctx context.Context, f *fixture) {
			f.codec = codec
			roundTrip(ctx, f)
		}
	}
	if topic := os.Getenv("MARKERS_TOPIC"); topic != "" {
		checks["two-protocols/markers"] = readsAndRests(topic, "a", "b", "c", "d")
		checks["two-protocols/compacted"] = readsAndRests(os.Getenv("COMPACTED_TOPIC"), "2")
	}
	if os.Getenv("PULSAR_CREDENTIALS") != "" {
		checks = map[string]func(context.Context, *fixture){"tls/certificate": certificate, "sasl-plain/password": password}
	}
	var running sync.WaitGroup
	for name, check := range checks {
		running.Go(func() { run(name, check) })
	}
	running.Wait()
}

func run(name string, check func(context.Context, *fixture)) {
	defer func() {
		if failure := recover(); failure != nil {
			fmt.Printf("FAIL %s: %v\n", name, failure)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	check(ctx, &fixture{name: os.Getenv("PREFIX") + "-" + strings.ReplaceAll(name, "/", "-"), brokers: os.Getenv("KAFKA_BROKERS")})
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

func equal[T comparable](want, got T) {
	if want != got {
		panic(fmt.Sprintf("want %v, got %v", want, got))
	}
}

func (f *fixture) addrs() []string { return strings.Split(f.brokers, ",") }

func (f *fixture) client() *kafka.Client {
	transport := &kafka.Transport{TLS: f.dialer.TLS, SASL: f.dialer.SASLMechanism}
	return &kafka.Client{Addr: kafka.TCP(f.addrs()...), Transport: transport}
}

func (f *fixture) awaitTopic(ctx context.Context, exists bool) {
	for client, tick := f.client(), time.Tick(20*time.Millisecond); ; <-tick {
		topic := must(client.Metadata(ctx, &kafka.MetadataRequest{Topics: []string{f.name}})).Topics[0]
		if exists == (len(topic.Partitions) > 0) {
			return
		}
	}
}

func (f *fixture) createTopic(ctx context.Context) {
	request := &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{{Topic: f.name, NumPartitions: 1, ReplicationFactor: 1}}}
	ok(must(f.client().CreateTopics(ctx, request)).Errors[f.name])
	f.awaitTopic(ctx, true)
}

// timeOf returns the timestamp of a number.
func timeOf(n int) time.Time {
	return time.Now().Truncate(24 * time.Hour).Add(time.Duration(n) * time.Millisecond)
}

// exchange sends a range of numbers, and reads them as a member of the group.
func (f *fixture) exchange(ctx context.Context, from, to int) {
	var messages []kafka.Message
	for n := from; n < to; n++ {
		messages = append(messages, kafka.Message{Value: []byte(strconv.Itoa(n)), Time: timeOf(n)})
	}
	client := f.client()
	writer := &kafka.Writer{
		Addr: client.Addr, Transport: client.Transport, Topic: f.name, Compression: f.codec, RequiredAcks: kafka.RequireAll,
		BatchTimeout: 10 * time.Millisecond,
	}
	ok(errors.Join(writer.WriteMessages(ctx, messages...), writer.Close()))
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: f.addrs(), Dialer: &f.dialer, Topic: f.name, GroupID: f.name, MaxWait: time.Second,
	})
	for n := from; n < to; n++ {
		m := must(reader.ReadMessage(ctx))
		equal(fmt.Sprint(n, " at ", n), fmt.Sprint(string(m.Value), " at ", m.Offset))
	}
	ok(reader.Close())
}

func roundTrip(ctx context.Context, f *fixture) {
	f.createTopic(ctx)
	f.exchange(ctx, 0, 100)
}

func commit(ctx context.Context, f *fixture) {
	roundTrip(ctx, f)
	f.exchange(ctx, 100, 110)
}

func seek(ctx context.Context, f *fixture) {
	roundTrip(ctx, f)
	conn := must(f.dialer.DialLeader(ctx, "tcp", f.addrs()[0], f.name, 0))
	equal(4, must(conn.ReadOffset(timeOf(4))))
	ok(conn.Close())
}

func topicAdmin(ctx context.Context, f *fixture) {
	f.createTopic(ctx)
	ok(must(f.client().DeleteTopics(ctx, &kafka.DeleteTopicsRequest{Topics: []string{f.name}})).Errors[f.name])
	f.awaitTopic(ctx, false)
}

// readsAndRests checks that a reader gets these values, and then waits for more instead of fetching again and again.
func readsAndRests(topic string, values ...string) func(context.Context, *fixture) {
	return func(ctx context.Context, f *fixture) {
		reader := kafka.NewReader(kafka.ReaderConfig{
			Brokers: f.addrs(), Topic: topic, MaxWait: time.Second, ErrorLogger: log.Default(),
		})
		for _, value := range values {
			equal(value, string(must(reader.ReadMessage(ctx)).Value))
		}
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		if m, err := reader.ReadMessage(ctx); !errors.Is(err, context.DeadlineExceeded) {
			panic(fmt.Sprintf("after the last value: %q at offset %d, error %v", m.Value, m.Offset, err))
		}
		if stats := reader.Stats(); stats.Fetches > 20 || stats.Errors > 0 {
			panic(fmt.Sprintf("%d fetches and %d errors in two seconds", stats.Fetches, stats.Errors))
		}
		ok(reader.Close())
	}
}

func pem(name string) string { return filepath.Join(os.Getenv("PULSAR_CREDENTIALS"), name+".pem") }

func (f *fixture) useTLS(protocol string) {
	f.brokers, f.dialer.TLS = os.Getenv("KAFKA_"+protocol+"_BROKERS"), &tls.Config{RootCAs: x509.NewCertPool()}
	f.dialer.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(pem("cacert"))))
}

func certificate(ctx context.Context, f *fixture) {
	f.useTLS("SSL")
	f.dialer.TLS.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(pem("client-cert"), pem("client-key")))}
	roundTrip(ctx, f)
}

func password(ctx context.Context, f *fixture) {
	f.useTLS("SASL_SSL")
	f.dialer.SASLMechanism = plain.Mechanism{Username: "admin", Password: "123456"}
	roundTrip(ctx, f)
}
