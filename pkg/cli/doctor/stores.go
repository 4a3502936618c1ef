package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/adminclient"
)

// maxPackedLedger is the highest ledger id that Pulsar's functions and connectors can pack into a number with an entry id.
const maxPackedLedger = 1<<35 - 1

func gatherStores(ctx context.Context, c session.Call, f *facts) error {
	if f.overview.Backups == nil {
		return nil
	}
	stores, err := c.Admin.Stores(ctx)
	if err != nil && !adminclient.IsNotFound(err) {
		return err
	}
	f.stores = &stores
	return nil
}

func checkStores(f *facts, found *findings) {
	const manual = "See docs/operating/object-stores.md."
	failing := map[string]bool{}
	for _, b := range f.brokers() {
		for _, name := range slices.Sorted(maps.Keys(b.FailingStores)) {
			failing[name] = true
			found.add("The object store "+name+" does not work: "+b.FailingStores[name],
				"Offloading, backups and readers of old messages wait for it. "+manual, b.Name)
		}
	}
	if f.stores == nil {
		return
	}
	for _, s := range f.stores.Stores {
		if s.Error != "" && !failing[s.Name] {
			found.add("The object store "+s.Name+" does not work: "+s.Error, manual)
		}
	}
	for _, text := range slices.Concat(f.stores.Problems, f.stores.Warnings) {
		found.add(strings.ToUpper(text[:1])+text[1:]+".", manual)
	}
}

func checkLedgerIDs(f *facts, found *findings) {
	if f.stores != nil && f.stores.LastLedger > maxPackedLedger {
		found.add("A restore by version 0.4 has raised the ledger ids beyond 2^35. That stops Pulsar's functions and connectors "+
			"that run with EFFECTIVELY_ONCE.",
			"If you use none, skip this check. Otherwise see \"Ledger ids beyond 2^35\" in docs/operating/upgrading.md.")
	}
}
