package declare

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/terminal"
	"geminga/pkg/cli/units"
)

// options are the flags of diff and apply.
type options struct {
	paths           []string
	owner           string
	prune, takeOver bool
	applies         bool
}

func (o *options) addFlags(cmd *cobra.Command) *cobra.Command {
	f := cmd.Flags()
	f.StringArrayVarP(&o.paths, "file", "f", nil, "a YAML `FILE`, a folder of them, or - for standard input; can be repeated")
	f.StringVar(&o.owner, "owner", "", "the `NAME` of the owner, if no file has one")
	f.BoolVar(&o.prune, "prune", false, "also delete what this owner has created, and the files no longer declare")
	f.BoolVar(&o.takeOver, "take-over", false, "become the owner of declared objects that have another")
	return cmd
}

// Diff returns the command that shows what apply would do.
func Diff(s *session.Session) *cobra.Command {
	o := &options{}
	cmd := s.AdminCommand("diff", "Show what apply would change", o.diff)
	cmd.Long = "Shows what geminga apply would change with the same flags, and which messages that would delete.\n" +
		"The exit code is 0 if nothing differs, and 8 if something does."
	cmd.Example = "  geminga diff -f shop/\n  geminga diff -f shop/ --prune"
	return o.addFlags(cmd)
}

// Apply returns the command that makes a cluster as files say.
func Apply(s *session.Session) *cobra.Command {
	o := &options{applies: true}
	cmd := s.AdminCommand("apply", "Create and change what files declare", o.apply)
	cmd.Long = "Creates and changes the tenants, namespaces, topics, users, ACLs and quotas that YAML files declare.\n" +
		"It checks all files first, and can be repeated after an interruption. It asks before it deletes objects or messages."
	cmd.Example = "  geminga apply -f shop/\n  geminga apply -f shop/ --prune --yes"
	return s.Destructive(o.addFlags(cmd))
}

// outcome is a plan as it is shown.
type outcome struct {
	Owner   string   `json:"owner"`
	Changes []step   `json:"changes"`
	Losses  []loss   `json:"losses,omitempty"`
	Notes   []string `json:"notes,omitempty"`
}

func (o *options) plan(ctx context.Context, c session.Call) (*wanted, outcome, error) {
	w, err := load(ctx, c.Session, o)
	if err != nil {
		return nil, outcome{}, err
	}
	p, err := newPlanner(ctx, c.Admin, w, o.takeOver)
	if err != nil {
		return nil, outcome{}, err
	}
	out := outcome{Owner: w.owner}
	_ = c.Wait("Comparing the files with the cluster", func() error {
		p.planDeclared(ctx)
		if o.prune && len(p.list) == 0 {
			p.planPruning(ctx)
		}
		if len(p.list) == 0 {
			out.Losses = p.losses(ctx)
		}
		return nil
	})
	if ctx.Err() != nil {
		return nil, out, ctx.Err()
	}
	p.sort()
	out.Changes, out.Notes = append([]step{}, p.steps...), p.notes
	return w, out, p.report(c.Session)
}

func (out *outcome) count(action string) (n int) {
	for i := range out.Changes {
		if out.Changes[i].Action == action {
			n++
		}
	}
	return n
}

// summary counts the steps, with a word for each of create, change, delete, release and adopt.
func (out *outcome) summary(words ...string) string {
	var parts []string
	for i, action := range []string{create, change, remove, release, adopt} {
		if n := out.count(action); n > 0 && i < len(words) {
			parts = append(parts, units.Count(n)+" "+words[i])
		}
	}
	return strings.Join(parts, ", ")
}

func (out *outcome) print(s *session.Session) {
	line := func(text string) { s.Out.Line("%s", terminal.Escape(text, "")) }
	for _, step := range out.Changes {
		if step.Action == adopt {
			continue
		}
		line(step.Action + " " + step.Object)
		for _, detail := range step.Details {
			line("    " + detail)
		}
	}
	for _, l := range out.Losses {
		line(fmt.Sprintf("Data is at stake in %s, which stores %s:", l.Topic, l.Stored))
		for _, effect := range l.Effects {
			line("    " + effect)
		}
	}
	for _, note := range out.Notes {
		line(note)
	}
}

