package brokerd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"geminga/cmd/internal/brokerconf"
	"geminga/cmd/internal/daemon"
	"geminga/cmd/internal/settings"
	"geminga/cmd/internal/version"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/broker"
	"geminga/pkg/broker/membership"
	"geminga/pkg/broker/roster"
	"geminga/pkg/frontend/admin"
	"geminga/pkg/frontend/kafka"
	"geminga/pkg/frontend/pulsar"
	"geminga/pkg/observe/health"
	"geminga/pkg/observe/telemetry"
	"geminga/pkg/observe/traffic"
	"geminga/pkg/security/auth"
	"geminga/pkg/security/certs"
	"geminga/pkg/security/mtls"
	"geminga/pkg/security/origin"
	"geminga/pkg/storage/bookie"
	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/clusteruuid"
	"geminga/pkg/sys/network"
)

// Host is what a broker takes from its surroundings. The zero value is the machine and the process that it runs in.
type Host struct {
	Network   network.Network
	OpenStore func(objectstore.Address) (objectstore.Store, error)
	Log       io.Writer
	// SharedProcess says that other daemons run in this process, so that the scheduler is not this one's to tune.
	SharedProcess bool
}

// server is everything that a running brokerd holds, in the order in which it was opened.
type server struct {
	host    Host
	conf    *brokerconf.Config
	log     *slog.Logger
	tele    *telemetry.Telemetry
	traffic *traffic.Meter
	bookies []*bookie.Bookie // standalone only
	client  *bookieclient.Client
	broker  *broker.Server
	uuid    clusteruuid.Pin    // of the bookies' cluster
	kafka   *kafka.Frontend    // nil: no listener
	members membership.Members // gossip; unused in standalone
	roster  *roster.Roster     // nil in a standalone

	unknownSettings int
	formatPending   atomic.Bool // until raiseFormat has succeeded

	pulsar   *pulsar.Frontend
	gateways gateways

	http, https            *health.Server   // nil: closed
	webPorts               []*health.Server // these and those of bindAddresses
	serverCerts, peerCerts *certs.Source
	peers                  *http.Client        // calls other brokers
	credentials            auth.Client         // for those calls
	authenticator          *auth.Authenticator // nil: off
	origins                *origin.Guard

	links      *mtls.Endpoint // nil without TLS, and in a standalone
	dialBookie dialFunc       // nil: TCP

	stopBackground context.CancelFunc // ends join and what it has started
	background     sync.WaitGroup
	failed         chan error // why the daemon cannot go on
	signalled      bool       // it was told to stop
}

func runCommand(ctx context.Context, args []string) error { return Run(ctx, Host{}, args) }

// Run is the command brokerd run. It serves until ctx ends or the broker fails, and returns when all is closed.
func Run(ctx context.Context, host Host, args []string) error {
	conf, _, _, report, err := brokerconf.Parse("brokerd run", args)
	if err != nil {
		return err
	}
	if conf.MetadataURL == "" {
		return errNoBookies
	}
	bookies, err := conf.Bookies()
	if err != nil {
		return err
	}
	// Not localhost: that would send clients to themselves, and brokers on two machines would have one name.
	conf.Everywhere, err = os.Hostname()
	if err != nil {
		return fmt.Errorf("set advertisedAddress: %w", err)
	}
	s, err := newServer(host, conf, report)
	if err != nil {
		return err
	}
	if err := s.openLinks(); err != nil {
		return daemon.Finish(s.tele, "brokerd", err, s.close)
	}
	if err := s.openBroker(ctx, bookies); err != nil {
		return daemon.Finish(s.tele, "brokerd", err, s.close)
	}
	return daemon.Finish(s.tele, "brokerd", s.wait(ctx), s.close)
}

func newServer(host Host, conf *brokerconf.Config, report settings.Report) (*server, error) {
	conf.Log.InForce, conf.Log.Output = new(slog.LevelVar), host.Log
	conf.Options.LogLevelInForce = conf.Log.InForce
	tele, err := daemon.OpenTelemetry(conf.Log, telemetry.Options{
		ServiceName: "brokerd", Instance: conf.BrokerID(), Cluster: conf.Cluster,
	})
	if err != nil {
		return nil, err
	}
	report.Log(tele.Logger(), "brokerd")
	conf.ApplyMemory(tele.Logger())
	return &server{
		host: host, conf: conf, log: tele.Logger(), tele: tele, failed: make(chan error), unknownSettings: len(report.Unknown),
	}, nil
}

