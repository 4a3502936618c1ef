//go:build linux

package main

import (
	"io"
	"net"
	"net/netip"
	"time"
)

// balancerAddress is that of a load balancer outside the zones, for the lookups of Apache's client. With a list of brokers, that
// client would try the lost one for every third lookup.
func (c *cluster) balancerAddress() string { return netip.AddrPortFrom(c.outside, 6651).String() }

func (c *cluster) startBalancer() error {
	listener, err := net.Listen("tcp", c.balancerAddress())
	if err != nil {
		return err
	}
	go func() {
		for turn := 0; ; turn++ {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go c.forward(conn, turn)
		}
	}()
	return nil
}

// forward passes a connection to the next broker that accepts it quickly, which has the effect of health checks.
func (c *cluster) forward(conn net.Conn, turn int) {
	defer conn.Close()
	brokers := addresses(c.brokers(), 6651)
	for i := range 2 * len(brokers) {
		broker, err := net.DialTimeout("tcp", brokers[(turn+i)%len(brokers)], 100*time.Millisecond)
		if err != nil {
			continue
		}
		go func() {
			_, _ = io.Copy(broker, conn)
			_ = broker.Close()
		}()
		_, _ = io.Copy(conn, broker)
		return
	}
}
