package manage

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// Subscriptions returns the commands for subscriptions.
func Subscriptions(s *session.Session) *cobra.Command {
	group := session.Group("subscriptions", "Show why a backlog is not consumed; reset, skip and clear subscriptions",
		listSubscriptions(s),
		s.AdminCommand("show TOPIC SUBSCRIPTION",
			"Show a subscription's backlog and consumers, and why it is stuck if it is", showSubscription),
		createSubscription(s),
		resetSubscription(s),
		s.Destructive(s.AdminCommand("skip TOPIC SUBSCRIPTION ENTRIES",
			"Acknowledge the first entries of a backlog; a batch is one entry, except for a share group", skipEntries)),
		s.Destructive(s.AdminCommand("clear TOPIC SUBSCRIPTION", "Acknowledge the whole backlog", clearBacklog)),
		deleteSubscription(s))
	group.Aliases = append(group.Aliases, "subs")
	return group
}

func listSubscriptions(s *session.Session) *cobra.Command {
	var stuck bool
	cmd := s.AdminCommand("list [TOPIC]", "List subscriptions and Kafka groups with their backlogs and states",
		func(ctx context.Context, c session.Call) error {
			all, err := subscriptionsOf(ctx, c)
			if err != nil {
				return err
			}
			none := "No subscription was found. geminga consume or geminga subscriptions create makes one."
			if stuck {
				all, none = slices.DeleteFunc(all, func(s adminclient.SubscriptionSummary) bool {
					return s.State != "stuck"
				}), "No subscription is stuck."
			}
			return c.Show(all, func() {
				header, rows := session.SubscriptionTable(all, len(c.Args) == 0)
				c.Table(header, rows, none)
			})
		})
	cmd.Long = "Lists the subscriptions and Kafka groups of a topic, of a --namespace, or of all topics, the worst first.\n" +
		"A subscription's backlog counts entries, so a batch counts as one. The backlog of a Kafka group counts messages."
	cmd.Flags().BoolVar(&stuck, "stuck", false, "list only the subscriptions whose backlog is not being consumed")
	return cmd
}

func subscriptionsOf(ctx context.Context, c session.Call) ([]adminclient.SubscriptionSummary, error) {
	if len(c.Args) == 0 {
		filter, err := listFilter(c)
		if err != nil {
			return nil, err
		}
		list, err := c.Admin.SubscriptionSummaries(ctx, filter)
		c.Warn(list.Warnings...)
		return list.Items, err
	}
	name, err := c.Topic(c.Args[0])
	if err != nil {
		return nil, err
	}
	detail, err := c.Admin.TopicDetail(ctx, name)
	if err == nil && detail.Topic.Incomplete { // only opening it tells
		if _, err = c.Admin.Stats(ctx, adminclient.Topic{Name: name, Partitions: detail.Topic.Partitions}); err == nil {
			detail, err = c.Admin.TopicDetail(ctx, name)
		}
	}
	c.Warn(detail.Warnings...)
	return detail.Subscriptions, hintOfTopic(err)
}

// subscription is the one that the first two arguments name.
type subscription struct {
	topic adminclient.Topic
	name  string
	stats adminclient.SubscriptionStats
	// partitions has the backlog of each.
	partitions []int64
}

func (s subscription) String() string { return s.name + " of " + session.Short(s.topic.Name.String()) }

func findSubscription(ctx context.Context, c session.Call) (s subscription, err error) {
	s.topic, err = findTopic(ctx, c, c.Args[0])
	if err != nil {
		return s, err
	}
	stats, err := c.Admin.Stats(ctx, s.topic)
	if err != nil {
		return s, hintOfTopic(err)
	}
	s.name = c.Args[1]
	for _, part := range s.topic.Parts() {
		s.partitions = append(s.partitions, stats.Partitions[part.String()].Subscriptions[s.name].MsgBacklog)
	}
	var ok bool
	s.stats, ok = stats.Subscriptions[s.name]
	if !ok {
		return s, session.Fail(session.NotFound, fmt.Errorf("%s has no subscription %q", s.topic.Name, s.name),
			"geminga subscriptions list "+c.Args[0]+" shows those that it has.")
	}
	return s, nil
}

// change finds the subscription, asks with the words of describe, and acts.
func change(
	ctx context.Context, c session.Call, describe func(subscription) (string, error), act func(subscription) error,
) (subscription, error) {
	s, err := findSubscription(ctx, c)
	if err != nil {
		return s, err
	}
	if s.stats.IsKafkaGroup() {
		return s, session.Fail(session.Conflict, fmt.Errorf("%s is a Kafka group", s.name),
			"Use geminga groups reset or geminga groups delete.")
	}
	what, err := describe(s)
	if err != nil {
		return s, err
	}
	err = c.Confirm(ctx, func() ([]string, error) {
		return []string{
			what, fmt.Sprintf("It has a backlog of %s, and %s connected.", backlogOf(s.stats),
				units.Plural(len(s.stats.Consumers), "consumer")),
		}, nil
	})
	if err != nil {
		return s, err
	}
	return s, c.Wait("Changing "+s.String(), func() error { return act(s) })
}

