package session

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/terminal"
	"geminga/pkg/remote/adminclient"
)

// A person waits at the prompt.
const (
	completionTimeout = 3 * time.Second
	maxCompletions    = 2000
)

// CompleteFlag offers the names of a placeholder, such as SUBSCRIPTION, as the value of a flag.
func (s *Session) CompleteFlag(cmd *cobra.Command, flag, placeholder string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, s.completer(placeholder))
}

// completer offers the names that a placeholder, or one of several such as TOPIC|NAMESPACE, can stand for.
func (s *Session) completer(placeholder string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if placeholder == "FILE" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		var names []string
		for kind := range strings.SplitSeq(placeholder, "|") {
			found, _ := s.namesOf(ctx, kind, args, typed) // a prompt has no place for an error
			names = append(names, found...)
		}
		// The shell shows these, and may expand them.
		return slices.DeleteFunc(names, func(name string) bool {
			return !strings.HasPrefix(name, typed) || terminal.Escape(name, "") != name || strings.ContainsAny(name, "$`")
		}), cobra.ShellCompDirectiveNoFileComp
	}
}

func (s *Session) namesOf(ctx context.Context, kind string, args []string, typed string) (names []string, _ error) {
	if kind == "CONTEXT" {
		return s.Contexts.Names()
	}
	admin, err := s.Admin()
	if err != nil {
		return nil, err
	}
	switch {
	case kind == "CLUSTER":
		return admin.Clusters(ctx)
	case kind == "GROUP":
		list, err := admin.KafkaGroups(ctx, adminclient.Filter{Search: typed})
		for _, g := range list.Items {
			names = append(names, g.ID)
		}
		return names, err
	case kind == "TOPIC":
		return s.topicNames(ctx, admin, typed)
	case kind == "SUBSCRIPTION" && len(args) > 0:
		topic, err := s.Topic(args[0])
		if err != nil {
			return nil, err
		}
		return admin.Subscriptions(ctx, topic)
	case kind == "TENANT" || kind == "NAMESPACE":
		return tenantsOrNamespaces(ctx, admin, kind == "TENANT")
	}
	return nil, nil
}

func tenantsOrNamespaces(ctx context.Context, admin *adminclient.Client, onlyTenants bool) (names []string, _ error) {
	tenants, err := admin.TenantSummaries(ctx, false)
	for _, t := range tenants {
		if onlyTenants {
			names = append(names, t.Name)
			continue
		}
		for _, ns := range t.Namespaces {
			names = append(names, ns.Name)
		}
	}
	return names, err
}

// topicNames has each topic in the shortest form that begins as typed.
func (s *Session) topicNames(ctx context.Context, admin *adminclient.Client, typed string) (names []string, _ error) {
	ns, err := s.Namespace()
	if err != nil {
		return nil, err
	}
	list, err := admin.TopicSummaries(ctx, adminclient.Filter{Search: typed, Limit: maxCompletions})
	for _, t := range list.Items {
		forms := []string{strings.TrimPrefix(Short(t.Name), ns.String()+"/"), Short(t.Name), t.Name}
		if i := slices.IndexFunc(forms, func(form string) bool { return strings.HasPrefix(form, typed) }); i >= 0 {
			names = append(names, forms[i])
		}
	}
	return names, err
}
