package pulsar

import (
	"net"

	"geminga/pkg/security/auth"
)

// DialInternal returns a connection in memory for the broker's own client. It needs no port and no credentials, and has every
// permission, so its user must authorize those for whom it acts.
func (s *Frontend) DialInternal() (net.Conn, error) {
	mine, theirs := net.Pipe()
	if err := s.ingress.Serve(internalConn{theirs}, s.newConn); err != nil {
		mine.Close()
		return nil, err
	}
	return mine, nil
}

// internalConn is known by the type of its address, which no connection from outside can have.
type internalConn struct{ net.Conn }

func (internalConn) RemoteAddr() net.Addr { return internalAddr{} }

type internalAddr struct{}

func (internalAddr) Network() string { return "pipe" }
func (internalAddr) String() string  { return "internal" }

func identityOf(remote net.Addr) auth.Identity {
	_, internal := remote.(internalAddr)
	return auth.Identity{Internal: internal}
}
