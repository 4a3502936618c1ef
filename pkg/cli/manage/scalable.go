package manage

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
)

// This file is geminga scalable: it creates, shows and deletes scalable topics, splits and merges their segments, and manages their
// subscriptions. Policies, permissions and schemas have their usual commands, which take a name with topic://.

// Scalable returns the commands for scalable topics.
func Scalable(s *session.Session) *cobra.Command {
	return session.Group("scalable", "Manage scalable topics, whose segments split and merge under load",
		s.AdminCommand("list", "List the scalable topics of a namespace", listScalable),
		createCommand(s),
		s.AdminCommand("show TOPIC", "Show a topic's segments and subscriptions", onTopic(show)),
		s.AdminCommand("split TOPIC SEGMENT", "Split a segment in two", onTopic(changeOf("split"))),
		s.AdminCommand("merge TOPIC SEGMENT NEIGHBOUR", "Merge two segments", onTopic(changeOf("merge"))),
		s.AdminCommand("subscribe TOPIC SUBSCRIPTION", "Create a subscription at the earliest message", onTopic(subscribe)),
		s.Destructive(s.AdminCommand("seek TOPIC SUBSCRIPTION TIME", "Move a subscription to a time", onTopic(seek))),
		forcible(s, "unsubscribe TOPIC SUBSCRIPTION", "Delete a subscription with its backlog", unsubscribe),
		forcible(s, "migrate TOPIC", "Convert a persistent topic to a scalable topic; this cannot be undone", migrate),
		forcible(s, "delete TOPIC", "Delete a topic with its messages", deleteScalable))
}

// call is a command about the topic in its first argument.
type call struct {
	session.Call
	topic naming.TopicName
	force bool
}

func onTopic(run func(context.Context, call) error) func(context.Context, session.Call) error {
	return func(ctx context.Context, c session.Call) error {
		name, err := c.AnyTopic(c.Args[0])
		if err != nil {
			return err
		}
		if err := name.CheckScalable(); err != nil {
			return session.Invalid(err)
		}
		return session.HintOn(session.NotFound, run(ctx, call{Call: c, topic: name}),
			"geminga scalable list and geminga scalable show say what exists.")
	}
}

func forcible(s *session.Session, use, short string, run func(context.Context, call) error) *cobra.Command {
	var force bool
	cmd := s.AdminCommand(use, short, onTopic(func(ctx context.Context, c call) error {
		c.force = force
		return run(ctx, c)
	}))
	cmd.Flags().BoolVar(&force, "force", false, "do it even if clients are connected")
	return s.Destructive(cmd)
}

func (c *call) do(ctx context.Context, method, below string) error {
	return c.Admin.Do(ctx, method, adminclient.ScalablePath(c.topic)+below, nil, nil)
}

// confirmed asks before a request that cannot be undone.
func (c *call) confirmed(ctx context.Context, effect, method, below string) error {
	if err := c.Confirm(ctx, func() ([]string, error) { return []string{effect}, nil }); err != nil {
		return err
	}
	if c.force {
		below += "?force=true"
	}
	return c.do(ctx, method, below)
}

func (c *call) done(err error, format string, args ...any) error {
	if err != nil {
		return err
	}
	return c.Done(format, args...)
}

// subscription is the path of the one in the second argument.
func (c *call) subscription() string { return adminclient.ScalableSubscriptionPath(c.Args[1]) }

func listScalable(ctx context.Context, c session.Call) error {
	ns, err := c.Namespace()
	if err != nil {
		return err
	}
	names, err := c.Admin.ScalableTopics(ctx, ns)
	if err != nil {
		return err
	}
	return c.Show(names, func() {
		var rows [][]string
		for _, name := range names {
			rows = append(rows, []string{name})
		}
		c.Table([]string{"TOPIC"}, rows, "There is no scalable topic. geminga scalable create makes one.")
	})
}

func createCommand(s *session.Session) *cobra.Command {
	var segments int
	cmd := s.AdminCommand("create TOPIC", "Create a scalable topic", onTopic(func(ctx context.Context, c call) error {
		err := c.do(ctx, http.MethodPut, "?numInitialSegments="+strconv.Itoa(segments))
		return c.done(err, "Created %s with %s.", c.topic.AsScalable(), units.Plural(segments, "segment"))
	}))
	cmd.Flags().IntVar(&segments, "segments", 1, "the initial number of segments")
	return cmd
}

func changeOf(kind string) func(context.Context, call) error {
	return func(ctx context.Context, c call) error {
		path := "/" + kind
		for _, id := range c.Args[1:] {
			if _, err := strconv.ParseUint(id, 10, 63); err != nil {
				return session.Invalidf("%q is not the number of a segment", id)
			}
			path += "/" + id
		}
		if err := c.do(ctx, http.MethodPost, path); err != nil {
			return err
		}
		return show(ctx, c)
	}
}

func subscribe(ctx context.Context, c call) error {
	return c.done(c.do(ctx, http.MethodPut, c.subscription()), "%s has the subscription %s.", c.topic.AsScalable(), c.Args[1])
}

func seek(ctx context.Context, c call) error {
	to, err := units.ParseTime(c.Args[2], time.Now())
	if err != nil {
		return session.Invalid(err)
	}
	effect := fmt.Sprintf("This acknowledges all of %s before %s, and delivers the rest again.", c.Args[1], to.Format(time.RFC3339))
	err = c.confirmed(ctx, effect, http.MethodPost, fmt.Sprint(c.subscription(), "/seek?timestamp=", to.UnixMilli()))
	return c.done(err, "Moved %s.", c.Args[1])
}

func unsubscribe(ctx context.Context, c call) error {
	effect := fmt.Sprintf("This deletes the subscription %s of %s with its backlog.", c.Args[1], c.topic.AsScalable())
	return c.done(c.confirmed(ctx, effect, http.MethodDelete, c.subscription()), "Deleted the subscription %s.", c.Args[1])
}

func migrate(ctx context.Context, c call) error {
	effect := fmt.Sprintf("After this only V5 clients can use %s. There is no way back.", c.topic)
	return c.done(c.confirmed(ctx, effect, http.MethodPost, "/migrate"), "It is now %s.", c.topic.AsScalable())
}

func deleteScalable(ctx context.Context, c call) error {
	effect := fmt.Sprintf("This deletes %s with all its messages and subscriptions.", c.topic.AsScalable())
	return c.done(c.confirmed(ctx, effect, http.MethodDelete, ""), "Deleted %s.", c.topic.AsScalable())
}
