//go:build synctests

package simulation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
)

// The rule on progress: a client that reaches a healthy majority gets its receipts and records within a bound, counted from when the
// last fault began or ended. Most of a bound is the client's own timeouts: it must find out that a broker has gone silent.
const (
	kafkaBound   = 90 * time.Second
	pulsarBound  = 120 * time.Second
	longestBound = pulsarBound
)

var (
	reachedDuringFault = newPath("progress: a consumer gets a new message late in a long fault")
	reachedExcused     = newPath("progress: a client cannot reach an owner that serves others")
	reachedRepeat      = newPath("streams: a consumer gets a message again")
	reachedUnknown     = newPath("streams: a consumer gets a message that has had no receipt")
)

// progress has what the producers of streams have sent, and what each consumer has got of that.
type progress struct {
	*actor
	lock    sync.Mutex // of all streams and clients
	streams []*stream
	clients []*watched
}

type stream struct {
	adminclient.Topic
	messages  map[string]*message
	byOffset  []map[int64]*message
	consumers []*consumer
}

type message struct {
	id        string
	producer  *producer
	partition int
	number    int // among those of its producer
	offset    int64
	confirmed bool
}

// watched is a client that the rule applies to.
type watched struct {
	*application
	progress *progress
	kind     string
	stream   *stream
	// waitingSince returns since when it has waited for something in a partition; zero if it does not.
	waitingSince func(partition int) (time.Time, *message)
	coordinated  bool // it also needs the broker that coordinates its group
	unwatched    bool
	// excused is when it last needed a broker or a store that it could not reach, by partition.
	excused []time.Time
}

type producer struct {
	*watched
	idempotent bool
	count      int
	pending    []*message  // by partition: the first one since the last receipt
	since      []time.Time // when that was sent
	last       []*message  // by partition: the newest one
}

type consumer struct {
	*watched
	repeats   bool // it may get a message again
	unordered bool
	got       map[*message]bool
	owed      []map[*message]time.Time // by partition, with the time of the receipt
	offsets   []int64                  // by partition: that of the last record
	newest    map[lane]*message
}

// lane is the messages that are ordered among each other.
type lane struct {
	producer  *producer
	partition int
}

func (p *progress) addStream(name naming.TopicName, partitions int) *stream {
	t := &stream{Topic: adminclient.Topic{Name: name, Partitions: partitions}, messages: map[string]*message{}}
	for range partitions {
		t.byOffset = append(t.byOffset, map[int64]*message{})
	}
	p.streams = append(p.streams, t)
	return t
}

func (p *progress) watch(kind string, t *stream, z *zone) *watched {
	a := p.newActor(fmt.Sprint("client-", len(p.clients)))
	a.note("is %s of %s in zone %s", kind, t.Name.Local, z.name)
	app := a.newApplication(z)
	app.logs = true
	c := &watched{application: app, progress: p, kind: kind, stream: t, excused: make([]time.Time, t.Partitions)}
	p.clients = append(p.clients, c)
	return c
}

func (p *progress) addProducer(kind string, t *stream, z *zone) *producer {
	n := t.Partitions
	c := &producer{watched: p.watch(kind, t, z), pending: make([]*message, n), since: make([]time.Time, n), last: make([]*message, n)}
	c.waitingSince = func(partition int) (time.Time, *message) { return c.since[partition], c.pending[partition] }
	return c
}

func (p *progress) addConsumer(kind string, t *stream, z *zone) *consumer {
	c := &consumer{watched: p.watch(kind, t, z), got: map[*message]bool{}, newest: map[lane]*message{}}
	for range t.Partitions {
		c.owed, c.offsets = append(c.owed, map[*message]time.Time{}), append(c.offsets, -1)
	}
	c.waitingSince = func(partition int) (oldest time.Time, first *message) {
		for m, since := range c.owed[partition] {
			if first == nil || since.Before(oldest) {
				oldest, first = since, m
			}
		}
		return oldest, first
	}
	t.consumers = append(t.consumers, c)
	return c
}

func (p *producer) newMessage(partition int) *message {
	p.progress.lock.Lock()
	defer p.progress.lock.Unlock()
	p.count++
	m := &message{id: fmt.Sprint(p.name, "/", p.count), producer: p, partition: partition, number: p.count, offset: -1}
	p.stream.messages[m.id], p.last[partition] = m, m
	if p.pending[partition] == nil && !p.unwatched {
		p.pending[partition], p.since[partition] = m, time.Now()
	}
	return m
}

// sent takes the result of a send. An error is no progress, since a client makes its own.
func (p *producer) sent(m *message, offset int64, err error) {
	p.progress.lock.Lock()
	defer p.progress.lock.Unlock()
	if err != nil {
		p.note("%s fails: %v", m.id, err)
		return
	}
	m.confirmed, p.pending[m.partition] = true, nil
	p.learnOffset(m, offset)
	for _, c := range p.stream.consumers {
		if !c.got[m] {
			c.owed[m.partition][m] = time.Now()
			c.checkOrder(m)
		}
	}
}

