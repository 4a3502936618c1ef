package restore

import (
	"fmt"

	"geminga/pkg/keyspace"
	"geminga/pkg/storage/ledger"
)

// A client may have a message id from after the backup, also from an earlier restore of it. That must lie before all new ones, or a
// reader would skip some and an acknowledgement would name one. So the ledger ids of a restored cluster go on beyond those of every
// cluster that has used the store, and beyond a clock for those that have not.
const (
	// idsPerSecond since 1970 stay below ledger.MaxPackedID until the year 2242.
	idsPerSecond = 4
	// idsAfterMarker is more than a cluster uses between two of its markers. The clock passes as many in three days.
	idsAfterMarker = 1 << 20

	// Older builds went on from this clock, and left no markers.
	formerIDsPerSecond = 250
)

// planLedgerIDs sets LeastLedger.
func (p *planner) planLedgerIDs() error {
	if !p.Whole() && len(p.topics) == 0 && !p.hasOwnedKeys {
		return nil
	}
	have, restored := p.in.Cluster.LastLedger(), p.in.Manifest.LastLedger
	if p.in.OwnBackup && restored <= have {
		return nil // the cluster has not lost its counter
	}
	clock, last := ledger.ID(p.Now.Unix()*idsPerSecond), restored
	if restored > ledger.MaxPackedID {
		clock = ledger.ID(p.Now.Unix() * formerIDsPerSecond)
	}
	for _, id := range p.in.LastLedgers {
		if id <= ledger.MaxPackedID || restored > ledger.MaxPackedID { // else another cluster's trouble would spread
			last = max(last, id)
		}
	}
	p.plan.LeastLedger = max(clock, last+idsAfterMarker)
	if restored > ledger.MaxPackedID && have <= ledger.MaxPackedID && p.hasUsersTopics() {
		return fmt.Errorf("%w: %w. Restore into a cluster without topics instead", keyspace.ErrBadScope, ledger.ErrLargeIDs)
	}
	return nil
}

func (p *planner) hasUsersTopics() bool {
	for name := range p.states {
		if name.Tenant != systemTenant {
			return true
		}
	}
	return false
}
