package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"geminga/pkg/sys/network"
)

// transport carries gossip over Options.Network. On the operating system's network, memberlist uses its own.
type transport struct {
	network  network.Network
	listener net.Listener
	socket   net.PacketConn

	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
	readers sync.WaitGroup
}

func openTransport(n network.Network, address string) (*transport, error) {
	listener, err := n.Listen(address)
	if err != nil {
		return nil, err
	}
	socket, err := n.ListenPacket(listener.Addr().String())
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	t := &transport{
		network: n, listener: listener, socket: socket,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), closed: make(chan struct{}),
	}
	t.readers.Go(t.acceptStreams)
	t.readers.Go(t.readPackets)
	return t, nil
}

func (t *transport) acceptStreams() {
	for {
		conn, err := t.listener.Accept()
		if err != nil {
			return
		}
		select {
		case t.streams <- conn:
		case <-t.closed:
			_ = conn.Close()
		}
	}
}

func (t *transport) readPackets() {
	buffer := make([]byte, 64<<10)
	for {
		n, from, err := t.socket.ReadFrom(buffer)
		if err != nil {
			return
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: slices.Clone(buffer[:n]), From: from, Timestamp: time.Now()}:
		case <-t.closed:
		}
	}
}

func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if ip != "" {
		return net.ParseIP(ip), port, nil
	}
	own, err := net.ResolveTCPAddr("tcp", t.listener.Addr().String())
	if err != nil {
		return nil, 0, err
	}
	return own.IP, own.Port, nil
}

func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address)
	if err == nil {
		_, err = t.socket.WriteTo(b, to)
	}
	return time.Now(), err
}

func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return t.network.Dial(ctx, address)
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }
func (t *transport) StreamCh() <-chan net.Conn           { return t.streams }

func (t *transport) Shutdown() error {
	close(t.closed)
	err := errors.Join(t.listener.Close(), t.socket.Close())
	t.readers.Wait()
	return err
}
