package backup

import (
	"context"
	"slices"
	"time"
)

// Ref names a backup in a store.
type Ref struct {
	Store string `json:"store"`
	ID    string `json:"id"`
}

// maxDamagedBackups bounds the Status when a whole store is damaged. A check finds the others once some are deleted.
const maxDamagedBackups = 20

func (st *Status) noteDamaged(found ...Ref) {
	for _, b := range found {
		if len(st.DamagedBackups) < maxDamagedBackups && !slices.Contains(st.DamagedBackups, b) {
			st.DamagedBackups = append(st.DamagedBackups, b)
		}
	}
}

// noteInventory also forgets the backups that the inventory has read, or has not found any more.
func (st *Status) noteInventory(inv *inventory) {
	if !inv.partial && (inv.unread == nil || len(inv.damaged) > 0) {
		st.DamagedBackups = nil
	}
	st.noteDamaged(inv.damaged...)
}

// forgetDeleted ends the warnings about damaged backups that have been deleted. The next check says whether others remain.
func (s *Service) forgetDeleted(ctx context.Context, store string, ids []string) error {
	return s.editStatus(ctx, func(st *Status) {
		before := len(st.DamagedBackups)
		st.DamagedBackups = slices.DeleteFunc(st.DamagedBackups, func(b Ref) bool { return b.Store == store && slices.Contains(ids, b.ID) })
		if len(st.DamagedBackups) < before {
			st.Checked, st.CheckError = time.Time{}, ""
		}
	})
}
