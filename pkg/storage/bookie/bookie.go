package bookie

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"google.golang.org/grpc"

	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

//nolint:revive // the arguments of Init and Open; documented where they are defined
type (
	Member         = datadir.Member
	Options        = settings.Options
	JournalOptions = settings.JournalOptions
	RaftOptions    = settings.RaftOptions
)

// Bookie is a running bookie. After Failed delivers, only Close is useful.
type Bookie struct {
	opts      Options
	self      datadir.Identity
	uuidKnown chan struct{}
	address   string // advertised
	log       *slog.Logger
	metrics   *meters.Metrics
	gauges    metric.Registration

	listener net.Listener
	server   *grpc.Server
	lanes    *peers.Lanes
	lock     io.Closer
	journal  *journal.Journal
	book     *peers.AddressBook
	conns    *peers.Conns
	links    *peers.Links
	client   *peers.MetaClient
	groups   *replica.Set
	reserve  *datadir.Reserve
	readOnly datadir.ReadOnly
	health   *fault.Health
	failures chan error

	irreplaceable atomic.Bool               // see noteFailover
	waitedForDisk atomic.Pointer[time.Time] // when a write was last given more time
	heldReplica   atomic.Bool               // of a ledger group, since Open

	registration registration
	member       member
	auditor      auditor
	disks        diskMonitor
	reclaimer    reclaimer
	scrubber     scrubber
	succession   succession
	stop         stopState

	ctx       context.Context // of the background work
	cancel    context.CancelFunc
	work      jobs.Group // background work
	handlers  jobs.Group // receivers of append streams
	scrubbing jobs.Group // may hang on a bad disk, so Close waits for it only for gracefulClose
	reads     jobs.Group // of a broker in this process; they may hang too
	closing   sync.Once
	closeErr  error
}

// Open starts a bookie over a directory that Init made. It returns when the bookie listens; Ready tells when it serves.
func Open(ctx context.Context, o Options) (*Bookie, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("bookie: %w", err)
	}
	b := &Bookie{opts: o, failures: make(chan error, 1)}
	b.health = fault.NewHealth(b.failed)
	b.ctx, b.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := b.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("bookie: %w", err), b.Close(ctx))
	}
	b.log.Info("listening", "address", b.address, "cluster", b.self.ClusterID)
	return b, nil
}

// open acquires resources in the reverse order of close.
func (b *Bookie) open() error {
	o := &b.opts
	cluster, err := datadir.ReadCluster(o.FS, o.DataDir)
	if err != nil {
		return err
	}
	b.self = cluster.Identity
	if o.ClusterID != "" && o.ClusterID != b.self.ClusterID {
		return fmt.Errorf("%w: %s belongs to cluster %q, not %q", fault.ErrWrongCluster, o.DataDir, b.self.ClusterID, o.ClusterID)
	}
	b.log = o.Logger.With("bookie", b.self.BookieID)
	b.lock, err = o.FS.Lock(filepath.Join(o.DataDir, datadir.LockFile))
	if err != nil {
		if errors.Is(err, vfs.ErrLocked) {
			return fmt.Errorf("data directory %s is in use by another process", o.DataDir)
		}
		return fmt.Errorf("cannot lock %s: %w", o.DataDir, err)
	}
	b.loadUUID()
	if err := b.listen(); err != nil {
		return err
	}
	b.metrics, err = meters.NewMetrics(o.MeterProvider)
	if err != nil {
		return err
	}
	b.reserve = datadir.OpenReserve(o, b.log)
	b.book = peers.OpenAddressBook(o.FS, o.DataDir, cluster.Metadata, b.log)
	b.book.Moved(b.self.BookieID, b.address) // it may itself be the metadata leader at which it registers
	b.irreplaceable.Store(b.book.Len() < leastToFailOver)
	o.KeepWaiting = b.waitsForDisk
	b.conns = peers.NewConns(o.Dial)
	b.links = peers.NewLinks(b.self, b.book, b.conns, b.log)
	b.links.Full, b.links.Calls = b.readOnly.DiskFull.Load, b.metrics.RaftCalls
	b.links.Traffic, err = traffic.NewMeter(o.Rack, o.MeterProvider, traffic.Replicate)
	if err != nil {
		return err
	}
	b.links.DetectCrashes(b.ctx, o.Raft.RefusedAfter, b.work.Go, b.replaceLeader)
	b.client = peers.NewMetaClient(b.self, cluster.Metadata, b.book, b.conns)
	b.journal, err = b.openJournal()
	if err != nil {
		return fmt.Errorf("journal in %s: %w", o.Journal.Dir, err)
	}
	b.assemble()
	if err := b.member.load(cluster); err != nil {
		return err
	}
	b.disks.check() // before it can be assigned replicas
	b.gauges, err = observeState(b)
	if err != nil {
		return err
	}
	b.serve()
	b.work.Go(b.followMetadata)
	b.work.Go(b.watchdog)
	b.work.Go(b.logLeaderless)
	b.work.Go(b.stopOnFailure)
	b.work.Go(func() { b.groups.TakeSnapshots(b.ctx) })
	b.work.Go(func() { b.reclaimer.run(b.ctx) })
	if o.ScrubBytesPerSecond >= 0 { // turning scrubbing off turns comparing off too
		b.scrubbing.Go(func() { b.scrubber.run(b.ctx) })
		b.work.Go(func() { b.groups.CompareStates(b.ctx) })
	}
	b.member.life.Go(func() { b.member.run(b.ctx) })
	b.work.Go(func() { b.auditor.run(b.ctx) })
	return nil
}

