package manage

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/messaging/adminclient"
	"geminga/pkg/messaging/naming"
)

// Namespaces returns the commands for namespaces.
func Namespaces(s *session.Session) *cobra.Command {
	group := session.Group("namespaces", "List, create and delete namespaces",
		s.AdminCommand("list [TENANT]", "List the namespaces that you may see", listNamespaces),
		createNamespace(s),
		s.AdminCommand("unload NAMESPACE", "Close all topics of a namespace; their clients open them again", unloadNamespace),
		deleteNamespace(s))
	group.Aliases = append(group.Aliases, "ns")
	return group
}

func listNamespaces(ctx context.Context, c session.Call) error {
	tenants, err := c.Admin.TenantSummaries(ctx, true)
	if err != nil {
		return err
	}
	all, found := []adminclient.NamespaceSummary{}, len(c.Args) == 0
	for _, t := range tenants {
		if len(c.Args) == 0 || t.Name == c.Args[0] {
			all, found = append(all, t.Namespaces...), true
		}
	}
	if !found {
		return hintOfTenant(session.Fail(session.NotFound, fmt.Errorf("there is no tenant %q that you may see", c.Args[0]), ""))
	}
	return c.Show(all, func() {
		var rows [][]string
		for _, ns := range all {
			rows = append(rows, []string{ns.Name, units.Count(ns.Topics)})
		}
		c.Table([]string{"NAMESPACE", ">TOPICS"}, rows, "No namespace was found. geminga namespaces create makes one.")
	})
}

func hintOfNamespace(err error) error {
	return session.HintOn(session.NotFound, err, "geminga namespaces list shows the namespaces that exist.")
}

func createNamespace(s *session.Session) *cobra.Command {
	var bundles uint16
	var mayExist bool
	cmd := s.AdminCommand("create TENANT/NAME", "Create a namespace", func(ctx context.Context, c session.Call) error {
		ns, err := session.ParseNamespace(c.Args[0])
		if err != nil {
			return err
		}
		err = created(c, "namespace", ns.String(), c.Admin.CreateNamespace(ctx, ns, int(bundles)), mayExist)
		return session.HintOn(session.NotFound, err, "Create it with geminga tenants create "+ns.Tenant+".")
	})
	cmd.Flags().Uint16Var(&bundles, "bundles", 0, "the `NUMBER` of bundles, by which its topics are spread over brokers")
	addMayExist(cmd, &mayExist)
	return cmd
}

func unloadNamespace(ctx context.Context, c session.Call) error {
	ns, err := session.ParseNamespace(c.Args[0])
	if err != nil {
		return err
	}
	if err := c.Wait("Unloading", func() error { return c.Admin.UnloadNamespace(ctx, ns) }); err != nil {
		return hintOfNamespace(err)
	}
	return c.Done("Unloaded %s.", ns)
}

func deleteNamespace(s *session.Session) *cobra.Command {
	var r removal
	cmd := s.AdminCommand("delete NAMESPACE", "Delete a namespace", func(ctx context.Context, c session.Call) error {
		ns, err := session.ParseNamespace(c.Args[0])
		if err != nil {
			return err
		}
		if err := r.add(ctx, c, ns); err != nil {
			return hintOfNamespace(err)
		}
		if len(r.topics) > 0 && !r.recursive {
			return session.Fail(session.Conflict, fmt.Errorf("%s has %s", ns, units.Plural(len(r.topics), "topic")), "To delete its topics too, add --recursive.")
		}
		if err := r.run(ctx, c, "This deletes the namespace "+ns.String()+" with its policies and permissions."); err != nil {
			return err
		}
		return c.Done("Deleted the namespace %s and %s.", ns, units.Plural(len(r.topics), "topic"))
	})
	r.addFlags(cmd, "delete its topics too")
	return s.Destructive(cmd)
}

// removal deletes namespaces, and the topics that they had when the user was asked. The broker's own forced deletion would also take
// those that have come since, and shows no progress.
type removal struct {
	recursive, force bool
	namespaces       []naming.NamespaceName
	topics           []naming.TopicName
}

func (r *removal) addFlags(cmd *cobra.Command, recursive string) {
	cmd.Flags().BoolVarP(&r.recursive, "recursive", "r", false, recursive)
	cmd.Flags().BoolVar(&r.force, "force", false, "disconnect the clients of those topics")
}

func (r *removal) add(ctx context.Context, c session.Call, ns naming.NamespaceName) error {
	topics, err := c.Admin.Topics(ctx, ns)
	r.namespaces, r.topics = append(r.namespaces, ns), append(r.topics, topics...)
	return err
}

func (r *removal) run(ctx context.Context, c session.Call, what string) error {
	err := c.Confirm(ctx, func() ([]string, error) { return append([]string{what}, r.describe(ctx, c)...), nil })
	if err == nil {
		err = r.deleteTopics(ctx, c)
	}
	for i := 0; err == nil && i < len(r.namespaces); i++ {
		err = c.Wait("Deleting "+r.namespaces[i].String(), func() error { return c.Admin.DeleteNamespace(ctx, r.namespaces[i]) })
	}
	return session.HintOn(session.Conflict, err, "Stop the clients, or add --force. Then run the command again: it goes on where it has stopped.")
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
	return append(lines, fmt.Sprintf("They hold at least %s, and backlogs of %s.", units.RoughSize(stored), units.Plural(backlog, "entry")))
}

func (r *removal) deleteTopics(ctx context.Context, c session.Call) error {
	var done atomic.Int64
	all := int64(len(r.topics))
	defer c.Err.Progress(func() string {
		return fmt.Sprintf("Deleting topics %s %s of %s", terminal.Bar(done.Load(), all), units.Count(done.Load()), units.Count(all))
	})()
	g, failed := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for _, name := range r.topics {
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
		return fmt.Errorf("%s of %s are deleted: %w", units.Count(done.Load()), units.Plural(all, "topic"), err)
	}
	return nil
}
