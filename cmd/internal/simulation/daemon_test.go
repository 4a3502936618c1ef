//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/cmd/internal/bookied"
	"geminga/cmd/internal/brokerd"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/simnet"
)

const (
	pulsarPort, kafkaPort, webPort = 6650, 9092, 8080
	bookiePort, bookieWebPort      = 3181, 8000
	gossipPort                     = 7946

	diskSize = 1 << 30
)

// daemon is a broker or a bookie on its host, with the supervisor that starts it again when it ends by itself.
type daemon struct {
	cluster  *cluster
	zone     *zone
	name     string
	host     *simnet.Host
	settings []string // besides those that it shares with others
	data     string   // a bookie's directory; only the metadata group's files are on the real disk

	mu      sync.Mutex
	disk    *simdisk.Mem
	process *process // the last one
	wanted  bool     // the supervisor keeps it running
	// breakDisk adds the fault that is in force to the disk of each new process. With it, a bookie may end by itself.
	breakDisk func(*simdisk.Inject)
}

// process is one life of a daemon. A kill cannot end its goroutines. It takes their network, disk and store, and then lets them
// shut down unseen.
type process struct {
	network   *simnet.Process
	disk      *simdisk.Inject
	signal    context.CancelFunc
	killed    atomic.Bool
	mayFail   atomic.Bool
	ended     chan struct{}
	endedWith error
}

func (d *daemon) isBookie() bool          { return d == d.zone.bookie }
func (d *daemon) address(port int) string { return fmt.Sprint(d.host.IP(), ":", port) }

func (d *daemon) webURL() string {
	if d.isBookie() {
		return "http://" + d.address(bookieWebPort)
	}
	if clientTLS != nil {
		return "https://" + d.address(webPort)
	}
	return "http://" + d.address(webPort)
}

func (d *daemon) last() *process {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.process
}

// start does nothing if the daemon runs.
func (d *daemon) start() {
	d.mu.Lock()
	last, running := d.process, d.wanted
	d.mu.Unlock()
	if running {
		return
	}
	if last != nil && d.isBookie() {
		<-last.ended // it has the lock of the metadata's database
	}
	d.host.PowerOn()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = true
	d.startLocked()
}

func (d *daemon) startLocked() {
	ctx, signal := context.WithCancel(context.Background())
	p := &process{network: d.host.Start(), signal: signal, ended: make(chan struct{})}
	d.process = p
	if d.isBookie() {
		p.disk = simdisk.NewInject(d.withLatency(d.disk))
	}
	if d.breakDisk != nil {
		p.mayFail.Store(true)
		d.breakDisk(p.disk)
	}
	go func() {
		p.endedWith = d.serve(ctx, p)
		p.network.Kill()
		close(p.ended)
		if ctx.Err() == nil {
			d.restartAfterFailure(p)
		}
		signal()
	}()
}

// withLatency lets a power cut find writes that are not synced.
func (d *daemon) withLatency(disk *simdisk.Mem) *simdisk.Inject {
	slow := simdisk.NewInject(disk)
	if d.cluster.syncTime > 0 {
		slow.DelayIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpSync && isJournalIO(op) }, d.cluster.syncTime)
	}
	return slow
}

func (d *daemon) serve(ctx context.Context, p *process) error {
	c := d.cluster
	log := c.logOf(d.name, p.killed.Load)
	own := append([]string{"bindAddress=" + d.host.IP(), "rack=" + d.zone.name}, d.settings...)
	if d.isBookie() {
		host := bookied.Host{Network: p.network, Disk: p.disk, Log: log, SharedProcess: true}
		return bookied.Run(ctx, host, append(asFlags(own, c.bookieSettings), "--data", d.data))
	}
	open := func(objectstore.Address) (objectstore.Store, error) { return storeOf{p, &c.objects}, nil }
	host := brokerd.Host{Network: p.network, OpenStore: open, Log: log, SharedProcess: true}
	return brokerd.Run(ctx, host, asFlags(own, c.brokerSettings))
}

func asFlags(settings ...[]string) (flags []string) {
	for _, setting := range slices.Concat(settings...) {
		flags = append(flags, "--set="+setting)
	}
	return flags
}

func (d *daemon) restartAfterFailure(p *process) {
	if !p.mayFail.Load() {
		d.cluster.Fatalf("%s has ended by itself: %v", d.name, p.endedWith)
	}
	time.Sleep(2 * time.Second)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.wanted && d.process == p {
		d.disk = d.disk.Kill()
		d.startLocked()
	}
}

// stop sends SIGTERM, and waits for the end.
func (d *daemon) stop() {
	p := d.end(func(*process) {})
	select {
	case <-p.ended:
	case <-time.After(2 * time.Minute):
		d.cluster.Fatalf("%s does not stop", d.name)
	}
	if p.endedWith != nil && d.cluster.calmFor() > quiet {
		d.cluster.Fatalf("%s stops with an error in a cluster without faults: %v", d.name, p.endedWith)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isBookie() {
		d.disk = d.disk.Kill()
	}
}

func (d *daemon) kill() {
	d.end(func(p *process) {
		p.killed.Store(true)
		p.network.Kill()
		if d.isBookie() {
			d.disk = d.disk.Kill()
		}
	})
}

// powerOff keeps, loses or tears what a bookie has not synced, as the seed says.
func (d *daemon) powerOff(seed uint64) {
	d.end(func(p *process) {
		p.killed.Store(true)
		d.host.PowerOff()
		if d.isBookie() {
			d.disk = d.disk.Kill().Crash(seed)
		}
	})
}

func (d *daemon) end(first func(*process)) *process {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = false
	first(d.process)
	d.process.signal()
	return d.process
}

// setDiskFault applies a fault to the bookie's processes from now on. Nil ends it.
func (d *daemon) setDiskFault(apply func(*simdisk.Inject)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.breakDisk = apply
	d.process.disk.Heal()
	if apply != nil {
		d.process.mayFail.Store(true)
		apply(d.process.disk)
	}
}

// setFreeSpace lets others fill the bookie's disk, or with a negative number gives it its whole size again.
func (d *daemon) setFreeSpace(free int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disk.SetCapacity(diskSize)
	if free >= 0 {
		d.disk.SetCapacity(diskSize - int64(sure(d.disk.FreeSpace(d.data))) + free)
	}
}

// storeOf is the object store as one process reaches it.
type storeOf struct {
	process *process
	store   objectstore.Store
}

var errKilled = errors.New("the process has been killed")

func (s storeOf) Put(ctx context.Context, key string, data []byte) error {
	if s.process.killed.Load() {
		return errKilled
	}
	return s.store.Put(ctx, key, data)
}

func (s storeOf) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if s.process.killed.Load() {
		return nil, errKilled
	}
	return s.store.Get(ctx, key, offset, length)
}

func (s storeOf) List(ctx context.Context, prefix string) ([]objectstore.Object, error) {
	if s.process.killed.Load() {
		return nil, errKilled
	}
	return s.store.List(ctx, prefix)
}

func (s storeOf) Delete(ctx context.Context, keys ...string) error {
	if s.process.killed.Load() {
		return errKilled
	}
	return s.store.Delete(ctx, keys...)
}
