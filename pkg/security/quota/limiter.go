package quota

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// burst is how far a client may be ahead of its rate before it has to wait.
const burst = time.Second

// Limiter has the quotas, and what clients have used of them. Its zero value has none. Any goroutine.
type Limiter struct {
	count   atomic.Int64 // of mu.rates, so that a cluster without quotas takes no lock
	changes atomic.Int64
	mu      struct {
		sync.Mutex
		rates     map[Entity]map[Key]float64
		accounts  map[accountKey]account
		sweepAt   int
		throttled map[Key]time.Duration
	}
}

// accountKey names the clients that share a rate: those that agree in the parts which the quota's entity has.
type accountKey struct {
	quota, client Entity
	key           Key
}

type account struct {
	rate   float64
	paidAt time.Time // when the rate will have paid for all bytes so far
}

// Set replaces the rates of an entity, or without any removes it. It keeps the map.
func (l *Limiter) Set(q Quota) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.rates == nil {
		l.mu.rates = map[Entity]map[Key]float64{}
		l.mu.accounts = map[accountKey]account{}
		l.mu.throttled = map[Key]time.Duration{}
	}
	l.mu.rates[q.Entity] = q.Rates
	if len(q.Rates) == 0 {
		delete(l.mu.rates, q.Entity)
	}
	l.count.Store(int64(len(l.mu.rates)))
	l.changes.Add(1)
}

// Len returns the number of entities with a quota.
func (l *Limiter) Len() int { return int(l.count.Load()) }

// Changes returns a number that grows with each Set.
func (l *Limiter) Changes() int64 { return l.changes.Load() }

// Of returns a copy of the quota of exactly this entity, which may have no rates.
func (l *Limiter) Of(e Entity) Quota {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Quota{e, maps.Collect(maps.All(l.mu.rates[e]))}
}

// All returns the quotas by user and client id. The caller must not change their rates.
func (l *Limiter) All() []Quota {
	all := make([]Quota, 0, l.Len())
	l.mu.Lock()
	for e, rates := range l.mu.rates {
		all = append(all, Quota{e, rates})
	}
	l.mu.Unlock()
	slices.SortFunc(all, func(a, b Quota) int { return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.ClientID, b.ClientID)) })
	return all
}

// Client is who sends or reads. Alias is a second name of its user, as in acl.Client.
type Client struct{ User, Alias, ID string }

// findLocked tries the entities in Kafka's order. The rate is 0 if none has one.
func (l *Limiter) findLocked(c Client, key Key) (accountKey, float64) {
	for _, user := range [...]string{c.User, cmp.Or(c.Alias, Default), Default, ""} {
		for _, id := range [...]string{cmp.Or(c.ID, Default), Default, ""} {
			found := accountKey{quota: Entity{user, id}, key: key}
			rate := l.mu.rates[found.quota][key]
			if rate == 0 {
				continue
			}
			if user != "" {
				found.client.User = c.User
			}
			if id != "" {
				found.client.ClientID = c.ID
			}
			return found, rate
		}
	}
	return accountKey{}, 0
}

// Spend counts bytes, which may be none. It returns how long the client must then wait, and its rate, which is 0 without a quota.
func (l *Limiter) Spend(c Client, key Key, bytes int, now time.Time) (wait time.Duration, rate float64) {
	if l.Len() == 0 {
		return 0, 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	name, rate := l.findLocked(c, key)
	if rate == 0 {
		return 0, 0
	}
	if len(l.mu.accounts) > l.mu.sweepAt { // clients choose their ids, so accounts must not stay
		maps.DeleteFunc(l.mu.accounts, func(_ accountKey, a account) bool { return !a.paidAt.After(now) })
		l.mu.sweepAt = 2*len(l.mu.accounts) + 100
	}
	a := l.mu.accounts[name]
	if a.rate != rate || a.paidAt.Before(now) {
		a = account{rate, now}
	}
	a.paidAt = a.paidAt.Add(time.Duration(float64(bytes) / rate * float64(time.Second)))
	l.mu.accounts[name] = a
	wait = max(0, a.paidAt.Sub(now)-burst)
	if bytes > 0 {
		l.mu.throttled[key] += wait
	}
	return wait, rate
}

// Throttled returns the sum of the waits for bytes.
func (l *Limiter) Throttled(key Key) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.throttled[key]
}
