package ingress

import (
	"net"
	"testing"
)

func TestAConnectionFindsItsPort(t *testing.T) {
	protocol := func(*Conn) Session { return nil }
	everywhere := openPort{Port{Listener: "everywhere", Protocol: protocol}, &net.TCPAddr{IP: net.IPv4zero, Port: 9092}}
	inMemory := openPort{Port: Port{Listener: "in memory", Protocol: protocol}}
	for _, open := range [][]openPort{{everywhere, inMemory}, {inMemory, everywhere}} {
		ps := &ports{open: open}
		for want, local := range map[string]net.Addr{
			"everywhere": &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9092}, "in memory": &net.UnixAddr{},
		} {
			if got := ps.of(local).Listener; got != want {
				t.Errorf("%v came to the port %q", local, got)
			}
		}
	}
}
