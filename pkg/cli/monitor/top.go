package monitor

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// top is one run of the command.
type top struct {
	order    string
	interval time.Duration
	count    uint32
}

// frame is what top shows at one time.
type frame struct {
	adminclient.Overview
	Topics []adminclient.TopicSummary        `json:"topics"`
	Stuck  []adminclient.SubscriptionSummary `json:"stuck"`
}

const (
	topicsInPipe   = 20
	topicsOnScreen = 100
	stuckShown     = 5
)

var orderOfKeyTable = map[byte]string{'i': "in", 'o': "out", 'b': "backlog", 's': "stored", 'n': "name"}

// Top returns the command that shows the busiest topics.
func Top(s *session.Session) *cobra.Command {
	t := &top{order: "in", interval: 2 * time.Second}
	cmd := s.AdminCommand("top", "Watch the brokers, the busiest topics and the stuck subscriptions", t.run)
	cmd.Long = "Fills the terminal until q or Ctrl-C. The keys i, o, b, s and n sort by in, out, backlog, stored and name.\n" +
		"If the output is a pipe or JSON, it prints one update, or as many as --count says."
	session.AddTopicOrder(cmd, &t.order)
	cmd.Flags().Var(session.Duration(&t.interval), "interval", "the `DURATION` between two updates")
	cmd.Flags().Uint32VarP(&t.count, "count", "c", 0, "print this `NUMBER` of updates, one below the other")
	return cmd
}

func (t *top) run(ctx context.Context, c session.Call) error {
	if c.Out.IsTerminal() && !c.JSON() && t.count == 0 {
		return t.watch(ctx, c)
	}
	for i := range max(t.count, 1) {
		if i > 0 {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(t.interval):
			}
		}
		f, err := t.collect(ctx, c, topicsInPipe, i == 0)
		if err != nil {
			return err
		}
		if c.JSON() {
			err = c.Out.JSONLine(f)
		} else {
			f.print(c.Out, math.MaxInt)
			c.Out.Line("")
			err = c.Out.Err()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// collect asks for fresh figures only the first time: the broker then decides how often it can afford them.
func (t *top) collect(ctx context.Context, c session.Call, topics int, first bool) (f frame, err error) {
	f.Overview, err = c.Admin.Overview(ctx, first)
	if err != nil {
		return f, err
	}
	namespace := c.Flags().Given.Namespace
	busy, err := c.Admin.TopicSummaries(ctx, adminclient.Filter{
		Namespace: namespace, Sort: session.TopicOrderTable[t.order], Limit: topics,
	})
	if err != nil {
		return f, err
	}
	stuck, err := c.Admin.SubscriptionSummaries(ctx, adminclient.Filter{Namespace: namespace, State: "stuck", Limit: stuckShown})
	f.Topics, f.Stuck = busy.Items, stuck.Items
	return f, err
}

func (t *top) watch(ctx context.Context, c session.Call) error {
	f, err := t.collect(ctx, c, topicsOnScreen, true)
	if err != nil {
		return err
	}
	target, _ := c.Target()
	watching, quit := context.WithCancel(ctx)
	defer quit()
	orders := make(chan string, 1)
	defer terminal.OnKey(c.In, func(key byte) {
		if order := orderOfKeyTable[key]; order != "" && len(orders) == 0 {
			orders <- order
		} else if key == 'q' || key == terminal.CtrlC {
			quit()
		}
	})()
	draw, leave := c.Out.Screen()
	defer leave()
	for watching.Err() == nil {
		draw(func(page *terminal.Stream, rows int) {
			head := fmt.Sprintf("%s at %s, by %s. Sort: i o b s n. Quit: q", target, time.UnixMilli(f.Time).Format(time.TimeOnly), t.order)
			if err != nil { // the figures below are the last that came
				head = "No update since " + time.UnixMilli(f.Time).Format(time.TimeOnly) + ": " + err.Error()
			}
			page.Line("%s", head)
			page.Line("")
			f.print(page, rows-2)
		})
		select {
		case <-watching.Done():
		case t.order = <-orders:
		case <-time.After(t.interval):
		}
		var next frame
		if next, err = t.collect(watching, c, topicsOnScreen, false); err == nil || next.Time > 0 {
			f = next
		}
	}
	return ctx.Err()
}

// print puts the topics last, where a screen of some rows cuts them off.
func (f frame) print(out *terminal.Stream, rows int) {
	out.Fields(totals(f.Overview)...)
	if len(f.Brokers) > 0 {
		out.Line("")
		printBrokers(out, f.Overview)
	}
	notes := notesOf(f.Overview)
	printNotes(out, notes[:min(len(notes), rows/8)])
	if len(f.Stuck) > 0 {
		var cells [][]string
		for _, s := range f.Stuck {
			cells = append(cells, []string{session.Short(s.Topic), s.Name, units.Count(s.Backlog), s.Why})
		}
		out.Line("")
		out.Table([]string{"TOPIC", "STUCK", ">BACKLOG", "WHY"}, cells)
	}
	out.Line("")
	out.Table(session.TopicHeader(), session.TopicRows(f.Topics))
}
