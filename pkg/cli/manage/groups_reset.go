package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// reset is one run of the command.
type reset struct {
	to         string
	shift      int64
	topics     []string
	partitions []int
	dryRun     bool

	request adminclient.GroupReset
}

func resetCommand(s *session.Session) *cobra.Command {
	r := &reset{}
	cmd := s.AdminCommand("reset GROUP", "Move the offsets of a group that has no members to another offset or time", r.run)
	cmd.Long = "Shows the old and the new offset of each partition, asks, and then commits them all at once.\n" +
		"An offset outside a partition's range is moved to the nearest end. With --topic, a missing group is created."
	cmd.Example = "  geminga groups reset billing --to 2h --dry-run\n" +
		"  geminga groups reset billing --topic orders --partition 3 --to 1500\n" +
		"  geminga groups reset billing --shift -10"
	f := cmd.Flags()
	f.StringVar(&r.to, "to", "", "the `POSITION`: earliest, latest, an offset, how long ago, or a date and time")
	f.Int64Var(&r.shift, "shift", 0, "move each committed offset by this `NUMBER`; a negative number moves back")
	f.StringArrayVarP(&r.topics, "topic", "t", nil,
		"only this `TOPIC`; can be repeated (default: all in which the group has offsets)")
	f.IntSliceVar(&r.partitions, "partition", nil, "only the partitions with these `NUMBERS`, as in 0,2")
	f.BoolVar(&r.dryRun, "dry-run", false, "show the new offsets, and change nothing")
	session.CompleteWith(cmd, "to", "earliest", "latest")
	s.CompleteFlag(cmd, "topic", "TOPIC")
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		switch {
		case f.Changed("to") == f.Changed("shift"):
			err = errors.New("give --to or --shift")
		case f.Changed("shift"):
			r.request.Shift = &r.shift
		default:
			r.request, err = parsePosition(r.to, time.Now())
		}
		return session.Fail(session.Usage, err,
			"--to is earliest, latest, an offset, or a time such as 2h or 2026-01-31T14:00. --shift is a number such as -10.")
	}
	return s.Destructive(cmd)
}

func parsePosition(text string, now time.Time) (adminclient.GroupReset, error) {
	if text == "earliest" || text == "latest" {
		return adminclient.GroupReset{To: text}, nil
	}
	if offset, err := strconv.ParseUint(strings.TrimSpace(text), 10, 63); err == nil {
		return adminclient.GroupReset{Offset: new(int64(offset))}, nil
	}
	t, err := units.ParseTime(text, now)
	return adminclient.GroupReset{Time: new(max(0, t.UnixMilli()))}, err
}

func (r *reset) run(ctx context.Context, c session.Call) (err error) {
	id := c.Args[0]
	r.request.Partitions, r.request.DryRun = r.partitions, true
	r.request.Topics, err = fullNames(c, r.topics)
	if err != nil {
		return err
	}
	plan, err := c.Admin.ResetKafkaGroup(ctx, id, r.request)
	if err != nil {
		return hintOfGroup(err)
	}
	if r.dryRun {
		return c.Show(plan, func() {
			printPlan(c.Out, plan)
			c.Out.Line("Nothing was changed. %s", consequences(plan))
		})
	}
	err = c.Confirm(ctx, func() ([]string, error) {
		printPlan(c.Err, plan)
		return []string{"This resets the group " + id + ". " + consequences(plan)}, nil
	})
	if err != nil {
		return err
	}
	done, err := c.Admin.ResetKafkaGroup(ctx, id, plan.Exactly())
	if err != nil {
		return hintOfGroup(err)
	}
	for i := range min(len(done.Moves), len(plan.Moves)) {
		done.Moves[i].Limited = done.Moves[i].Limited || plan.Moves[i].Limited
	}
	return c.Show(done, func() {
		printPlan(c.Out, done)
		c.Out.Line("Reset the group %s in %s.", id, units.Plural(len(done.Moves), "partition"))
	})
}

func printPlan(to *terminal.Stream, plan adminclient.ResetPlan) {
	var rows [][]string
	for _, m := range plan.Moves {
		note := ""
		if m.Limited {
			note = fmt.Sprintf("the partition goes from %d to %d", m.Start, m.End)
		}
		lag := cmp.Or(m.Lag, new(m.End-m.To))
		rows = append(rows, []string{
			session.Short(m.Topic), strconv.Itoa(m.Partition), offsetOf(m.From), offsetOf(&m.To), units.Count(*lag), note,
		})
	}
	to.Table([]string{"TOPIC", ">PARTITION", ">FROM", ">TO", ">LAG", "NOTE"}, rows)
}

func consequences(plan adminclient.ResetPlan) string {
	if plan.NewGroup {
		return "The group does not exist yet, and would be created."
	}
	var again, skipped int64
	for _, m := range plan.Moves {
		if m.From != nil {
			from := min(max(*m.From, m.Start), m.End)
			again, skipped = again+max(0, from-m.To), skipped+max(0, m.To-from)
		}
	}
	return fmt.Sprintf("It would receive %s again, and skip %s.", units.Plural(again, "message"), units.Count(skipped))
}
