//go:build synctests

package simulation

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/testkit/simnet"
)

// quiet is how long after the last fault a request that its client has given up may still take effect.
const quiet = 30 * time.Second

// conditions are the faults that are in force. From them follows which clients are owed progress.
type conditions struct {
	state   sync.Mutex
	faults  int       // how many are in force
	episode int       // how often that number has risen from zero
	changed time.Time // when the last one began or ended
	moved   time.Time // when the operator last moved a topic of the streams

	cuts     map[[2]*simnet.Host]int
	unwell   map[*daemon]int // it is down, or its disk does not work
	storeBad int

	clientWaits atomic.Bool   // one that the rule on progress applies to
	warning     chan struct{} // closed just before the next fault
}

func (c *conditions) change(f func()) {
	c.state.Lock()
	defer c.state.Unlock()
	if c.cuts == nil {
		c.cuts, c.unwell = map[[2]*simnet.Host]int{}, map[*daemon]int{}
	}
	c.changed = time.Now()
	f()
}

// nextFault returns a channel that is closed some milliseconds before the next fault begins.
func (c *conditions) nextFault() <-chan struct{} {
	c.state.Lock()
	defer c.state.Unlock()
	if c.warning == nil {
		c.warning = make(chan struct{})
	}
	return c.warning
}

func (c *conditions) warnStreams() {
	c.state.Lock()
	defer c.state.Unlock()
	if c.warning != nil {
		close(c.warning)
		c.warning = nil
	}
}

// calmFor returns for how long the cluster has been without faults, and -1 during one.
func (c *conditions) calmFor() time.Duration {
	c.state.Lock()
	defer c.state.Unlock()
	if c.faults > 0 {
		return -1
	}
	return time.Since(c.changed)
}

// quietSince reports that the cluster has been without faults since a time, and had recovered by then.
func (c *conditions) quietSince(t time.Time) bool { return c.calmFor() >= time.Since(t)+quiet }

// awaitQuiet returns when no request that was given up can take effect any more.
func (c *conditions) awaitQuiet() {
	for c.calmFor() < quiet {
		time.Sleep(time.Second)
	}
}

// currentEpisode is 0 in a cluster without faults.
func (c *conditions) currentEpisode() int {
	c.state.Lock()
	defer c.state.Unlock()
	if c.faults == 0 {
		return 0
	}
	return c.episode
}

func (c *conditions) connectedLocked(a, b *simnet.Host) bool {
	return c.cuts[[2]*simnet.Host{a, b}] == 0 && c.cuts[[2]*simnet.Host{b, a}] == 0
}

// service is what the clients of a zone can expect.
type service struct {
	since time.Time // nothing has changed after this
	// served says that they reach a broker that reaches a majority of the bookies.
	served bool
	// beyondReach are brokers that work for others, so that nobody takes their topics, and that these clients cannot reach.
	beyondReach []*daemon
	storeFails  bool
}

func (c *cluster) serviceOf(z *zone) service {
	c.state.Lock()
	defer c.state.Unlock()
	majority := slices.DeleteFunc(c.bookies(), func(d *daemon) bool {
		return c.unwell[d] > 0 || !slices.ContainsFunc(c.bookies(), func(other *daemon) bool {
			return other != d && c.unwell[other] == 0 && c.connectedLocked(d.host, other.host)
		})
	})
	s := service{since: c.changed, storeFails: c.storeBad > 0}
	for _, broker := range c.brokers() {
		reached := 0
		for _, bookie := range majority {
			if c.unwell[broker] == 0 && c.connectedLocked(broker.host, bookie.host) {
				reached++
			}
		}
		switch near := c.connectedLocked(z.clients, broker.host); {
		case near && reached >= 2:
			s.served = true
		case !near && reached > 0:
			s.beyondReach = append(s.beyondReach, broker)
		}
	}
	return s
}
