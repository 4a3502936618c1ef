package manage

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
)

func deleteCommand(s *session.Session) *cobra.Command {
	var given []string
	cmd := s.AdminCommand("delete GROUP", "Delete a group without members, or its offsets in some topics",
		func(ctx context.Context, c session.Call) error {
			topics, err := fullNames(c, given)
			if err != nil {
				return err
			}
			id, what := c.Args[0], "the group "+c.Args[0]
			if len(topics) > 0 {
				what = "the offsets of " + id + " in " + shortNames(topics)
			}
			err = c.Confirm(ctx, func() ([]string, error) { return describeLoss(ctx, c, what, topics) })
			if err == nil {
				err = c.Admin.DeleteKafkaGroup(ctx, id, topics)
			}
			if err != nil {
				return hintOfGroup(err)
			}
			return c.Done("Deleted %s.", what)
		})
	cmd.Flags().StringArrayVarP(&given, "topic", "t", nil, "delete only the offsets in this `TOPIC`; can be repeated")
	s.CompleteFlag(cmd, "topic", "TOPIC")
	return s.Destructive(cmd)
}

func describeLoss(ctx context.Context, c session.Call, what string, topics []string) ([]string, error) {
	g, err := c.Admin.KafkaGroup(ctx, c.Args[0])
	if err != nil {
		return nil, err
	}
	if len(topics) == 0 && g.MemberCount > 0 {
		return nil, session.Fail(session.Conflict,
			fmt.Errorf("the group %s has %s", g.ID, units.Plural(g.MemberCount, "member")), "")
	}
	var partitions, lag int64
	for _, p := range g.Partitions {
		if p.Offset == nil || len(topics) > 0 && !slices.Contains(topics, p.Topic) {
			continue
		}
		partitions++
		if p.Lag != nil {
			lag += *p.Lag
		}
	}
	return []string{
		fmt.Sprintf("This deletes %s, with its offsets in %s and a lag of %s.", what, units.Plural(partitions, "partition"),
			units.Plural(lag, "message")),
		"Consumers that join later start according to their auto.offset.reset. Messages that are kept only for this group " +
			"are deleted too.",
	}, nil
}
