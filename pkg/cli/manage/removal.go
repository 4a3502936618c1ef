package manage

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/remote/adminclient"
)

// removal deletes namespaces, and the topics that they had when the user was asked. The broker's own forced deletion would also
// take those that have come since, and shows no progress.
type removal struct {
	recursive, force bool
	namespaces       []naming.NamespaceName
	topics           []naming.TopicName
	asked            map[naming.TopicName]bool // the same
}

func (r *removal) addFlags(cmd *cobra.Command, recursive string) {
	cmd.Flags().BoolVarP(&r.recursive, "recursive", "r", false, recursive)
	cmd.Flags().BoolVar(&r.force, "force", false, "disconnect the clients of those topics")
}

func (r *removal) add(ctx context.Context, c session.Call, ns naming.NamespaceName) error {
	if scalable, _ := c.Admin.ScalableTopics(ctx, ns); len(scalable) > 0 { // older brokers have no such list
		return session.Fail(session.Conflict, fmt.Errorf("nothing is deleted: %s has the scalable topic %s", ns, scalable[0]),
			"Delete it first with geminga scalable delete.")
	}
	topics, err := c.Admin.Topics(ctx, ns)
	r.namespaces, r.topics = append(r.namespaces, ns), append(r.topics, topics...)
	if r.asked == nil {
		r.asked = map[naming.TopicName]bool{}
	}
	for _, t := range topics {
		r.asked[t] = true
	}
	return err
}

func (r *removal) run(ctx context.Context, c session.Call, what string) error {
	if busy := r.withClients(ctx, c); busy != "" {
		return session.Fail(session.Conflict, fmt.Errorf("nothing is deleted: %s has clients", session.Short(busy)),
			"Stop the clients, or add --force.")
	}
	err := c.Confirm(ctx, func() ([]string, error) { return append([]string{what}, r.describe(ctx, c)...), nil })
	if err == nil {
		r.keepClientsOut(ctx, c)
		err = r.deleteTopics(ctx, c, r.topics)
	}
	for i := 0; err == nil && i < len(r.namespaces); i++ {
		err = r.deleteEmptied(ctx, c, r.namespaces[i])
	}
	hint := "Stop the clients, or add --force."
	if r.force {
		hint = "Stop the clients, because they keep creating topics."
	}
	return session.HintOn(session.Conflict, err, hint+" Then run the command again; it continues where it stopped.")
}

// withClients names a topic that would stop the removal halfway. Where the figures cannot be had, the broker refuses that topic
// later.
func (r *removal) withClients(ctx context.Context, c session.Call) string {
	if r.force || len(r.topics) == 0 {
		return ""
	}
	for i, ns := range r.namespaces {
		list, _ := c.Admin.TopicSummaries(ctx, adminclient.Filter{Namespace: ns.String(), Fresh: i == 0})
		for _, t := range list.Items {
			if t.Producers+t.Consumers > 0 {
				return t.Name
			}
		}
	}
	return ""
}

// keepClientsOut comes before clients are disconnected, since they would create their topics again at once.
func (r *removal) keepClientsOut(ctx context.Context, c session.Call) {
	for i := 0; r.force && i < len(r.namespaces); i++ {
		if err := c.Admin.ForbidAutoTopicCreation(ctx, r.namespaces[i]); err != nil {
			c.Warn(fmt.Sprintf("clients may create the topics of %s again: %v", r.namespaces[i], err))
		}
	}
}

// maxRounds is how often topics are deleted that have come back, through a broker that had not yet heard of keepClientsOut.
const maxRounds = 5

func (r *removal) deleteEmptied(ctx context.Context, c session.Call, ns naming.NamespaceName) error {
	for round := 0; ; round++ {
		refusal := c.Wait("Deleting "+ns.String(), func() error { return c.Admin.DeleteNamespace(ctx, ns) })
		if !r.force || round == maxRounds || session.CodeOf(refusal) != session.Conflict {
			return refusal
		}
		back, err := c.Admin.Topics(ctx, ns)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(back, func(t naming.TopicName) bool { return !r.asked[t] }); i >= 0 {
			return fmt.Errorf("%s is new: %w", session.Short(back[i].String()), refusal)
		}
		if err := r.deleteTopics(ctx, c, back); err != nil {
			return err
		}
	}
}

func (r *removal) describe(ctx context.Context, c session.Call) []string {
	if len(r.topics) == 0 {
		return nil
	}
	const shown = 10
	lines := []string{"It also deletes " + units.Plural(len(r.topics), "topic") + ", with all messages and subscriptions:"}
	for _, t := range r.topics[:min(shown, len(r.topics))] {
		lines = append(lines, "  "+session.Short(t.String()))
	}
	if len(r.topics) > shown {
		lines = append(lines, "  and "+units.Count(len(r.topics)-shown)+" more")
	}
	var stored, backlog int64
	for _, ns := range r.namespaces {
		list, err := c.Admin.TopicSummaries(ctx, adminclient.Filter{Namespace: ns.String(), Fresh: true})
		if err != nil { // the names say enough
			return lines
		}
		for _, t := range list.Items {
			stored, backlog = stored+t.StorageBytes, backlog+t.Backlog
		}
	}
	return append(lines,
		fmt.Sprintf("They hold at least %s, and backlogs of %s.", units.RoughSize(stored), units.Plural(backlog, "entry")))
}

func (r *removal) deleteTopics(ctx context.Context, c session.Call, topics []naming.TopicName) error {
	var done atomic.Int64
	all := int64(len(topics))
	defer c.Err.Progress(func() string {
		return fmt.Sprintf("Deleting topics %s %s of %s", terminal.Bar(done.Load(), all), units.Count(done.Load()), units.Count(all))
	})()
	g, failed := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for _, name := range topics {
		g.Go(func() error {
			if failed.Err() != nil {
				return failed.Err()
			}
			t, err := c.Admin.Topic(ctx, name)
			if err == nil {
				err = c.Admin.DeleteTopic(ctx, t, r.force)
			}
			if err != nil && !adminclient.IsNotFound(err) {
				return fmt.Errorf("%s: %w", session.Short(name.String()), err)
			}
			done.Add(1)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("%s of %s are deleted; the next has failed: %w", units.Count(done.Load()), units.Plural(all, "topic"), err)
	}
	return nil
}
