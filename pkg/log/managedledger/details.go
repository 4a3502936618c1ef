package managedledger

import (
	"time"

	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
)

// Details are what administrators see of a managed ledger beyond its Stats.
type Details struct {
	Record       versionedkey.Details
	Ledgers      []ledgerlist.Ledger // those with entries, then the current one
	CurrentSince time.Time
	Added        int64 // entries since it was opened
}

// Details lists the ledgers.
func (m *ManagedLedger) Details() Details {
	m.assertCurrent()
	s, key, current := m.shared.Snapshot(), &m.list.key, m.appender.current
	d := Details{
		Record: versionedkey.Details{
			Version: key.Version, CreatedAt: m.list.info.CreatedAt, ModifiedAt: key.PutAt,
		}, CurrentSince: current.created, Added: m.appender.stats.entries,
	}
	closedAt := map[ledger.ID]int64{}
	for _, l := range m.list.info.Ledgers {
		closedAt[l.ID] = l.ClosedAt
	}
	for i, seg := range s.Segments {
		d.Ledgers = append(d.Ledgers, ledgerlist.Ledger{
			ID: seg.Ref.ID, Group: seg.Ref.Group, Entries: s.Size(i), Bytes: s.Bytes(i), Closed: seg.Ref != current.ref,
			ClosedAt: closedAt[seg.Ref.ID],
		})
		if seg.Copy != nil {
			d.Ledgers[i].Copy = *seg.Copy
		}
	}
	return d
}