// openBroker opens what every broker has: the client of the bookies, the server, the HTTP port, and in the background, in
// a cluster, gossip.
func (s *server) openBroker(ctx context.Context, bookies []string) (err error) {
	s.conf.FindRack(ctx, s.log)
	if err := s.openAuthentication(); err != nil {
		return err
	}
	s.origins, err = s.conf.OriginGuard()
	if err != nil {
		return err
	}
	if err := s.openTLS(); err != nil {
		return err
	}
	if err := s.openWorker(); err != nil {
		return err
	}
	s.peers.Transport = s.uuid.Transport(s.peers.Transport)
	s.members.CheckForStrangers(s.host.Network, s.peers.Transport, s.conf.CallsByTLS(), s.log)
	s.peers.Transport = s.members.Transport(s.peers.Transport)
	s.addCredentials(s.members.Brokers)
	s.traffic, err = traffic.NewMeter(s.conf.Options.Rack, s.tele.MeterProvider(), traffic.OfBrokers()...)
	if err != nil {
		return err
	}
	s.client, err = bookieclient.Open(bookieclient.Options{
		Bookies: bookies, ClusterID: s.conf.BookieCluster, UUID: &s.uuid, Logger: s.log, MeterProvider: s.tele.MeterProvider(),
		Tracer: s.tele.Tracer(), Dial: s.dialBookie, Embedded: s.embedded(), Gather: true, Rack: s.conf.Options.Rack, Traffic: s.traffic,
	})
	if err != nil {
		return err
	}
	if err := s.checkCluster(ctx); err != nil {
		return err
	}
	o, front := s.conf.BrokerOptions(), s.conf.PulsarOptions()
	o.AdvertisedWebURL = s.conf.WebURL()
	o.ID = s.conf.BrokerID()
	o.Network, o.Replication.Dial = s.host.Network, network.Dialer(s.host.Network)
	s.addTLS(&o, &front)
	o.Authenticator, o.Transactions.Peers = s.authenticator, s.peers
	o.Replication.Credentials, o.Replication.TLSFiles = s.credentials, s.conf.TLS.Client.Options()
	s.formatPending.Store(s.neededFormat() > metadata.FirstFormat)
	o.Bookies, o.Store, o.Watch = s.client, &checkedStore{Client: s.client, needed: s.neededFormat()}, s.client.Watch
	o.CommitTime, o.LastEntry = s.client.CommitTime, s.client.LastEntry
	o.Standalone = s.standalone()
	if !o.Standalone {
		o.Members, o.TopicsAt = &s.members, admin.NonPersistentTopicsBy(s.peers)
		o.Access.OlderBrokers, o.Access.WithoutSubjects = s.members.WithoutACLs, s.members.WithoutContexts
		o.WithoutStoredRetention, o.WithoutLimits = s.members.WithoutContexts, s.members.WithoutContexts // all came with the same release
		o.Schemas.Registry.OlderBrokers = s.members.WithoutContexts
		o.Scalable.Peers, o.Scalable.OlderBrokers = s.peers, s.members.WithoutSegments
	}
	o.Logger, o.MeterProvider, o.Traffic = s.log, s.tele.MeterProvider(), s.traffic
	o.Tracer, o.Version = s.tele.Tracer(), version.ThisBuild().Version
	if files, asked := openFiles(), o.Limits.Connections; connectionLimit(files, asked) != asked {
		o.Limits.Connections = connectionLimit(files, asked)
		s.log.Info("clients may have as many connections as leave descriptors for others",
			"connections", o.Limits.Connections, "brokerMaxConnections", asked, "openFiles", files)
	}
	if err := s.addStores(&o); err != nil {
		return err
	}
	s.broker, err = broker.Open(ctx, o, s.frontends(front)...)
	if err != nil {
		return err
	}
	s.tele.SetSource(s.broker.Stats.Metrics)
	if err := errors.Join(s.openRoster(), s.openGateways()); err != nil {
		return err
	}
	if err := s.openHTTPPorts(); err != nil {
		return err
	}
	s.log.With("cluster", s.conf.Cluster).Info("brokerd listens", s.portsForLog()...)
	ctx, s.stopBackground = context.WithCancel(ctx)
	s.background.Go(func() { s.join(ctx, bookies) })
	s.background.Go(func() { s.traffic.Run(ctx) })
	s.background.Go(func() { daemon.OnHangup(ctx, s.reload) })
	return nil
}

