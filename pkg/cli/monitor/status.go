package monitor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// Cluster returns the commands for the cluster as a whole.
func Cluster(s *session.Session) *cobra.Command {
	status := s.AdminCommand("status", "Show traffic, brokers and bookies, and what is wrong with them", showStatus)
	status.Long = "Shows the cluster, and ends with code 7 if a broker, a bookie, a group of bookies or an object store\n" +
		"needs an operator. Warnings and stuck subscriptions are shown, and do not change the code.\nOnly a superuser sees brokers and bookies."
	forget := s.AdminCommand("forget BROKER", "Remove a broker that is gone for good from the list of missing brokers", forgetBroker)
	forget.Long = "A broker that has crashed or was killed is reported as missing until it is back. This command ends that report.\n" +
		"Nothing else is deleted, and the broker may still come back. For a bookie, use bookied decommission."
	return session.Group("cluster", "Show whether the cluster is healthy", status, forget)
}

func forgetBroker(ctx context.Context, c session.Call) error {
	if err := c.Admin.ForgetBroker(ctx, c.Args[0]); err != nil {
		return session.Fail(session.CodeOf(err), err, "geminga cluster status shows a superuser which brokers are missing.")
	}
	return c.Done("Forgot the broker %s.", c.Args[0])
}

type status struct {
	Cluster  string   `json:"cluster"`
	Version  string   `json:"version"`
	Problems []string `json:"problems"`
	adminclient.Overview
}

func showStatus(ctx context.Context, c session.Call) error {
	var st status
	err := c.Wait("Asking the brokers", func() (err error) {
		st.Overview, err = c.Admin.Overview(ctx, true)
		if err != nil {
			return err
		}
		who, err := c.Admin.Session(ctx)
		st.Cluster, st.Version, st.Problems = who.Cluster, who.Version, allProblems(st.Overview)
		return err
	})
	if err == nil {
		err = c.Show(st, func() { st.print(c.Out) })
	}
	if err == nil && len(st.Problems) > 0 {
		return session.Fail(session.Unhealthy, fmt.Errorf("the cluster has %s", units.Plural(len(st.Problems), "problem")),
			"See the logs of those daemons, and docs/operating/troubleshooting.md.")
	}
	return err
}

// Problems says which brokers, bookies and groups do not work, and in which settings the brokers disagree.
func Problems(o adminclient.Overview) []string {
	problems := append([]string{}, o.SettingConflicts...)
	for _, b := range o.AbsentBrokers {
		if b.State == "missing" {
			problems = append(problems,
				fmt.Sprintf("broker %s is missing%s: start it, or run geminga cluster forget %[1]s", b.Name, noticed(o, b)))
		}
	}
	for _, b := range o.Brokers {
		if b.Error != "" {
			problems = append(problems, fmt.Sprintf("broker %s does not answer: %s", b.Name, b.Error))
		} else if !b.Ready {
			var reasons []string
			for _, r := range b.Reasons {
				reasons = append(reasons, r.Reason)
			}
			problems = append(problems, fmt.Sprintf("broker %s is not ready: %s", b.Name, strings.Join(reasons, "; ")))
		}
	}
	for _, b := range o.Bookies {
		if b.State != "writable" && !b.Leaving {
			problems = append(problems, fmt.Sprintf("bookie %s is %s", b.ID, plain(b.State)))
		}
	}
	for _, g := range o.Groups {
		if g.State != "writable" {
			problems = append(problems, strings.TrimSuffix(fmt.Sprintf("%s is %s: %s", g.Name(), plain(g.State), g.Problem), ": "))
		}
	}
	return problems
}

func allProblems(o adminclient.Overview) []string {
	if o.Backups == nil {
		return Problems(o)
	}
	return append(Problems(o), o.Backups.Problems...)
}

func noticed(o adminclient.Overview, b adminclient.AbsentBroker) string {
	if b.Since == 0 {
		return ""
	}
	return " (noticed " + units.Age(time.Duration(max(0, o.Time-b.Since))*time.Millisecond) + " ago)"
}

func plain(state string) string { return strings.ReplaceAll(state, "_", "-") }

