package kafkajava

import (
	"context"
	"fmt"
	"strings"

	"geminga/integration/perf/host"
	"geminga/integration/perf/peers"
	"geminga/integration/perf/scenario"
	"geminga/integration/perf/target"
)

// server is Geminga or Kafka, with all its processes.
type server struct {
	name, hosts, dir string
	meter            *host.Meter
	count            func() host.Events // of the daemons; nil for Kafka
	stop             func() error

	topics  map[string]bool
	written int     // the number in the name of the backlog's topic
	records float64 // in that topic
	unread  bool    // nobody has read that yet
}

func (s *server) backlog() string { return fmt.Sprint("backlog-", s.written) }

func newServer(name, url, dir string) *server {
	return &server{name: name, hosts: strings.TrimPrefix(url, "kafka://"), dir: dir, topics: map[string]bool{}}
}

// startGeminga starts a standalone, or one broker and three bookies.
func startGeminga(ctx context.Context, name, bin, dir string, copies int) (*server, error) {
	sets := []string{"broker.pprofEnabled=true"}
	if copies > 1 {
		sets = append(sets, "cluster.brokers=1", fmt.Sprint("cluster.bookies=", copies), "bookie.pprofEnabled=true")
	}
	shape, err := scenario.Select([]string{"steady-5000"}, sets...)
	if err != nil {
		return nil, err
	}
	running, err := (&target.Target{Bin: bin, Protocol: "kafka"}).Start(ctx, shape[0], dir, nil)
	if err != nil {
		return nil, err
	}
	s := newServer(name, running.Address.URL, dir)
	s.meter, s.stop = running.Meter, running.Stop
	s.count = func() host.Events { return running.Count(ctx) }
	return s, nil
}

func startKafka(ctx context.Context, cache, dir string, copies int) (*server, error) {
	kafka := peers.Kafka()
	running, err := kafka.Start(ctx, peers.Options{Cache: cache, Data: dir, Copies: copies})
	if err != nil {
		return nil, err
	}
	s := newServer("Kafka "+kafka.Version, running.Address.URL, dir)
	s.meter, s.stop = host.NewMeter(running.PIDs()...), running.Stop
	return s, nil
}
