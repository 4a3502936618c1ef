package rights

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/security/acl"
)

const (
	operationsHelp = "The operations are read, write, create, delete, alter, describe, describe-configs, alter-configs and all."
	resourceFlags  = "--topic, --group, --transactional-id, --subject or --cluster"
	// perRequest ACLs of the largest size fit into a request.
	perRequest = 1000
)

// ACLs returns the commands for ACLs.
func ACLs(s *session.Session) *cobra.Command {
	f := &selection{}
	list := s.AdminCommand("list [ROLE]", "List all ACLs, or those that apply to a role or a resource",
		f.inNamespace(f.list))
	allow := s.AdminCommand("allow ROLE OPERATION...", "Allow a role operations on resources",
		f.inNamespace(f.adder(acl.Allow)))
	allow.Long = "Adds an ACL for each resource and each operation that applies to it. As a role or a name, * " +
		"means all.\n" + operationsHelp +
		"\nOnce an ACL allows a group or a transactional id by its name or a prefix, every role needs an ACL to use that group or id."
	allow.Example = "  geminga acls allow billing read --topic orders --group billing\n" +
		"  geminga acls allow counts all --prefix --topic counts- --group counts --transactional-id counts-"
	deny := s.AdminCommand("deny ROLE OPERATION...", "Deny a role operations, even if an ACL or a grant allows them",
		f.inNamespace(f.adder(acl.Deny)))
	deny.Long = "Adds ACLs that win over all others, and over grants. They do not apply to superusers.\n" + operationsHelp
	remove := s.AdminCommand("delete ROLE [OPERATION...]", "Delete a role's ACLs, or only those for exactly these resources",
		f.inNamespace(f.delete))
	check := s.AdminCommand("check ROLE OPERATION", "Check whether a role may do something, and show the rule that decides",
		f.inNamespace(f.check))
	check.Long = "Asks the broker, which also considers grants. It ends with code 4 if the answer is no.\n" +
		"Without --host, ACLs that deny a particular host apply, and ACLs that allow only particular hosts do not."
	check.Example = "  geminga acls check billing read --topic orders"
	return session.Group("acls", "Manage Kafka ACLs, which apply to both protocols", f.addWithPrefix(list),
		f.addWithPrefix(allow), f.addWithPrefix(deny), s.Destructive(f.addWithPrefix(remove)), f.addTo(check))
}

func show(c session.Call, list adminclient.ACLList) error {
	if !list.InForce && len(list.ACLs) > 0 {
		c.Warn("authorization is off, so ACLs take effect only once the brokers have authorizationEnabled=true")
	}
	return c.Show(list.ACLs, func() {
		var rows [][]string
		for _, b := range list.ACLs {
			rows = append(rows, []string{
				roleIn(b.Principal), b.Permission.String(), b.Operation.String(), b.ResourceType.String(), b.Name, b.PatternType.String(), b.Host,
			})
		}
		c.Table([]string{"ROLE", "PERMISSION", "OPERATION", "TYPE", "NAME", "PATTERN", "HOST"}, rows, "No ACLs. See geminga acls allow.")
	})
}

func (f *selection) list(ctx context.Context, c session.Call) error {
	list, err := c.Admin.ACLs(ctx, nil)
	if err != nil {
		return err
	}
	list.ACLs = slices.DeleteFunc(list.ACLs, func(b acl.Binding) bool {
		role := roleIn(b.Principal)
		return len(c.Args) > 0 && role != roleIn(c.Args[0]) && role != acl.Wildcard || !f.touches(b, list.Namespace)
	})
	return show(c, list)
}

func (f *selection) adder(permission acl.Permission) func(context.Context, session.Call) error {
	return func(ctx context.Context, c session.Call) error {
		operations, err := operationsIn(c.Args[1:])
		if err != nil {
			return err
		}
		if err := checkNames(c, roleIn(c.Args[0]), f.patterns()); err != nil {
			return err
		}
		template := acl.Binding{Principal: acl.UserPrefix + roleIn(c.Args[0]), Host: cmp.Or(f.host, acl.Wildcard), Permission: permission}
		bindings, err := combine(template, f.patterns(), operations)
		if err != nil {
			return err
		}
		created, err := c.Admin.CreateACLs(ctx, bindings)
		if err != nil {
			return err
		}
		return show(c, created)
	}
}

// combine pairs each resource with the operations that it has, and refuses a resource or an operation that is left over.
func combine(b acl.Binding, patterns []acl.Pattern, operations []acl.Operation) (all []acl.Binding, _ error) {
	if len(patterns) == 0 {
		return nil, session.Invalidf("name a resource by %s", resourceFlags)
	}
	for _, b.Pattern = range patterns {
		before := len(all)
		for _, b.Operation = range operations {
			if b.Operation == acl.All || slices.Contains(b.ResourceType.Operations(), b.Operation) {
				all = append(all, b)
			}
		}
		if len(all) == before {
			return nil, session.Invalidf("the operations on a %s are %v", b.ResourceType, b.ResourceType.Operations())
		}
	}
	for _, op := range operations {
		if !slices.ContainsFunc(all, func(b acl.Binding) bool { return b.Operation == op }) {
			return nil, session.Invalidf("none of these resources has the operation %s", op)
		}
	}
	return all, nil
}

func (f *selection) delete(ctx context.Context, c session.Call) error {
	operations, err := operationsIn(c.Args[1:])
	if err != nil {
		return err
	}
	list, err := c.Admin.ACLs(ctx, url.Values{"principal": {acl.UserPrefix + roleIn(c.Args[0])}})
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(list.ACLs, func(b acl.Binding) bool {
		return !f.names(b) || len(operations) > 0 && !slices.Contains(operations, b.Operation)
	})
	if len(chosen) == 0 {
		return session.Fail(session.NotFound, errors.New("there is no such ACL"), "geminga acls list shows them; a prefix needs --prefix.")
	}
	slices.SortStableFunc(chosen, func(a, b acl.Binding) int { return cmp.Compare(b.Permission, a.Permission) }) // denials go last
	lines := []string{"This deletes:"}
	for _, b := range chosen {
		lines = append(lines, "  "+b.String())
	}
	if err := c.Confirm(ctx, func() ([]string, error) { return lines, nil }); err != nil {
		return err
	}
	for some := range slices.Chunk(chosen, perRequest) {
		if err := c.Admin.DeleteACLs(ctx, some); err != nil {
			return err
		}
	}
	return c.Done("Deleted %s.", units.Plural(len(chosen), "ACL"))
}

func (f *selection) check(ctx context.Context, c session.Call) error {
	patterns := f.patterns()
	if len(patterns) != 1 {
		return session.Invalidf("name one resource by %s", resourceFlags)
	}
	verdict, err := c.Admin.CheckAccess(ctx, url.Values{
		"role": {roleIn(c.Args[0])}, "operation": {c.Args[1]}, "host": {f.host},
		"resourceType": {patterns[0].ResourceType.String()}, "name": {patterns[0].Name},
	})
	if err != nil {
		return err
	}
	if verdict.Allowed {
		return c.Show(verdict, func() { c.Out.Line("Yes: %s.", verdict.Reason) })
	}
	denial := session.Fail(session.Denied, fmt.Errorf("no: %s", verdict.Reason), "geminga acls list ROLE shows a role's ACLs.")
	return cmp.Or(c.Show(verdict, func() {}), denial)
}