// learnOffset allows a second offset only for a message that its producer may have stored twice.
func (c *watched) learnOffset(m *message, offset int64) {
	switch other := c.stream.byOffset[m.partition][offset]; {
	case offset < 0:
		return
	case other != nil && other != m:
		c.Fatalf("the offset %d of partition %d names %s, and has named %s", offset, m.partition, m.id, other.id)
	case m.offset >= 0 && m.offset != offset && m.producer.idempotent:
		c.Fatalf("%s of an idempotent producer has the offsets %d and %d", m.id, m.offset, offset)
	}
	m.offset, c.stream.byOffset[m.partition][offset] = offset, m
}

// checkOrder fails if a consumer has passed a message that has a receipt.
func (c *consumer) checkOrder(owed *message) {
	later := c.newest[lane{owed.producer, owed.partition}]
	if later != nil && later.number > owed.number && !c.unordered && !owed.producer.unwatched {
		c.Fatalf("%s has got %s of partition %d, but not %s (offset %d)", c.kind, later.id, owed.partition, owed.id, owed.offset)
	}
}

func (c *consumer) received(id string, partition int, offset int64) {
	c.progress.lock.Lock()
	defer c.progress.lock.Unlock()
	m := c.stream.messages[id]
	if m == nil || m.partition != partition {
		c.Fatalf("%s gets %q from partition %d, to which nobody has sent it", c.kind, id, partition)
	}
	if !c.repeats && offset <= c.offsets[partition] {
		c.Fatalf("%s gets the offset %d of partition %d after %d", c.kind, offset, partition, c.offsets[partition])
	}
	c.offsets[partition] = offset
	c.learnOffset(m, offset)
	switch service := c.serviceOf(c.zone); {
	case c.got[m]:
		c.reach(reachedRepeat)
		return
	case !m.confirmed && m.producer.last[partition] != m:
		c.reach(reachedUnknown)
	case c.calmFor() < 0 && time.Since(service.since) > 30*time.Second:
		c.reach(reachedDuringFault)
	}
	c.got[m] = true
	delete(c.owed[partition], m)
	if l := (lane{m.producer, partition}); c.newest[l] == nil || c.newest[l].number < m.number {
		c.newest[l] = m
	}
	for owed := range c.owed[partition] {
		c.checkOrder(owed)
	}
}

func (p *progress) anybodyWaits() bool {
	p.lock.Lock()
	defer p.lock.Unlock()
	return slices.ContainsFunc(p.streams, func(t *stream) bool {
		return slices.ContainsFunc(t.consumers, func(c *consumer) bool {
			return slices.ContainsFunc(c.owed, func(owed map[*message]time.Time) bool { return len(owed) > 0 })
		})
	})
}

func (p *progress) checkProgress() {
	var longest time.Duration
	for _, c := range p.clients {
		if service := p.serviceOf(c.zone); service.served {
			for partition := range c.stream.Partitions {
				longest = max(longest, c.checkPartition(partition, service))
			}
		}
	}
	p.clientWaits.Store(longest >= lookAfter)
}

// lookAfter is how long a client waits before it is worth finding out whether it is excused.
const lookAfter = 5 * time.Second

// checkPartition returns how long a client has waited without an excuse.
func (c *watched) checkPartition(partition int, service service) time.Duration {
	c.progress.lock.Lock()
	since, m := c.waitingSince(partition)
	c.progress.lock.Unlock()
	if m == nil {
		return 0
	}
	waited, bound := min(time.Since(since), time.Since(service.since), time.Since(c.excused[partition])), kafkaBound
	if strings.Contains(c.kind, "Pulsar") {
		bound = pulsarBound
	}
	switch {
	case len(service.beyondReach) == 0 && !service.storeFails:
		c.mu.Lock()
		c.tally.pause(c.kind, waited)
		c.mu.Unlock()
	case waited < lookAfter:
	case service.storeFails || c.coordinated || c.mayHaveOwnerAmong(service.beyondReach, partition):
		c.excused[partition] = time.Now()
		c.reach(reachedExcused)
		return 0
	}
	if waited > bound && c.serviceOf(c.zone).since.Equal(service.since) {
		c.Fatalf("%s in zone %s has waited for %s of partition %d of %s for %v, although it reaches a healthy majority",
			c.kind, c.zone.name, m.id, partition, c.stream.Name.Local, time.Since(since).Round(time.Second))
	}
	return waited
}

func (c *watched) mayHaveOwnerAmong(brokers []*daemon, partition int) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	owner, err := c.rest(brokers[0], superuser).Lookup(ctx, c.stream.Name.WithPartition(partition))
	return err != nil || slices.ContainsFunc(brokers, func(d *daemon) bool {
		return strings.HasSuffix(cmp.Or(owner.BrokerURLTLS, owner.BrokerURL), d.address(pulsarPort))
	})
}
