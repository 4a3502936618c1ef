package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/apache/pulsar-client-go/pulsaradmin"
	"github.com/apache/pulsar-client-go/pulsaradmin/pkg/utils"
)

const wait = 40 * time.Second

type (
	producing = pulsar.ProducerOptions
	consuming = pulsar.ConsumerOptions
	message   = pulsar.ProducerMessage
)

// session is what a check works with: clients and a topic of its own.
type session struct {
	client pulsar.Client
	admin  pulsaradmin.Client
	topic  string
	name   utils.TopicName
}

func newSession(check string) *session {
	url, namespace := os.Getenv("PULSAR_URL"), os.Getenv("NAMESPACE")
	feature, _, _ := strings.Cut(check, "/")
	switch feature {
	case "http-lookup":
		url = os.Getenv("PULSAR_HTTP_URL")
	case "deduplication":
		namespace += "-dedup"
	}
	topic := "persistent://" + namespace + "/" + strings.ReplaceAll(check, "/", "-")
	return &session{
		client: must(pulsar.NewClient(pulsar.ClientOptions{URL: url, Logger: log.DefaultNopLogger()})),
		admin:  must(pulsaradmin.NewClient(&pulsaradmin.Config{WebServiceURL: os.Getenv("PULSAR_HTTP_URL")})),
		topic:  topic,
		name:   *must(utils.GetTopicName(topic)),
	}
}

func (s *session) producer(o producing) pulsar.Producer {
	o.Topic = cmp.Or(o.Topic, s.topic)
	return must(s.client.CreateProducer(o))
}

func (s *session) refusesProducer(o producing, code string) {
	o.Topic = s.topic
	if _, err := s.client.CreateProducer(o); err == nil || !strings.Contains(err.Error(), code) {
		fail("got %v, want %s", err, code)
	}
}

func (s *session) consumer(o consuming) pulsar.Consumer {
	if o.Topics == nil && o.TopicsPattern == "" {
		o.Topic = cmp.Or(o.Topic, s.topic)
	}
	o.SubscriptionName = cmp.Or(o.SubscriptionName, "s")
	o.SubscriptionInitialPosition = pulsar.SubscriptionPositionEarliest
	o.NackRedeliveryDelay, o.AutoDiscoveryPeriod = 100*time.Millisecond, time.Second
	return must(s.client.Subscribe(o))
}

func publish(p pulsar.Producer, m message) { must(p.Send(context.Background(), &m)) }

func send(p pulsar.Producer, contents ...string) {
	for _, content := range contents {
		publish(p, message{Payload: []byte(content)})
	}
}

func receive(c pulsar.Consumer) pulsar.Message {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	return must(c.Receive(ctx))
}

func expect(c pulsar.Consumer, contents ...string) []pulsar.Message {
	messages := make([]pulsar.Message, len(contents))
	for i, content := range contents {
		messages[i] = receive(c)
		equal(string(messages[i].Payload()), content)
	}
	return messages
}

func eventually(holds func() bool) {
	for start := time.Now(); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Since(start) > wait {
			fail("timed out")
		}
	}
}

func equal[T comparable](got, want T) {
	if got != want {
		fail("got %v, want %v", got, want)
	}
}

func ok(err error) { equal(err, nil) }

func must[T any](v T, err error) T {
	ok(err)
	return v
}

// fail ends the check, and names the nearest caller outside this file.
func fail(format string, args ...any) {
	for depth := 1; ; depth++ {
		if _, file, line, _ := runtime.Caller(depth); filepath.Base(file) != "session.go" {
			panic(fmt.Sprintf("%s:%d: %s", filepath.Base(file), line, fmt.Sprintf(format, args...)))
		}
	}
}
