package simnet

import (
	"errors"
	"net"
	"slices"
	"time"
)

// mostWaiting is how many datagrams a socket holds. More are lost.
const mostWaiting = 256

type datagram struct {
	data    []byte
	from    *net.UDPAddr
	arrival time.Time
}

// socket is a port for datagrams. It has no deadlines.
type socket struct {
	process *Process
	address *net.UDPAddr
	waiting []datagram // by arrival
	closed  bool
	arrived signal
}

// ListenPacket implements network.Network.
func (p *Process) ListenPacket(address string) (net.PacketConn, error) {
	h := p.host
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	at, err := p.bindLocked(address, func(port uint16) bool { return h.sockets[port] != nil })
	if err != nil {
		return nil, err
	}
	s := &socket{process: p, address: net.UDPAddrFromAddrPort(at), arrived: newSignal()}
	h.sockets[at.Port()] = s
	return s, nil
}

func (s *socket) WriteTo(b []byte, address net.Addr) (int, error) {
	n := s.process.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	udp, ok := address.(*net.UDPAddr)
	if !ok {
		return 0, opError("write", errors.ErrUnsupported)
	}
	if s.closed {
		return 0, opError("write", net.ErrClosed)
	}
	there := n.hosts[udp.AddrPort().Addr().Unmap()]
	if there == nil {
		return len(b), nil
	}
	l, to := n.linkLocked(s.process.host, there), there.sockets[udp.AddrPort().Port()]
	if !l.cut && to != nil && len(to.waiting) < mostWaiting {
		to.waiting = append(to.waiting, datagram{slices.Clone(b), s.address, l.arrival()})
		slices.SortStableFunc(to.waiting, func(a, b datagram) int { return a.arrival.Compare(b.arrival) })
		to.arrived.notify()
	}
	return len(b), nil
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	mu := &s.process.host.net.mu
	mu.Lock()
	defer mu.Unlock()
	for !s.closed {
		var next time.Time
		if len(s.waiting) > 0 {
			next = s.waiting[0].arrival
		}
		if isOver(next, time.Now()) {
			d := s.waiting[0]
			s.waiting = s.waiting[1:]
			return copy(b, d.data), d.from, nil
		}
		s.arrived.await(mu, next)
	}
	return 0, nil, opError("read", net.ErrClosed)
}

func (s *socket) Close() error {
	s.process.host.net.mu.Lock()
	defer s.process.host.net.mu.Unlock()
	s.closeLocked()
	return nil
}

func (s *socket) closeLocked() {
	if !s.closed {
		s.closed = true
		delete(s.process.host.sockets, s.address.AddrPort().Port())
		s.arrived.notify()
	}
}

func (s *socket) LocalAddr() net.Addr              { return s.address }
func (s *socket) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (s *socket) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (s *socket) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
