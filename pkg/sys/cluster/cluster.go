package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"go.opentelemetry.io/otel/metric"
)

// Cluster is this process's membership. Make it with Open.
type Cluster struct {
	opts Options
	log  *slog.Logger
	self Member
	list *memberlist.Memberlist

	listLog *log.Logger // memberlist's

	description atomic.Pointer[[]byte] // of this member
	rejoin      chan struct{}

	events   chan event
	snapshot atomic.Pointer[[]Member]
	lost     atomic.Pointer[map[string]time.Time] // gossip addresses of members that are gone, and since when
	opened   time.Time

	undecided sync.Map // see memberFilter

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	once   sync.Once

	subscribers subscribers
	departures  departures
	metrics     metric.Registration
}

// Open starts gossiping. It keeps trying to join the others in the background, so it succeeds even when it is alone.
func Open(opts Options) (*Cluster, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	description, err := encodeMeta(meta{opts.Role, opts.Services, opts.UUID.Get()})
	if err != nil {
		return nil, err
	}
	c := &Cluster{opts: opts, log: opts.Logger, events: make(chan event, 1024), rejoin: make(chan struct{}, 1)}
	c.description.Store(&description)
	c.self = Member{Name: opts.Name, Incarnation: newIncarnation(time.Now()), Role: opts.Role, Services: opts.Services}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.publish(nil)
	c.lost.Store(&map[string]time.Time{})
	c.metrics, err = c.observeMembers()
	if err != nil {
		c.cancel()
		return nil, fmt.Errorf("cluster: %w", err)
	}
	c.wg.Go(c.trackMembers)

	c.opened = time.Now()
	config, err := c.config()
	if err == nil {
		config.Alive, config.Events = memberFilter{&c.opts, &c.undecided}, eventSink{c.events, c.ctx.Done()}
		c.list, err = memberlist.Create(config)
	}
	if err != nil {
		c.cancel()
		c.wg.Wait()
		return nil, fmt.Errorf("cluster: bind %s: %w", opts.Bind, errors.Join(err, c.metrics.Unregister()))
	}
	c.self, _ = parseNode(c.list.LocalNode())
	c.wg.Go(c.keepJoining)
	return c, nil
}

func (c *Cluster) config() (*memberlist.Config, error) {
	host, port, err := splitAddress(c.opts.Bind)
	if err != nil {
		return nil, err
	}
	config := memberlist.DefaultLANConfig()
	config.Name = nodeName(c.self.Name, c.self.Incarnation)
	config.Label = c.opts.Cluster
	config.BindAddr, config.BindPort, config.AdvertisePort = host, port, port
	if host == "" {
		config.BindAddr = "0.0.0.0"
	}
	if c.opts.Advertise != "" {
		config.AdvertiseAddr, config.AdvertisePort, err = resolve(c.opts.Advertise)
		if err != nil {
			return nil, err
		}
	}
	config.ProbeInterval, config.ProbeTimeout = c.opts.ProbeInterval, c.opts.ProbeTimeout
	config.SuspicionMult = c.opts.SuspicionMult
	config.GossipInterval = min(config.GossipInterval, c.opts.ProbeInterval/2)
	config.PushPullInterval = min(config.PushPullInterval, c.opts.RejoinInterval)
	config.TCPTimeout = max(4*c.opts.ProbeTimeout, time.Second)
	config.DeadNodeReclaimTime = c.opts.RejoinInterval
	config.EnableCompression = false // it allocates 64 KiB for each packet of a hundred bytes; compressed packets are still read
	c.listLog = newMemberlistLogger(c.log)
	config.Logger = c.listLog
	config.Delegate = delegate{&c.description}
	config.Transport = c.opts.transport
	err = c.encrypt(config)
	if err == nil && c.opts.Network != nil {
		config.Transport, err = openTransport(c.opts.Network, c.opts.Bind)
	}
	return config, err
}

// resolve turns a name into the IP that gossip needs.
func resolve(address string) (ip string, port int, err error) {
	host, port, err := splitAddress(address)
	if err != nil {
		return "", 0, err
	}
	if net.ParseIP(host) != nil {
		return host, port, nil
	}
	ips, err := net.LookupHost(host)
	if err != nil {
		return "", 0, fmt.Errorf("advertise %q: %w", address, err)
	}
	return ips[0], port, nil
}

// Self is this process.
func (c *Cluster) Self() Member { return c.self }

// Members are the processes that look alive, this one included, sorted by name. The slice is immutable.
func (c *Cluster) Members() []Member { return *c.snapshot.Load() }

// Settled reports that SettleTime has passed since Open. Until then a live process may be missing from Members, even if all of
// Join have answered: one that starts at the same time is discovered later. Once true, it stays true.
func (c *Cluster) Settled() bool { return time.Since(c.opened) >= c.opts.SettleTime }

// Subscribe returns a channel that is signalled after Members changes; changes in quick succession share one signal. stop
// unsubscribes.
func (c *Cluster) Subscribe() (changed <-chan struct{}, stop func()) { return c.subscribers.add() }

// Close announces the departure, so that the others need not detect it, and ends all goroutines.
func (c *Cluster) Close() error {
	var err error
	c.once.Do(func() {
		c.cancel()
		if leaveErr := c.list.Leave(c.opts.LeaveTimeout); leaveErr != nil {
			c.log.Warn("could not tell everybody about leaving", "error", leaveErr)
		}
		// Memberlist's goroutines outlive its Shutdown. Their complaints about the closed sockets would follow the daemon's
		// last line, which says why it has ended.
		c.listLog.SetOutput(io.Discard)
		err = errors.Join(c.list.Shutdown(), c.metrics.Unregister())
		c.wg.Wait()
	})
	if err != nil {
		return fmt.Errorf("cluster: close: %w", err)
	}
	return nil
}

// subscribers are the channels of Subscribe.
type subscribers struct {
	mu  sync.Mutex
	all map[chan struct{}]struct{}
}

func (s *subscribers) add() (<-chan struct{}, func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[chan struct{}]struct{}{}
	}
	ch := make(chan struct{}, 1)
	s.all[ch] = struct{}{}
	return ch, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, ch)
	}
}

func (s *subscribers) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ch := range s.all {
		select {
		case ch <- struct{}{}:
		default: // a signal is already pending
		}
	}
}
