package managedledger_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/logtest"
)

var (
	simSeeds = flag.Int("sim.seeds", 80, "number of simulated histories")
	simFirst = flag.Uint64("sim.first", 1, "first seed")
)

// TestSimulation lets owners take a topic from one another while groups fail in every way that the cluster knows, and
// requests end with an unknown outcome. Old owners live on and keep adding. After every change of owner and at the end
// it checks:
//
//   - every op that has completed, at any owner, is read at its position, unless, in half of the histories, its ledger was
//     trimmed: then somebody has asked for its deletion, and for that of all before it;
//   - no text is read twice, and those of one owner are read in the order of Add;
//   - no position ever has two contents, whoever reads it when;
//   - every acknowledgement with a receipt is kept, and nothing is deleted that was not asked for;
//   - backlog is what counting finds;
//   - no payload is held at the end (inWorld), LastConfirmed never goes back (node.Stored).
func TestSimulation(t *testing.T) {
	for i := range uint64(*simSeeds) {
		seed := *simFirst + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			logtest.InWorld(t, func(w *logtest.World) {
				s := &sim{
					World: w, rand: rand.New(rand.NewPCG(seed, 0)), contents: map[ledger.Position]string{},
					asked: map[ledger.Position]bool{}, acked: map[ledger.Position]bool{}, trims: seed%2 == 0,
				}
				s.run()
			})
		})
	}
}

type sim struct {
	*logtest.World
	rand     *rand.Rand
	epoch    ledger.Epoch
	owner    *logtest.Node
	cursor   *cursor.Cursor
	old      []*logtest.Node
	text     int
	trims    bool
	contents map[ledger.Position]string
	asked    map[ledger.Position]bool // deletion asked for
	acked    map[ledger.Position]bool // and answered with a receipt
}

func (s *sim) run() {
	s.takeOver()
	for range 60 {
		s.step()
	}
	s.healAll()
	s.takeOver()
	s.check()
}

func (s *sim) step() {
	switch n := s.rand.IntN(100); {
	case n < 40:
		s.add(s.owner)
	case n < 45 && len(s.old) > 0:
		s.add(s.old[s.rand.IntN(len(s.old))])
	case n < 55:
		logtest.Pass(time.Duration(s.rand.IntN(400)) * time.Millisecond)
	case n < 65:
		s.breakGroup()
	case n < 72:
		s.healGroups()
	case n < 82:
		s.fault()
	case n < 92:
		s.ack()
	case n < 96:
		synctest.Wait()
	default:
		s.healGroups()
		s.takeOver()
		s.check()
	}
}

func (s *sim) add(n *logtest.Node) {
	if n == nil || n.Dead || n.Ml == nil {
		return
	}
	var ts []string
	for range 1 + s.rand.IntN(6) {
		if s.rand.IntN(8) == 0 {
			ts = append(ts, "|")
			continue
		}
		s.text++
		ts = append(ts, strconv.Itoa(s.text))
	}
	n.Add(ts...)
}

func (s *sim) breakGroup() {
	g := ledger.GroupID(s.rand.IntN(4)) // the metadata too
	switch s.rand.IntN(4) {
	case 0:
		s.Cluster.Hold(g)
	case 1:
		s.Cluster.Down(g)
	case 2:
		s.Cluster.LoseAcks(g, true)
	case 3:
		s.Cluster.Delay(g, time.Duration(s.rand.IntN(600))*time.Millisecond)
	}
}

func (s *sim) healGroups() {
	for g := range ledger.GroupID(4) {
		s.Cluster.Release(g)
		s.Cluster.Up(g)
		s.Cluster.LoseAcks(g, false)
		s.Cluster.Delay(g, 0)
	}
}

func (s *sim) healAll() {
	s.healGroups()
	for _, n := range s.old {
		n.Client.Heal()
	}
	logtest.Pass(5 * time.Second)
}

func (s *sim) fault() {
	kinds := []bookietest.Kind{
		bookietest.Create, bookietest.Append, bookietest.Fence, bookietest.CloseLedger, bookietest.Delete, bookietest.Read,
		bookietest.Get, bookietest.List, bookietest.Commit, bookietest.Commit,
	}
	k := kinds[s.rand.IntN(len(kinds))]
	if s.rand.IntN(2) == 0 && k != bookietest.Read { // a read that is carried out but not answered is nothing but a leak
		s.Cluster.UnknownNext(k, 1+s.rand.IntN(2))
	} else {
		s.Cluster.FailNext(k, 1+s.rand.IntN(2), ledger.ErrUnknown)
	}
}

func (s *sim) options() managedledger.Options {
	o := managedledger.Options{
		MaxEntriesPerLedger: 3 + s.rand.Int64N(20), MinRolloverTime: 1, CursorMaxEntriesPerLedger: 1 + s.rand.Int64N(5),
		OpenTimeout: 5 * time.Second,
	}
	if s.trims {
		o.RetentionTime, o.RetentionCheckInterval = 1, 2*time.Second
	}
	return o
}

