package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"

	"geminga/pkg/broker"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/statelog"
	"geminga/pkg/frontend/kafka/coordinator"
	"geminga/pkg/messaging/offsetlog"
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
	recentTopics recentTopics
	ahead        offsetlog.AheadBudget

	producerIDs atomic.Uint64 // of the topics' producers, one for each connection and partition
}

// New returns a front end to be passed to the broker's Open. The broker needs topic.Options.Offsets.
func New(o Options) *Frontend {
	return &Frontend{own: o, keys: keyTable(), ahead: offsetlog.AheadBudget{Bytes: maxReadAhead}}
}

// Attach opens the ports, and makes them known to the other brokers.
func (f *Frontend) Attach(ctx context.Context, core *broker.Core) error {
	f.core, f.log = core, core.Options.Logger
	f.nodes.setUp(core)
	f.startGroups()
	advertised := map[string]string{}
	for _, l := range f.own.Listeners {
		port := ingress.Port{Address: l.Address, Listener: l.Name, Protocol: func(c *ingress.Conn) ingress.Session { return f.newConn(c, l.SASL) }}
		if l.TLS {
			if port.TLS = f.own.TLSConfig; port.TLS == nil {
				return fmt.Errorf("the Kafka listener %s needs a certificate: set tlsCertificateFilePath and tlsKeyFilePath", l.Name)
			}
		}
		addr, err := core.Ingress.Listen(ctx, port)
		if err != nil {
			return fmt.Errorf("listen on %s (kafkaListeners): %w", l.Address, err)
		}
		if advertised[l.Name] = l.Advertised; strings.HasSuffix(l.Advertised, ":0") {
			advertised[l.Name] = strings.TrimSuffix(l.Advertised, "0") + strconv.Itoa(addr.(*net.TCPAddr).Port)
		}
	}
	f.nodes.own = advertised
	go f.nodes.register(core.Lifecycle.Context)
	return nil
}

// Advertised returns the host:port that the clients of a listener are told for this broker.
func (f *Frontend) Advertised(listener string) string { return f.nodes.own[listener] }
