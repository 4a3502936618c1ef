// Package wan stands for the network between regions: a TCP relay on the loopback interface that delays, holds or cuts what it
// carries.
package wan

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// State says what a Link does with connections.
type State int32

// The states.
const (
	Up   State = iota
	Held       // connections stay, and carry nothing
	Cut        // connections end, and new ones too
)

// Link relays connections to one address. Its methods may be called from any goroutine.
type Link struct {
	Address string // to dial

	listener net.Listener
	target   atomic.Pointer[string]
	state    atomic.Int32
	delay    atomic.Int64
	conns    sync.Map
}

// Listen returns a link that is up and has no delay.
func Listen(address, target string) (*Link, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	l := &Link{Address: address, listener: listener}
	l.SetTarget(target)
	go l.accept()
	return l, nil
}

// SetTarget says where new connections go.
func (l *Link) SetTarget(address string) { l.target.Store(&address) }

// SetRoundTrip delays each direction by half of it.
func (l *Link) SetRoundTrip(d time.Duration) { l.delay.Store(int64(d / 2)) }

// Set changes the state.
func (l *Link) Set(s State) {
	l.state.Store(int32(s))
	if s == Cut {
		for c := range l.conns.Range {
			c.(net.Conn).Close()
		}
	}
}

// Close ends the link.
func (l *Link) Close() {
	_ = l.listener.Close()
	l.Set(Cut)
}

func (l *Link) accept() {
	for {
		near, err := l.listener.Accept()
		if err != nil {
			return
		}
		go func() {
			l.conns.Store(near, true)
			defer l.conns.Delete(near)
			defer near.Close()
			if far, err := net.Dial("tcp", *l.target.Load()); err == nil {
				go l.carry(near, far)
				l.carry(far, near)
			}
		}()
	}
}

type packet struct {
	bytes []byte
	due   time.Time
}

// inTransit bounds the reads that are on their way in one direction.
const inTransit = 4096

func (l *Link) carry(from, to net.Conn) {
	packets := make(chan packet, inTransit)
	go func() {
		defer close(packets)
		for buffer := make([]byte, 64<<10); ; {
			l.awaitRelease()
			n, err := from.Read(buffer)
			if err != nil || State(l.state.Load()) == Cut {
				return
			}
			packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(time.Duration(l.delay.Load()))}
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		l.awaitRelease()
		if _, err := to.Write(p.bytes); err != nil {
			from.Close()
		}
	}
	from.Close()
	to.Close()
}

func (l *Link) awaitRelease() {
	for State(l.state.Load()) == Held {
		time.Sleep(5 * time.Millisecond)
	}
}
