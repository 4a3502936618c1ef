package cursor_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
	"geminga/pkg/testkit/seeds"
)

// TestAcknowledgementsSurviveACrashAtEveryRequest: a cursor gets random acknowledgements, of entries and of parts of
// batches, with and without receipts, while requests fail and groups stop; its owner dies at the n-th request, for every n,
// before and after that is carried out. What had a receipt is deleted for the next owner; what nobody has asked for is not.
func TestAcknowledgementsSurviveACrashAtEveryRequest(t *testing.T) {
	for seed := range seeds.Share(uint64(4)) {
		requests, deltas := 0, 0
		for n := 0; n <= requests; n++ {
			for _, after := range []bool{false, true} {
				logtest.InWorld(t, func(w *logtest.World) {
					h := &acking{World: w, what: fmt.Sprintf("seed %d, crash at request %d, carried out %t", seed, n, after)}
					h.rand = rand.New(rand.NewPCG(seed, 8))
					h.run(n, after)
					h.check()
					if n == 0 {
						requests, deltas = h.wire.Calls, h.deltas
					}
				})
			}
		}
		if requests < 40 || deltas < 10 {
			t.Errorf("seed %d: %d requests, %d deltas", seed, requests, deltas)
		}
	}
}

// acking is the life of a cursor. A message is a bit of a batch of 70; an entry that is acknowledged as a whole has all
// its messages acknowledged.
type acking struct {
	*logtest.World
	what   string
	rand   *rand.Rand
	wire   *logtest.Tripwire
	owner  *logtest.Node
	all    []logtest.Done
	asked  map[ledger.Position][]int64 // messages that may still be unacknowledged for the next owner are those not asked for
	kept   map[ledger.Position][]int64 // and those with a receipt must not be
	deltas int
}

const batchOf = 70

// wholeBatch has a bit for each message.
func wholeBatch() []int64 { return []int64{-1, 1<<(batchOf-64) - 1} }

func and(a, b []int64) []int64 {
	c := make([]int64, 2)
	for i := range c {
		if i < len(a) && i < len(b) {
			c[i] = a[i] & b[i]
		}
	}
	return c
}

func (h *acking) run(trip int, after bool) {
	h.owner = h.Node(1, managedledger.Options{MaxEntriesPerLedger: 25, MinRolloverTime: 1, CursorMaxEntriesPerLedger: 25})
	h.owner.MustOpen()
	for i := range 70 {
		h.owner.Add(fmt.Sprint(i))
		logtest.Pass(time.Millisecond)
	}
	synctest.Wait()
	h.all = h.owner.Results()
	h.asked, h.kept = map[ledger.Position][]int64{}, map[ledger.Position][]int64{}
	for _, d := range h.all {
		h.asked[d.Pos], h.kept[d.Pos] = wholeBatch(), wholeBatch()
	}
	if err := h.owner.Close(); err != nil {
		h.T.Fatal(err)
	}
	h.owner = h.Node(2, h.owner.Opts)
	h.owner.Client.Kill() // the wire's is used
	h.wire = &logtest.Tripwire{Client: h.Cluster.Client()}
	h.owner.Wire = h.wire
	h.owner.MustOpen()
	c := h.owner.MustCursor(cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest})
	h.wire.Payload = func(b []byte) {
		if len(b) > 4 && b[4] == 3 { // the kind of a record
			h.deltas++
		}
	}
	h.wire.Calls, h.wire.Left, h.wire.After = 0, trip, after
	for range 120 {
		h.step(c)
	}
	h.heal()
	logtest.On(h.owner.Sub, func() { c.Close(nil) })
	logtest.Pass(6 * time.Second)
}

func (h *acking) heal() {
	for g := range ledger.GroupID(4) {
		h.Cluster.Up(g)
		h.Cluster.LoseAcks(g, false)
	}
}

func (h *acking) step(c *cursor.Cursor) {
	switch h.rand.IntN(14) {
	case 0:
		h.Cluster.LoseAcks(ledger.GroupID(1+h.rand.IntN(3)), true)
	case 1:
		h.heal()
	case 2:
		k := []bookietest.Kind{bookietest.Append, bookietest.Create, bookietest.Commit}[h.rand.IntN(3)]
		if h.rand.IntN(2) == 0 {
			h.Cluster.UnknownNext(k, 1)
		} else {
			h.Cluster.FailNext(k, 1, ledger.ErrUnknown)
		}
	case 3:
		logtest.Pass(time.Duration(h.rand.IntN(1500)) * time.Millisecond)
	default:
		logtest.On(h.owner.Sub, func() {
			for range 1 + h.rand.IntN(3) {
				h.ack(c)
			}
		})
		synctest.Wait()
	}
}