// moved reports the backlog after a change. The change has succeeded even if that cannot be read.
func moved(ctx context.Context, c session.Call, done string) error {
	s, err := findSubscription(ctx, c)
	if err != nil {
		c.Warn("the new backlog is not known: " + err.Error())
		return c.Done("%s.", done)
	}
	return c.Show(map[string]any{"done": done + ".", "backlog": s.stats.MsgBacklog}, func() {
		c.Out.Line("%s. Its backlog is %s.", done, backlogOf(s.stats))
	})
}

func showSubscription(ctx context.Context, c session.Call) error {
	s, err := findSubscription(ctx, c)
	if err != nil {
		return err
	}
	all, err := subscriptionsOf(ctx, c)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(one adminclient.SubscriptionSummary) bool { return one.Name == s.name })
	if i < 0 {
		return session.Fail(session.NotFound, fmt.Errorf("the subscription %s is gone", s), "")
	}
	v := struct {
		adminclient.SubscriptionSummary
		Connected []adminclient.ClientStats `json:"connected"`
	}{all[i], s.stats.Consumers}
	return c.Show(v, func() {
		c.Out.Fields("Subscription", v.Name, "Topic", v.Topic, "Type", v.Type, "Backlog", backlogOf(s.stats), "Oldest",
			session.BacklogAge(all[i]),
			"Unacknowledged", units.Count(v.Unacked), "Delayed", units.Count(v.Delayed), "Out", units.Rate(v.MsgRateOut)+" messages/s",
			"State", v.State, "Why", v.Why, "What to do", v.Advice)
		var rows [][]string
		for _, k := range v.Connected {
			rows = append(rows, []string{
				k.ConsumerName, k.Address, units.Rate(k.MsgRateOut), units.Count(k.UnackedMessages),
				units.Count(k.AvailablePermits), k.ClientVersion,
			})
		}
		if len(rows) > 0 {
			c.Out.Line("")
			c.Out.Table([]string{"CONSUMER", "ADDRESS", ">OUT/s", ">UNACKNOWLEDGED", ">PERMITS", "CLIENT"}, rows)
		}
	})
}

func createSubscription(s *session.Session) *cobra.Command {
	from, mayExist := "latest", false
	cmd := s.AdminCommand("create TOPIC NAME", "Create a subscription, which keeps messages until they are consumed",
		func(ctx context.Context, c session.Call) error {
			topic, err := c.Topic(c.Args[0])
			if err != nil {
				return err
			}
			at := adminclient.Latest
			if from == "earliest" {
				at = adminclient.Earliest
			}
			err = c.Admin.CreateSubscription(ctx, topic, c.Args[1], at)
			return hintOfTopic(created(c, "subscription", c.Args[1]+" of "+session.Short(topic.String()), err, mayExist))
		})
	cmd.Flags().Var(session.Choice(&from, "earliest", "latest"), "from", "the `POSITION` to begin at: earliest or latest")
	session.CompleteWith(cmd, "from", "earliest", "latest")
	addMayExist(cmd, &mayExist)
	return cmd
}

// destination is where a subscription is reset to: a time, or else a position.
type destination struct {
	words     string
	time      time.Time
	position  adminclient.Position
	ofMessage bool
}

func parseDestination(text string, now time.Time) (destination, error) {
	switch text {
	case "":
		return destination{}, errors.New("--to is missing")
	case "earliest":
		return destination{words: "the earliest message", position: adminclient.Earliest}, nil
	case "latest":
		return destination{words: "the end", position: adminclient.Latest}, nil
	}
	// No ledger has a leading zero, so 09:30 is no id. It is refused as a time without a date.
	if m := regexp.MustCompile(`^(0|[1-9]\d{0,17}):(0|[1-9]\d{0,17})(?::(\d{1,9}))?$`).FindStringSubmatch(text); m != nil {
		d := destination{words: "the message with the id " + text, ofMessage: true, position: adminclient.Position{BatchIndex: -1}}
		d.position.Ledger, _ = strconv.ParseInt(m[1], 10, 64)
		d.position.Entry, _ = strconv.ParseInt(m[2], 10, 64)
		if index, err := strconv.ParseInt(m[3], 10, 32); err == nil {
			d.position.BatchIndex = int32(index)
		}
		return d, nil
	}
	t, err := units.ParseTime(text, now)
	return destination{words: t.Format(time.RFC3339), time: t}, err
}

