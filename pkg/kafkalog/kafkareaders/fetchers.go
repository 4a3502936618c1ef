package kafkareaders

import (
	"maps"
	"sync"
	"time"

	"geminga/pkg/observe/series"
)

const (
	// activeFor is how long after its last Fetch a connection still counts as a consumer. Clients pause while they process.
	activeFor = 30 * time.Second
	// keepsFor is how long it keeps its place. Clients close a connection that has been idle for about so long.
	keepsFor = 10 * time.Minute
)

// Connection is that of a fetcher.
type Connection interface {
	// Gone reports that it is closed. Any goroutine.
	Gone() bool
}

// Client says who fetches.
type Client struct {
	Member
	Address, Software string
	ConnectedSince    time.Time
	Relayed           bool // it reads through another broker
}

// Fetchers are the connections that fetch a partition. Any goroutine may use them.
type Fetchers struct {
	mu struct {
		sync.Mutex
		byConnection map[Connection]*fetcher
		pruneAt      int // when there are so many
		serial       uint64
		places       places
		hold         time.Duration // see SetHold
	}
}

type fetcher struct {
	Client
	serial  uint64
	offset  int64 // the next that it reads
	waiting bool  // for the answer to a Fetch
	last    time.Time
	out     series.Meter

	waitsForStore bool
}

func (f *fetcher) within(d time.Duration, now time.Time) bool {
	return f.waiting || now.Sub(f.last) < d
}

// Begin notes that a connection has asked for the messages from an offset on. End must follow. who is called if the connection is
// new.
func (fs *Fetchers) Begin(c Connection, offset int64, who func() Client) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.mu.byConnection[c]
	if f == nil {
		if len(fs.mu.byConnection) >= fs.mu.pruneAt {
			fs.pruneLocked(time.Now())
		}
		if fs.mu.byConnection == nil {
			fs.mu.byConnection = map[Connection]*fetcher{}
		}
		fs.mu.serial++
		f = &fetcher{Client: who(), serial: fs.mu.serial}
		fs.mu.byConnection[c] = f
	}
	f.offset, f.waiting = offset, true
	fs.holdLocked(offset)
}

// End notes what the connection has got, and the offset after that.
func (fs *Fetchers) End(c Connection, next, messages, bytes int64, now time.Time) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.mu.byConnection[c]; f != nil {
		f.offset, f.waiting, f.last = next, false, now
		f.out.Add(now, messages, bytes)
	}
}

// SetWaitsForStore notes whether the last Fetch of a connection has got nothing because of an object store.
func (fs *Fetchers) SetWaitsForStore(c Connection, waits bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.mu.byConnection[c]; f != nil {
		f.waitsForStore = waits
	}
}

func (fs *Fetchers) pruneLocked(now time.Time) {
	maps.DeleteFunc(fs.mu.byConnection, func(c Connection, f *fetcher) bool { return c.Gone() || !f.within(keepsFor, now) })
	fs.mu.pruneAt = 2*len(fs.mu.byConnection) + 1
}

// each visits those that are connected and keep their place.
func (fs *Fetchers) each(visit func(f *fetcher, now time.Time)) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	now := time.Now()
	fs.pruneLocked(now)
	for _, f := range fs.mu.byConnection {
		visit(f, now)
	}
}

// Active returns how many count as consumers.
func (fs *Fetchers) Active() (n int) {
	fs.each(func(f *fetcher, now time.Time) {
		if f.within(activeFor, now) {
			n++
		}
	})
	return n
}

// RelayedSilence returns for how long other brokers have asked for nothing on behalf of a client, if any still reads for it.
func (fs *Fetchers) RelayedSilence(who Member, now time.Time) (silence time.Duration, found bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for c, f := range fs.mu.byConnection {
		if !f.Relayed || f.Member != who || c.Gone() {
			continue
		}
		if f.waiting {
			return 0, true
		}
		if since := now.Sub(f.last); !found || since < silence {
			silence, found = since, true
		}
	}
	return silence, found
}

func (fs *Fetchers) lowest() int64 {
	lowest := int64(nobody)
	fs.each(func(f *fetcher, _ time.Time) { lowest = min(lowest, f.offset) })
	return lowest
}

// Several reports that more than one connection has fetched lately.
func (fs *Fetchers) Several() bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return len(fs.mu.byConnection) > 1
}

// between returns how many connections will next read one of the offsets from one up to another.
func (fs *Fetchers) between(from, to int64) (n int) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for c, f := range fs.mu.byConnection {
		if from <= f.offset && f.offset < to && !c.Gone() {
			n++
		}
	}
	return n
}
