package netns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// Network connects hosts, each a network namespace on a bridge. The packets of an impaired link are routed through this
// process, which loses and delays them, since not every kernel has netem. A Network lasts as long as the process.
type Network struct {
	mu       sync.Mutex
	random   *rand.Rand
	hosts    map[netip.Addr]*host
	links    map[[2]netip.Addr]Link
	impaired int
	err      error // of Set
}

// Link says what happens to the packets from one host to another. The zero value delivers all at once.
type Link struct {
	Loss   float64 // from 0 to 1
	Delay  time.Duration
	Jitter time.Duration // at most this much more, which reorders packets
}

// NewNetwork returns a network and the address of this process in it. The process must be in an empty namespace: see Command.
func NewNetwork(seed uint64) (*Network, netip.Addr, error) {
	n := &Network{random: rand.New(rand.NewPCG(seed, 0)), hosts: map[netip.Addr]*host{}, links: map[[2]netip.Addr]Link{}}
	if !onlyLoopback() {
		return nil, netip.Addr{}, errors.New("this process has no empty network namespace")
	}
	if err := ip("link add eth0 address 02:00:00:00:00:01 type bridge"); err != nil {
		return nil, netip.Addr{}, err
	}
	addr, err := n.attach()
	return n, addr, err
}

// AddHost returns the address of a new host, and the words to put before a command that is to run there.
func (n *Network) AddHost() (addr netip.Addr, prefix []string, err error) {
	port := fmt.Sprint("port", len(n.hosts))
	fd, err := inNewNamespace(func(home int) (err error) {
		if err = ip("link add eth0 type veth peer name " + port + " netns " + namespacePath(home)); err == nil {
			addr, err = n.attach()
		}
		return err
	})
	if err == nil {
		err = ip("link set " + port + " master eth0 up")
	}
	return addr, []string{"nsenter", "--net=" + namespacePath(fd)}, err
}

// attach connects the namespace of the calling thread.
func (n *Network) attach() (netip.Addr, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr := netip.AddrFrom4([4]byte{192, 0, 2, byte(len(n.hosts) + 1)})
	h, err := newHost(addr)
	if err != nil {
		return addr, err
	}
	n.hosts[addr] = h
	go n.carry(addr, h.tun)
	return addr, nil
}

// Dial opens a TCP connection from one of the hosts to a numeric address. It lets a client in this process run on that host.
func (n *Network) Dial(ctx context.Context, from netip.Addr, address string) (net.Conn, error) {
	n.mu.Lock()
	h := n.hosts[from]
	n.mu.Unlock()
	return h.dial(ctx, address)
}

// Set changes one direction of a link. Heal reports its errors.
func (n *Network) Set(from, to netip.Addr, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[[2]netip.Addr{from, to}] = l
	n.err = errors.Join(n.err, n.hosts[from].divert(to, true))
}

// Heal restores all links, and returns how many packets were lost or delayed since the last call.
func (n *Network) Heal() (impaired int, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for ends := range n.links {
		n.err = errors.Join(n.err, n.hosts[ends[0]].divert(ends[1], false))
	}
	clear(n.links)
	impaired, n.impaired = n.impaired, 0
	return impaired, n.err
}

func (n *Network) carry(from netip.Addr, device *os.File) {
	buffer := make([]byte, mtu)
	for {
		size, err := device.Read(buffer)
		if err != nil {
			return
		}
		if size < 20 || buffer[0]>>4 != 4 {
			continue // not IPv4
		}
		// A write that fails is a lost packet.
		switch to, delay := n.route(from, netip.AddrFrom4([4]byte(buffer[16:20]))); {
		case to == nil:
		case delay == 0:
			_, _ = to.Write(buffer[:size])
		default:
			packet := append([]byte(nil), buffer[:size]...)
			time.AfterFunc(delay, func() { _, _ = to.Write(packet) })
		}
	}
}

func (n *Network) route(from, to netip.Addr) (*os.File, time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hosts[to] == nil {
		return nil, 0
	}
	l := n.links[[2]netip.Addr{from, to}]
	if l.Loss > 0 && n.random.Float64() < l.Loss {
		n.impaired++
		return nil, 0
	}
	if l.Delay+l.Jitter > 0 {
		n.impaired++
		l.Delay += time.Duration(n.random.Int64N(int64(l.Jitter) + 1))
	}
	return n.hosts[to].tun, l.Delay
}