func (d destination) reset(ctx context.Context, admin *adminclient.Client, s subscription) error {
	if !d.time.IsZero() {
		return admin.ResetToTime(ctx, s.topic.Name, s.name, d.time)
	}
	if d.ofMessage {
		// A broker takes any id, and goes to the nearest message. So 14:30, meant as a time, could skip a whole backlog.
		if err := admin.CheckEntry(ctx, s.topic.Name, d.position); err != nil {
			return session.HintOn(session.NotFound, err, "geminga tail --verbose shows the ids of messages. A time needs its date.")
		}
	}
	for _, part := range s.topic.Parts() {
		// A partition that nobody has used has nothing to reset.
		if err := admin.Reset(ctx, part, s.name, d.position); err != nil && (s.topic.Partitions == 0 || !adminclient.IsNotFound(err)) {
			return err
		}
	}
	return nil
}

func resetSubscription(s *session.Session) *cobra.Command {
	var to string
	cmd := s.AdminCommand("reset TOPIC SUBSCRIPTION", "Move a subscription to another time or message",
		func(ctx context.Context, c session.Call) error {
			d, err := parseDestination(to, time.Now())
			if err != nil {
				return session.Fail(session.Usage, err,
					"--to is earliest, latest, a time such as 2h or 2026-01-31T14:00, or a message id such as 12:5.")
			}
			sub, err := change(ctx, c, func(s subscription) (string, error) {
				if d.ofMessage && s.topic.Partitions > 0 {
					return "", session.Fail(session.Usage, errors.New("a message id belongs to one partition"),
						"Name it, as in "+c.Args[0]+"-partition-0.")
				}
				return fmt.Sprintf("This resets %s to %s. It skips all earlier messages, and receives all later "+
					"ones again.", s, d.words), nil
			}, func(s subscription) error { return d.reset(ctx, c.Admin, s) })
			if err != nil {
				return err
			}
			return moved(ctx, c, fmt.Sprintf("Reset %s to %s", sub, d.words))
		})
	cmd.Long = "Moves a subscription forward or back. It can receive again only those messages that retention or " +
		"another subscription has kept."
	cmd.Example = "  geminga subscriptions reset orders billing --to 2h\n  geminga subscriptions reset orders billing --to earliest"
	cmd.Flags().StringVar(&to, "to", "", "the `POSITION`: earliest, latest, how long ago, a date and time, or a message id")
	session.CompleteWith(cmd, "to", "earliest", "latest")
	return s.Destructive(cmd)
}

func skipEntries(ctx context.Context, c session.Call) error {
	n, err := strconv.ParseInt(c.Args[2], 10, 64)
	if err != nil || n < 1 {
		return session.Invalidf("%q is not a number of entries", c.Args[2])
	}
	sub, err := change(ctx, c, func(s subscription) (string, error) {
		if s.topic.Partitions > 0 {
			example := max(0, slices.IndexFunc(s.partitions, func(backlog int64) bool { return backlog > 0 }))
			return "", session.Fail(session.Usage, errors.New("entries can be skipped only in one partition at a time"),
				fmt.Sprintf("Name one, as in %s-partition-%d.", c.Args[0], example))
		}
		if s.stats.ShareGroup != nil {
			return fmt.Sprintf("This acknowledges the first %s that the share group %s has not finished. No dead letter is written.",
				units.Plural(n, "message"), s), nil
		}
		return fmt.Sprintf("This acknowledges the first %s of %s, whose consumers never get them. A batch is one entry.",
			units.Plural(n, "entry"), s), nil
	}, func(s subscription) error { return c.Admin.Skip(ctx, s.topic.Name, s.name, n) })
	if err != nil {
		return err
	}
	skipped := sub.stats
	skipped.MsgBacklog = min(n, skipped.MsgBacklog)
	return moved(ctx, c, fmt.Sprintf("Skipped %s of %s", backlogOf(skipped), sub))
}

func clearBacklog(ctx context.Context, c session.Call) error {
	sub, err := change(ctx, c, func(s subscription) (string, error) {
		return fmt.Sprintf("This acknowledges the whole backlog of the subscription %s, whose consumers never get it.", s), nil
	}, func(s subscription) error { return c.Admin.ClearBacklog(ctx, s.topic.Name, s.name) })
	if err != nil {
		return err
	}
	return moved(ctx, c, "Cleared "+sub.String())
}

func deleteSubscription(s *session.Session) *cobra.Command {
	var force bool
	cmd := s.AdminCommand("delete TOPIC SUBSCRIPTION", "Delete a subscription with its backlog",
		func(ctx context.Context, c session.Call) error {
			sub, err := change(ctx, c, func(s subscription) (string, error) {
				return fmt.Sprintf("This deletes the subscription %s. Messages that are kept only for this subscription "+
					"are deleted too.", s), nil
			}, func(s subscription) error {
				err := c.Admin.DeleteSubscription(ctx, s.topic.Name, s.name, force)
				return session.HintOn(session.Conflict, err,
					"Stop its consumers, or add --force. Consumers that keep running may create it again.")
			})
			if err != nil {
				return err
			}
			return c.Done("Deleted the subscription %s.", sub)
		})
	cmd.Flags().BoolVar(&force, "force", false, "disconnect its consumers")
	return s.Destructive(cmd)
}
