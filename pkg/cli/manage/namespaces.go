package manage

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// Namespaces returns the commands for namespaces.
func Namespaces(s *session.Session) *cobra.Command {
	group := session.Group("namespaces", "List, create and delete namespaces",
		s.AdminCommand("list [TENANT]", "List the namespaces that you may see", listNamespaces),
		createNamespace(s),
		s.AdminCommand("unload NAMESPACE", "Unload all topics of a namespace; their clients reconnect", unloadNamespace),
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
			return session.Fail(session.Conflict, fmt.Errorf("%s has %s", ns, units.Plural(len(r.topics), "topic")),
				"To delete its topics too, add --recursive.")
		}
		if err := r.run(ctx, c, "This deletes the namespace "+ns.String()+" with its policies and permissions."); err != nil {
			return err
		}
		return c.Done("Deleted the namespace %s and %s.", ns, units.Plural(len(r.topics), "topic"))
	})
	r.addFlags(cmd, "delete its topics too")
	return s.Destructive(cmd)
}
