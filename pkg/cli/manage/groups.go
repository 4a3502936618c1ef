package manage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// This file, with groups_*.go, has the commands for Kafka's consumer groups: list, show, reset and delete. They call the admin REST
// of any broker, so they need no way to Kafka's listener.
//
// A reset always begins with a preview, and then commits exactly the offsets that it has shown.

// Groups returns the commands for groups.
func Groups(s *session.Session) *cobra.Command {
	list := s.AdminCommand("list [WORD...]", "List Kafka consumer groups with their state, members and lag", listGroups)
	list.Long = "Lists the groups whose name, or whose topics' names, contain all the given words.\n" +
		"The lag may be some seconds old; geminga groups show prints the current lag."
	show := s.AdminCommand("show GROUP", "Show a group's members with their partitions, and its offsets and lag", showGroup)
	return session.Group("groups", "Show, reset and delete Kafka consumer groups", list, show, resetCommand(s), deleteCommand(s))
}

func hintOfGroup(err error) error {
	err = session.HintOn(session.NotFound, err, "geminga groups list and geminga topics list show what exists.")
	return session.HintOn(session.Conflict, err,
		"Stop its consumers; geminga groups show names them. A consumer that was killed stays a member until its session times out.")
}

func listGroups(ctx context.Context, c session.Call) error {
	filter := adminclient.Filter{Namespace: c.Flags().Given.Namespace, Search: strings.Join(c.Args, " "), Fresh: true}
	list, err := c.Admin.KafkaGroups(ctx, filter)
	if err != nil {
		return err
	}
	c.Warn(list.Warnings...)
	return c.Show(list.Items, func() {
		var rows [][]string
		for _, g := range list.Items {
			rows = append(rows, []string{g.ID, g.State, units.Count(g.MemberCount), countOf(g.Lag), shortNames(g.Topics)})
		}
		c.Table([]string{"GROUP", "STATE", ">MEMBERS", ">LAG", "TOPICS"}, rows,
			"No group was found. A Kafka consumer with a group.id makes one.")
	})
}

func shortNames(topics []string) string {
	var names []string
	for _, topic := range topics {
		names = append(names, session.Short(topic))
	}
	return strings.Join(names, ",")
}

func countOf(n *int64) string {
	if n == nil {
		return ""
	}
	return units.Count(*n)
}

// offsetOf has no commas, so that it can be pasted into a command.
func offsetOf(n *int64) string {
	if n == nil {
		return ""
	}
	return strconv.FormatInt(*n, 10)
}

func showGroup(ctx context.Context, c session.Call) error {
	g, err := c.Admin.KafkaGroup(ctx, c.Args[0])
	if err != nil {
		return hintOfGroup(err)
	}
	c.Warn(g.Warnings...)
	return c.Show(g, func() {
		protocol := g.Type
		if g.ProtocolType != "" && g.ProtocolType != "consumer" && g.ProtocolType != g.Type {
			protocol += ", for " + g.ProtocolType
		}
		c.Out.Fields("Group", g.ID, "State", g.State, "Protocol", protocol, "Assignor", g.Assignor,
			"Members", units.Count(g.MemberCount), "Lag", countOf(g.Lag), "Owner", strings.Join(g.Owners, ", "))
		printPositions(c, &g)
		printMembers(c, &g)
	})
}

func printPositions(c session.Call, g *adminclient.GroupDetail) {
	if len(g.Partitions) == 0 {
		return
	}
	clients := map[string]string{}
	for _, m := range g.Members {
		clients[m.ID] = m.ClientID
	}
	var rows [][]string
	for _, p := range g.Partitions {
		rows = append(rows, []string{
			session.Short(p.Topic), strconv.Itoa(p.Partition), offsetOf(p.Start), offsetOf(p.Offset), offsetOf(p.End),
			countOf(p.Lag), clients[p.Member],
		})
	}
	c.Out.Line("")
	c.Out.Table([]string{"TOPIC", ">PARTITION", ">START", ">OFFSET", ">END", ">LAG", "CLIENT"}, rows)
}

func printMembers(c session.Call, g *adminclient.GroupDetail) {
	if len(g.Members) == 0 {
		return
	}
	var rows [][]string
	for _, m := range g.Members {
		var shares []string
		for _, topic := range slices.Sorted(maps.Keys(m.Partitions)) {
			numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(m.Partitions[topic]), "[]"), " ", ",")
			shares = append(shares, session.Short(topic)+":"+numbers)
		}
		rows = append(rows, []string{m.ID, m.InstanceID, m.ClientID, m.Host, strings.Join(shares, " ")})
	}
	c.Out.Line("")
	c.Out.Table([]string{"MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS"}, rows)
}

// fullNames reads the values of --topic. It returns each once.
func fullNames(c session.Call, texts []string) (topics []string, _ error) {
	for _, text := range texts {
		name, err := c.Topic(text)
		if err != nil {
			return nil, err
		}
		topics = append(topics, name.String())
	}
	return slices.Compact(slices.Sorted(slices.Values(topics))), nil
}
