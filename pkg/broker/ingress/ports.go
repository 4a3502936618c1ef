package ingress

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"sync"
)

// Protocol is a front end: it returns the session for a new connection. It is called on the connection's loop.
type Protocol func(*Conn) Session

// Port is an address at which clients of one protocol connect.
type Port struct {
	Address  string
	TLS      *tls.Config // nil: none
	Listener string      // whose addresses its clients are told; may be empty
	Protocol Protocol
}

type openPort struct {
	Port
	addr *net.TCPAddr // nil: not on the network, see Serve
}

// ports are the open ones. The lock is held while one opens, so that its first client finds it.
type ports struct {
	mu   sync.RWMutex
	open []openPort
}

// Listen opens a port, and returns its address.
func (s *Server) Listen(ctx context.Context, p Port) (addr net.Addr, err error) {
	s.ports.mu.Lock()
	defer s.ports.mu.Unlock()
	if p.TLS != nil {
		addr, err = s.Group.ListenTLS(ctx, "tcp", p.Address, p.TLS)
	} else {
		addr, err = s.Group.Listen(ctx, "tcp", p.Address)
	}
	if err == nil {
		s.ports.open = append(s.ports.open, openPort{p, addr.(*net.TCPAddr)})
	}
	return addr, err
}

// Serve serves a connection that is not on the network. All such connections speak the protocol of the first.
func (s *Server) Serve(c net.Conn, protocol Protocol) error {
	s.ports.mu.Lock()
	if !slices.ContainsFunc(s.ports.open, func(p openPort) bool { return p.addr == nil }) {
		s.ports.open = append(s.ports.open, openPort{Port: Port{Protocol: protocol}})
	}
	s.ports.mu.Unlock()
	return s.Group.Serve(c)
}

// ServeAt serves a connection that is not on the network as if it had come to a port, which need not be open.
func (s *Server) ServeAt(c net.Conn, port Port) error {
	return s.Group.Serve(connAt{c, addrAt{c.LocalAddr(), &port}})
}

type connAt struct {
	net.Conn
	local addrAt
}

type addrAt struct {
	net.Addr
	port *Port
}

func (c connAt) LocalAddr() net.Addr { return c.local }

// of returns the port that a connection has come to.
func (ps *ports) of(local net.Addr) (other Port) {
	if at, ok := local.(addrAt); ok {
		return *at.port
	}
	tcp, _ := local.(*net.TCPAddr)
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	for _, p := range ps.open {
		switch {
		case p.addr == nil: // of Serve: it must not take the connections of a port on all addresses
			if other.Protocol == nil {
				other = p.Port
			}
		case tcp != nil && p.addr.Port == tcp.Port && p.addr.IP.Equal(tcp.IP):
			return p.Port
		case tcp != nil && p.addr.Port == tcp.Port:
			other = p.Port
		}
	}
	return other
}
