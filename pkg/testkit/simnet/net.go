package simnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Net is the hosts and the links between them. One lock guards all of its state, and nobody waits under it.
type Net struct {
	mu    sync.Mutex
	hosts map[netip.Addr]*Host
	links map[[2]*Host]*link
	// changed is closed when a link is healed or a host comes back.
	changed chan struct{}
}

// link is one direction between two hosts.
type link struct {
	delay, jitter time.Duration
	cut           bool
	held          map[*pipe]struct{} // those with bytes that wait for the end of the cut
}

// arrival returns when a packet that is sent now arrives.
func (l *link) arrival() time.Time {
	if l.jitter > 0 {
		return time.Now().Add(l.delay + rand.N(l.jitter))
	}
	return time.Now().Add(l.delay)
}

// New returns a network without hosts.
func New() *Net {
	return &Net{hosts: map[netip.Addr]*Host{}, links: map[[2]*Host]*link{}, changed: make(chan struct{})}
}

// Host is a machine with one address.
type Host struct {
	net       *Net
	ip        netip.Addr
	off       bool
	listeners map[uint16]*listener
	sockets   map[uint16]*socket
	lastPort  uint16
	processes map[*Process]struct{}
	forgotten []*conn // by a power cut, while their peers still have them
}

// AddHost adds a host that is on. It panics if ip is no IP address.
func (n *Net) AddHost(ip string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{
		net: n, ip: netip.MustParseAddr(ip),
		listeners: map[uint16]*listener{}, sockets: map[uint16]*socket{}, processes: map[*Process]struct{}{},
	}
	n.hosts[h.ip] = h
	return h
}

// IP returns the host's address.
func (h *Host) IP() string { return h.ip.String() }

func (n *Net) linkLocked(from, to *Host) *link {
	l := n.links[[2]*Host{from, to}]
	if l == nil {
		l = &link{held: map[*pipe]struct{}{}}
		n.links[[2]*Host{from, to}] = l
	}
	return l
}

// SetDelay sets how long a packet takes in one direction, and how much longer it may take by chance. A stream keeps its order.
func (n *Net) SetDelay(from, to *Host, delay, jitter time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.linkLocked(from, to)
	l.delay, l.jitter = delay, jitter
}

// SetCut drops the packets of one direction, or lets them pass again.
func (n *Net) SetCut(from, to *Host, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.linkLocked(from, to)
	l.cut = cut
	if cut {
		return
	}
	for p := range l.held {
		p.releaseLocked()
	}
	clear(l.held)
	n.announceLocked()
}

func (n *Net) announceLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// PowerOff ends all processes of a host without a word to their peers.
func (h *Host) PowerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.off = true
	for p := range h.processes {
		p.endLocked(func(c *conn) {
			c.out.dropHeldLocked()
			c.in.unheard = true
			h.forgotten = append(h.forgotten, c)
		})
	}
}

// keepAlive is when Go's default probe finds that the peer of an idle connection has forgotten it.
const keepAlive = 15 * time.Second

// PowerOn brings a host back. It resets each connection that it has forgotten when the next packet of that arrives.
func (h *Host) PowerOn() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.off = false
	for _, c := range h.forgotten {
		c.in.unheard = false
		if c.in.size > 0 {
			c.resetLocked()
			continue
		}
		time.AfterFunc(keepAlive, func() {
			h.net.mu.Lock()
			defer h.net.mu.Unlock()
			c.resetLocked()
		})
	}
	h.forgotten = nil
	h.net.announceLocked()
}

// freePortLocked returns a port of the ephemeral range on which nothing listens.
func (h *Host) freePortLocked() uint16 {
	const first = 32768
	for {
		h.lastPort = max(h.lastPort+1, first)
		if h.listeners[h.lastPort] == nil && h.sockets[h.lastPort] == nil {
			return h.lastPort
		}
	}
}
