package membership

import (
	"cmp"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/sys/cluster"
	"geminga/pkg/sys/network"
)

// Members is the live brokers: those in the gossip, less those whose port has refused connections for a while. Before gossip
// runs, no other broker is known.
//
// Gossip takes several seconds to declare a killed process dead, since silence proves little. A refused connection proves
// more: the host is up and nothing listens. Both are only hints. The owner record and its epoch decide, so a mistake costs
// only a change of owner.
type Members struct {
	cluster atomic.Pointer[cluster.Cluster]
	ports   portProber
	// zoneLost says that the hosts of some bookies, but of fewer than half, do not answer this broker.
	zoneLost atomic.Bool
	calls    calls
}

// Follow takes the members from gossip, once that runs.
func (m *Members) Follow(gossip *cluster.Cluster) { m.cluster.Store(gossip) }

// Gossip returns what Follow has been given, or nil.
func (m *Members) Gossip() *cluster.Cluster { return m.cluster.Load() }

// CheckForStrangers makes a member count as gone when a broker of another cluster answers at its address. The transport must add
// the cluster's UUID, and no credentials. n may be nil. Call it before any other method.
func (m *Members) CheckForStrangers(n network.Network, transport http.RoundTripper, tls bool, log *slog.Logger) {
	check := &strangerCheck{members: m, network: n, transport: transport, tls: tls, log: log}
	m.ports.dial = check.dial
}

// Brokers returns the brokers that are alive and not cut off from the bookies. It never blocks.
func (m *Members) Brokers() []ownership.Member {
	c := m.cluster.Load()
	if c == nil {
		return nil
	}
	var out []ownership.Member
	for _, b := range cluster.WithRole(c.Members(), cluster.Broker) {
		if b.Name == c.Self().Name || !m.refuses(b) && !m.lostWithZone(b) && b.Services[serviceStorage] != storageCutOff {
			out = append(out, brokerOf(b))
		}
	}
	return out
}

// gossiped returns all brokers in the gossip.
func (m *Members) gossiped() []cluster.Member {
	if c := m.cluster.Load(); c != nil {
		return cluster.WithRole(c.Members(), cluster.Broker)
	}
	return nil
}

func brokerOf(b cluster.Member) ownership.Member {
	return ownership.Member{ID: b.Name, Incarnation: b.Services[serviceIncarnation], Addresses: ownership.Addresses{
		ServiceURL: b.Services[servicePulsar], WebURL: b.Services[serviceWeb],
		TLSURL: expandURL(b.Services[servicePulsarTLS], b.Name), WebURLTLS: expandURL(b.Services[serviceWebTLS], b.Name),
	}}
}

func serviceAddress(b cluster.Member) string {
	return dialAddress(cmp.Or(b.Services[servicePulsar], expandURL(b.Services[servicePulsarTLS], b.Name)))
}

func (m *Members) refuses(b cluster.Member) bool { return m.ports.refuses(serviceAddress(b)) }

// lostWithZone reports that a broker has gone silent together with a minority of the bookies, as when a zone is cut off. Silence
// alone proves too little: if only the link between two brokers is broken, they would take each other's bundles.
func (m *Members) lostWithZone(b cluster.Member) bool {
	return m.zoneLost.Load() && m.ports.justWentSilent(serviceAddress(b))
}

// noteSilentBookies takes the result of bookieclient.Client.SilentBookies, and the other brokers in the gossip.
func (m *Members) noteSilentBookies(silent, all int, brokers []cluster.Member) {
	m.zoneLost.Store(silent > 0 && 2*silent < all)
	if !m.zoneLost.Load() {
		m.calls.forgetLost()
		return
	}
	for _, b := range brokers {
		m.refuses(b) // keeps the probes going
		web := brokerOf(b).Addresses
		m.calls.setLost(m.lostWithZone(b), web.WebURL, web.WebURLTLS)
	}
}

// Settled reports whether gossip runs and has had time to find all members.
func (m *Members) Settled() bool {
	c := m.cluster.Load()
	return c != nil && c.Settled()
}

// Answers reports whether a broker accepts connections. A timeout counts only for a broker that has answered before, since
// brokers need not reach each other at the addresses that clients use, and only for silentFor: after that gossip knows better.
func (m *Members) Answers(serviceURL string, done func(bool)) {
	addr := dialAddress(serviceURL)
	if addr == "" {
		done(true)
		return
	}
	m.ports.ask(addr, done)
}

func dialAddress(serviceURL string) string {
	return strings.TrimPrefix(strings.TrimPrefix(serviceURL, "pulsar://"), "pulsar+ssl://")
}
