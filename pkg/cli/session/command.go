package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// Command returns a command whose arguments are checked and completed as its usage says: "skip TOPIC SUBSCRIPTION COUNT",
// "delete TOPIC...", "list [TOPIC]".
func (s *Session) Command(use, short string, run func(ctx context.Context, args []string) error) *cobra.Command {
	wanted := strings.Fields(use)[1:]
	return &cobra.Command{
		Use: use, Short: short,
		Args: func(cmd *cobra.Command, args []string) error { return UsageError(cmd, checkArgs(wanted, args)) },
		RunE: func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), args) },
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			return s.completer(placeholderAt(wanted, len(args)))(cmd, args, typed)
		},
	}
}

// Call is a command's run against the admin REST.
type Call struct {
	*Session
	Admin *adminclient.Client
	Args  []string
}

// AdminCommand is Command for one that calls the admin REST.
func (s *Session) AdminCommand(use, short string, run func(context.Context, Call) error) *cobra.Command {
	return s.Command(use, short, func(ctx context.Context, args []string) error {
		admin, err := s.Admin()
		if err != nil {
			return err
		}
		return run(ctx, Call{s, admin, args})
	})
}

// Group returns a command that only has others. A singular name is taken too.
func Group(name, short string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{
		Use: name, Short: short, Args: cobra.ArbitraryArgs, SuggestionsMinimumDistance: 2, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			err := fmt.Errorf("there is no command %q", strings.TrimPrefix(cmd.CommandPath()+" "+args[0], cmd.Root().Name()+" "))
			if similar := cmd.SuggestionsFor(args[0]); len(similar) > 0 {
				return Fail(Usage, err, "Did you mean "+cmd.CommandPath()+" "+similar[0]+"?")
			}
			return Fail(Usage, err, cmd.CommandPath()+" --help lists the commands.")
		},
	}
	if singular, ok := strings.CutSuffix(strings.Replace(name, "ies", "ys", 1), "s"); ok {
		group.Aliases = []string{singular}
	}
	for _, cmd := range commands {
		cmd.Aliases = append(cmd.Aliases, aliasTable[cmd.Name()]...)
	}
	group.AddCommand(commands...)
	return group
}

var aliasTable = map[string][]string{"list": {"ls"}, "delete": {"rm"}, "show": {"describe", "info"}}

// UsageError adds how the command is written.
func UsageError(cmd *cobra.Command, err error) error {
	return Fail(Usage, err, fmt.Sprintf("Usage: %s. See %s --help.", cmd.UseLine(), cmd.CommandPath()))
}

func checkArgs(wanted, args []string) error {
	switch n := len(args); {
	case n < len(wanted) && wanted[n][0] != '[':
		return errors.New(placeholderAt(wanted, n) + " is missing")
	case n > 0 && placeholderAt(wanted, n-1) == "":
		return fmt.Errorf("unexpected argument %q", args[len(wanted)])
	}
	for i, arg := range args {
		// An unset variable of a script must not shorten a path, which would then name the parent.
		if name := placeholderAt(wanted, i); arg == "" && name != "MESSAGE" {
			return errors.New(name + " is empty")
		}
	}
	return nil
}

func placeholderAt(wanted []string, i int) string {
	if last := len(wanted) - 1; i > last {
		if last < 0 || !strings.Contains(wanted[last], "...") {
			return ""
		}
		i = last
	}
	return strings.Trim(wanted[i], "[].")
}

type durationValue time.Duration

func (d *durationValue) Type() string { return "duration" }

func (d *durationValue) String() string {
	if *d == 0 {
		return "0"
	}
	return units.Duration(time.Duration(*d))
}

func (d *durationValue) Set(text string) error {
	value, err := units.ParseDuration(text)
	if err == nil && value == 0 {
		err = errors.New("it must be more than 0")
	}
	*d = durationValue(value)
	return err
}

// Duration is a flag's value that is written as people write durations, and is more than 0.
func Duration(d *time.Duration) pflag.Value { return (*durationValue)(d) }

type choiceValue struct {
	value   *string
	choices []string
}

// Choice is a flag's value that is one of some words.
func Choice(value *string, choices ...string) pflag.Value { return choiceValue{value, choices} }

func (c choiceValue) Type() string   { return "string" }
func (c choiceValue) String() string { return *c.value }

func (c choiceValue) Set(text string) error {
	if text = strings.ReplaceAll(strings.ToLower(text), "_", "-"); !slices.Contains(c.choices, text) {
		return errors.New("it must be one of " + strings.Join(c.choices, ", "))
	}
	*c.value = text
	return nil
}

// CompleteWith offers words as the value of a flag.
func CompleteWith(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}
