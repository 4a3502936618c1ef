package bookied

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"sync"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/observe/health"
	"geminga/pkg/observe/telemetry"
	"geminga/pkg/security/mtls"
	"geminga/pkg/storage/bookie"
	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/cluster"
	"geminga/pkg/sys/network"
)

// Host is what a bookie takes from its surroundings. The zero value is the machine and the process that it runs in. Only that one
// can prepare an empty directory at the first start.
type Host struct {
	Network network.Network
	Disk    vfs.FS // of all but the metadata group, whose library does its own I/O
	Log     io.Writer
	// SharedProcess says that other daemons run in this process, so that the scheduler is not this one's to tune.
	SharedProcess bool
}

func (h Host) disk() vfs.FS { return cmp.Or[vfs.FS](h.Disk, vfs.Disk{}) }

// server is everything that a running bookied holds, in the order in which it was opened.
type server struct {
	host   Host
	conf   *config
	log    *slog.Logger
	tele   *telemetry.Telemetry
	tls    *mtls.Endpoint
	bookie *bookie.Bookie
	gossip *cluster.Cluster
	http   *health.Server

	stopBackground context.CancelFunc // ends logReadiness and followGossip
	background     sync.WaitGroup
}

func runCommand(ctx context.Context, args []string) error { return Run(ctx, Host{}, args) }

// Run is the command bookied run. It serves until ctx ends or the bookie fails, and returns when all is closed.
func Run(ctx context.Context, host Host, args []string) error {
	conf, set, data, report, err := parseConfig("bookied run", args)
	if err != nil {
		return err
	}
	if data == "" {
		return errors.New("run needs --data, a directory prepared by bookied init")
	}
	self, err := datadir.ReadCluster(host.disk(), data)
	if errors.Is(err, fault.ErrNotInitialized) && conf.first != (firstStartFlags{}) {
		self = &datadir.Cluster{Identity: datadir.Identity{BookieID: conf.first.id, ClusterID: conf.first.clusterID}}
	} else if err != nil {
		return err
	}
	conf.log.Output = host.Log
	tele, err := daemon.OpenTelemetry(conf.log, telemetry.Options{
		ServiceName: "bookied", Instance: self.BookieID, Cluster: self.ClusterID,
	})
	if err != nil {
		return err
	}
	s := &server{host: host, conf: conf, log: tele.Logger(), tele: tele}
	report.Log(s.log, "bookied")
	if err := conf.fit(s.log, host.disk(), data); err != nil {
		return daemon.Finish(s.tele, "bookied", err, s.close)
	}
	if err := s.openTLS(); err != nil {
		return daemon.Finish(s.tele, "bookied", err, s.close)
	}
	switch err := s.firstStart(ctx, data); {
	case errors.Is(err, context.Canceled):
		return daemon.Finish(s.tele, "bookied", nil, s.close)
	case err != nil:
		return daemon.Finish(s.tele, "bookied", err, s.close)
	}
	if now, err := datadir.ReadCluster(host.disk(), data); err == nil && now.BookieID != self.BookieID {
		s.log.Warn("the directory was lost: starting again under a new id", "lost", self.BookieID, "bookie", now.BookieID)
		if err := daemon.Finish(s.tele, "bookied", nil, s.close); err != nil {
			return err
		}
		return Run(ctx, host, args) // the telemetry carries the id
	}
	conf.placement.nodeRack.Fill(ctx, daemon.OwnKubernetes(), set, s.log)
	conf.values = set.Values()
	if err := s.open(ctx, data); err != nil {
		return daemon.Finish(s.tele, "bookied", err, s.close)
	}
	return daemon.Finish(s.tele, "bookied", s.wait(ctx, data), s.close)
}