func (st status) print(out *terminal.Stream) {
	health := "healthy"
	if len(st.Problems) > 0 {
		health = units.Plural(len(st.Problems), "problem")
	} else if len(st.Brokers) == 0 {
		health = "it answers; only a superuser sees its brokers and bookies"
	}
	out.Fields(append([]string{"Cluster", st.Cluster + ", version " + st.Version, "State", health}, totals(st.Overview)...)...)
	if len(st.Brokers) > 0 {
		out.Line("")
		printBrokers(out, st.Overview)
	}
	if len(st.Bookies) > 0 {
		var rows [][]string
		for _, b := range st.Bookies {
			state := plain(b.State)
			if b.Leaving {
				state += ",leaving"
			}
			rows = append(rows, []string{
				b.ID, state, b.Address, units.Count(b.Groups), units.Count(b.Leads), units.RoughSize(b.StoredBytes),
				units.RoughSize(b.RoomBytes), b.Rack,
			})
		}
		out.Line("")
		out.Table(withRacks([]string{"BOOKIE", "STATE", "ADDRESS", ">GROUPS", ">LEADS", ">STORED", ">ROOM"}, rows))
	}
	notes := notesOf(st.Overview)
	if st.Totals.StuckSubscriptions > 0 {
		notes = append(notes, "geminga subscriptions list --stuck says why backlogs do not move.")
	}
	printNotes(out, notes)
}

// withRacks takes rows that end with a rack. It adds that column to the header, or drops it if no row has a rack.
func withRacks(header []string, rows [][]string) ([]string, [][]string) {
	if slices.ContainsFunc(rows, func(row []string) bool { return row[len(header)] != "" }) {
		return append(header, "RACK"), rows
	}
	for i, row := range rows {
		rows[i] = row[:len(header)]
	}
	return header, rows
}

func totals(o adminclient.Overview) []string {
	t := o.Totals
	in := session.Rates(t.MsgRateIn, t.BytesRateIn)
	if l := o.PublishLatency; l != nil && l.P99Ms > 0 {
		in += fmt.Sprintf(", acknowledged in %.1f ms (p50), %.1f ms (p99)", l.P50Ms, l.P99Ms)
	}
	subscriptions := units.Plural(t.Subscriptions-t.KafkaGroups, "subscription")
	if t.KafkaGroups > 0 {
		subscriptions += ", " + units.Plural(t.KafkaGroups, "Kafka group")
	}
	return []string{
		"Topics", fmt.Sprintf("%s, with %s, %s and %s", units.Count(t.Topics), subscriptions,
			units.Plural(t.Producers, "producer"), units.Plural(t.Consumers, "consumer")),
		"In", in, "Out", session.Rates(t.MsgRateOut, t.BytesRateOut),
		"Backlog", fmt.Sprintf("%s, %s stuck", units.Plural(t.Backlog, "entry"), units.Plural(t.StuckSubscriptions, "subscription")),
		"Stored", units.RoughSize(t.StorageBytes),
	}
}

func printBrokers(out *terminal.Stream, o adminclient.Overview) {
	var rows [][]string
	for _, b := range o.Brokers {
		if b.Error != "" {
			rows = append(rows, append([]string{b.Name, "silent"}, make([]string, 8)...))
			continue
		}
		state := "ready"
		if !b.Ready {
			state = "not-ready"
		}
		rows = append(rows, []string{b.Name, state, units.Age(time.Duration(o.Time-b.StartedAt) * time.Millisecond),
			fmt.Sprintf("%.2f/%g", b.CPUCores, b.Cores),
			units.RoughSize(b.MemoryBytes), units.Count(b.Topics), units.Count(b.Connections), units.Rate(b.MsgRateIn),
			units.Rate(b.MsgRateOut), b.Rack})
	}
	for _, b := range o.AbsentBrokers {
		rows = append(rows, append([]string{b.Name, b.State}, make([]string, 8)...))
	}
	header := []string{"BROKER", "STATE", ">UP", ">CORES", ">MEMORY", ">TOPICS", ">CONNECTIONS", ">IN/s", ">OUT/s"}
	out.Table(withRacks(header, rows))
}

func notesOf(o adminclient.Overview) (notes []string) {
	for _, problem := range allProblems(o) {
		notes = append(notes, "Problem: "+problem)
	}
	for _, warning := range o.Warnings {
		notes = append(notes, "Warning: "+warning)
	}
	for _, b := range o.Brokers {
		for _, warning := range b.Warnings {
			notes = append(notes, "Warning of "+b.Name+": "+warning)
		}
	}
	return notes
}

func printNotes(out *terminal.Stream, notes []string) {
	if len(notes) > 0 {
		out.Line("")
	}
	for _, note := range notes {
		out.Line("%s", note)
	}
}
