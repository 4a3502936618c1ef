package pulsar

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/broker/catalog"
	"geminga/pkg/broker/ingress"
	"geminga/pkg/broker/ownership"
	"geminga/pkg/broker/replicator"
	"geminga/pkg/broker/scalable"
	"geminga/pkg/broker/serving"
	"geminga/pkg/broker/txncoordinator"
	"geminga/pkg/observe/audit"
	"geminga/pkg/storage/metastore"
)

// Options are the settings that only Pulsar's protocol has. The names follow broker.conf.
type Options struct {
	ListenAddress    string // brokerServicePort: host:port; "" beside a TLS port: off
	ListenAddressTLS string // brokerServicePortTls; "": off
	TLSConfig        *tls.Config
	// What lookups answer; by default the addresses listened on.
	AdvertisedURL, AdvertisedURLTLS string
	BindAddresses, BindAddressesTLS []BindAddress

	HandshakeTimeout          time.Duration
	ExposeBrokerEntryMetadata bool // exposingBrokerEntryMetadataToClientEnabled

	// NoPorts listens on nothing: connections come by Serve. It is for tests in virtual time.
	NoPorts bool
}

// BindAddress is a port whose clients are answered with the addresses of a listener.
type BindAddress struct{ Listener, Address string }

// Frontend speaks Pulsar's binary protocol.
type Frontend struct {
	own   Options
	opts  *broker.Options
	log   *slog.Logger
	life  *metastore.Lifecycle
	audit *audit.Trail

	catalog   *catalog.Catalog
	listeners *ownership.Listeners
	lookups   *ownership.Lookups
	topics    *serving.Registry
	ingress   *ingress.Server
	metadata  *metastore.Store

	transactions *txncoordinator.Service // nil: they are off
	peerClients  *replicator.PeerClients
	scalable     *scalable.Service
	coordinators lastCoordinators

	commands             []command
	errors               errorTable
	states               []*loopState // by loop
	receipts, deliveries sync.Pool    // of blocks of outboxes
}

// New returns a front end to be passed to the broker's Open.
func New(o Options) *Frontend {
	if o.ListenAddressTLS == "" {
		o.ListenAddress = cmp.Or(o.ListenAddress, "127.0.0.1:6650")
	}
	o.HandshakeTimeout = cmp.Or(o.HandshakeTimeout, 10*time.Second)
	return &Frontend{own: o, commands: commandTable(), errors: errorTable{errorCodes(), fatalWords()}}
}

// Attach opens the ports, and gives the broker the addresses at which it is known.
func (s *Frontend) Attach(ctx context.Context, core *broker.Core) (err error) {
	s.opts, s.log, s.life, s.audit = core.Options, core.Options.Logger, core.Lifecycle, core.Audit
	s.catalog, s.listeners, s.lookups, s.topics, s.ingress = core.Catalog, core.Owners.Listeners, core.Owners.Lookups,
		core.Topics, core.Ingress
	s.metadata, s.transactions, s.peerClients, s.scalable = core.Metadata, core.Transactions, core.PeerClients, core.Scalable
	for _, l := range s.ingress.Group.Loops() {
		st := &loopState{}
		st.out.loop = l
		s.setUpOutbox(&st.out)
		s.states = append(s.states, st)
	}
	o, urls := &s.own, ownership.Endpoints{Plain: s.own.AdvertisedURL, TLS: s.own.AdvertisedURLTLS}
	if o.NoPorts {
		s.listeners.Advertise(ownership.Endpoints{Plain: "pulsar://" + o.ListenAddress})
		return nil
	}
	if o.ListenAddressTLS != "" && o.TLSConfig == nil {
		return errors.New("brokerServicePortTls is set, but there is no certificate")
	}
	plain, err := s.listen(ctx, "brokerServicePort", o.ListenAddress, o.BindAddresses, nil)
	if err != nil {
		return err
	}
	secure, err := s.listen(ctx, "brokerServicePortTls", o.ListenAddressTLS, o.BindAddressesTLS, o.TLSConfig)
	if err != nil {
		return err
	}
	if plain != nil {
		urls.Plain = cmp.Or(urls.Plain, "pulsar://"+plain.String())
	}
	if secure != nil {
		urls.TLS = cmp.Or(urls.TLS, "pulsar+ssl://"+secure.String())
	}
	s.listeners.Advertise(urls)
	return nil
}

// listen opens the ports of one scheme, and returns the address of the main one. That may be empty, or among binds.
func (s *Frontend) listen(
	ctx context.Context, setting, main string, binds []BindAddress, config *tls.Config,
) (addr net.Addr, err error) {
	if main != "" {
		port := ingress.Port{Address: main, TLS: config, Protocol: s.newConn}
		if i := slices.IndexFunc(binds, func(b BindAddress) bool { return b.Address == main }); i >= 0 {
			port.Listener = binds[i].Listener
		}
		if addr, err = s.ingress.Listen(ctx, port); err != nil {
			return nil, fmt.Errorf("listen on %s (%s): %w", main, setting, err)
		}
	}
	for _, b := range binds {
		if b.Address == main {
			continue
		}
		if _, err := s.ingress.Listen(ctx, ingress.Port{
			Address: b.Address, TLS: config, Listener: b.Listener, Protocol: s.newConn,
		}); err != nil {
			return nil, fmt.Errorf("listen on %s (bindAddresses): %w", b.Address, err)
		}
	}
	return addr, nil
}

// Serve serves a connection that exists already, for tests in one process.
func (s *Frontend) Serve(c net.Conn) error { return s.ingress.Serve(c, s.newConn) }
