package bookied

import (
	"context"
	"errors"
	"fmt"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/ledger"
)

// salvage prints what is left and what is lost of a damaged group that has no other replica. It changes nothing and exits with 1,
// unless --accept-loss is given: then the group starts again from what is left.
func (t offlineTool) salvage(ctx context.Context, args []string) error {
	flags := t.flags("salvage")
	group := flags.Uint("group", 0, "number of the group")
	accept := flags.Bool("accept-loss", false, "let the group begin again with what is left; without it nothing is changed")
	err := t.withDir(ctx, flags, args, func(d *offline.Dir) error {
		if *group == 0 {
			return errors.New("salvage needs --group, the number of a damaged group: inspect groups lists them")
		}
		s, err := d.Salvage(ctx, ledger.GroupID(*group))
		if err != nil {
			return err
		}
		if flags.json {
			err = t.printJSON(s)
		} else {
			err = t.printSalvage(s)
		}
		if err == nil && !*accept {
			fmt.Fprintln(t.notes, "nothing was changed; with --accept-loss the group begins again with this")
			err = damaged()
		}
		return err
	})
	if err != nil {
		return err
	}
	o := offline.Options{DataDir: flags.data, JournalDir: flags.journal, FS: t.fs}
	if _, err := offline.AcceptLoss(ctx, o, ledger.GroupID(*group)); err != nil {
		return &daemon.ExitError{Code: exitUnreadable, Err: err}
	}
	fmt.Fprintf(t.notes, "group %d begins again with this when the bookie starts\n", *group)
	return nil
}

// printSalvage prints what is left and what is lost.
func (t offlineTool) printSalvage(s *offline.Salvage) error {
	fmt.Fprintf(t.out, "group %d: %s\n", s.Group, s.Damage)
	for _, r := range s.Records {
		fmt.Fprintf(t.out, "records %d to %d of its log are lost\n", r.First, r.Last)
	}
	if len(s.Records) == 0 {
		fmt.Fprintln(t.out, "records at the end of its log may be lost, and nothing tells what they were")
	}
	tb := t.table("LEDGER", "LAST", "LOST")
	for _, l := range s.Ledgers {
		lost := ""
		if l.Had > l.Last {
			lost = fmt.Sprintf("%d to %d", l.Last+1, l.Had)
		}
		tb.add(l.Ledger, l.Last, lost)
	}
	if err := tb.flush(); err != nil {
		return err
	}
	for _, d := range s.Entries {
		fmt.Fprintf(t.out, "ledger %d: %s\n", *d.Ledger, d.Reason)
	}
	return nil
}