func (s *server) openHTTPPorts() error {
	registry, err := s.newSchemaRegistry()
	if err != nil {
		return err
	}
	if err := s.openWebPorts(registry); err != nil {
		return err
	}
	return s.openSchemaRegistry(registry)
}

// checkCluster asks the bookies that answer for their cluster id. None answering is no error: they may come later.
func (s *server) checkCluster(ctx context.Context) error {
	if s.conf.BookieCluster == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := s.client.CheckCluster(ctx); err != nil {
		return fmt.Errorf("bookieClusterId is %q: %w: check metadataStoreUrl", s.conf.BookieCluster, err)
	}
	return nil
}

func (s *server) adminOptions() admin.Options {
	services := admin.BrokerOf(s.broker)
	services.Kafka = s.kafka.ForREST()
	return admin.Options{
		Options: health.Options{
			Network:  s.host.Network,
			Ready:    []health.Check{{Name: "broker", Func: s.checkReady}},
			Writable: s.writable,
			Warnings: s.warnings,
			Status:   s.status,
			Health:   s.healthy,
			Metrics:  s.tele.Handler(),
			Pprof:    s.conf.Pprof,
			Logger:   s.log,
		},
		Broker:  services,
		Origins: s.origins,
		Storage: s.storage,
		Roster:  s.roster,
		Daemon:  admin.Daemon{Report: s.report, Bookies: s.client},
		Client:  s.peers,
		Worker:  s.conf.Worker,
		PeerTLS: s.conf.CallsByTLS(),

		Authenticator:       s.authenticator,
		AuthenticateMetrics: s.conf.Authorization.Metrics,
	}
}

// wait returns nil after a signal, and else why the daemon cannot go on.
func (s *server) wait(ctx context.Context) error {
	if !s.host.SharedProcess {
		defer s.conf.Processors.Adapt()()
	}
	for _, b := range s.bookies {
		go func() {
			select {
			case err := <-b.Failed():
				select {
				case s.failed <- fmt.Errorf("an embedded bookie has failed: %w", err):
				case <-ctx.Done():
				}
			case <-ctx.Done():
			}
		}()
	}
	select {
	case <-ctx.Done():
		s.log.Info("signal received, shutting down")
		s.signalled = true
		return nil
	case err := <-s.failed:
		return err
	}
}

// webShutdown is how long a shutdown waits for HTTP requests. The longer brokerShutdownTimeoutMs is for handing over topics.
const webShutdown = 8 * time.Second

// close is safe after a partial open. The broker goes first: it answers what is under way and hands its topics over.
func (s *server) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), s.conf.Shutdown)
	defer cancel()
	if s.stopBackground != nil {
		s.stopBackground()
		s.background.Wait()
	}
	if s.signalled && s.roster != nil {
		s.background.Go(func() { s.roster.Leave(ctx) })
	}
	var errs []error
	s.gateways.closeSockets(ctx)
	if s.broker != nil {
		errs = append(errs, s.broker.Close(ctx))
	}
	s.gateways.closeClient()
	s.background.Wait()
	if c := s.members.Gossip(); c != nil {
		errs = append(errs, c.Close())
	}
	web, cancelWeb := context.WithTimeout(ctx, webShutdown)
	defer cancelWeb()
	for _, port := range s.webPorts {
		errs = append(errs, port.Close(web))
	}
	s.serverCerts.Close()
	s.peerCerts.Close()
	if s.client != nil {
		s.client.Shutdown()
	}
	for _, b := range s.bookies {
		errs = append(errs, b.Close(ctx))
	}
	s.links.Close()
	return errors.Join(errs...)
}

var errNoBookies = errors.New(
	"run needs the setting metadataStoreUrl=bookied:host:port,…; to try things out use brokerd standalone")

func (s *server) addStores(o *broker.Options) error {
	s.conf.WarnOfOffloadDriver(s.log)
	o.Tiering.BrokersWithout, o.Tiering.OlderBrokers = s.members.WithoutStores, s.members.WithoutStoreMarkers
	err := s.conf.AddStores(o, s.host.OpenStore)
	for _, store := range o.Tiering.Stores {
		s.log.Info("object store", "name", store.Name, "address", store.Address.String())
	}
	return err
}
