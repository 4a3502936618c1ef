package session

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// TopicOrderTable has the broker's name for each value of --sort.
var TopicOrderTable = map[string]string{
	"name": "name", "in": "msgRateIn", "out": "msgRateOut", "backlog": "backlog", "stored": "storageBytes", "state": "state",
}

// AddTopicOrder gives a command the flag --sort.
func AddTopicOrder(cmd *cobra.Command, order *string) {
	words := slices.Sorted(maps.Keys(TopicOrderTable))
	cmd.Flags().Var(Choice(order, words...), "sort", "sort by this `COLUMN`: "+strings.Join(words, ", "))
	CompleteWith(cmd, "sort", words...)
}

// TopicHeader goes with TopicRows.
func TopicHeader() []string {
	return []string{"TOPIC", ">PARTITIONS", ">PRODUCERS", ">CONSUMERS", ">IN/s", ">OUT/s", ">BACKLOG", ">STORED", "STATE"}
}

// TopicRows has a question mark for a figure that is not known.
func TopicRows(topics []adminclient.TopicSummary) (rows [][]string) {
	for _, t := range topics {
		partitions, backlog, stored := "", units.Count(t.Backlog), units.RoughSize(t.StorageBytes)
		if t.Partitions > 0 {
			partitions = units.Count(t.Partitions)
		}
		if t.Segments > 0 {
			partitions = units.Plural(t.Segments, "segment")
		}
		if t.Incomplete {
			backlog, stored = "?", "?"
		}
		rows = append(rows, []string{Short(t.Name), partitions, units.Count(t.Producers), units.Count(t.Consumers),
			units.Rate(t.MsgRateIn), units.Rate(t.MsgRateOut), backlog, stored, stateOf(t.State)})
	}
	return rows
}

// stateOf leaves out "empty", which is about the backlog and would be taken for the topic.
func stateOf(state string) string {
	if state == "empty" {
		return ""
	}
	return state
}

// SubscriptionTable ends each row with the reason in words.
func SubscriptionTable(subscriptions []adminclient.SubscriptionSummary, withTopic bool) (header []string, rows [][]string) {
	first := 1
	if withTopic {
		first = 0
	}
	for _, s := range subscriptions {
		why := ""
		if stateOf(s.State) != "" {
			why = s.Why
		}
		rows = append(rows,
			[]string{Short(s.Topic), s.Name, s.Type, units.Count(s.Consumers), units.Rate(s.MsgRateOut), units.Count(s.Backlog),
				BacklogAge(s), stateOf(s.State), why}[first:])
	}
	return []string{"TOPIC", "SUBSCRIPTION", "TYPE", ">CONSUMERS", ">OUT/s", ">BACKLOG", ">OLDEST", "STATE", "WHY"}[first:], rows
}

// BacklogAge is empty if there is no backlog, or its age is not known.
func BacklogAge(s adminclient.SubscriptionSummary) string {
	if s.BacklogAgeSeconds < 0 || s.Backlog == 0 {
		return ""
	}
	return units.Age(time.Duration(s.BacklogAgeSeconds) * time.Second)
}

// Rates prints messages and bytes a second.
func Rates(messages, bytes float64) string {
	return units.Rate(messages) + " messages/s, " + units.RoughSize(int64(bytes)) + "/s"
}
