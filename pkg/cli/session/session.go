package session

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/contexts"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
	"geminga/pkg/remote/adminclient"
)

// Process is the world that a command runs in.
type Process struct {
	In          io.Reader
	Interactive bool // a person types into In
	Out, Err    *terminal.Stream
	Getenv      func(string) string
	Contexts    contexts.Store
	Version     string
}

// Session is one run of a command.
type Session struct {
	Process
	// Timeout bounds each request.
	Timeout time.Duration

	flags  Flags
	output string
	yes    bool
	target *Target
	admin  *adminclient.Client
}

// New returns a session whose flags are not parsed yet.
func New(p Process) *Session { return &Session{Process: p, Timeout: 45 * time.Second, output: "text"} }

// AddFlags gives the root command the flags that all commands take.
func (s *Session) AddFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	s.flags.add(f)
	f.VarP(Choice(&s.output, "text", "json"), "output", "o", "`FORMAT` of the result: text or json")
	f.Var((*durationValue)(&s.Timeout), "timeout", "the `DURATION` that a request may take")
	_ = root.RegisterFlagCompletionFunc("context", s.completer("CONTEXT"))
	_ = root.RegisterFlagCompletionFunc("namespace", s.completer("NAMESPACE"))
	CompleteWith(root, "output", "text", "json")
}

// JSON reports whether a script reads the result.
func (s *Session) JSON() bool { return s.output == "json" }

// Close ends the connections.
func (s *Session) Close() {
	if s.admin != nil {
		s.admin.Close()
	}
}

// Show prints a value as JSON, or calls text.
func (s *Session) Show(value any, text func()) error {
	if s.JSON() {
		return s.Out.JSON(value)
	}
	text()
	return s.Out.Err()
}

// Done says what a command has changed.
func (s *Session) Done(format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	return s.Show(map[string]string{"done": text}, func() { s.Out.Line("%s", text) })
}

// Warn prints warnings on standard error.
func (s *Session) Warn(texts ...string) {
	for _, text := range texts {
		s.Err.Line("warning: %s", terminal.Escape(text, ""))
	}
}

// Table prints rows, and tells a person on standard error what to do if there are none.
func (s *Session) Table(header []string, rows [][]string, ifEmpty string) {
	if len(rows) == 0 {
		s.Err.Line("%s", ifEmpty)
		return
	}
	s.Out.Table(header, rows)
}

// Wait shows on a terminal what is being done, if it takes a while.
func (s *Session) Wait(what string, work func() error) error {
	defer s.Err.Progress(func() string { return what })()
	return work()
}

// Destructive gives a command that calls Confirm the flag that skips the question.
func (s *Session) Destructive(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVarP(&s.yes, "yes", "y", false, "do not ask first")
	return cmd
}

// ErrDeclined is the answer no.
var ErrDeclined = errors.New("nothing was changed")

// Confirm says what will be destroyed and asks, unless --yes is given. Then describe is not called, so that a topic whose figures
// cannot be read can still be deleted.
func (s *Session) Confirm(ctx context.Context, describe func() ([]string, error)) error {
	if s.yes {
		return nil
	}
	lines, err := describe()
	if err != nil {
		return err
	}
	for _, line := range lines {
		s.Err.Line("%s", terminal.Escape(line, ""))
	}
	if !s.Interactive {
		return Fail(Usage, fmt.Errorf("%w, because there is no terminal to ask on", ErrDeclined), "To go ahead, add --yes.")
	}
	where := ""
	if s.target != nil {
		where = " on " + s.target.String()
	}
	fmt.Fprintf(s.Err, "Go ahead%s? [y/N] ", where)
	answers := make(chan string, 1)
	go func() { // nothing can interrupt the read, so this may end only with the process
		line, _ := bufio.NewReader(s.In).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		s.Err.Line("")
		return ctx.Err()
	case answer := <-answers:
		if answer != "y" && answer != "yes" {
			return ErrDeclined
		}
		return nil
	}
}

// ReadFile reads a short text from a file, or from standard input if the path is "-".
func (s *Session) ReadFile(ctx context.Context, path string, most int64) ([]byte, error) {
	type result struct {
		text []byte
		err  error
	}
	results := make(chan result, 1)
	go func() { // as in Confirm
		text, err := s.readFile(path, most)
		results <- result{text, err}
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case r := <-results:
		return r.text, Invalid(r.err)
	}
}

func (s *Session) readFile(path string, most int64) ([]byte, error) {
	from, name := s.In, "standard input"
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		from, name = f, path
	}
	text, err := io.ReadAll(io.LimitReader(from, most+1))
	if int64(len(text)) > most {
		return nil, fmt.Errorf("%s is longer than %s", name, units.Size(most))
	}
	return text, err
}
