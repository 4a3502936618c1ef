//go:build !linux

package eventloop

import "net"

// epoll does not exist here.
type epoll struct{}

const defaultBackend = Portable

func newPoller(Backend) (poller, error) { return newPark(), nil }

// hungUp cannot tell on this system. The disconnect of a paused connection is noticed when it is resumed or written to.
func hungUp(net.Conn) bool { return false }

// readAhead leaves all buffering to crypto/tls.
type readAhead struct{}

func (readAhead) empty() bool                              { return true }
func (readAhead) drop()                                    {}
func (readAhead) read(s *tlsSocket, b []byte) (int, error) { return s.Conn.Read(b) }

func (*tlsSocket) awaitPace() error { return nil }

func listenConfig() *net.ListenConfig { return &net.ListenConfig{} }

func (g *Group) acceptSockets(ln net.Listener) error {
	_ = ln.Close()
	return ErrNoBackend
}
