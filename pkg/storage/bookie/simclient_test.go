package bookie

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/testkit/bubble"
)

// TestSimulationOfBrokers is TestSimulation with the brokers' own client, used as managed ledgers use it: many appends are under
// way, a ledger is left when it stalls and closed at what was acknowledged, or fenced by the next owner while appends go on.
func TestSimulationOfBrokers(t *testing.T) {
	for i := range max(1, *simRuns/3) {
		seed := *simSeed + uint64(i)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { simulateBrokers(t, seed) })
		})
	}
}

func simulateBrokers(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 4))
	s := newSim(t, rng, 3+2*rng.IntN(2))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer func() {
		cancel()
		wg.Wait()
		s.stopAll()
	}()
	var addresses []string
	for _, id := range s.ids {
		addresses = append(addresses, s.nodes[id].addr)
	}
	c, err := bookieclient.Open(bookieclient.Options{Bookies: addresses[:1], Dial: s.net.Dialer("client")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Shutdown()
	register := &simRegister{sim: s, key: "/settings/register", by: map[int64]string{}}
	register.watch(t.Context(), c)
	for i := range 3 {
		own := rand.New(rand.NewPCG(rng.Uint64(), 6))
		wg.Go(func() { register.run(ctx, c, fmt.Sprint("broker ", i), own) })
	}
	topics := make([]*simTopic, 4)
	for i := range topics {
		topics[i] = &simTopic{sim: s, client: c, rng: rand.New(rand.NewPCG(rng.Uint64(), 5))}
		wg.Go(func() { topics[i].run(ctx) })
	}
	s.someFaults()
	s.pause(2 * time.Second)
	cancel()
	wg.Wait()
	s.allReady()
	register.check(c)
	last, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	entries := 0
	for _, topic := range topics {
		for _, l := range topic.ledgers {
			if !topic.read(last, l) {
				t.Fatalf("%v cannot be read to its end at %d", l.ref, l.end)
			}
			entries += len(l.sent)
		}
	}
	t.Logf("%d entries, %d versions, %v", entries, register.newest.Load(), time.Since(simEpoch).Round(time.Second))
}

// simTopic writes one ledger after the other.
type simTopic struct {
	*sim
	client  *bookieclient.Client
	rng     *rand.Rand
	ledgers []*topicLedger
}

// topicLedger is one of them. It is its own Waiter.
type topicLedger struct {
	ref  ledger.Ref
	sent []string
	end  ledger.EntryID // decided; what is told later does not count

	mu      sync.Mutex
	t       *testing.T
	told    ledger.EntryID
	err     error
	over    bool // fenced or closed, perhaps
	changed chan struct{}
}

func (l *topicLedger) Appended(ref ledger.Ref, last ledger.EntryID, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	refused := errors.Is(err, ledger.ErrFenced) || errors.Is(err, ledger.ErrClosed)
	switch {
	case ref != l.ref, l.err != nil, last < l.told, err == nil && last == l.told:
		l.t.Errorf("%v: told %v, %d, %v after %d, %v", l.ref, ref, last, err, l.told, l.err)
	case err != nil && (!refused || !l.over):
		l.t.Errorf("%v: %v", l.ref, err)
	}
	l.told, l.err = last, err
	jobs.Signal(l.changed)
}

func (l *topicLedger) last() ledger.EntryID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.told
}

// try repeats a call until its outcome is known; false: there was no time.
func (tp *simTopic) try(ctx context.Context, what string, call func(done func(error))) bool {
	for ctx.Err() == nil {
		got := make(chan error, 1)
		call(func(err error) { got <- err })
		err := <-got
		if err == nil {
			return true
		}
		if errors.Is(err, ledger.ErrNoLedger) || errors.Is(err, ledger.ErrNoEntry) || errors.Is(err, ledger.ErrBadCommand) ||
			errors.Is(err, ledger.ErrNotNext) || errors.Is(err, ledger.ErrExists) {
			tp.t.Errorf("%s: %v", what, err)
			return false
		}
		nap(ctx, tp.rng)
	}
	return false
}

