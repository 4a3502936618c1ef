package migrate

import (
	"fmt"
	"time"

	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/migration"
	"geminga/pkg/migration/kafkamove"
)

func printKafkaPlan(out *terminal.Stream, plan kafkamove.Status) {
	printKafkaTopics(out, plan)
	out.Line("")
	out.Line("Kafka has %s, %s, %s, %s and %s.", units.Plural(len(plan.Topics), "topic"), units.Plural(len(plan.Groups), "group"),
		units.Plural(plan.ACLs, "ACL"), units.Plural(plan.Quotas, "quota"), units.Plural(plan.Schemas, "schema"))
	printFindings(out, plan.Findings)
}

func printKafkaTopics(out *terminal.Stream, status kafkamove.Status) {
	var rows [][]string
	for _, t := range status.Topics {
		rows = append(rows,
			[]string{t.Name, t.State, units.Count(t.Partitions), units.Count(t.Configs), units.Count(t.Offsets), units.Count(t.ToCopy)})
	}
	out.Table([]string{"TOPIC", "STATE", ">PARTITIONS", ">CONFIGS", ">OFFSETS", ">TO COPY"}, rows)
}

func printKafkaStatus(out *terminal.Stream, status kafkamove.Status) {
	printKafkaTopics(out, status)
	var rows [][]string
	for _, g := range status.Groups {
		where := map[[2]bool]string{{}: "none", {true, false}: "on Kafka", {false, true}: "on Geminga", {true, true}: "on both"}
		rows = append(rows, []string{g.Name, where[[2]bool{g.OnKafka, g.OnGeminga}], units.Count(g.Again)})
	}
	if len(rows) > 0 {
		out.Line("")
		out.Table([]string{"GROUP", "MEMBERS", ">AGAIN"}, rows)
	}
	printFindings(out, status.Findings)
	consumers, producers, finish := "not yet", "after the consumers", "after switch"
	if status.SwitchConsumers {
		consumers = "safe while copy --follow runs"
	}
	if status.SwitchProducers {
		producers = "safe: move them, and run switch"
	}
	if status.Finish {
		consumers, producers, finish = "safe", "safe", "safe to run: it compares both sides first"
	}
	out.Line("")
	out.Fields("Switch consumers", consumers, "Switch producers", producers, "Finish", finish)
}

func printKafkaReport(out *terminal.Stream, r kafkamove.Report, took time.Duration) {
	out.Table([]string{">TOPICS", ">PARTITIONS", ">GROUPS", ">RECORDS"},
		[][]string{{units.Count(r.Topics), units.Count(r.Partitions), units.Count(r.Groups), units.Count(r.Records)}})
	printGaps(out, r.Findings.Of(migration.Blocker, migration.Gap))
	printFindings(out, r.Findings.Of(migration.Waiting, migration.Note))
	if r.Complete {
		out.Line("\n%s That took %v.", kafkaVerdict(r), took.Round(100*time.Millisecond))
	}
}

func kafkaVerdict(r kafkamove.Report) string {
	return fmt.Sprintf("Compared %s: Geminga has each at its offset.", units.Plural(r.Records, "record"))
}

func printRollback(out *terminal.Stream, r kafkamove.RollbackReport) {
	if r.Topics == 0 {
		out.Line("The topics are rolled back already.")
		return
	}
	out.Line("Rolled back %s. Kafka has the %s written since the switch, %s, and new offsets for %s.", units.Plural(r.Topics, "topic"),
		units.Plural(r.Records, "record"), units.Plural(r.Schemas, "new schema"), units.Plural(r.Groups, "group"))
	out.Line("Start the clients with Kafka's address. Geminga keeps its copy, and refuses producers.")
	printFindings(out, r.Findings)
}
