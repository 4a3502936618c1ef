package simnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/network"
)

// Process owns ports and connections. Its goroutines may outlive Kill, but reach nobody afterwards.
type Process struct {
	host  *Host
	dead  bool
	conns map[*conn]struct{}
}

var _ network.Network = (*Process)(nil)

// Start returns a new process of the host.
func (h *Host) Start() *Process {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	p := &Process{host: h, dead: h.off, conns: map[*conn]struct{}{}}
	h.processes[p] = struct{}{}
	return p
}

// Kill closes the ports and connections of the process, as the kernel does. What it has written is still delivered.
func (p *Process) Kill() {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	p.endLocked((*conn).hangUpLocked)
}

func (p *Process) endLocked(tellPeer func(*conn)) {
	h := p.host
	p.dead = true
	delete(h.processes, p)
	for c := range p.conns {
		c.closeLocked()
		tellPeer(c)
	}
	for _, l := range h.listeners {
		if l.process == p {
			l.closeLocked()
		}
	}
	for _, s := range h.sockets {
		if s.process == p {
			s.closeLocked()
		}
	}
	h.net.announceLocked()
}

func opError(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok { //nolint:errorlint // it is our own constant
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Err: err}
}

// bindLocked returns the address of a new port. taken reports whether a port is in use.
func (p *Process) bindLocked(address string, taken func(uint16) bool) (netip.AddrPort, error) {
	at, err := netip.ParseAddrPort(address)
	switch {
	case err != nil:
		return at, opError("listen", err)
	case p.dead:
		return at, opError("listen", syscall.ENETDOWN)
	case !at.Addr().IsUnspecified() && at.Addr() != p.host.ip:
		return at, opError("listen", syscall.EADDRNOTAVAIL)
	case at.Port() == 0:
		return netip.AddrPortFrom(p.host.ip, p.host.freePortLocked()), nil
	case taken(at.Port()):
		return at, opError("listen", syscall.EADDRINUSE)
	}
	return netip.AddrPortFrom(p.host.ip, at.Port()), nil
}

// Dial implements network.Network. The address must have an IP: there are no names.
func (p *Process) Dial(ctx context.Context, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, opError("dial", &net.DNSError{Err: "no such host", Name: address, IsNotFound: true})
	}
	for {
		roundTrip, changed, err := p.route(to.Addr())
		switch {
		case err != nil:
			return nil, err
		case changed != nil:
			select {
			case <-changed:
			case <-ctx.Done():
			}
		case jobs.Pause(ctx, roundTrip) == nil:
			if c, done, err := p.connect(to); done {
				return c, err
			}
		}
		if ctx.Err() != nil {
			return nil, opError("dial", ctx.Err())
		}
	}
}

// route returns the round trip to a host, or while that is silent a channel that tells when to ask again.
func (p *Process) route(ip netip.Addr) (roundTrip time.Duration, changed <-chan struct{}, _ error) {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	there := n.hosts[ip]
	switch {
	case p.dead:
		return 0, nil, opError("dial", syscall.ENETDOWN)
	case there == nil:
		return 0, nil, opError("dial", syscall.EHOSTUNREACH)
	case !p.reachesLocked(there):
		return 0, n.changed, nil
	}
	return n.linkLocked(p.host, there).delay + n.linkLocked(there, p.host).delay, nil, nil
}

func (p *Process) reachesLocked(there *Host) bool {
	n := there.net
	return !p.dead && !there.off && !n.linkLocked(p.host, there).cut && !n.linkLocked(there, p.host).cut
}

// connect is not done if the host has gone silent during the handshake.
func (p *Process) connect(to netip.AddrPort) (_ net.Conn, done bool, _ error) {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	there := n.hosts[to.Addr()]
	if !p.reachesLocked(there) {
		return nil, false, nil
	}
	l := there.listeners[to.Port()]
	if l == nil {
		return nil, true, opError("dial", syscall.ECONNREFUSED)
	}
	from := net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.host.ip, p.host.freePortLocked()))
	out, in := newPipe(n.linkLocked(p.host, there)), newPipe(n.linkLocked(there, p.host))
	mine := &conn{process: p, local: from, remote: l.address, in: in, out: out}
	theirs := &conn{process: l.process, local: l.address, remote: from, in: out, out: in, peer: mine}
	mine.peer = theirs
	p.conns[mine], l.process.conns[theirs] = struct{}{}, struct{}{}
	l.waiting = append(l.waiting, theirs)
	l.arrived.notify()
	return mine, true, nil
}

type listener struct {
	process *Process
	address *net.TCPAddr
	waiting []*conn
	closed  bool
	arrived signal
}

// Listen implements network.Network.
func (p *Process) Listen(address string) (net.Listener, error) {
	h := p.host
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	at, err := p.bindLocked(address, func(port uint16) bool { return h.listeners[port] != nil })
	if err != nil {
		return nil, err
	}
	l := &listener{process: p, address: net.TCPAddrFromAddrPort(at), arrived: newSignal()}
	h.listeners[at.Port()] = l
	return l, nil
}

func (l *listener) Accept() (net.Conn, error) {
	mu := &l.process.host.net.mu
	mu.Lock()
	defer mu.Unlock()
	for !l.closed && len(l.waiting) == 0 {
		l.arrived.await(mu, time.Time{})
	}
	if l.closed {
		return nil, opError("accept", net.ErrClosed)
	}
	c := l.waiting[0]
	l.waiting = l.waiting[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.process.host.net.mu.Lock()
	defer l.process.host.net.mu.Unlock()
	l.closeLocked()
	return nil
}

func (l *listener) closeLocked() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.process.host.listeners, l.address.AddrPort().Port())
	for _, c := range l.waiting {
		if !c.closed {
			c.closeLocked()
			c.resetLocked()
		}
	}
	l.arrived.notify()
}

func (l *listener) Addr() net.Addr { return l.address }
