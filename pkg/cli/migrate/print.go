package migrate

import (
	"cmp"
	"fmt"
	"time"

	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/migration"
	"geminga/pkg/migration/pulsarmove"
)

func printPlan(out *terminal.Stream, plan pulsarmove.Plan) {
	at := func(address string) string { return ", reached at " + cmp.Or(address, "no known address") }
	out.Fields("From", plan.Pulsar+", Pulsar "+plan.Version+at(plan.ToPulsar), "To", plan.Geminga+at(plan.ToGeminga))
	var rows [][]string
	for _, n := range plan.Namespaces {
		rows = append(rows,
			[]string{n.Name, units.Count(n.Topics), units.Count(n.Partitions), units.Count(n.Subscriptions), units.Count(n.Schemas),
				units.Count(n.Policies), units.Count(n.Permissions), units.Count(n.Entries), units.RoughSize(n.Bytes)})
	}
	out.Line("")
	out.Table([]string{
		"NAMESPACE", ">TOPICS", ">PARTITIONS", ">SUBSCRIPTIONS", ">SCHEMAS", ">POLICIES", ">PERMISSIONS", ">ENTRIES", ">STORED",
	}, rows)
	printFindings(out, plan.Findings)
	for _, f := range plan.Functions {
		out.Line("")
		out.Line("# The %s %s. $PULSAR and $GEMINGA are the admin URLs.", f.Kind, terminal.Escape(f.Name, ""))
		for i, command := range f.Commands {
			if i < len(f.Commands)-1 {
				command += " &&"
			}
			out.Line("%s", terminal.Escape(command, ""))
		}
	}
}

func printFindings(out *terminal.Stream, findings migration.Findings) {
	if len(findings) > 0 {
		out.Line("")
	}
	for _, f := range findings {
		out.Line("%s: %s", f.Level, terminal.Escape(f.String(), ""))
	}
}

// bar is full only once everything has arrived.
func bar(p pulsarmove.Progress) string {
	percent := int64(100)
	if !p.Arrived {
		percent = min(99, max(0, p.Entries-p.ToSend)*100/max(p.Entries, 1))
	}
	return fmt.Sprintf("%s %3d%%", terminal.Bar(percent, 100), percent)
}

func clients(c pulsarmove.Clients) string {
	return units.Plural(c.Producers, "producer") + " and " + units.Plural(c.Consumers, "consumer")
}

func printStatus(out *terminal.Stream, status pulsarmove.Status) {
	var rows [][]string
	for _, n := range status.Namespaces {
		rows = append(rows, []string{n.Name, bar(n), units.Count(n.ToSend), units.Count(n.ToReturn), units.Count(n.Again),
			fmt.Sprintf("%d/%d", n.OnGeminga.Consumers, n.OnGeminga.Consumers+n.OnPulsar.Consumers),
			fmt.Sprintf("%d/%d", n.OnGeminga.Producers, n.OnGeminga.Producers+n.OnPulsar.Producers)})
	}
	out.Table([]string{"NAMESPACE", "COPIED", ">TO SEND", ">TO RETURN", ">AGAIN", ">CONSUMERS MOVED", ">PRODUCERS MOVED"}, rows)
	printFindings(out, status.Findings)
	total, notYet := status.Total, "not yet"
	if total.Arrived && !total.SwitchConsumers {
		notYet = "not with these gaps, unless you give --accept-gaps"
	}
	consumers, producers, finish := notYet, notYet, notYet
	if total.SwitchConsumers {
		consumers, producers, finish = "safe", "after the consumers", "not while Pulsar has "+clients(total.OnPulsar)
	}
	if total.SwitchProducers {
		producers = "safe"
	}
	if total.Finish {
		finish = "safe to run: it compares both sides first"
	}
	out.Line("")
	out.Fields("Switch consumers", consumers, "Switch producers", producers, "Finish", finish)
}

// printGaps names each subject in a line of its own.
func printGaps(out *terminal.Stream, gaps migration.Findings) {
	for _, gap := range gaps {
		out.Line("\n%s: %s", gap.Level, terminal.Escape(gap.Text, ""))
		for _, subject := range gap.Subjects {
			out.Line("  %s", terminal.Escape(subject, ""))
		}
	}
}

func printReport(out *terminal.Stream, r pulsarmove.Report, took time.Duration) {
	var rows [][]string
	for _, n := range r.Namespaces {
		rows = append(rows, []string{n.Name, units.Count(n.Partitions), units.Count(n.Subscriptions), units.Count(n.Entries),
			units.Count(n.Messages), units.RoughSize(n.Bytes)})
	}
	out.Table([]string{"NAMESPACE", ">PARTITIONS", ">SUBSCRIPTIONS", ">ENTRIES", ">MESSAGES", ">READ"}, rows)
	printGaps(out, r.Findings.Of(migration.Gap))
	printFindings(out, r.Findings.Of(migration.Waiting, migration.Note))
	out.Line("")
	if r.Total.Resumed > 0 {
		out.Line("An interrupted run had compared %s.", units.Plural(r.Total.Resumed, "entry"))
	}
	if r.Complete {
		out.Line("%s That took %v.", verdict(r), took.Round(100*time.Millisecond))
	}
}

func verdict(r pulsarmove.Report) string {
	return fmt.Sprintf("Compared %s: Geminga has all that a consumer on Pulsar could get.",
		units.Plural(r.Total.Messages, "message"))
}
