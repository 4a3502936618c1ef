package bookie

import (
	"bytes"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/metric"

	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/bookie/repair"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/simdisk"
	"geminga/pkg/testkit/storagetest"
	"geminga/rpc/bookiepb"
)

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// Damage under a running replica is logged with its place and counted; the replica goes on.
func TestScrubReportsDamage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var log lockedBuffer
		reader := metric.NewManualReader()
		c := newCluster(t, 1, func(o *Options) {
			o.Journal.SegmentSize, o.ScrubBytesPerSecond = 64<<10, 1<<40
			o.RecentBytes = 1
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
			o.MeterProvider = metric.NewMeterProvider(metric.WithReader(reader))
		})
		c.create(7)
		const n = 40
		for i := range n {
			p := strings.Repeat(fmt.Sprintf("the quick brown fox %d ", i), 200)
			c.want(c.execute(1, command(storagetest.Append(7, 1, ledger.EntryID(i), p))), bookiepb.Code_OK, int64(i))
		}
		b := c.nodes["a"]
		b.scrubber.runOnce(t.Context())
		if strings.Contains(log.String(), "damage in the journal") || !strings.Contains(log.String(), "damaged=0") {
			t.Fatalf("a whole journal: %s", log.String())
		}
		damage(t, b.disk, "the quick brown fox 3 ")
		at, err := b.groups.Get(1).FSM.Find(7, 3)
		if err != nil {
			t.Fatal(err)
		}
		b.scrubber.runOnce(t.Context())
		for _, want := range []string{"damage in the journal", fmt.Sprintf("group=1 index=%d", at.Run.Index), "damaged=1"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log does not say %q: %s", want, log.String())
			}
		}
		if places := counted(t, reader, "geminga.bookie.scrub.damage", ""); places != 1 {
			t.Errorf("%d places counted", places)
		}
		c.want(c.execute(1, command(storagetest.Append(7, 1, n, "goes on"))), bookiepb.Code_OK, n)
	})
}

// Damage that hides whose record it hit is repaired all the same, also where no running checksum tells: the ledger was closed
// before its end.
func TestScrubFindsWhatDamageHides(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(*testBookie, journal.Place){
		"header": func(b *testBookie, p journal.Place) {
			storagetest.Overwrite(t, b.disk, filepath.Join(b.data, offline.SegmentFile(p.Segment)), p.Offset)
		},
		"sector": func(b *testBookie, p journal.Place) {
			at := p.DataOffset() + 100
			b.fs.FailIf(func(op simdisk.Op) bool { return op.Touches(journal.SegmentName(p.Segment), at, at+1) }, vfs.ErrUnreadable)
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c := newCluster(t, 3, func(o *Options) {
				o.TrailingLogBytes, o.RecentBytes, o.ScrubBytesPerSecond, o.ReclaimInterval = -1, 1, -1, time.Hour
			})
			c.create(7)
			want := c.write(7, 0, 20)[:15]
			c.want(c.execute(1, ledger.Command{Op: ledger.OpFence, Ledger: 7, Epoch: 2}), bookiepb.Code_OK, 19)
			c.want(c.execute(1, ledger.Command{Op: ledger.OpClose, Ledger: 7, Epoch: 2, Last: 14}), bookiepb.Code_OK, 14)
			victim, _ := c.follower()
			c.eventually("it has applied all", func() bool {
				st, _ := c.nodes[victim].groups.Get(1).FSM.State(7)
				return st.Closed
			})
			c.compact(victim)
			b := c.restartFresh(victim)
			g := b.groups.Get(1)
			run, place := c.locate(victim, 7, 3)
			harm(b, place)
			b.opts.ScrubBytesPerSecond = 1 << 40
			b.scrubber.runOnce(t.Context())
			c.eventually("it was fetched", func() bool {
				now, ok := g.Store.Group.PlaceOf(run.Index)
				return ok && now.Segment != place.Segment
			})
			c.awaitComplete(victim)
			c.serves(victim, 7, want)
			c.stop(victim)
			if r := c.verify(victim); !r.Clean || len(r.Damage) == 0 {
				t.Errorf("all was repaired, and offline there is: %+v", r)
			}
		})
	}
}

