package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/frontend/kafka/relay"
	"geminga/pkg/frontend/kafka/sharing"
	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
)

// Frontend speaks Kafka's protocol.
type Frontend struct {
	own   Options
	core  *broker.Core
	log   *slog.Logger
	keys  []apiKey
	nodes nodes

	bundles      statelog.Bundles // of the coordinators
	groups       *coordinator.Coordinator
	shares       *sharing.Service
	relay        *relay.Client // nil without Options.Peers
	trips        *trips
	trims        trimWatchers
	leaderRacks  leaderRacks
	recentTopics recentTopics
	ids          knownIDs
	checkers     sync.Pool     // of *kafkabatch.Checker
	largeChecks  chan struct{} // has a token for each request whose batches are checked on a goroutine
	ahead        offsetlog.AheadBudget

	producerIDs atomic.Uint64 // of the topics' producers, one for each connection and partition
}

// New returns a front end to be passed to the broker's Open. The broker needs topic.Options.Offsets.
func New(o Options) *Frontend {
	f := &Frontend{own: o, keys: keyTable(), trips: newTrips(), ahead: offsetlog.AheadBudget{Bytes: maxReadAhead}}
	f.checkers.New = func() any { return new(kafkabatch.Checker) }
	f.largeChecks = make(chan struct{}, runtime.NumCPU())
	return f
}

// Attach opens the ports, and makes them known to the other brokers.
func (f *Frontend) Attach(ctx context.Context, core *broker.Core) error {
	f.core, f.log = core, core.Options.Logger
	f.nodes.setUp(core)
	core.Topics.AllowNumberingIf(f.nodes.allNumber)
	if f.own.Peers != nil {
		f.relay = relay.NewClient(core.Lifecycle.Context, f.own.Peers, f.isLive, f.log)
	}
	f.startGroups()
	f.startShareGroups()
	advertised := map[string]string{}
	for _, l := range f.own.Listeners {
		advertised[l.Name] = l.Advertised
		if l.Address == "" {
			continue
		}
		port := f.portOf(l)
		if l.TLS {
			port.TLS = f.own.TLSConfig
			if port.TLS == nil {
				return fmt.Errorf("the Kafka listener %s needs a certificate: set tlsCertificateFilePath and tlsKeyFilePath", l.Name)
			}
		}
		addr, err := core.Ingress.Listen(ctx, port)
		if err != nil {
			return fmt.Errorf("listen on %s (kafkaListeners): %w", l.Address, err)
		}
		if strings.HasSuffix(l.Advertised, ":0") {
			advertised[l.Name] = strings.TrimSuffix(l.Advertised, "0") + strconv.Itoa(addr.(*net.TCPAddr).Port)
		}
	}
	f.nodes.own = advertised
	go f.nodes.register(core.Lifecycle.Context)
	return nil
}

// Advertised returns the host:port that the clients of a listener are told for this broker.
func (f *Frontend) Advertised(listener string) string { return f.nodes.own[listener] }

func (f *Frontend) portOf(l Listener) ingress.Port {
	protocol := func(c *ingress.Conn) ingress.Session { return f.newConn(c, l.SASL) }
	return ingress.Port{Address: l.Address, Listener: l.Name, Protocol: protocol}
}

// Serve serves a connection that is not on the network, as one of the first listener.
func (f *Frontend) Serve(c net.Conn) error {
	return f.core.Ingress.ServeAt(c, f.portOf(f.own.Listeners[0]))
}
