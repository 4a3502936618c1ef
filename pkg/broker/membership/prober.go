package membership

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"geminga/pkg/sys/network"
)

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
	// A silence from lostAfter to lostUntil may count as the loss of a host. If gossip still has the member then,
	// others reach it.
	lostAfter, lostUntil = 600 * time.Millisecond, 15 * time.Second
)

// portProber remembers which addresses refuse connections. It dials in the background when asked about an address.
type portProber struct {
	mu     sync.Mutex
	byAddr map[string]*probe
	dial   func(addr string) error // nil: dialTCP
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
func (r *portProber) refuses(addr string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.probeOfLocked(addr)
	now := time.Now()
	if now.Sub(p.at) > probeFresh {
		p.refusedSince = time.Time{}
	}
	if now.Sub(p.at) >= probeEvery {
		r.startLocked(addr, p)
	}
	return !p.refusedSince.IsZero() && now.Sub(p.refusedSince) >= refusedFor
}

// justWentSilent reports that an address that used to answer has ignored several connections in a row. refuses starts the probes.
func (r *portProber) justWentSilent(addr string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.probeOfLocked(addr)
	return !p.silentSince.IsZero() && p.at.Sub(p.silentSince) >= lostAfter && time.Since(p.silentSince) < lostUntil &&
		time.Since(p.at) <= probeFresh
}

// ask tells whether the address takes connections, as of probeRecent ago at most.
func (r *portProber) ask(addr string, done func(bool)) {
	r.mu.Lock()
	p := r.probeOfLocked(addr)
	if now := time.Now(); !p.busy && now.Sub(p.at) < probeRecent {
		ok := p.accepts(now)
		r.mu.Unlock()
		done(ok)
		return
	}
	p.waiting = append(p.waiting, done)
	r.startLocked(addr, p)
	r.mu.Unlock()
}

func (r *portProber) probeOfLocked(addr string) *probe {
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

func (r *portProber) startLocked(addr string, p *probe) {
	if !p.busy {
		p.busy = true
		go r.probe(addr, p)
	}
}

func (r *portProber) probe(addr string, p *probe) {
	dial := r.dial
	if dial == nil {
		dial = func(addr string) error { return dialTCP(nil, addr) }
	}
	err := dial(addr)
	r.mu.Lock()
	now := time.Now()
	if now.Sub(p.at) > probeFresh && p.at.Sub(p.silentSince) < silentFor {
		p.silentSince = time.Time{} // only a short silence was observed
	}
	p.busy, p.at = false, now
	p.record(err, now)
	ok, waiting := p.accepts(now), p.waiting
	p.waiting = nil
	r.mu.Unlock()
	for _, done := range waiting {
		done(ok)
	}
}

func (p *probe) record(err error, now time.Time) {
	refused := errors.Is(err, syscall.ECONNREFUSED)
	p.answered = p.answered || err == nil
	p.refusedSince = since(p.refusedSince, refused, now)
	p.silentSince = since(p.silentSince, p.answered && err != nil && !refused, now)
}

// since returns when a condition that holds now began; zero if it does not hold.
func since(before time.Time, is bool, now time.Time) time.Time {
	switch {
	case !is:
		return time.Time{}
	case before.IsZero():
		return now
	}
	return before
}

func (p *probe) accepts(now time.Time) bool {
	return p.refusedSince.IsZero() && (p.silentSince.IsZero() || now.Sub(p.silentSince) >= silentFor)
}

func dialTCP(n network.Network, addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	c, err := network.Dial(ctx, n, addr)
	if err == nil {
		c.Close()
	}
	return err
}