// Who sums a ledger finds all of its records that are damaged, not the first: to look for what is lacking costs reading the
// index.
func TestSumFindsAllDamage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := newSoleReplica(t)
		b := c.restartFresh("a")
		g := b.groups.Get(1)
		c.serves("a", 7, want[7])
		first := journal.SegmentName(b.journal.Segments()[0])
		b.fs.FailIf(func(op simdisk.Op) bool { return op.Kind == simdisk.OpRead && op.Name == first }, vfs.ErrUnreadable)
		state, there := g.FSM.View(), 0
		if g.Backfiller.Verifier.VerifyLedgers(t.Context(), state, []ledger.ID{7},
			repair.Verification{Generation: g.Backfiller.Generation()}) == 0 {
			t.Error("it is whole")
		}
		damaged := g.Backfiller.DamagedRecords()
		err := state.Runs(7, func(r runindex.Run) error {
			p, _ := g.Store.Group.PlaceOf(r.Index)
			if _, known := damaged[r.Index]; known != (journal.SegmentName(p.Segment) == first) {
				t.Errorf("record %d in segment %d: damaged %t", r.Index, p.Segment, known)
			}
			there++
			return nil
		})
		if err != nil || there != len(want[7]) {
			t.Errorf("%d records, %v", there, err)
		}
	})
}

// A ledger is closed before its end while the scrubber is on its way to it, and reclaim gives up what was discarded: nothing is
// damaged. All of the ledger was fetched anew.
func TestSumOfALedgerThatWasCutMeanwhile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) {
			o.TrailingLogBytes, o.RecentBytes, o.ScrubBytesPerSecond, o.ReclaimInterval = -1, 1, -1, time.Hour
		})
		c.create(7)
		c.serves("a", 7, c.write(7, 0, 5))
		b := c.nodes["a"]
		g := b.groups.Get(1)
		state := g.FSM.View()
		c.want(c.execute(1, ledger.Command{Op: ledger.OpClose, Ledger: 7, Last: 2}), bookiepb.Code_OK, 2)
		c.compact("a")
		if err := b.reclaimer.runOnce(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		if _, held := g.Store.Group.PlaceOf(state.Index.Tail[7][4].Index); held {
			t.Fatal("what was discarded is still there")
		}
		if g.Backfiller.Verifier.VerifyLedgers(t.Context(), state, []ledger.ID{7},
			repair.Verification{Generation: g.Backfiller.Generation()}) != 0 {
			t.Error("the ledger is wrong")
		}
	})
}

// A read that hangs does not keep a bookie from closing.
func TestScrubHangsAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(o *Options) { o.Journal.SegmentSize, o.ScrubBytesPerSecond = 64<<10, -1 })
		b := c.nodes["a"]
		c.create(7)
		for i := range 20 {
			c.want(c.execute(1, command(storagetest.Append(7, 1, ledger.EntryID(i), strings.Repeat("x", 10000)))),
				bookiepb.Code_OK, int64(i))
		}
		hang := b.fs.HangIf(simdisk.Kinds(simdisk.OpRead))
		defer hang.Release()
		b.opts.ScrubBytesPerSecond = 1 << 40
		done, running := make(chan struct{}), b.Bookie
		b.scrubbing.Go(func() {
			defer close(done)
			running.scrubber.run(running.ctx)
		})
		<-hang.Reached()
		c.stop("a")
		if isClosed(done) {
			t.Error("the read did not hang")
		}
		hang.Release()
		<-done
	})
}

// A replica moves away while its ledgers are summed. What was forgotten of it is not taken for damaged.
func TestScrubOfAReplicaThatMovesAway(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, victim := newClusterWithLeaver(t)
		gs := c.nodes[victim].groups
		g := gs.Get(1)
		if !gs.Leave(1) {
			t.Fatal("it is not forgotten")
		}
		if wrong := g.Backfiller.Verifier.VerifyAll(t.Context(), 1<<40); wrong != 0 || len(g.Backfiller.DamagedRecords()) > 0 {
			t.Errorf("%d ledgers are wrong, %d records damaged", wrong, len(g.Backfiller.DamagedRecords()))
		}
	})
}
