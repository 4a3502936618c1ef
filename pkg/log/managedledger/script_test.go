package managedledger_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/testkit/bookietest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/logtest"
)

// TestScripts runs testdata/*. A script has brokers a, b, … that take the topic, groups 1 to 3 and 0 for the metadata,
// and one durable cursor per broker. After every command nothing moves any more; time moves by "sleep" only.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.Contains(path, "fuzz") {
			return
		}
		bubble.Test(t, func(t *testing.T) {
			w := logtest.NewWorld(t)
			s := &script{World: w, brokers: map[string]*logtest.Node{}, cursors: map[string]*cursor.Cursor{}}
			datadriven.RunTest(t, path, s.run)
			w.End()
		})
	})
}

type script struct {
	*logtest.World
	brokers map[string]*logtest.Node
	cursors map[string]*cursor.Cursor
	out     strings.Builder
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	s.out.Reset()
	var broker string
	if d.HasArg("broker") {
		d.ScanArgs(t, "broker", &broker)
	} else if len(d.CmdArgs) > 0 && len(d.CmdArgs[0].Vals) == 0 {
		broker = d.CmdArgs[0].Key
	}
	n := s.brokers[broker]
	switch d.Cmd {
	case "open":
		s.open(t, d, broker)
	case "add":
		n.Add(strings.Fields(d.Input)...)
	case "sleep":
		wait, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			t.Fatal(err)
		}
		logtest.Pass(wait)
	case "hold", "release", "down", "up", "lose-acks", "answer":
		s.group(t, d)
	case "fail", "unknown":
		kind := bookietest.Kind(d.CmdArgs[0].Key)
		if d.Cmd == "fail" {
			s.Cluster.FailNext(kind, 1, ledger.ErrUnknown)
		} else {
			s.Cluster.UnknownNext(kind, 1)
		}
	case "kill":
		n.Kill()
	case "cut":
		n.Client.Cut()
	case "heal":
		n.Client.Heal()
	case "close":
		fmt.Fprintf(&s.out, "closed: %v\n", n.Close())
	case "read":
		fmt.Fprintf(&s.out, "%s\n", logtest.Positions(n.Everything()))
	default:
		s.cursorCommand(t, d, n, broker)
	}
	synctest.Wait()
	if d.Cmd != "read" && d.Cmd != "sleep" || n == nil {
		s.report()
	}
	if d.HasArg("list") {
		s.list()
	}
	return s.out.String()
}

func (s *script) open(t *testing.T, d *datadriven.TestData, broker string) {
	n := s.Node(ledger.Epoch(len(s.brokers)+1), managedledger.Options{MinRolloverTime: 1, OpenTimeout: 3 * time.Second})
	d.MaybeScanArgs(t, "entries", &n.Opts.MaxEntriesPerLedger)
	d.MaybeScanArgs(t, "cursor-entries", &n.Opts.CursorMaxEntriesPerLedger)
	d.MaybeScanArgs(t, "ranges", &n.Opts.MaxUnackedRanges)
	s.brokers[broker] = n
	if err := n.Open(); err != nil {
		fmt.Fprintf(&s.out, "%v\n", err)
		return
	}
	logtest.Pass(time.Millisecond) // so that the ledger has an age
}

func (s *script) group(t *testing.T, d *datadriven.TestData) {
	var id int
	d.ScanArgs(t, "group", &id)
	g := ledger.GroupID(id)
	switch d.Cmd {
	case "hold":
		s.Cluster.Hold(g)
	case "release":
		s.Cluster.Release(g)
	case "down":
		s.Cluster.Down(g)
	case "up":
		s.Cluster.Up(g)
	case "lose-acks":
		s.Cluster.LoseAcks(g, true)
	case "answer":
		s.Cluster.LoseAcks(g, false)
	}
}

