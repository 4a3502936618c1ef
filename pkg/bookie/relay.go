package bookie

import (
	"fmt"

	"google.golang.org/grpc"
)

// relayConn returns the connection on which a broker's call is passed on: only to a bookie with which this one shares a group.
func (b *Bookie) relayConn(address string) (*grpc.ClientConn, error) {
	for _, n := range b.raftNodes() {
		for _, id := range n.Voters() {
			if at, ok := b.book.Address(id); ok && at == address {
				return b.conns.Get(address)
			}
		}
	}
	return nil, fmt.Errorf("%s shares no group with a bookie at %.100q", b.self.BookieID, address)
}