// takeOver makes a new owner; the one before dies, is cut off, or goes on believing. After one that has died the broker
// that owned the topic may open it again, in the same epoch, while requests of the first time are still under way.
func (s *sim) takeOver() {
	again := false
	if n := s.owner; n != nil {
		switch s.rand.IntN(4) {
		case 0:
			n.Kill()
			again = s.rand.IntN(2) == 0
		case 1:
			n.Client.Cut()
		case 2:
			if s.cursor != nil {
				logtest.On(n.Sub, func() { s.cursor.Close(func(error) {}) })
			}
			logtest.On(n.Exec, func() { n.Ml.Close(func(error) {}) })
		}
		s.old = append(s.old, n)
		s.owner, s.cursor = nil, nil
	}
	for try := 0; ; try++ {
		if !again || try > 0 {
			s.epoch++
		}
		n := s.Node(s.epoch, s.options())
		err := n.Open()
		if err == nil {
			s.owner = n
			s.cursor, err = n.Cursor(cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest})
			if err == nil {
				return
			}
			s.old = append(s.old, n)
			s.owner = nil
		}
		n.Client.Kill()
		if try > 4 {
			s.T.Fatalf("nobody can open: %v", err)
		}
		s.healGroups()
	}
}

// ack deletes some entries, with or without a receipt.
func (s *sim) ack() {
	n, c := s.owner, s.cursor
	all := n.Results()
	if len(all) == 0 {
		return
	}
	var ps []ledger.Position
	for range 1 + s.rand.IntN(4) {
		ps = append(ps, all[s.rand.IntN(len(all))].Pos)
	}
	done := func(error) {}
	if s.rand.IntN(3) > 0 {
		done = func(err error) {
			if err == nil {
				for _, p := range ps {
					s.acked[p] = true
				}
			}
		}
	}
	var cumulative bool
	if cumulative = s.rand.IntN(6) == 0; cumulative {
		ps = ps[:1]
		for p := range s.contents {
			if p.Compare(ps[0]) <= 0 {
				s.asked[p] = true
			}
		}
		for _, d := range all {
			if d.Pos.Compare(ps[0]) <= 0 {
				s.asked[d.Pos] = true
			}
		}
	}
	for _, p := range ps {
		s.asked[p] = true
	}
	logtest.On(n.Sub, func() {
		if cumulative {
			c.MarkDelete(ps[0], done)
		} else {
			c.Delete(ps, done)
		}
	})
}

// observe remembers what a position holds.
func (s *sim) observe(who string, ds []logtest.Done) {
	for _, d := range ds {
		if was, ok := s.contents[d.Pos]; ok && was != d.Text {
			s.T.Fatalf("%s finds %q at %s, where %q was", who, d.Text, d.Pos, was)
		}
		s.contents[d.Pos] = d.Text
	}
}

func (s *sim) check() {
	s.T.Helper()
	synctest.Wait()
	all := s.owner.Everything()
	s.observe("the owner", all)
	at, seen := map[ledger.Position]string{}, map[string]bool{}
	for i, d := range all {
		if seen[d.Text] {
			s.T.Fatalf("%q is read twice", d.Text)
		}
		if i > 0 && !all[i-1].Pos.Less(d.Pos) {
			s.T.Fatalf("%s is read after %s", d.Pos, all[i-1].Pos)
		}
		seen[d.Text] = true
		at[d.Pos] = d.Text
	}
	for _, n := range append(s.old, s.owner) {
		before := 0
		for _, d := range n.Results() {
			if gone := d.Pos.Ledger < s.owner.Ml.First().Ledger; gone && s.trims && s.asked[d.Pos] {
				continue
			}
			if at[d.Pos] != d.Text {
				s.T.Fatalf("epoch %d completed %q at %s, where the owner finds %q", n.Epoch, d.Text, d.Pos, at[d.Pos])
			}
			if v, _ := strconv.Atoi(d.Text); v <= before {
				s.T.Fatalf("epoch %d completed %d after %d", n.Epoch, v, before)
			} else {
				before = v
			}
		}
	}
	s.checkCursor(all)
}

func (s *sim) checkCursor(all []logtest.Done) {
	s.T.Helper()
	logtest.On(s.owner.Sub, func() {
		var want int64
		for _, d := range all {
			deleted := s.cursor.IsDeleted(d.Pos)
			if !deleted {
				want++
			}
			if deleted && !s.asked[d.Pos] {
				s.T.Errorf("%s is deleted, nobody has asked for it", d.Pos)
			}
			if !deleted && s.acked[d.Pos] {
				s.T.Errorf("%s is not deleted though a receipt says so", d.Pos)
			}
		}
		if got := s.cursor.Backlog(); got != want {
			s.T.Errorf("backlog %d, counted %d", got, want)
		}
		s.cursor.CheckInvariants()
	})
}
