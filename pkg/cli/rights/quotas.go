package rights

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
	"geminga/pkg/security/quota"
)

// noRate removes one.
const noRate = "none"

type quotaFlags struct {
	quota.Entity
	produce, consume string
}

// Quotas returns the commands for the quotas of Kafka's clients.
func Quotas(s *session.Session) *cobra.Command {
	f := &quotaFlags{}
	set := s.AdminCommand("set", "Set or remove the rates of a role, a client id, or both together", f.set)
	set.Long = "Limits the bytes a second of Kafka clients, on each broker. The name " + quota.Default + " stands for each role or\n" +
		"client id without a quota of its own."
	set.Example = "  geminga quotas set --role billing --consume 10MiB\n  geminga quotas set --client-id '<default>' --produce none"
	set.Flags().StringVar(&f.User, "role", "", "the role, which Kafka calls the user")
	set.Flags().StringVar(&f.ClientID, "client-id", "", "the client id")
	set.Flags().StringVar(&f.produce, "produce", "", "bytes a second that it may send, or "+noRate)
	set.Flags().StringVar(&f.consume, "consume", "", "bytes a second that it may read, or "+noRate)
	return session.Group("quotas", "Limit the rates of Kafka clients", s.AdminCommand("list", "List the quotas", listQuotas), set)
}

func listQuotas(ctx context.Context, c session.Call) error {
	all, err := c.Admin.Quotas(ctx)
	if err != nil {
		return err
	}
	return showQuotas(c, all)
}

func showQuotas(c session.Call, all []quota.Quota) error {
	rate := func(bytes float64) string {
		if bytes == 0 {
			return noRate
		}
		return units.Size(int64(min(bytes, 1<<62))) + "/s"
	}
	return c.Show(all, func() {
		var rows [][]string
		for _, q := range all {
			rows = append(rows, []string{
				cmp.Or(q.User, "-"), cmp.Or(q.ClientID, "-"), rate(q.Rates[quota.Producer]), rate(q.Rates[quota.Consumer]),
			})
		}
		c.Table([]string{"ROLE", "CLIENT ID", "PRODUCE", "CONSUME"}, rows, "No quotas. See geminga quotas set.")
	})
}

func (f *quotaFlags) set(ctx context.Context, c session.Call) error {
	f.User = roleIn(f.User)
	change := quota.Change{Entity: f.Entity, Rates: map[quota.Key]*float64{}}
	for key, text := range map[quota.Key]string{quota.Producer: f.produce, quota.Consumer: f.consume} {
		switch bytes, err := units.ParseSize(strings.TrimSuffix(text, "/s")); {
		case text == "":
		case text == noRate:
			change.Rates[key] = nil
		case err != nil:
			return session.Invalid(err)
		default:
			change.Rates[key] = new(float64(bytes))
		}
	}
	if len(change.Rates) == 0 || f.Entity == (quota.Entity{}) {
		return session.Invalidf("give --role or --client-id, and --produce or --consume")
	}
	after, err := c.Admin.ChangeQuota(ctx, change)
	if err != nil {
		return err
	}
	return showQuotas(c, []quota.Quota{after})
}
