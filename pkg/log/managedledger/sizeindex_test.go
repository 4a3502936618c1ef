package managedledger_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

// sizedLog is a log beside the sizes of its entries.
type sizedLog struct {
	*logtest.Node
	sizes []int64
}

func (l *sizedLog) addSized(size, count int) {
	for range count {
		l.Add(strings.Repeat("x", size))
		l.sizes = append(l.sizes, int64(size))
	}
	synctest.Wait()
}

// takeOver opens the log elsewhere. Without marks, the list is as the released builds leave it.
func (l *sizedLog) takeOver(marks bool) {
	l.Kill()
	if !marks {
		info := l.W.Listed()
		info.Sizes, info.Arrivals = nil, nil
		value, _ := info.Encode()
		l.W.Cluster.Transact(metadata.Txn{}.Then(metadata.Put(logtest.TopicKey, value)))
	}
	l.Node = l.W.Node(l.Epoch+1, l.Opts)
	l.MustOpen()
}

// check asks about the entries after the first n, with limits on both sides of their size.
func (l *sizedLog) check(n int) {
	p, exact := ledger.Earliest, int64(0)
	if n > 0 {
		p = l.Ml.Nth(int64(n))
	}
	for _, size := range l.sizes[n:] {
		exact += size
	}
	logtest.On(l.Exec, func() {
		for _, limit := range []int64{exact / 2, exact * 2, exact - 1, exact} {
			l.Ml.BytesAtLeast(p, limit, func(bytes int64, err error) {
				if err != nil || bytes > exact || bytes > limit != (exact > limit) {
					l.W.T.Errorf("after %s are %d bytes; with the limit %d: %d, %v", p, exact, limit, bytes, err)
				}
			})
		}
	})
	synctest.Wait()
}

func (l *sizedLog) checkCut(bytes int64) {
	n := len(l.sizes)
	for left := bytes; n > 0 && l.sizes[n-1] <= left; n-- {
		left -= l.sizes[n-1]
	}
	got := make(chan ledger.Position, 1)
	logtest.On(l.Exec, func() {
		l.Ml.PositionForBacklogSize(bytes, func(p ledger.Position, err error) {
			logtest.MustBe(l.W.T, err, nil)
			got <- p
		})
	})
	if p := <-got; n == 0 && p.Entry != ledger.NoEntry || n > 0 && p != l.Ml.Nth(int64(n)) {
		l.W.T.Errorf("%d bytes are left after entry %d, not after %s", bytes, n, p)
	}
}

func TestExactSizes(t *testing.T) {
	for seed := range uint64(4) {
		logtest.InWorld(t, func(w *logtest.World) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			l := &sizedLog{Node: w.Node(1, managedledger.Options{})}
			l.MustOpen()
			for range 40 {
				switch rnd.IntN(8) {
				case 0:
					l.takeOver(rnd.IntN(2) == 0)
				case 1:
					logtest.On(l.Exec, func() { l.Ml.Roll(func() {}) })
					logtest.Pass(2 * time.Minute)
				case 2, 3:
					l.addSized(1+rnd.IntN(700_000), 1+rnd.IntN(2))
				default:
					l.addSized(1+rnd.IntN(50), rnd.IntN(40))
				}
				for range 3 * rnd.IntN(2) {
					l.check(rnd.IntN(len(l.sizes) + 1))
					l.checkCut(rnd.Int64N(1 << rnd.IntN(24)))
				}
			}
		})
	}
}

func TestALedgerIsMeasuredOnce(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		l := &sizedLog{Node: w.Node(1, managedledger.Options{})}
		l.MustOpen()
		l.addSized(1<<20, 1)
		l.addSized(10, 100)
		l.takeOver(false)
		l.check(0)
		l.takeOver(true)
		reads := w.Cluster.Count(bookietest.Read)
		l.check(0)
		l.check(1)
		if n := w.Cluster.Count(bookietest.Read) - reads; n != 0 {
			t.Errorf("%d more reads", n)
		}
	})
}

func TestRetentionMeasuresWhatACrashLeft(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		l := &sizedLog{Node: w.Node(1, managedledger.Options{})}
		l.MustOpen()
		for range 3 {
			l.addSized(1000, 1)
			l.addSized(1, 100)
			l.takeOver(false)
		}
		for _, step := range []struct{ bytes, entries int64 }{{2201, 303}, {2200, 202}, {1100, 101}} {
			logtest.On(l.Exec, func() { l.Ml.SetRetention(-1, step.bytes) })
			synctest.Wait()
			logtest.On(l.Exec, func() {
				if got := l.Ml.Stats().Entries; got != step.entries {
					t.Errorf("%d bytes retain %d entries, want %d", step.bytes, got, step.entries)
				}
			})
		}
	})
}