// assemble gives each part what it needs of the others. It starts nothing.
func (b *Bookie) assemble() {
	d := replica.Deps{
		Opts: &b.opts, Journal: b.journal, Links: b.links, Metrics: b.metrics, Log: b.log, ReadOnly: &b.readOnly, Reserve: b.reserve,
	}
	b.groups = replica.NewSet(d, b.self.BookieID, b.health.Fail)
	b.groups.Confirm, b.groups.Ask, b.groups.Ctx = b.confirmLeft, b.statusOf, b.ctx
	b.groups.Opened = func(g *replica.Replica) {
		b.heldReplica.Store(true)
		g.Work.Go(func() { newGroupLeader(b, g).run(b.ctx) })
		g.Work.Go(func() { g.Backfiller.Run(b.ctx) })
	}
	b.registration = registration{
		info: metadata.BookieInfo{
			ID: b.self.BookieID, Address: b.address, Instance: b.self.Instance, Rack: b.opts.Rack,
			DirectoryCreated: vfs.BirthTime(filepath.Join(b.opts.DataDir, datadir.ClusterFile)),
		},
		self: b.self, client: b.client, readOnly: &b.readOnly, log: b.log,
	}
	b.member = member{
		deps: metagroup.Deps{Closing: b.ctx, Opts: d.Opts, Links: d.Links, Reserve: d.Reserve, OnReady: func(leading bool) {
			b.metrics.Elections.Add(oneIf(leading))
			b.auditor.wakeUp()
		}},
		confirmLeft: func() error { return b.groups.Confirm(ledger.MetadataGroup) },
		client:      b.client, statusOf: b.statusOf, fail: b.health.Fail, log: b.log, changed: make(chan struct{}, 1),
	}
	b.auditor = auditor{Deps: d, meta: b.meta, client: b.client, statusOf: b.statusOf, wake: make(chan struct{}, 1)}
	b.disks = diskMonitor{Deps: d, meta: b.meta}
	b.reclaimer, b.scrubber = reclaimer{d, b.groups}, scrubber{d, b.groups}
}

// meta returns the replica of the metadata group, nil when there is none here.
func (b *Bookie) meta() *metagroup.Group { return b.member.group.Load() }

// failUnlessClosing ignores errors after Close has begun, which causes some itself.
func (b *Bookie) failUnlessClosing(err error) {
	if err != nil && b.ctx.Err() == nil {
		b.health.Fail(err)
	}
}

// failed stops the links, so that a failed bookie does not look alive. It may run during open; stopOnFailure stops the server.
func (b *Bookie) failed(err error) {
	b.log.Error("bookie failed", "error", err)
	b.failures <- err
	b.links.Stop()
}

