package bookieclient

import (
	"slices"
	"time"

	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// A client with a rack keeps its traffic there (decision 049). It puts new ledgers into groups that are led in its rack, and reads
// from the replica in its rack. Health comes first: it uses other racks for as long as its own cannot serve.
const (
	// returnAfter is how long a group in the client's rack must have been the best choice before writers move there. Each move
	// costs a rollover, so a leadership that changes back and forth must not cause any.
	returnAfter = 15 * time.Second
	// returnsPerCheck bounds the rollovers that begin at once.
	returnsPerCheck = 64
	returnCheck     = 250 * time.Millisecond
	// catchUpWait is how long a read waits for the replica in its rack to apply a confirmed entry. A late follower needs up to
	// 100 ms for that (decision 041).
	catchUpWait = 300 * time.Millisecond
)

// isNear reports that the client and a bookie are known to be in the same rack.
func (e *env) isNear(v *view, address string) bool {
	return traffic.Between(e.opts.Rack, v.racks[address]) == traffic.SameRack
}

// leadsNear reports that a group is led in the client's rack.
func (e *env) leadsNear(v *view, group ledger.GroupID) bool {
	return e.isNear(v, v.groups[group].leader)
}

// nearReplica returns a replica of a group in the client's rack, or "". turn chooses among several.
func (e *env) nearReplica(group ledger.GroupID, turn uint64) string {
	v := e.topology.current()
	replicas := v.groups[group].replicas
	for i := range uint64(len(replicas)) {
		if address := replicas[(turn+i)%uint64(len(replicas))]; e.isNear(v, address) {
			return address
		}
	}
	return ""
}

func (e *env) countTraffic(hop traffic.Hop, address string, bytes int) {
	e.opts.Traffic.Add(hop, e.topology.current().racks[address], bytes)
}

// alternatives counts the twins of a group that would serve the client as well as the group does, the group included.
func (e *env) alternatives(v *view, group ledger.GroupID) int {
	twins := v.groups[group].twins
	if e.leadsNear(v, group) {
		twins = slices.DeleteFunc(slices.Clone(twins), func(id ledger.GroupID) bool { return !e.leadsNear(v, id) })
	}
	return len(twins)
}

// returnToRack moves busy writers back into the client's rack after an outage, until the client shuts down. Without it they
// would write across racks until their ledgers are full, which can take hours.
func (c *Client) returnToRack() {
	var nearSince time.Time
	for jobs.Pause(c.ctx, returnCheck) == nil {
		c.checkReturn(&nearSince, time.Now())
	}
}

func (c *Client) checkReturn(nearSince *time.Time, now time.Time) {
	v, ranked := c.topology.current(), c.place(0, 0)
	switch {
	case len(ranked) == 0 || !c.leadsNear(v, ranked[0]):
		*nearSince = time.Time{}
	case nearSince.IsZero():
		*nearSince = now
	case now.Sub(*nearSince) >= returnAfter:
		for group, s := range c.streams.list() {
			if traffic.Between(c.opts.Rack, v.racks[v.groups[group].leader]) == traffic.OtherRack {
				s.moveBusyWriters(returnsPerCheck)
			}
		}
	}
}

// moveBusyWriters asks at most so many of the writers that have appends under way to go on in new ledgers.
func (s *stream) moveBusyWriters(most int) {
	var leaving []ledger.Mover
	s.mu.Lock()
	for _, w := range s.writers {
		if mover, movable := w.waiter.(ledger.Mover); movable && len(leaving) < most {
			leaving = append(leaving, mover)
		}
	}
	s.mu.Unlock()
	for _, w := range leaving {
		w.Move()
	}
}
