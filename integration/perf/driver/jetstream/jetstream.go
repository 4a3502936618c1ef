// Package jetstream drives NATS JetStream with nats.go. A topic is a stream in files, with a subject for each consumer.
package jetstream

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"geminga/integration/perf/driver"
	"geminga/integration/perf/scenario"
)

const (
	// A stream refuses messages when too many wait; it does not slow its producers down.
	maxWindow = 2000
	// A server drops a client for which 64 MiB are waiting.
	maxPullBytes = 16 << 20
	// Pulsar's client groups its acknowledgements for as long.
	ackEvery = 100 * time.Millisecond
)

// Driver implements driver.Driver.
type Driver struct{}

// Fit implements driver.Driver.
func (Driver) Fit(s *scenario.Scenario) (string, error) {
	switch {
	case s.Schema:
		return "", errors.New("JetStream has no schemas")
	case s.Batching:
		return "", errors.New("nats.go does not gather messages into batches")
	case s.Restart.What == scenario.Consumers:
		return "", errors.New("JetStream redelivers what a consumer left behind after newer messages, so it promises no order here")
	case s.Type != "Key_Shared" && s.Consumers > 1:
		return "", fmt.Errorf("subjects stand in for Key_Shared only, not for %s", s.Type)
	}
	most := max(maxWindow, s.Producers)
	s.Window = min(s.Window, most)
	return fmt.Sprintf("File store, a subject for each consumer, cumulative acknowledgements, at most %d in flight.", most), nil
}

// Session implements driver.Driver.
func (Driver) Session(a driver.Address, s *scenario.Scenario) driver.Session {
	return &session{url: a.URL, load: s, closed: make(chan struct{})}
}

type session struct {
	url     string
	load    *scenario.Scenario
	streams []string
	clients []jetstream.JetStream
	closed  chan struct{}
	entries atomic.Int64
}

func (s *session) connect() (jetstream.JetStream, error) {
	c, err := nats.Connect(s.url, nats.Timeout(s.load.Timeout))
	if err != nil {
		return nil, err
	}
	return jetstream.New(c, jetstream.WithPublishAsyncMaxPending(s.load.Window+1), jetstream.WithDefaultTimeout(s.load.Timeout))
}

func (s *session) Open(ctx context.Context) (string, error) {
	for range s.load.Clients() {
		c, err := s.connect()
		if err != nil {
			return "", err
		}
		s.clients = append(s.clients, c)
	}
	for _, name := range driver.TopicNames(s.load.Topics) {
		_, err := s.clients[0].CreateStream(ctx, jetstream.StreamConfig{
			Name: name, Subjects: []string{name + ".*"}, Storage: jetstream.FileStorage, Replicas: s.load.Cluster.Copies(),
		})
		if err != nil {
			return "", err
		}
		s.streams = append(s.streams, name)
	}
	return s.clients[0].Conn().ConnectedServerVersion(), nil
}

func subject(stream string, consumer int) string { return fmt.Sprint(stream, ".", consumer) }

func (s *session) Producer(i int) (driver.Producer, error) {
	subjects := make([]string, s.load.Consumers)
	for n := range subjects {
		subjects[n] = subject(s.streams[i%len(s.streams)], n)
	}
	pending := make(chan *driver.Message, s.load.Window/s.load.Producers)
	go s.confirm(pending)
	return func(m *driver.Message) {
		future, err := s.clients[i%len(s.clients)].PublishAsync(subjects[m.Partition], m.Payload)
		if err != nil {
			m.Done(err)
			return
		}
		m.Native = future
		pending <- m
	}, nil
}

func (s *session) confirm(pending <-chan *driver.Message) {
	for {
		select {
		case m := <-pending:
			future := m.Native.(jetstream.PubAckFuture)
			select {
			case <-future.Ok():
				s.entries.Add(1)
				m.Done(nil)
			case err := <-future.Err():
				m.Done(err)
			case <-s.closed:
			}
		case <-s.closed:
			return
		}
	}
}

func (s *session) Consumer(ctx context.Context, subscription, i int, receive driver.Receiver) (func(), error) {
	client, err := s.connect()
	if err != nil {
		return nil, err
	}
	var pulls []jetstream.ConsumeContext
	stop := func() {
		for _, p := range pulls {
			p.Stop()
		}
		client.Conn().Close()
	}
	for _, stream := range s.streams {
		c, err := client.CreateConsumer(ctx, stream, jetstream.ConsumerConfig{
			Durable: fmt.Sprintf("application-%d-%d", subscription, i), FilterSubject: subject(stream, i),
			AckPolicy: jetstream.AckAllPolicy, MaxAckPending: -1,
		})
		var pull jetstream.ConsumeContext
		if err == nil {
			pull, err = c.Consume(handler(receive), s.pullOptions()...)
		}
		if err != nil {
			stop()
			return nil, err
		}
		pulls = append(pulls, pull)
	}
	return stop, nil
}

func (s *session) pullOptions() []jetstream.PullConsumeOpt {
	options := []jetstream.PullConsumeOpt{jetstream.PullMaxMessages(min(1000, max(2, maxPullBytes/s.load.Size/len(s.streams))))}
	if s.load.Cluster.Copies() > 1 { // a new consumer's first pull may get no answer, and by default the client waits 30 s
		options = append(options, jetstream.PullExpiry(4*time.Second))
	}
	return options
}

// handler acknowledges the newest message some time after the oldest that is not acknowledged.
func handler(receive driver.Receiver) jetstream.MessageHandler {
	var mu sync.Mutex
	var newest jetstream.Msg
	ack := func() {
		mu.Lock()
		defer mu.Unlock()
		_ = newest.Ack() // if it is lost the messages come again, which the check sees
		newest = nil
	}
	return func(m jetstream.Msg) {
		receive(m.Data(), 0) // ids matter after restarts only
		mu.Lock()
		defer mu.Unlock()
		if newest == nil {
			time.AfterFunc(ackEvery, ack)
		}
		newest = m
	}
}

func (s *session) Entries() int64 { return s.entries.Load() }

func (s *session) Close(ctx context.Context) error {
	close(s.closed)
	var errs []error
	for _, name := range s.streams {
		errs = append(errs, s.clients[0].DeleteStream(ctx, name))
	}
	for _, c := range s.clients {
		c.Conn().Close()
	}
	return errors.Join(errs...)
}
