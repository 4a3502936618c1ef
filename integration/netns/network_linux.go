package netns

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"time"
)

// Network connects hosts, each a network namespace with a TUN device. This process carries their packets, so it can lose
// and delay them on kernels without netem. A Network lasts as long as the process.
type Network struct {
	mu       sync.Mutex
	random   *rand.Rand
	devices  map[netip.Addr]*os.File
	links    map[[2]netip.Addr]Link
	impaired int
}

// Link says what happens to the packets from one host to another. The zero value delivers all at once.
type Link struct {
	Loss   float64 // from 0 to 1
	Delay  time.Duration
	Jitter time.Duration // at most this much more, which reorders packets
}

// NewNetwork returns a network and the address of this process in it. The process must be in an empty namespace: see Command.
func NewNetwork(seed uint64) (*Network, netip.Addr, error) {
	n := &Network{random: rand.New(rand.NewPCG(seed, 0)), devices: map[netip.Addr]*os.File{}, links: map[[2]netip.Addr]Link{}}
	if !onlyLoopback() {
		return nil, netip.Addr{}, errors.New("this process has no empty network namespace")
	}
	addr, err := n.attach()
	return n, addr, err
}

// AddHost returns the address of a new host, and the words to put before a command that is to run there.
func (n *Network) AddHost() (addr netip.Addr, prefix []string, err error) {
	fd, err := inNewNamespace(func() (err error) {
		addr, err = n.attach()
		return errors.Join(err, loopbackUp())
	})
	return addr, []string{"nsenter", fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), fd)}, err
}

// attach connects the namespace of the calling thread.
func (n *Network) attach() (netip.Addr, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	addr := netip.AddrFrom4([4]byte{192, 0, 2, byte(len(n.devices) + 1)})
	device, err := openTUN(addr)
	if err != nil {
		return addr, fmt.Errorf("TUN device: %w", err)
	}
	n.devices[addr] = device
	go n.carry(addr, device)
	return addr, nil
}

// Set changes one direction of a link.
func (n *Network) Set(from, to netip.Addr, l Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[[2]netip.Addr{from, to}] = l
}

// Heal restores all links, and returns how many packets were lost or delayed since the last call.
func (n *Network) Heal() (impaired int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.links)
	impaired, n.impaired = n.impaired, 0
	return impaired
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
	l := n.links[[2]netip.Addr{from, to}]
	if l.Loss > 0 && n.random.Float64() < l.Loss {
		n.impaired++
		return nil, 0
	}
	if l.Delay+l.Jitter > 0 {
		n.impaired++
		l.Delay += time.Duration(n.random.Int64N(int64(l.Jitter) + 1))
	}
	return n.devices[to], l.Delay
}
