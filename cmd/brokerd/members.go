package main

import (
	"cmp"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"geminga/pkg/broker"
	"geminga/pkg/cluster"
)

// members is who is alive, as the broker sees it: gossip, less the brokers whose port has refused connections for a
// while. Before gossip runs nobody else is known.
//
// Gossip takes several seconds to declare a killed process dead, since silence proves little. A refused connection
// proves more: the host answers and nobody listens. Either way it is a suggestion; the owner record and its epoch decide,
// so being wrong costs a change of owner and nothing else.
type members struct {
	cluster atomic.Pointer[cluster.Cluster]
	reach   reach
}

// Brokers returns the brokers that are alive and not cut off from the bookies. It never blocks.
func (m *members) Brokers() []broker.Member {
	c := m.cluster.Load()
	if c == nil {
		return nil
	}
	var out []broker.Member
	for _, b := range cluster.WithRole(c.Members(), cluster.Broker) {
		member := broker.Member{
			ID: b.Name, Incarnation: b.Services[serviceIncarnation], ServiceURL: b.Services[servicePulsar], WebURL: b.Services[serviceWeb],
			TLSURL: expandURL(b.Services[servicePulsarTLS], b.Name), WebURLTLS: expandURL(b.Services[serviceWebTLS], b.Name),
		}
		if b.Name == c.Self().Name || !m.refuses(b) && b.Services[serviceStorage] != storageCutOff {
			out = append(out, member)
		}
	}
	return out
}

func (m *members) refuses(b cluster.Member) bool {
	return m.reach.refuses(dialAddress(cmp.Or(b.Services[servicePulsar], expandURL(b.Services[servicePulsarTLS], b.Name))))
}

// Settled reports whether gossip runs and had the time to tell of everybody.
func (m *members) Settled() bool {
	c := m.cluster.Load()
	return c != nil && c.Settled()
}

// Answers tells whether a broker takes connections. Silence counts only of one that has answered before, since brokers need
// not reach each other at the addresses that they name to clients, and only until gossip must have found out.
func (m *members) Answers(serviceURL string, done func(bool)) {
	addr := dialAddress(serviceURL)
	if addr == "" {
		done(true)
		return
	}
	m.reach.ask(addr, done)
}

func dialAddress(serviceURL string) string {
	return strings.TrimPrefix(strings.TrimPrefix(serviceURL, "pulsar://"), "pulsar+ssl://")
}

const (
	probeEvery   = 300 * time.Millisecond
	probeTimeout = 300 * time.Millisecond
	// refusedFor is longer than a broker that shuts down cleanly needs to hand its topics over after it stopped listening.
	refusedFor = time.Second
	// probeFresh is how long an answer counts when nobody asks again.
	probeFresh = 3 * time.Second
	// probeRecent is how old an answer may be that sends clients to a broker.
	probeRecent = 20 * time.Millisecond
	// silentFor is longer than gossip needs to find out that a host is gone.
	silentFor = 8 * time.Second
)

// reach remembers which addresses refuse connections. It dials in the background when asked about an address.
type reach struct {
	mu     sync.Mutex
	byAddr map[string]*probe
	dial   func(addr string) error // nil: TCP
}

type probe struct {
	busy         bool
	at           time.Time // of the last answer
	refusedSince time.Time // zero: it does not refuse
	silentSince  time.Time // zero: it answers, or refuses, or never answered
	answered     bool      // once at least
	waiting      []func(bool)
}

// refuses reports that the address has refused every connection for refusedFor or longer. It does not wait, so the first
// answers after a death are out of date.
func (r *reach) refuses(addr string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.of(addr)
	now := time.Now()
	if now.Sub(p.at) > probeFresh {
		p.refusedSince = time.Time{}
	}
	if now.Sub(p.at) >= probeEvery {
		r.start(addr, p)
	}
	return !p.refusedSince.IsZero() && now.Sub(p.refusedSince) >= refusedFor
}

// ask tells whether the address takes connections, as of probeRecent ago at most.
func (r *reach) ask(addr string, done func(bool)) {
	r.mu.Lock()
	p := r.of(addr)
	if now := time.Now(); !p.busy && now.Sub(p.at) < probeRecent {
		ok := p.takes(now)
		r.mu.Unlock()
		done(ok)
		return
	}
	p.waiting = append(p.waiting, done)
	r.start(addr, p)
	r.mu.Unlock()
}

// of and start: r.mu is held.
func (r *reach) of(addr string) *probe {
	p := r.byAddr[addr]
	if p == nil {
		p = &probe{}
		if r.byAddr == nil {
			r.byAddr = map[string]*probe{}
		}
		r.byAddr[addr] = p
	}
	return p
}

func (r *reach) start(addr string, p *probe) {
	if !p.busy {
		p.busy = true
		go r.probe(addr, p)
	}
}

func (r *reach) probe(addr string, p *probe) {
	dial := r.dial
	if dial == nil {
		dial = dialTCP
	}
	err := dial(addr)
	r.mu.Lock()
	now := time.Now()
	if now.Sub(p.at) > probeFresh && p.at.Sub(p.silentSince) < silentFor {
		p.silentSince = time.Time{} // it was for a moment, as far as anybody has seen
	}
	p.busy, p.at = false, now
	p.learn(err, now)
	ok, waiting := p.takes(now), p.waiting
	p.waiting = nil
	r.mu.Unlock()
	for _, done := range waiting {
		done(ok)
	}
}

func (p *probe) learn(err error, now time.Time) {
	refused := errors.Is(err, syscall.ECONNREFUSED)
	p.answered = p.answered || err == nil
	p.refusedSince = since(p.refusedSince, refused, now)
	p.silentSince = since(p.silentSince, p.answered && err != nil && !refused, now)
}

// since is when something began that is so now.
func since(before time.Time, is bool, now time.Time) time.Time {
	switch {
	case !is:
		return time.Time{}
	case before.IsZero():
		return now
	}
	return before
}

func (p *probe) takes(now time.Time) bool {
	return p.refusedSince.IsZero() && (p.silentSince.IsZero() || now.Sub(p.silentSince) >= silentFor)
}

func dialTCP(addr string) error {
	c, err := net.DialTimeout("tcp", addr, probeTimeout)
	if err == nil {
		c.Close()
	}
	return err
}