// Failed delivers the reason, once, when the process has to end.
func (b *Bookie) Failed() <-chan error { return b.failures }

// Address returns the advertised address.
func (b *Bookie) Address() string { return b.address }

// PeerDiscovered takes the address that gossip reports for another bookie, which must prove its identity there. If most bookies
// restart at new addresses, they need this to elect a metadata leader. An unregistered bookie is checked for a duplicate cluster.
func (b *Bookie) PeerDiscovered(id, address string) {
	b.book.Moved(id, address)
	if address == "" || b.book.Known(id) {
		return
	}
	b.work.Go(func() {
		for wait := b.opts.ProbeInterval; jobs.Pause(b.ctx, wait) == nil &&
			!b.book.Known(id); wait = min(2*wait, peers.LogInterval) {
			b.registration.checkDuplicateCluster(b.ctx, b.conns, Member{ID: id, Address: address})
		}
	})
}

// BookieID is the id that Init was given.
func (b *Bookie) BookieID() string { return b.self.BookieID }

// ClusterID is the id of the cluster.
func (b *Bookie) ClusterID() string { return b.self.ClusterID }

// Ready waits until the bookie is registered and all its replicas, the metadata's included, know a leader and have caught
// up. It needs at least one ledger group, unless it is read-only or leaving.
func (b *Bookie) Ready(ctx context.Context) error {
	tick := time.Tick(10 * time.Millisecond)
	for {
		if b.registration.registered.Load() &&
			b.groups.Ready(b.registration.leaving.Load() || b.readOnly.Refuses()) && !b.member.behind() {
			return nil
		}
		select {
		case <-tick:
		case <-b.health.Failed():
			return b.health.Err()
		case <-b.ctx.Done():
			return fault.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("bookie %s is not ready (registered: %t): %w", b.self.BookieID, b.registration.registered.Load(), ctx.Err())
		}
	}
}

// Close drains pending work, transfers leadership, stops serving and closes the files. ctx bounds the graceful part. If a
// disk hangs, Close returns an error and the directories stay locked.
func (b *Bookie) Close(ctx context.Context) error {
	b.closing.Do(func() {
		b.stop.stopping.Store(true)
		done := make(chan error, 1)
		go func() { done <- b.close(ctx) }() // not waited for when a disk hangs
		select {
		case b.closeErr = <-done:
			return
		case <-ctx.Done():
		}
		select {
		case b.closeErr = <-done:
		case <-time.After(gracefulClose + b.opts.Journal.WriteTimeout): // the journal has a last write
			b.closeErr = errors.New("the bookie did not close in time: a disk hangs")
		}
	})
	return b.closeErr
}

const gracefulClose = 3 * time.Second

func (b *Bookie) close(ctx context.Context) error {
	graceful, cancel := context.WithTimeout(ctx, gracefulClose)
	defer cancel()
	b.cancel()
	if b.server != nil { // open has succeeded
		_ = b.gauges.Unregister() // never fails
		b.groups.Drain(graceful)
		if m := b.meta(); m != nil {
			m.Transfer(graceful)
		}
		b.server.Stop() // closes the listener
		b.lanes.Stop()
	} else if b.listener != nil {
		_ = b.listener.Close() // nothing was accepted
	}
	if b.groups != nil {
		b.groups.Close(ctx)
	}
	errs := []error{b.member.close(ctx)}
	if b.links != nil {
		b.links.Close()
		b.conns.Close()
	}
	b.work.Finish()
	b.handlers.Finish()
	brief, cancel := context.WithTimeout(ctx, gracefulClose)
	defer cancel()
	b.scrubbing.FinishBy(brief)
	b.reads.FinishBy(brief)
	if b.journal != nil {
		err := b.journal.Close()
		if b.journal.Err() == nil { // Failed has already reported a failed journal
			errs = append(errs, err)
		}
	}
	if b.lock != nil {
		errs = append(errs, b.lock.Close())
	}
	return errors.Join(errs...)
}
