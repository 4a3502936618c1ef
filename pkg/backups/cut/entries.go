package cut

import (
	"context"

	"geminga/pkg/backups/archive"
	"geminga/pkg/keyspace"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// Entries returns the reader of a list whose ledgers are all closed.
func Entries(ctx context.Context, list *ledgerlist.Info, source func(ledgerlist.Ledger) archive.Source) keyspace.Entries {
	return func(each func(ledger.Entry) bool) error {
		for _, l := range list.Ledgers {
			for next := int64(0); next < l.Entries; {
				entries, err := source(l)(ctx, ledger.EntryID(next), ledger.Limits{Entries: int(min(l.Entries-next, 4096)), Bytes: 1 << 20})
				more := err == nil
				for i := 0; more && i < len(entries); i++ {
					more = each(entries[i])
				}
				ledger.ReleaseEntries(entries)
				if !more {
					return err
				}
				next += int64(len(entries))
			}
		}
		return nil
	}
}
