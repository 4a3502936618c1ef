package network

import (
	"context"
	"net"
)

// Network is the network as one process sees it. Addresses are host:port. Its errors are those of package net, since callers tell a
// refused connection from a silent host.
type Network interface {
	Listen(address string) (net.Listener, error)
	ListenPacket(address string) (net.PacketConn, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// Listen opens a TCP port on n, which may be nil.
func Listen(n Network, address string) (net.Listener, error) {
	if n == nil {
		return net.Listen("tcp", address)
	}
	return n.Listen(address)
}

// Dial makes a TCP connection on n, which may be nil.
func Dial(ctx context.Context, n Network, address string) (net.Conn, error) {
	if n == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	return n.Dial(ctx, address)
}

// Dialer returns Dial for one network.
func Dialer(n Network) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) { return Dial(ctx, n, address) }
}