func (s *script) cursorCommand(t *testing.T, d *datadriven.TestData, n *logtest.Node, broker string) {
	if d.Cmd == "cursor" {
		c, err := n.Cursor(cursor.Options{Name: "s", Durable: true, Initial: ledger.Earliest})
		if err != nil {
			fmt.Fprintf(&s.out, "%v\n", err)
			return
		}
		s.cursors[broker] = c
		s.place(n, c)
		return
	}
	c := s.cursors[broker]
	switch d.Cmd {
	case "next":
		got, err := n.Read(c, 3)
		fmt.Fprintf(&s.out, "%s %v\n", logtest.Positions(got), err)
	case "ack":
		ps := parsePositions(t, d.Input)
		logtest.On(n.Sub, func() { c.Delete(ps, s.receipt("ack")) })
	case "ack-quietly":
		ps := parsePositions(t, d.Input)
		logtest.On(n.Sub, func() { c.Delete(ps, nil) })
	case "ack-up-to":
		ps := parsePositions(t, d.Input)
		logtest.On(n.Sub, func() { c.MarkDelete(ps[0], s.receipt("ack-up-to")) })
	case "seek":
		ps := parsePositions(t, d.Input)
		logtest.On(n.Sub, func() { c.Seek(ps[0], s.receipt("seek")) })
	case "rewind":
		logtest.On(n.Sub, c.Rewind)
	case "close-cursor":
		logtest.On(n.Sub, func() { c.Close(s.receipt("close-cursor")) })
	case "place":
	default:
		t.Fatalf("unknown command %s", d.Cmd)
	}
	synctest.Wait()
	s.place(n, c)
}

func (s *script) receipt(what string) func(error) {
	return func(err error) { fmt.Fprintf(&s.out, "%s: %v\n", what, err) }
}

func (s *script) place(n *logtest.Node, c *cursor.Cursor) {
	logtest.On(n.Sub, func() {
		fmt.Fprintf(&s.out, "mark %s, read position %s, backlog %d\n", c.MarkDeleted(), c.ReadPosition(), c.Backlog())
	})
}

func parsePositions(t *testing.T, text string) (ps []ledger.Position) {
	for _, f := range strings.Fields(text) {
		switch f {
		case "earliest":
			ps = append(ps, ledger.Earliest)
			continue
		case "latest":
			ps = append(ps, ledger.Latest)
			continue
		}
		l, e, _ := strings.Cut(f, ":")
		id, err1 := strconv.Atoi(l)
		entry, err2 := strconv.Atoi(e)
		if err1 != nil || err2 != nil {
			t.Fatalf("position %q", f)
		}
		ps = append(ps, ledger.Position{Ledger: ledger.ID(id), Entry: ledger.EntryID(entry)})
	}
	return ps
}

// report says what has completed, and who is lost, since the last time.
func (s *script) report() {
	for name := byte('a'); ; name++ {
		n := s.brokers[string(name)]
		if n == nil {
			return
		}
		n.Mu.Lock()
		if len(n.Stored) > n.Told {
			fmt.Fprintf(&s.out, "%c completed %s\n", name, logtest.Positions(n.Stored[n.Told:]))
			n.Told = len(n.Stored)
		}
		for ; len(n.Barriers) > n.ToldBarriers; n.ToldBarriers++ {
			fmt.Fprintf(&s.out, "%c completed barrier\n", name)
		}
		if n.LostBy != nil && !n.ToldLost {
			fmt.Fprintf(&s.out, "%c lost: %v\n", name, n.LostBy)
			n.ToldLost = true
		}
		n.Mu.Unlock()
	}
}

// list shows the ledgers as the metadata and the groups know them.
func (s *script) list() {
	item := s.Cluster.Item(logtest.TopicKey)
	info, err := ledgerlist.Decode(item.Value)
	if err != nil {
		fmt.Fprintf(&s.out, "%v\n", err)
		return
	}
	fmt.Fprintf(&s.out, "list, epoch %d\n", info.Epoch)
	named := map[ledger.ID]bool{}
	for _, l := range info.Ledgers {
		named[l.ID] = true
		st, ok := s.Cluster.State(ledger.Ref{ID: l.ID, Group: l.Group})
		what := "open"
		if l.Closed {
			what = fmt.Sprintf("closed, %d entries, %d bytes", l.Entries, l.Bytes)
		}
		fmt.Fprintf(&s.out, "  ledger %d group %d %s; there: exists %t, last %d, closed %t\n", l.ID, l.Group, what,
			ok, st.Last, st.Closed)
	}
	for _, ref := range s.Cluster.Ledgers() {
		if !named[ref.ID] {
			st, _ := s.Cluster.State(ref)
			fmt.Fprintf(&s.out, "  not listed: %s, last %d\n", ref, st.Last)
		}
	}
}
