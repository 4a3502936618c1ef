package eventloop

import (
	"net"
	"os"
	"sync/atomic"
)

const (
	tlsRecord = 16 << 10 // the most that a record holds
	// tlsWriteSize holds four records with their headers and tags, the output of a connection at the default high-water mark.
	tlsWriteSize = 4 * (tlsRecord + 64)
)

// tlsSocket lies between crypto/tls and TCP, and moves many records with one system call. An idle one holds no buffer.
type tlsSocket struct {
	net.Conn
	group  *Group
	closed atomic.Bool
	slot   bool // is counted in group.handshakes; never after the handshake

	paced   atomic.Bool   // see Conn.SetPaced
	unpaced chan struct{} // capacity 1; ends the reader's wait for the pace

	// These belong to the goroutine that reads.
	established bool
	noWait      bool // Read returns only what is buffered
	mayPace     bool // no part of a frame has come; the loop sets it before it asks for a read
	ahead       readAhead

	more atomic.Bool // another record follows at once
	// crypto/tls calls Write under its own lock, which guards these.
	out  *[tlsWriteSize]byte
	used int
}

// takeSlot limits how many handshakes compute keys and signatures at a time. Otherwise thousands of reconnecting clients
// would fill the scheduler's queues ahead of the loops. The slot is never held while waiting for the client.
func (s *tlsSocket) takeSlot() error {
	s.group.handshakes <- struct{}{}
	s.slot = true
	if s.closed.Load() || hungUp(s.Conn) {
		return net.ErrClosed
	}
	return nil
}

func (s *tlsSocket) freeSlot() {
	if s.slot {
		s.slot = false
		<-s.group.handshakes
	}
}

func (s *tlsSocket) Read(b []byte) (int, error) {
	s.freeSlot()
	if s.noWait && s.ahead.empty() {
		return 0, os.ErrDeadlineExceeded // crypto/tls keeps a partial record across a timeout
	}
	if s.mayPace && s.established && s.ahead.empty() && s.paced.Load() {
		if err := s.awaitPace(); err != nil {
			return 0, err
		}
	}
	s.mayPace = false
	return s.ahead.read(s, b)
}

func (s *tlsSocket) Write(b []byte) (n int, err error) {
	s.freeSlot()
	if s.used+len(b) > tlsWriteSize {
		if err := s.flush(); err != nil {
			return 0, err
		}
	}
	more := s.more.Load()
	if s.out == nil {
		if !more || len(b) > tlsWriteSize {
			return s.Conn.Write(b)
		}
		s.out = s.group.tlsBuffers.Get().(*[tlsWriteSize]byte)
	}
	s.used += copy(s.out[s.used:], b)
	if !more {
		err = s.flush()
	}
	return len(b), err
}

func (s *tlsSocket) flush() error {
	if s.out == nil {
		return nil
	}
	_, err := s.Conn.Write(s.out[:s.used])
	s.group.tlsBuffers.Put(s.out)
	s.out, s.used = nil, 0
	return err
}

func (s *tlsSocket) Close() error {
	s.closed.Store(true)
	s.endPause()
	return s.Conn.Close()
}

func (s *tlsSocket) endPause() {
	select {
	case s.unpaced <- struct{}{}:
	default:
	}
}
