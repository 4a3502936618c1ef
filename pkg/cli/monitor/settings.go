package monitor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/adminclient"
)

// Settings returns the commands for the brokers' settings.
func Settings(s *session.Session) *cobra.Command {
	var all bool
	list := s.AdminCommand("list [SETTING...]", "Show the dynamic settings, or the named ones",
		func(ctx context.Context, c session.Call) error { return listSettings(ctx, c, all) })
	list.Flags().BoolVar(&all, "all", false, "also show the settings that a broker reads only at its start")
	set := s.Destructive(s.AdminCommand("set SETTING VALUE", "Store a value for all brokers, which apply it at once", setSetting))
	set.Example = "  geminga settings set logLevel debug\n  geminga settings set defaultRetentionSizeInMB -- -1"
	unset := s.Destructive(s.AdminCommand("unset SETTING", "Remove a stored value, so that each broker uses its own", unsetSetting))
	return session.Group("settings", "Show the brokers' settings, and change the dynamic ones", list, set, unset)
}

func findSetting(all []adminclient.Setting, name string) (adminclient.Setting, error) {
	i := slices.IndexFunc(all, func(s adminclient.Setting) bool { return s.Name == name })
	if i < 0 {
		return adminclient.Setting{}, session.Fail(session.NotFound, fmt.Errorf("the brokers have no setting %q", name),
			"geminga settings list --all shows the settings.")
	}
	return all[i], nil
}

func listSettings(ctx context.Context, c session.Call, withStatic bool) error {
	all, err := c.Admin.Settings(ctx)
	if err != nil {
		return err
	}
	for _, name := range c.Args {
		if _, err := findSetting(all, name); err != nil {
			return err
		}
	}
	all = slices.DeleteFunc(all, func(s adminclient.Setting) bool {
		return !slices.Contains(c.Args, s.Name) && (len(c.Args) > 0 || !s.Dynamic && !withStatic)
	})
	return c.Show(all, func() {
		var rows [][]string
		for _, s := range all {
			from := "broker"
			if s.Stored {
				from = "cluster"
			}
			rows = append(rows, []string{s.Name, from, s.Value})
		}
		c.Table([]string{"SETTING", "FROM", "VALUE"}, rows, "")
	})
}

// consequenceOf says what a change of a setting can do that cannot be undone, or "".
func consequenceOf(name string) string {
	deleting := []string{
		"defaultRetention", "ttlDuration", "subscriptionExpirationTime", "backlogQuotaDefault", "brokerDeleteInactiveTopics",
		"kafkaFetchedRetention",
	}
	switch {
	case slices.ContainsFunc(deleting, func(prefix string) bool { return strings.HasPrefix(name, prefix) }):
		return "A stricter value deletes messages in all topics that have no policy of their own."
	case name == "superUserRoles":
		return "If your role is not among the superusers afterwards, you cannot change this back."
	}
	return ""
}

// confirmChange returns nil if a setting is dynamic, and the user accepts what its change can do.
func confirmChange(ctx context.Context, c session.Call, to string) error {
	all, err := c.Admin.Settings(ctx)
	if err != nil {
		return err
	}
	s, err := findSetting(all, c.Args[0])
	switch {
	case err != nil:
		return err
	case !s.Dynamic:
		return session.Fail(session.Usage, fmt.Errorf("%s is read only when a broker starts", s.Name),
			"Change it in the settings file of each broker, and restart them one by one.")
	case consequenceOf(s.Name) == "":
		return nil
	}
	return c.Confirm(ctx, func() ([]string, error) {
		return []string{fmt.Sprintf("%s changes from %q to %s.", s.Name, s.Value, to), consequenceOf(s.Name)}, nil
	})
}

func setSetting(ctx context.Context, c session.Call) error {
	name, value := c.Args[0], c.Args[1]
	if err := confirmChange(ctx, c, fmt.Sprintf("%q", value)); err != nil {
		return err
	}
	if err := c.Admin.StoreSetting(ctx, name, value); err != nil {
		return err
	}
	return c.Done("Set %s to %s on all brokers.", name, value)
}

func unsetSetting(ctx context.Context, c session.Call) error {
	if err := confirmChange(ctx, c, "each broker's own value"); err != nil {
		return err
	}
	if err := c.Admin.RemoveSetting(ctx, c.Args[0]); err != nil {
		return err
	}
	return c.Done("Each broker uses its own value of %s.", c.Args[0])
}
