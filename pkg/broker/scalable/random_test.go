package scalable_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"geminga/pkg/messaging/layout"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/seeds"
)

const keys = 8

// history is a topic under random operations, beside what each stream subscription is owed.
type history struct {
	*world
	rnd  *rand.Rand
	sent [keys]int
	next map[string]*[keys]int // by subscription: the first number of each key that it has not had
}

// Whatever happens between, a stream subscription gets each message from its creation on, and those of a key in order.
func TestRandomHistoriesLoseNothing(t *testing.T) {
	for seed := range seeds.Each(3) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inWorld(t, deleting, func(w *world) {
				h := &history{world: w, rnd: rand.New(rand.NewPCG(uint64(seed), 0)), next: map[string]*[keys]int{}}
				w.create(1 + seed%3)
				steps := []func(){
					h.send, h.send, h.send, h.change, h.change, h.changeAndDie, w.crash, func() { brokertest.Elapse(90 * time.Minute) },
					func() { h.consume("a", 2) }, func() { h.consume("a", 9) }, func() { h.consume("b", 3) },
				}
				for range 50 {
					steps[h.rnd.IntN(len(steps))]()
				}
				for subscription, next := range h.next {
					for rounds := 0; *next != h.sent; rounds++ {
						if rounds > 50 {
							w.t.Fatalf("%s has had %v of %v", subscription, *next, h.sent)
						}
						h.consume(subscription, 1000)
					}
				}
				w.must(w.Scalable.Delete(w.t.Context(), w.name, true))
				brokertest.NothingLeft(w.t, w.cluster)
			})
		})
	}
}

func (h *history) send() {
	for _, s := range h.record().Active() {
		var bodies []string
		for key := range keys {
			if hash := key*layout.Hashes/keys + 77; s.Start <= hash && hash <= s.End {
				bodies = append(bodies, fmt.Sprint(key, " ", h.sent[key]))
				h.sent[key]++
			}
		}
		h.publish(h.segment(s.ID), bodies...)
	}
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

func (h *history) consume(subscription string, most uint32) {
	if h.next[subscription] == nil {
		h.next[subscription] = new(h.sent)
	}
	next, m := h.next[subscription], h.join(subscription, "only")
	defer m.Conn.Close()
	segments := slices.Clone(m.assigned())
	h.rnd.Shuffle(len(segments), func(i, j int) { segments[i], segments[j] = segments[j], segments[i] })
	for _, s := range segments {
		if h.record().Segment(int64(s.GetSegmentId())) == nil { // pruned since
			continue
		}
		for _, body := range h.read(s.GetSegmentTopic(), subscription, most) {
			var key, number int
			_, _ = fmt.Sscan(body, &key, &number)
			if number > next[key] {
				h.t.Fatalf("%s gets %q from %s before number %d", subscription, body, s.GetSegmentTopic(), next[key])
			}
			next[key] = max(next[key], number+1)
		}
	}
}