// ack acknowledges an entry or a part of one, in a random place, rarely everything up to there.
func (h *acking) ack(c *cursor.Cursor) {
	i := h.rand.IntN(len(h.all))
	p := h.all[i].Pos
	acknowledged := map[ledger.Position][]int64{p: nil}
	receipt := func(err error) {
		if err == nil {
			for q, left := range acknowledged {
				h.kept[q] = and(h.kept[q], left)
			}
		}
	}
	if h.rand.IntN(3) == 0 {
		receipt = nil
	}
	switch h.rand.IntN(8) {
	case 0:
		i = h.rand.IntN(10)
		for _, d := range h.all[:i+1] {
			acknowledged[d.Pos] = nil
		}
		delete(acknowledged, p)
		c.MarkDelete(h.all[i].Pos, receipt)
	case 1, 2, 3, 4:
		bits := []int64{h.rand.Int64(), h.rand.Int64() & (1<<(batchOf-64) - 1)}
		if !c.IsDeleted(p) {
			if _, err := c.DeleteBatchIndexes(p, bits); err != nil {
				h.T.Errorf("%s: part of %s: %v", h.what, p, err)
			}
		}
		acknowledged[p] = bits
		c.Delete(nil, receipt)
	default:
		c.Delete([]ledger.Position{p}, receipt)
	}
	for q, left := range acknowledged {
		h.asked[q] = and(h.asked[q], left)
	}
}

func (h *acking) check() {
	h.T.Helper()
	synctest.Wait()
	h.owner.Kill()
	h.wire.Kill()
	h.heal()
	n := h.Node(3, managedledger.Options{})
	n.MustOpen()
	c := n.MustCursor(cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest})
	logtest.On(n.Sub, func() {
		c.CheckInvariants()
		for _, d := range h.all {
			left := wholeBatch()
			if part := c.BatchAckSet(d.Pos); part != nil {
				left = and(left, part)
			}
			if c.IsDeleted(d.Pos) {
				left = and(left, nil)
			}
			if got := and(left, h.asked[d.Pos]); got[0] != h.asked[d.Pos][0] || got[1] != h.asked[d.Pos][1] {
				h.T.Errorf("%s: of %s %b are left, nobody has asked for all but %b", h.what, d.Pos, left, h.asked[d.Pos])
			}
			if got := and(left, h.kept[d.Pos]); got[0] != left[0] || got[1] != left[1] {
				h.T.Errorf("%s: of %s %b are left, with receipts for all but %b", h.what, d.Pos, left, h.kept[d.Pos])
			}
		}
	})
}

// TestDamagedChainDoesNotOpen: a cursor whose records do not follow one another is an error, never another state.
func TestDamagedChainDoesNotOpen(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := w.Wired(1, managedledger.Options{})
		n.MustOpen()
		for i := range 40 {
			n.Add(fmt.Sprint(i))
		}
		synctest.Wait()
		c := n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		n.Wire.Payload = func(b []byte) {
			if b[4] == 3 {
				b[len(b)-1] ^= 4
			}
		}
		all := n.Results()
		for i := 1; i < 40; i += 2 {
			logtest.On(n.Sub, func() { c.Delete([]ledger.Position{all[i].Pos}, func(error) {}) })
			synctest.Wait()
		}
		n.Kill()
		b := w.Node(2, managedledger.Options{OpenTimeout: time.Second})
		b.MustOpen()
		_, err := b.Cursor(cursor.Options{Name: "c", Durable: true})
		logtest.MustBe(t, err, logerror.ErrCorrupt)
	})
}

// TestSeekBackIsKept: what a seek takes back was in records before it.
func TestSeekBackIsKept(t *testing.T) {
	logtest.InWorld(t, func(w *logtest.World) {
		n := filled(w, 30, 50)
		c := n.MustCursor(cursor.Options{Name: "c", Durable: true, Initial: ledger.Earliest})
		all := n.Results()
		receipt := func(err error) { logtest.MustBe(t, err, nil) }
		for i := 1; i < 30; i += 2 {
			logtest.On(n.Sub, func() {
				_, err := c.DeleteBatchIndexes(all[i-1].Pos, []int64{1})
				logtest.MustBe(t, err, nil)
				c.Delete([]ledger.Position{all[i].Pos}, receipt)
			})
			synctest.Wait()
		}
		logtest.On(n.Sub, func() { c.Seek(all[10].Pos, receipt) })
		synctest.Wait()
		logtest.On(n.Sub, func() { c.Delete([]ledger.Position{all[12].Pos}, receipt) })
		synctest.Wait()
		n.Kill()
		b := w.Node(2, managedledger.Options{})
		b.MustOpen()
		c = b.MustCursor(cursor.Options{Name: "c", Durable: true})
		logtest.On(b.Sub, func() {
			if c.BatchAckSet(all[14].Pos) != nil || c.Backlog() != 19 {
				t.Errorf("part %b, backlog %d", c.BatchAckSet(all[14].Pos), c.Backlog())
			}
		})
	})
}
