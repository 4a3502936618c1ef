package manifest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geminga/pkg/storage/ledger"
)

// Loss is a ledger that cannot be read whole, because an object of it is damaged or missing and no other copy could replace that.
type Loss struct {
	Name    string    `json:"name"` // of the partition, or of whatever else has the ledger
	Ledger  ledger.ID `json:"ledger"`
	Entries int64     `json:"entries"` // of the whole ledger
	Bytes   int64     `json:"bytes"`
	Store   string    `json:"store"`
	Series  string    `json:"series"`
	Reason  string    `json:"reason"`
	// Live says that the cluster serves the ledger. Backups counts the backups that have it.
	Live         bool   `json:"live,omitempty"`
	Backups      int    `json:"backups,omitempty"`
	NewestBackup string `json:"newestBackup,omitempty"`
}

// SortLosses sorts them by name and ledger.
func SortLosses(all []Loss) {
	slices.SortFunc(all, func(a, b Loss) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Ledger, b.Ledger), cmp.Compare(a.Store, b.Store))
	})
}

// NamesOf returns the first few names of sorted losses, for a sentence.
func NamesOf(losses []Loss) string {
	const few = 5
	var names []string
	for _, loss := range losses {
		names = append(names, loss.Name)
	}
	names = slices.Compact(names)
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}
