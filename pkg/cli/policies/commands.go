package policies

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/adminclient"
)

// Command returns the commands for policies.
func Command(s *session.Session) *cobra.Command {
	list := s.AdminCommand("list TOPIC|NAMESPACE [POLICY...]",
		"List the policies in force, and the level that each comes from", listPolicies)
	list.Aliases = []string{"get"}
	set := s.AdminCommand("set TOPIC|NAMESPACE POLICY VALUE...", "Set a policy of a namespace or topic", setPolicy)
	set.Long = "Sets a policy. Parts that you leave out keep their current values. The name of the first part is optional.\n" +
		"A DURATION is written as 90s, 1h30m or 7d, and a SIZE as 100MB or 1.5GiB. Both are rounded up to the broker's unit.\n" +
		"It asks first if the change can delete messages.\n"
	for _, p := range all() {
		set.Long += "\n  " + p.name + " " + p.form() + "\n      " + p.doc
	}
	set.Example = "  geminga policies set acme/shop retention time=7d size=10GiB\n  geminga policies set " +
		"acme/shop/orders message-ttl 1h"
	unset := s.AdminCommand("unset TOPIC|NAMESPACE POLICY",
		"Remove a policy, so that the namespace's or the broker's value applies again", unsetPolicy)
	for _, cmd := range []*cobra.Command{list, set, unset} {
		scopes := cmd.ValidArgsFunction
		cmd.ValidArgsFunction = func(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			switch {
			case len(args) == 0:
				return scopes(cmd, args, typed)
			case len(args) > 1 && cmd == set:
				return completeValue(args[1], typed)
			}
			var names []string
			for _, p := range all() {
				names = append(names, cobra.CompletionWithDesc(p.name, p.doc))
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		}
	}
	return session.Group("policies", "Show and set retention, quotas, rates and limits", list, s.Destructive(set),
		s.Destructive(unset))
}

func completeValue(name, typed string) (words []string, _ cobra.ShellCompDirective) {
	p, _ := named(name)
	if len(p.parts) == 1 {
		return p.parts[0].words, cobra.ShellCompDirectiveNoFileComp
	}
	for _, part := range p.parts {
		words = append(words, part.name+"=")
		if strings.HasPrefix(typed, part.name+"=") {
			words = nil
			for _, word := range part.words {
				words = append(words, part.name+"="+word)
			}
			return words, cobra.ShellCompDirectiveNoFileComp
		}
	}
	return words, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

// named also knows the names of the admin REST.
func named(name string) (notation, error) {
	table := all()
	if i := slices.IndexFunc(table, func(p notation) bool { return p.name == name || strings.EqualFold(p.route, name) }); i >= 0 {
		return table[i], nil
	}
	return notation{}, session.Fail(session.Usage, fmt.Errorf("there is no policy %q", name),
		"geminga policies set --help lists them.")
}

func read(ctx context.Context, c session.Call) (adminclient.Scope, []adminclient.Policy, error) {
	scope, err := c.Scope(c.Args[0])
	if err != nil {
		return scope, nil, err
	}
	inForce, err := c.Admin.Policies(ctx, scope)
	return scope, inForce, session.HintOn(session.NotFound, err, "geminga namespaces list and geminga topics list show what exists.")
}

// row is a policy in force.
type row struct {
	Name  string          `json:"name"`
	Text  string          `json:"text"`
	Value json.RawMessage `json:"value"` // as the admin REST has it
	Level string          `json:"level"`
}

func listPolicies(ctx context.Context, c session.Call) error {
	var wanted []string
	for _, name := range c.Args[1:] {
		p, err := named(name)
		if err != nil {
			return err
		}
		wanted = append(wanted, p.route)
	}
	_, inForce, err := read(ctx, c)
	if err != nil {
		return err
	}
	list, cells := []row{}, [][]string{}
	for _, f := range inForce {
		r := row{f.Name, string(f.Value), f.Value, f.Level}
		if p, err := named(f.Name); err == nil {
			r.Name, r.Text = p.name, p.print(decode(f.Value))
		} else if f.Level == "broker" { // an older form of another, or one of a newer broker: of interest only if it is set
			continue
		}
		if wanted == nil || slices.Contains(wanted, f.Name) {
			list, cells = append(list, r), append(cells, []string{r.Name, r.Level, r.Text})
		}
	}
	return c.Show(list, func() {
		c.Table([]string{"POLICY", "FROM", "VALUE"}, cells, "That policy does not exist at this level.")
	})
}

// setting is a policy in a scope where it can be changed.
type setting struct {
	notation
	scope   adminclient.Scope
	inForce adminclient.Policy
}

func find(ctx context.Context, c session.Call) (s setting, err error) {
	s.notation, err = named(c.Args[1])
	if err != nil {
		return s, err
	}
	var inForce []adminclient.Policy
	s.scope, inForce, err = read(ctx, c)
	if err != nil {
		return s, err
	}
	i := slices.IndexFunc(inForce, func(f adminclient.Policy) bool { return f.Name == s.route && f.Path != "" })
	if i < 0 {
		hint := "Set it for a topic."
		if s.scope.Topic != nil {
			hint = "Set it for the namespace " + s.scope.Namespace.String() + "."
		}
		return s, session.Fail(session.Usage, fmt.Errorf("a %s has no policy %s", s.level(), s.name), hint)
	}
	s.inForce = inForce[i]
	return s, nil
}

func (s setting) level() string {
	if s.scope.Topic != nil {
		return "topic"
	}
	return "namespace"
}

func (s setting) String() string { return s.name + " of " + session.Short(s.scope.String()) }

func (s setting) confirm(ctx context.Context, c session.Call, after value) error {
	before := decode(s.inForce.Value)
	if !s.tightens(before, after) {
		return nil
	}
	return c.Confirm(ctx, func() ([]string, error) {
		return []string{fmt.Sprintf("This changes %s from %s to %s.", s, s.print(before), s.print(after)), s.loses}, nil
	})
}

func setPolicy(ctx context.Context, c session.Call) error {
	s, err := find(ctx, c)
	if err != nil {
		return err
	}
	v, err := s.parse(c.Args[2:], s.inForce.Value)
	if err != nil {
		return session.Fail(session.Usage, err, "It is written: "+s.name+" "+s.form())
	}
	text, err := v.encode()
	if err == nil {
		err = s.confirm(ctx, c, v)
	}
	if err == nil {
		err = c.Admin.SetPolicy(ctx, s.inForce, text)
	}
	if err != nil {
		return err
	}
	return c.Done("Set %s to %s.", s, s.print(v))
}

func unsetPolicy(ctx context.Context, c session.Call) error {
	s, err := find(ctx, c)
	if err != nil {
		return err
	}
	inherited := decode(s.inForce.Inherited)
	if s.inForce.Level == s.level() {
		err = s.confirm(ctx, c, inherited)
	}
	if err == nil {
		err = c.Admin.RemovePolicy(ctx, s.inForce)
	}
	if err != nil {
		return err
	}
	return c.Done("Removed %s, which inherits: %s.", s, s.print(inherited))
}
