package bookie

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/metric"

	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bubble"
)

// watched is three bookies and a broker's client that share their instruments, as in a standalone.
type watched struct {
	*sim
	broker *bookieclient.Client
	reader *metric.ManualReader
}

func watch(t *testing.T, test func(*testing.T, watched)) {
	bubble.Test(t, func(t *testing.T) {
		w := watched{sim: prepareSim(t, rand.New(rand.NewPCG(1, 1)), 3, 3), reader: metric.NewManualReader()}
		defer w.stopAll()
		provider, small := metric.NewMeterProvider(metric.WithReader(w.reader)), w.change
		w.change = func(o *Options) {
			small(o)
			o.MeterProvider = provider
		}
		w.said.level = slog.LevelInfo
		for _, id := range w.ids {
			w.begin(id)
		}
		var err error
		w.broker, err = bookieclient.Open(bookieclient.Options{
			Bookies: []string{w.nodes["a"].addr}, Dial: w.net.Dialer("client"), MeterProvider: provider, Logger: w.said.logger(),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer w.broker.Shutdown()
		w.allReady()
		w.becomes(3, "bookieclient.groups", "state=writable")
		test(t, w)
	})
}

func (w watched) sum(name, attrs string) int64 { return counted(w.t, w.reader, "geminga."+name, attrs) }

func (w watched) becomes(want int64, name, attrs string) {
	w.t.Helper()
	w.soon(fmt.Sprintf("%s{%s} is %d", name, attrs, want), func() string { return fmt.Sprint(w.sum(name, attrs)) },
		func() bool { return w.sum(name, attrs) == want })
}

func (w watched) names(got any, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			w.t.Errorf("%q is not in: %v", part, got)
		}
	}
}

func (w watched) loggedOnce(texts ...string) {
	w.t.Helper()
	for _, text := range texts {
		if n := strings.Count(w.said.last(), text); n != 1 {
			w.t.Errorf("%q was logged %d times:\n%s", text, n, w.said.last())
		}
	}
}

func (w watched) create() (ref ledger.Ref, _ error) {
	done := make(chan error)
	w.broker.Create(1, 0, func(r ledger.Ref, err error) {
		ref = r
		done <- err
	})
	err := <-done
	return ref, err
}

func TestFullDisksAreNamed(t *testing.T) {
	watch(t, func(t *testing.T, w watched) {
		w.becomes(3*256<<10, "bookie.disk.reserve", "")
		w.nodes["a"].setFree(100 << 10)
		w.becomes(1, "bookie.read.only", "bookie=a,reason=disk")
		w.becomes(1, "bookieclient.bookies", "state=read_only")
		w.names(w.nodes["a"].DiskFull(), "bookie a", "/data has 0 MiB free")
		size, free := w.sum("bookie.disk.size", "bookie=a,dir=journal"), w.sum("bookie.disk.free", "bookie=a,dir=journal")
		if free == 0 || free > 512<<10 || size <= free {
			t.Errorf("%d of %d bytes are free", free, size)
		}
		_, err := w.create()
		if err := errors.Join(err, w.broker.CanCreate(), w.nodes["b"].DiskFull()); err != nil {
			t.Errorf("with one disk of three full: %v", err)
		}

		w.nodes["b"].setFree(100 << 10)
		w.becomes(0, "bookieclient.writable", "")
		w.names(w.broker.CanCreate(), "disk nearly full", ": a, b")
		for _, most := range []time.Duration{11 * time.Second, 3 * time.Second} {
			began := time.Now()
			if _, err := w.create(); !errors.Is(err, ledger.ErrOutage) || !errors.Is(err, ledger.ErrReadOnly) || time.Since(began) > most {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		}
		w.becomes(2, "bookieclient.create.failures", "")

		w.nodes["b"].setFree(1 << 30)
		if _, err := w.create(); err != nil {
			t.Errorf("at once when there is room: %v", err)
		}
		w.becomes(3, "bookieclient.groups", "state=writable")
		w.becomes(1, "bookieclient.writable", "")
		w.loggedOnce("no ledger can be created", "ledgers can be created again")
	})
}

func TestSilentBookiesAreNamed(t *testing.T) {
	watch(t, func(t *testing.T, w watched) {
		w.separate("c", true, true)
		w.becomes(4, "bookie.silent.followers", "") // three ledger groups and the metadata
		w.becomes(1, "bookieclient.bookies", "state=silent")
		ref, err := w.create()
		if err := errors.Join(err, w.broker.CanCreate()); err != nil {
			t.Errorf("with one bookie of three silent: %v", err)
		}
		w.names(append(w.nodes["a"].Warnings(), w.nodes["b"].Warnings()...), "bookie c does not answer")
		if lag := w.sum("bookie.follower.lag", "follower=c"); lag < 2 {
			t.Errorf("c lags by %d records after a ledger and its id were made without it", lag)
		}

		elections := w.sum("bookie.elections", "")
		w.separate("b", true, true)
		w.becomes(4, "bookie.leaderless.groups", "bookie=a")
		w.becomes(3, "bookieclient.groups", "state=leaderless")
		fenced := make(chan error)
		w.broker.Fence(ref, 2, func(_ ledger.Extent, err error) { fenced <- err })
		w.names(<-fenced, ledger.ErrOutage.Error(), fmt.Sprintf("ledger group %d has no leader", ref.Group), "no answer from b, c")
		w.names(w.broker.CanCreate(), "the metadata group has no leader: a majority of a, b, c")

		w.separate("b", false, false)
		w.separate("c", false, false)
		w.becomes(1, "bookieclient.writable", "")
		for _, name := range []string{"bookie.leaderless.groups", "bookie.silent.followers", "bookie.follower.lag"} {
			w.becomes(0, name, "")
		}
		time.Sleep(2 * time.Second)
		if won := w.sum("bookie.elections", "") - elections; won < 4 {
			t.Errorf("%d elections gave four groups a leader", won)
		}
		w.loggedOnce(`on their disks" bookie=a group=metadata`, `has a leader again" bookie=a group=metadata`,
			"no ledger can be created")
	})
}

// Brokers stay ready while the bookies are restarted one after the other, and a closed bookie leaves no series behind.
func TestRollingRestartIsNoOutage(t *testing.T) {
	watch(t, func(t *testing.T, w watched) {
		for _, id := range w.ids {
			w.end(id)
			w.becomes(0, "bookie.disk.min.free", "bookie="+id)
			for i := range 40 {
				time.Sleep(100 * time.Millisecond)
				if i == 20 {
					w.begin(id)
				}
				if err := w.broker.CanCreate(); err != nil {
					t.Fatalf("while %s restarts: %v", id, err)
				}
			}
			w.ready(id)
			w.becomes(256<<10, "bookie.disk.min.free", "bookie="+id)
		}
	})
}
