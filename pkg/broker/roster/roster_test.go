package roster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	"geminga/pkg/broker/ownership"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/bubble"
)

type world struct {
	*testing.T
	bookies *bookietest.Cluster
	gossip  sync.Map // ownership.Member by host
	split   atomic.Bool
}

type process struct {
	*Roster
	kill func()
}

func inWorld(t *testing.T, test func(*world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{T: t, bookies: bookietest.New(bookietest.Options{})}
		t.Cleanup(w.bookies.Close)
		test(w)
	})
}

func (w *world) join(host string) ownership.Member {
	m := ownership.Member{ID: host + ":6650", Incarnation: rand.Text(), Addresses: ownership.Addresses{WebURL: "http://" + host}}
	w.gossip.Store(host, m)
	return m
}

func (w *world) start(host string) process {
	self, client, began := w.join(host), w.bookies.Client(), time.Now()
	settled := func() bool { return time.Since(began) > 5*time.Second }
	r, err := New(Env{
		Metadata: metastore.New(client, client.Watch, &metastore.Lifecycle{}), Settled: settled,
		Logger: slog.New(slog.DiscardHandler), MeterProvider: noop.NewMeterProvider(),
		Live: func() []ownership.Member {
			live := []ownership.Member{self}
			for other, m := range w.gossip.Range {
				if other != host && settled() && !w.split.Load() {
					live = append(live, m.(ownership.Member))
				}
			}
			return live
		},
	})
	if err != nil {
		w.Fatal(err)
	}
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	time.Sleep(time.Second)
	return process{r, func() {
		cancel()
		running.Wait()
		w.gossip.Delete(host)
	}}
}

func (w *world) expect(after time.Duration, p process, want string) {
	w.Helper()
	time.Sleep(after)
	var got []string
	for _, b := range p.Absent(p.env.Live()) {
		got = append(got, fmt.Sprint(b.Name, " ", b.State))
	}
	if strings.Join(got, ", ") != want {
		w.Fatalf("absent are %q, want %q", got, want)
	}
}

func TestTheMissingAreRememberedUntilTheyAreForgotten(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, c := w.start("a"), w.start("b"), w.start("c")
		w.expect(0, c, "") // gossip has not found the others yet
		w.expect(time.Minute, c, "")
		died := time.Now()
		b.kill()
		c.kill()
		c.Leave(w.Context())
		w.expect(time.Minute, a, "b missing, c left")

		a.kill()
		time.Sleep(72 * time.Hour)
		a = w.start("a")
		w.expect(0, a, "b missing, c left")
		w.expect(time.Minute, a, "b missing")
		if since := time.UnixMilli(a.Absent(a.env.Live())[0].Since); since.Sub(died).Abs() > upkeepEvery {
			w.Errorf("missing since %v, but it died at %v", since, died)
		}

		for name, want := range map[string]error{"a": ErrAlive, "a:6650": ErrAlive, "c": ErrUnknown, "": ErrUnknown, "b": nil} {
			if err := a.Forget(w.Context(), name); !errors.Is(err, want) {
				w.Errorf("forgetting %q: %v, want %v", name, err, want)
			}
		}
		w.expect(time.Second, a, "")
		w.start("b").kill()
		w.expect(time.Minute, a, "b missing")
	})
}

func TestADeathAfterAnOrderlyRestartIsADeath(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.start("a"), w.start("b")
		b.kill()
		b.Leave(w.Context())
		b = w.start("b")
		w.expect(time.Minute, a, "")
		w.bookies.Down(ledger.MetadataGroup)
		b.kill()
		w.expect(time.Minute, a, "b missing")
	})
}

func TestAnOlderBuildIsNotMissed(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.start("a")
		w.start("b").kill()
		w.join("b")
		w.expect(time.Minute, a, "")
		w.gossip.Delete("b")
		w.expect(time.Minute, a, "")
	})
}

func TestBrokersThatMissEachOtherWriteLittleAndRecover(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.start("a"), w.start("b")
		writes := func() int64 { return w.bookies.Item(keyOf("b:6650")).Version } // of both brokers
		w.expect(10*time.Minute, a, "")
		quiet := writes()
		w.split.Store(true)
		w.expect(10*time.Minute, b, "a missing")
		if quiet > 2 || writes() > 90 {
			w.Errorf("%d writes in ten quiet minutes, and %d in a partition", quiet, writes())
		}
		if err := a.Forget(w.Context(), "b"); err != nil {
			w.Fatal(err)
		}
		w.split.Store(false)
		w.expect(time.Minute, a, "")
		w.expect(0, w.start("c"), "")
		b.kill()
		w.expect(time.Minute, a, "b missing")
	})
}