func (o *options) diff(ctx context.Context, c session.Call) error {
	_, out, err := o.plan(ctx, c)
	if err != nil {
		return err
	}
	differences := out.summary("to create", "to change", "to delete", "to release")
	err = c.Show(out, func() {
		out.print(c.Session)
		if n := out.count(adopt); n > 0 {
			c.Out.Line("apply would adopt %s without an owner.", units.Plural(n, "existing object"))
		}
		if differences == "" {
			c.Out.Line("Nothing differs.")
		}
	})
	if err != nil || differences == "" {
		return err
	}
	return session.Fail(session.Differs, fmt.Errorf("the cluster differs from the files: %s", differences), "")
}

func (o *options) apply(ctx context.Context, c session.Call) error {
	w, out, err := o.plan(ctx, c)
	if err != nil {
		return err
	}
	if !c.JSON() {
		out.print(c.Session)
	}
	split := slices.IndexFunc(out.Changes, func(s step) bool { return s.phase >= phasePruneAccess })
	if split >= 0 || len(out.Losses) > 0 {
		err = c.Confirm(ctx, func() ([]string, error) { return []string{"These changes delete objects, values or messages."}, nil })
	}
	if split < 0 {
		split = len(out.Changes)
	}
	if err == nil {
		err = runSteps(ctx, c.Session, out.Changes[:split])
	}
	if err == nil && split < len(out.Changes) {
		var done []step
		done, err = prune(ctx, c, w, out.Changes[split:])
		out.Changes = append(out.Changes[:split], done...)
	}
	if err != nil {
		return err
	}
	return c.Show(out, func() {
		c.Out.Line("Applied as %s: %s.", w.owner, cmp.Or(out.summary("created", "changed", "deleted", "released", "adopted"), "nothing differs"))
	})
}

// prune plans the deletions again, because the question and the other steps may have taken long, and meanwhile somebody may have
// replaced an object by hand. It runs and returns only those that were shown.
func prune(ctx context.Context, c session.Call, w *wanted, shown []step) ([]step, error) {
	p, err := newPlanner(ctx, c.Admin, w, false)
	if err != nil {
		return nil, err
	}
	p.planPruning(ctx)
	if err := cmp.Or(ctx.Err(), p.firstError()); err != nil {
		return nil, fmt.Errorf("the files are applied, but nothing is pruned: %w", err)
	}
	p.sort()
	confirmed := map[string]bool{}
	for i := range shown {
		confirmed[shown[i].id()] = true
	}
	steps := slices.DeleteFunc(p.steps, func(s step) bool { return !confirmed[s.id()] })
	if skipped := len(shown) - len(steps); skipped > 0 {
		c.Warn(fmt.Sprintf("the cluster has changed meanwhile, so %s will not be made; geminga diff --prune shows what is left",
			units.Plural(skipped, "deletion")))
	}
	return steps, runSteps(ctx, c.Session, steps)
}

// runSteps takes steps in the order of their phases. After a failure it lets those finish that have begun, and begins no more.
func runSteps(ctx context.Context, s *session.Session, steps []step) error {
	var done atomic.Int64
	var failed atomic.Bool
	defer s.Err.Progress(func() string { return fmt.Sprintf("Applying: %d of %d", done.Load(), len(steps)) })()
	var group errgroup.Group
	group.SetLimit(parallelRequests)
	for i := range steps {
		if i > 0 && steps[i].phase != steps[i-1].phase {
			_ = group.Wait() // the last Wait returns the error too
		}
		if failed.Load() || ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			err := steps[i].perform(ctx)
			if err == nil {
				done.Add(1)
			} else {
				failed.Store(true)
			}
			return err
		})
	}
	err := cmp.Or(group.Wait(), ctx.Err())
	if err != nil && done.Load() > 0 {
		s.Warn(fmt.Sprintf("%d of %d changes are made; the same command continues from there", done.Load(), len(steps)))
	}
	return err
}

func (s *step) perform(ctx context.Context) error {
	err := s.run(ctx)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("cannot %s the %s: %w", s.Action, s.Object, err)
	if s.at.file != "" {
		err = fmt.Errorf("%s: %w", s.at, err)
	}
	return err
}
