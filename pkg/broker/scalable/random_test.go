package scalable_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/seeds"
	"geminga/pkg/topics/layout"
	"geminga/pkg/transactions/txnstate"
)

const keys = 8

// history is a topic under random operations, beside what each stream subscription is owed. A message is "key number".
type history struct {
	*world
	rnd  *rand.Rand
	sent [keys]int
	next map[string]*[keys]int // by subscription: the first number of each key that it has not had
}

// Whatever happens between, a stream subscription gets each message from its creation on, and those of a key in order. It waits
// for nothing that a change has left in a sealed segment.
func TestRandomHistoriesLoseNothing(t *testing.T) {
	inEachHistory(t, 3, func(h *history, seed int) {
		h.create(1 + seed%3)
		h.run(50, h.send, h.send, h.sendAcrossChange, h.change, h.changeAndDie, h.crash,
			func() { brokertest.Elapse(90 * time.Minute) },
			func() { h.consume(reading{subscription: "a"}, 2) },
			func() { h.consume(reading{subscription: "a", buckets: h.rnd.IntN(2) == 0}, 9) },
			func() { h.consume(reading{subscription: "shared", buckets: true}, 1000) },
			func() { h.consumeInTransactions("transactional") })
		for subscription, next := range h.next {
			h.catchUp(subscription, next, func() { h.consume(reading{subscription: subscription, buckets: subscription == "shared"}, 1000) })
		}
	})
}

// However segments are replaced, compacted and trimmed, a stream that reads compacted ends with the last value of each key, and
// never gets an older value after a newer one.
func TestRandomCompactedHistoriesKeepAllKeys(t *testing.T) {
	inEachHistory(t, 3, func(h *history, seed int) {
		if seed%2 == 0 {
			h.create(1 + seed/2%2)
			h.setPolicies(compactedOnly)
		} else { // a topic that was compacted only on request
			h.sendTo(h.name.String(), layout.Segment{End: layout.Hashes - 1})
			h.compactAndTrim(h.name.String())
			h.must(h.Scalable.Migrate(h.t.Context(), h.name, false))
		}
		h.run(25, h.send, h.send, h.change, h.changeAndDie, h.crash, h.compact, h.compact, h.readTable,
			func() { brokertest.Elapse(5 * time.Hour) })
		h.readTable()
	})
}

func inEachHistory(t *testing.T, usual int, f func(*history, int)) {
	options := func(o *brokertest.Options) {
		deleting(o)
		withTransactions(o)
	}
	for seed := range seeds.Each(usual) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inWorld(t, options, func(w *world) {
				f(&history{world: w, rnd: rand.New(rand.NewPCG(uint64(seed), 0)), next: map[string]*[keys]int{}}, seed)
				w.must(w.Scalable.Delete(w.t.Context(), w.name, true))
				brokertest.NothingLeft(w.t, w.cluster)
			})
		})
	}
}

func (h *history) run(n int, steps ...func()) {
	for range n {
		steps[h.rnd.IntN(len(steps))]()
	}
}

// catchUp takes some minutes at most, so a stream that waits for an hour fails it.
func (h *history) catchUp(subscription string, next *[keys]int, read func()) {
	for rounds := 0; *next != h.sent; rounds++ {
		if rounds > 50 {
			h.t.Fatalf("%s has had %v of %v", subscription, *next, h.sent)
		}
		read()
	}
}

func (h *history) nextMessage(key int) sent {
	h.sent[key]++
	return keyed(fmt.Sprint(key), fmt.Sprint(key, " ", h.sent[key]-1))
}

func (h *history) send() {
	for _, s := range h.record().Active() {
		h.sendTo(h.segment(s.ID), s)
	}
}

// sendTo publishes to most keys of a segment. Some messages are delayed, and a producer may stop in the middle of its chunks.
func (h *history) sendTo(topic string, s layout.Segment) {
	var messages []sent
	for _, key := range keysOf(s) {
		switch h.rnd.IntN(8) {
		case 0, 1:
		case 2:
			messages = append(messages, delayed(h.nextMessage(key)))
		default:
			messages = append(messages, h.nextMessage(key))
		}
	}
	if h.rnd.IntN(3) == 0 {
		messages = append(messages, chunk(fmt.Sprint(h.rnd.Int()), h.rnd.Int32N(2), keyed("incomplete", "-")))
	}
	h.world.send(topic, messages...)
}