func (s *server) open(ctx context.Context, data string) (err error) {
	_ = endWait(data) // the process of a pod that was deleted by force may still hold the directory
	options := s.conf.bookieOptions(data)
	options.Logger, options.MeterProvider, options.Tracer = s.log, s.tele.MeterProvider(), s.tele.Tracer()
	options.Report, options.FS = s.report, s.host.disk()
	s.bookie, err = s.openBookie(ctx, options)
	if err != nil {
		return err
	}
	s.gossip, err = cluster.Open(s.gossipOptions())
	if err != nil {
		return fmt.Errorf("gossipPort: %w", err)
	}
	s.http, err = health.Open(s.httpOptions(), s.guardHTTP)
	if err != nil {
		return fmt.Errorf("httpServerPort: %w", err)
	}
	s.log.Info("bookied listens", "bookie", s.bookie.BookieID(), "cluster", s.bookie.ClusterID(),
		"grpc", s.bookie.Address(), "http", s.http.Addr().String(), "data", data)
	ctx, s.stopBackground = context.WithCancel(context.WithoutCancel(ctx)) // the bookie may serve on after a signal
	s.background.Go(func() { s.logReadiness(ctx) })
	s.background.Go(func() { s.followGossip(ctx) })
	return nil
}

// followGossip passes the addresses that gossip reports for other bookies to this one. It needs them when most bookies have
// restarted at new addresses. In the other direction, it passes on the cluster's UUID.
func (s *server) followGossip(ctx context.Context) {
	changed, stop := s.gossip.Subscribe()
	defer stop()
	known, pinned := map[string]string{}, s.bookie.UUIDKnown()
	for {
		for _, m := range s.gossip.Members() {
			at := m.Services["grpc"]
			if m.Role == cluster.Bookie && m.Name != s.bookie.BookieID() && at != known[m.Name] {
				known[m.Name] = at
				s.bookie.PeerDiscovered(m.Name, at)
			}
		}
		select {
		case <-changed:
		case <-pinned:
			pinned = nil
			if err := s.gossip.AnnounceUUID(); err != nil {
				s.log.Warn("cannot gossip the UUID of the cluster", "error", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (s *server) gossipOptions() cluster.Options {
	return cluster.Options{
		Name: s.bookie.BookieID(), Role: cluster.Bookie, Cluster: s.bookie.ClusterID(),
		Services: map[string]string{"grpc": s.bookie.Address(), cluster.ServiceFormat: strconv.Itoa(metadata.Format)},
		UUID:     s.bookie.ClusterUUID(), Bind: s.conf.address(s.conf.gossip), Advertise: s.conf.gossipAdvertise(),
		Join: s.conf.join, SecretKey: []byte(s.conf.gossipKey), Keyring: s.conf.links.Keyring(),
		Network: s.host.Network, Logger: s.log, MeterProvider: s.tele.MeterProvider(),
	}
}

func (s *server) httpOptions() health.Options {
	return health.Options{
		Address:  s.conf.address(s.conf.httpPort),
		Network:  s.host.Network,
		Ready:    []health.Check{{Name: "bookie", Func: s.ready}, {Name: "entries", Func: s.checkEntries}},
		Status:   s.status,
		Writable: s.bookie.DiskFull,
		Warnings: s.bookie.Warnings,
		Metrics:  s.tele.Handler(),
		Pprof:    s.conf.pprof,
		Logger:   s.log,
	}
}

// wait returns nil after a signal, and the reason when the bookie has failed.
func (s *server) wait(ctx context.Context, data string) error {
	if !s.host.SharedProcess {
		defer s.conf.processors.Adapt()()
	}
	go daemon.OnHangup(ctx, func() { s.log.Warn("bookied ignores SIGHUP: it reads its settings only when it starts") })
	select {
	case <-ctx.Done():
		s.log.Info("signal received, shutting down")
		return s.awaitStop(ctx, data)
	case err := <-s.bookie.Failed():
		return fmt.Errorf("the bookie has failed and must be started again: %w", err)
	}
}

// close is safe after a partial open. Gossip goes first, so that others stop asking.
func (s *server) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), s.conf.shutdown)
	defer cancel()
	if s.stopBackground != nil {
		s.stopBackground()
		s.background.Wait()
	}
	var errs []error
	if s.gossip != nil {
		errs = append(errs, s.gossip.Close())
	}
	if s.http != nil {
		errs = append(errs, s.http.Close(ctx))
	}
	if s.bookie != nil {
		errs = append(errs, s.bookie.Close(ctx))
	}
	s.tls.Close()
	return errors.Join(errs...)
}