func (tp *simTopic) run(ctx context.Context) {
	for ctx.Err() == nil {
		for range 5 { // or no time would pass
			nap(ctx, tp.rng)
		}
		var ref ledger.Ref
		if !tp.try(ctx, "create", func(done func(error)) {
			tp.client.Create(simEpochOfWriter, 0, func(r ledger.Ref, err error) {
				ref = r
				done(err)
			})
		}) {
			return
		}
		l := &topicLedger{ref: ref, t: tp.t.(*testing.T), told: ledger.NoEntry, changed: make(chan struct{}, 1)}
		tp.write(ctx, l)
		if !tp.finish(ctx, l) {
			tp.client.Abandon(ref)
			return
		}
		tp.ledgers = append(tp.ledgers, l)
		tp.read(ctx, tp.ledgers[tp.rng.IntN(len(tp.ledgers))])
	}
}

// write appends until it has enough, or nothing was acknowledged for a while.
func (tp *simTopic) write(ctx context.Context, l *topicLedger) {
	for range tp.rng.IntN(20) {
		first := ledger.EntryID(len(l.sent))
		var payloads []ledger.Payload
		for range 1 + tp.rng.IntN(5) {
			text := fmt.Sprintf("%v/%d/%s", l.ref, len(l.sent), strings.Repeat(strconv.Itoa(tp.rng.IntN(10)), tp.rng.IntN(800)))
			l.sent = append(l.sent, text)
			payloads = append(payloads, ledger.Payload{Data: []byte(text)})
		}
		tp.client.Append(l.ref, simEpochOfWriter, first, payloads, l)
		if tp.rng.IntN(3) > 0 {
			continue
		}
		select {
		case <-l.changed:
		case <-time.After(250 * time.Millisecond):
			return
		case <-ctx.Done():
			return
		}
	}
}

// finish closes the ledger where its writer, or the next owner, decides.
func (tp *simTopic) finish(ctx context.Context, l *topicLedger) bool {
	l.mu.Lock()
	l.over = true
	l.mu.Unlock()
	if tp.rng.IntN(2) == 0 {
		tp.client.Abandon(l.ref)
		l.end = l.last()
	} else if !tp.try(ctx, "fence", func(done func(error)) {
		tp.client.Fence(l.ref, simEpochOfNext, func(found ledger.Extent, err error) {
			l.end = found.Last
			done(err)
		})
	}) {
		return false
	}
	if l.last() > l.end || l.end >= ledger.EntryID(len(l.sent)) {
		tp.t.Errorf("%v ends at %d; %d was acknowledged, %d were sent", l.ref, l.end, l.last(), len(l.sent))
	}
	return tp.try(ctx, "close", func(done func(error)) { tp.client.Close(l.ref, l.end, done) })
}

// read reads all of a ledger. False: there was no time.
func (tp *simTopic) read(ctx context.Context, l *topicLedger) bool {
	for next := ledger.EntryID(0); next <= l.end; {
		var got []ledger.Entry
		if !tp.try(ctx, fmt.Sprintf("read of %d in %v, which ends at %d", next, l.ref, l.end), func(done func(error)) {
			max := ledger.Limits{Entries: 1 + tp.rng.IntN(50), Bytes: 1 + tp.rng.IntN(20000)}
			tp.client.Read(l.ref, next, l.end, max, func(e []ledger.Entry, err error) {
				got = e
				done(err)
			})
		}) {
			return false
		}
		for _, e := range got {
			if e.Position != (ledger.Position{Ledger: l.ref.ID, Entry: next}) || string(e.Payload.Data) != l.sent[next] {
				tp.t.Errorf("%v: entry %d is not what was written", l.ref, next)
				return false
			}
			next++
		}
	}
	return true
}
