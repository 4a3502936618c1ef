package bookied

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/vfs"
)

// offlineTool holds the commands that read the data directory of a stopped bookie. Results go to out, remarks to notes.
//
// The exit code is 1 for damage, and 2 if the directory cannot be read, the result cannot be written, the bookie runs or the
// usage is wrong.
type offlineTool struct {
	out   *output
	notes io.Writer
	fs    vfs.FS // nil: the disk
}

// output drops all writes after a failed one, because a result with a gap could be misread.
type output struct {
	io.Writer
	err error // of that write
}

// Write implements io.Writer.
func (o *output) Write(b []byte) (n int, err error) {
	if o.err == nil {
		n, o.err = o.Writer.Write(b)
	}
	return n, o.err
}

// The exit codes besides 0.
const (
	exitDamage     = 1
	exitUnreadable = 2
)

// uncommittedNote is printed with every result of replaying a group's log: the disk does not record what is committed.
const uncommittedNote = "applied as if all of the log were committed"

// offlineFlags are the flags that all offline commands share.
type offlineFlags struct {
	*flag.FlagSet
	data, journal string
	json          bool
}

func (t offlineTool) flags(name string) *offlineFlags {
	f := &offlineFlags{FlagSet: flag.NewFlagSet("bookied "+name, flag.ContinueOnError)}
	f.SetOutput(t.notes)
	f.StringVar(&f.data, "data", "", "data directory of a bookie that does not run")
	f.StringVar(&f.journal, "journal", "", "its journal, where journalDirectory is set; empty: <data>/journal")
	f.BoolVar(&f.json, "json", false, "print JSON")
	return f
}

// parse refuses extra arguments and a missing --data.
func (f *offlineFlags) parse(args []string) error {
	if err := f.Parse(args); err != nil {
		return err
	}
	switch {
	case f.NArg() > 0:
		return fmt.Errorf("%s: unexpected %q", f.Name(), f.Arg(0))
	case f.data == "":
		return fmt.Errorf("%s needs --data, the directory of a bookie that does not run", f.Name())
	}
	return nil
}

// withDir parses the flags and runs f on the opened directory. An error without an exit code gets exitUnreadable.
func (t offlineTool) withDir(ctx context.Context, flags *offlineFlags, args []string, f func(*offline.Dir) error) error {
	err := flags.parse(args)
	if errors.Is(err, flag.ErrHelp) {
		return err
	}
	if err == nil {
		err = t.open(ctx, flags, f)
	}
	if t.out.err != nil { // the output is incomplete, whatever the result was
		err = t.out.err
	}
	var exit *daemon.ExitError
	if err == nil || errors.As(err, &exit) {
		return err
	}
	return &daemon.ExitError{Code: exitUnreadable, Err: err}
}

func (t offlineTool) open(ctx context.Context, flags *offlineFlags, f func(*offline.Dir) error) error {
	d, err := offline.Open(ctx, offline.Options{DataDir: flags.data, JournalDir: flags.journal, FS: t.fs})
	if err != nil {
		return err
	}
	return errors.Join(f(d), d.Close())
}

// damaged sets the exit code for damage that the output has already described.
func damaged() error { return &daemon.ExitError{Code: exitDamage} }

// table writes rows in aligned columns.
type table struct{ w *tabwriter.Writer }

func (t offlineTool) table(columns ...string) table {
	tb := table{tabwriter.NewWriter(t.out, 0, 0, 2, ' ', 0)}
	tb.row(columns)
	return tb
}

func (tb table) row(cells []string) { fmt.Fprintln(tb.w, strings.Join(cells, "\t")) }

// add writes one row; values print as fmt.Sprint prints them, an empty one as a dash.
func (tb table) add(values ...any) {
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = fmt.Sprint(v)
		if cells[i] == "" {
			cells[i] = "-"
		}
	}
	tb.row(cells)
}

func (tb table) flush() error { return tb.w.Flush() }

// printJSON writes one JSON object in a line of its own.
func (t offlineTool) printJSON(v any) error { return json.NewEncoder(t.out).Encode(v) }
