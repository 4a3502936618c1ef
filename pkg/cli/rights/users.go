package rights

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/sys/textfile"
)

const maxPasswordFile = 4 << 10

// Users returns the commands for the users that are stored in the cluster.
func Users(s *session.Session) *cobra.Command {
	set := s.AdminCommand("set USER [FILE]", "Create a user, or give it a new password", setPassword)
	set.Long = "Stores the password for SCRAM-SHA-256, SCRAM-SHA-512 and basic authentication. The password is the only line of FILE\n" +
		"(- for standard input). Without FILE, a random password is generated and printed."
	set.Example = "  geminga users set billing >billing.password\n  geminga users set billing billing.password"
	return session.Group("users", "Manage the users and passwords that are stored in the cluster",
		s.AdminCommand("list", "List the users", listUsers), set,
		s.Destructive(s.AdminCommand("delete USER", "Delete a user's password", deleteUser)))
}

func listUsers(ctx context.Context, c session.Call) error {
	users, err := c.Admin.Users(ctx)
	if err != nil {
		return err
	}
	return c.Show(users, func() {
		var rows [][]string
		for _, u := range users {
			rows = append(rows, []string{u.Name, strings.Join(u.Mechanisms, ", ")})
		}
		c.Table([]string{"USER", "MECHANISMS"}, rows, "No users. See geminga users set.")
	})
}

func setPassword(ctx context.Context, c session.Call) error {
	user := roleIn(c.Args[0])
	if len(c.Args) == 1 {
		password := rand.Text()
		if err := c.Admin.SetPassword(ctx, user, password); err != nil {
			return err
		}
		return c.Show(map[string]string{"name": user, "password": password}, func() { c.Out.Line("%s", password) })
	}
	text, err := c.ReadFile(ctx, c.Args[1], maxPasswordFile)
	if err != nil {
		return err
	}
	text = textfile.Clean(text)
	password := strings.TrimRight(string(text), "\r\n")
	if strings.ContainsAny(password, "\r\n") || textfile.CheckUTF8(text) != nil {
		return session.Invalidf("a password is one line of UTF-8")
	}
	if err := c.Admin.SetPassword(ctx, user, password); err != nil {
		return err
	}
	return c.Done("Set the password of %s.", user)
}

func deleteUser(ctx context.Context, c session.Call) error {
	user := roleIn(c.Args[0])
	effects := []string{"The clients that log in as " + user + " with its password are refused. Its ACLs, grants and quotas stay."}
	if err := c.Confirm(ctx, func() ([]string, error) { return effects, nil }); err != nil {
		return err
	}
	if err := c.Admin.DeleteUser(ctx, user); err != nil {
		return err
	}
	return c.Done("Deleted the user %s.", user)
}
