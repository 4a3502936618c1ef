package rights

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/security/acl"
)

// selection is the flags that name resources.
type selection struct {
	topics, groups, transactionalIDs, subjects []string
	cluster, prefix                            bool
	host                                       string
}

func (f *selection) addTo(cmd *cobra.Command) *cobra.Command {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.topics, "topic", nil,
		"a topic: tenant/namespace/topic, or a short name in the namespace of -n (default: that of Kafka clients)")
	flags.StringArrayVar(&f.groups, "group", nil, "a Kafka group, and the subscriptions of that name")
	flags.StringArrayVar(&f.transactionalIDs, "transactional-id", nil, "a transactional id")
	flags.StringArrayVar(&f.subjects, "subject", nil, "a subject of the schema registry that is not named after a topic")
	flags.BoolVar(&f.cluster, "cluster", false, "the cluster")
	flags.StringVar(&f.host, "host", "", "the client's IP address; an ACL may also have a range of addresses")
	return cmd
}

func (f *selection) addWithPrefix(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&f.prefix, "prefix", false, "the names are prefixes")
	return f.addTo(cmd)
}

// inNamespace gives the short names of topics the namespace of -n or of the context, before a command runs.
func (f *selection) inNamespace(run func(context.Context, session.Call) error) func(context.Context, session.Call) error {
	return func(ctx context.Context, c session.Call) error {
		target, err := c.Target()
		if err != nil {
			return err
		}
		ns, err := c.Namespace()
		if err != nil {
			return err
		}
		for i, name := range f.topics {
			if target.Namespace != "" && !strings.Contains(name, "/") {
				f.topics[i] = ns.String() + "/" + name
			}
		}
		return run(ctx, c)
	}
}

// checkNames refuses what Kafka would store although it covers nothing, since a denial would then seem to hold.
func checkNames(c session.Call, role string, patterns []acl.Pattern) error {
	for _, p := range append(patterns, acl.Pattern{PatternType: acl.Literal, Name: role}) {
		isWildcard := p.PatternType == acl.Literal && path.Base(p.Name) == acl.Wildcard
		switch {
		case strings.ContainsFunc(p.Name, unicode.IsControl) || p.Name != strings.TrimSpace(p.Name):
			return session.Invalidf("%.200q has a control character, or a space at an end", p.Name)
		case strings.Contains(p.Name, acl.Wildcard) && !isWildcard:
			return session.Invalidf("%.200q: * stands for all only by itself; for the start of a name, use --prefix without *", p.Name)
		case p.ResourceType != 0 && strings.Contains(p.Name, ","):
			c.Warn(fmt.Sprintf("%.200q is one name with a comma; repeat the flag for several", p.Name))
		}
	}
	return nil
}

func (f *selection) patterns() (all []acl.Pattern) {
	kind := acl.Literal
	if f.prefix {
		kind = acl.Prefixed
	}
	for _, name := range f.topics {
		name = strings.TrimPrefix(name, naming.Persistent+"://")
		all = append(all, acl.Pattern{ResourceType: acl.Topic, PatternType: kind, Name: name})
	}
	for _, name := range f.groups {
		all = append(all, acl.Pattern{ResourceType: acl.Group, PatternType: kind, Name: name})
	}
	for _, name := range f.transactionalIDs {
		all = append(all, acl.Pattern{ResourceType: acl.TransactionalID, PatternType: kind, Name: name})
	}
	for _, name := range f.subjects {
		all = append(all, acl.Pattern{ResourceType: acl.Subject, PatternType: kind, Name: name})
	}
	if f.cluster {
		all = append(all, acl.Pattern{ResourceType: acl.Cluster, PatternType: acl.Literal, Name: acl.ClusterName})
	}
	return all
}

// names reports whether the flags name exactly the resource and the host of a binding, or leave them open.
func (f *selection) names(b acl.Binding) bool {
	patterns := f.patterns()
	open := len(patterns) == 0 && (!f.prefix || b.PatternType == acl.Prefixed)
	return (open || slices.Contains(patterns, b.Pattern)) && (f.host == "" || f.host == b.Host)
}

// touches is names, but also true for a wildcard or a prefix that covers a resource. home is the namespace of Kafka's clients.
func (f *selection) touches(b acl.Binding, home string) bool {
	inFull := func(p acl.Pattern) acl.Pattern {
		if p.ResourceType == acl.Topic && !strings.Contains(p.Name, "/") {
			p.Name = home + "/" + p.Name
		}
		return p
	}
	covers := func(p acl.Pattern) bool {
		filter, full := acl.Everything(), b
		filter.ResourceType, filter.PatternType, filter.Name = p.ResourceType, acl.Match, new(inFull(p).Name)
		full.Pattern = inFull(b.Pattern)
		return filter.Matches(full)
	}
	return f.names(b) || (f.host == "" || f.host == b.Host) && slices.ContainsFunc(f.patterns(), covers)
}

func roleIn(text string) string { return strings.TrimPrefix(text, acl.UserPrefix) }

// operationsIn takes words that may be lists with commas.
func operationsIn(words []string) (all []acl.Operation, _ error) {
	for _, word := range words {
		for name := range strings.SplitSeq(word, ",") {
			var op acl.Operation
			if err := op.UnmarshalText([]byte(name)); err != nil {
				return nil, session.Invalid(err)
			}
			all = append(all, op)
		}
	}
	return all, nil
}