// sendAcrossChange ends a transaction after a change may have sealed the segments that it has written to.
func (h *history) sendAcrossChange() {
	id, commit := h.begin(), h.rnd.IntN(2) == 0
	for _, s := range h.record().Active() {
		p := h.connect()
		h.addTo(id, txnstate.Participant{Kind: txnstate.Partition, Topic: h.segment(s.ID)})
		p.Producer(h.segment(s.ID), 1, "")
		for _, key := range keysOf(s) {
			body := fmt.Sprint(key, " ", 1_000_000) // which no consumer may get
			if commit {
				body = h.nextMessage(key).body
			}
			p.PublishIn(id, fmt.Sprint(key), body)
		}
		h.must(p.Conn.Close())
	}
	h.change()
	h.must(h.end(id, commit))
}

func (h *history) compact() {
	segments := h.record().Segments
	h.compactAndTrim(h.segment(segments[h.rnd.IntN(len(segments))].ID))
}

func (h *history) tryChange(ctx context.Context) error {
	pick, kind := h.rnd.Int(), h.rnd.IntN(4)
	return h.Scalable.Change(ctx, h.name, func(r *layout.Record) (*layout.Change, error) {
		active := r.Active()
		switch i := pick % len(active); {
		case kind < 2 && i > 0:
			return r.Merge(active[i-1].ID, active[i].ID)
		case kind == 2:
			return r.Rebucket(active[i].ID, active[i].Buckets+1)
		default:
			return r.Split(active[i].ID)
		}
	})
}

func (h *history) change() { h.must(h.tryChange(h.t.Context())) }

func (h *history) changeAndDie() {
	h.store.commitsLeft.Store(1 + h.rnd.Int64N(10))
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Second)
	defer cancel()
	_ = h.tryChange(ctx)
	h.crash()
	brokertest.Elapse(2 * time.Second)
}

// onAssigned connects a stream consumer to the segments that it is given now, and passes them to read in any order.
func (h *history) onAssigned(r reading, read func(*consumer)) {
	m := h.join(r.subscription, "only")
	defer m.Conn.Close()
	segments := slices.Clone(m.assigned())
	h.rnd.Shuffle(len(segments), func(i, j int) { segments[i], segments[j] = segments[j], segments[i] })
	for _, s := range segments {
		if h.record().Segment(int64(s.GetSegmentId())) == nil { // pruned since
			continue
		}
		c := h.consumer(s.GetSegmentTopic(), r)
		defer c.close()
		read(c)
	}
}

func (h *history) progressOf(subscription string) *[keys]int {
	if h.next[subscription] == nil {
		h.next[subscription] = new(h.sent)
	}
	return h.next[subscription]
}

func parseMessage(m received) (key, number int) {
	_, _ = fmt.Sscan(m.body, &key, &number)
	return key, number
}

// process takes a message, which may come more than once.
func (h *history) process(c *consumer, next *[keys]int, m received) {
	key, number := parseMessage(m)
	if number > next[key] {
		h.t.Fatalf("%s gets %q from %s before number %d", c.subscription, m.body, c.topic, next[key])
	}
	next[key] = max(next[key], number+1)
}

func (h *history) consume(r reading, most int) {
	next := h.progressOf(r.subscription)
	h.onAssigned(r, func(c *consumer) {
		messages := c.receive()
		messages = messages[:min(most, len(messages))]
		for _, m := range messages {
			h.process(c, next, m)
		}
		c.acknowledge(messages)
	})
}

// consumeInTransactions commits for each of a few messages. Each transaction has the latest message of all segments.
func (h *history) consumeInTransactions(subscription string) {
	next, latest := h.progressOf(subscription), map[*consumer]received{}
	h.onAssigned(reading{subscription: subscription}, func(c *consumer) {
		messages := c.receive()
		for _, m := range messages[:min(3, len(messages))] {
			h.process(c, next, m)
			latest[c] = m
			h.must(h.commitAcks(latest))
		}
	})
}

// readTable reads the topic from its beginning, with a subscription of its own.
func (h *history) readTable() {
	var next [keys]int
	r := reading{subscription: "table", compacted: true}
	h.catchUp(r.subscription, &next, func() {
		h.onAssigned(r, func(c *consumer) {
			messages := c.receive()
			for _, m := range messages {
				key, number := parseMessage(m)
				if number < next[key] {
					h.t.Fatalf("the table gets %q from %s after number %d", m.body, c.topic, next[key]-1)
				}
				next[key] = number + 1
			}
			c.acknowledge(messages)
		})
	})
	if _, exists := h.record().Subscriptions[r.subscription]; exists {
		h.must(h.Scalable.DeleteSubscription(h.t.Context(), h.name, r.subscription, true))
	}
}
