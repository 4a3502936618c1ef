package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geminga/pkg/cli/session"
)

// description is a command for tools/manual, which makes the manual pages of it.
type description struct {
	Path, Usage, Short, Long, Example string
	Flags                             []flagDescription
	Commands                          []description
}

type flagDescription struct{ Name, Shorthand, Value, Usage, Default string }

func describeCommand(s *session.Session) *cobra.Command {
	return &cobra.Command{
		Use: "__describe", Hidden: true, RunE: func(cmd *cobra.Command, _ []string) error { return s.Out.JSON(describe(cmd.Root())) },
	}
}

func describe(cmd *cobra.Command) description {
	d := description{Path: cmd.CommandPath(), Short: cmd.Short, Long: cmd.Long, Example: cmd.Example}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		fd := flagDescription{Name: f.Name, Shorthand: f.Shorthand, Value: value, Usage: usage}
		if f.DefValue != "0" && f.DefValue != "false" && f.DefValue != "[]" {
			fd.Default = f.DefValue
		}
		if f.Name != "help" {
			d.Flags = append(d.Flags, fd)
		}
	})
	d.Usage = cmd.UseLine()
	if !cmd.HasParent() {
		d.Long += "\n\n" + environmentAndCodes
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			d.Commands = append(d.Commands, describe(sub))
		}
	}
	return d
}
