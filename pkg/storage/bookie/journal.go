package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

var errNeeded = errors.New("this bookie may hold the only copy of some entries")

const othersLeadTimeout = 5 * time.Second

// openJournal opens the journal. If its end is unreadable, as after a power loss, votes and acknowledged entries may be
// gone, and all replicas must be rebuilt (repair.Rebuild). The bookie then starts only if each of its groups has another
// leader with all entries. It checks twice, far enough apart for a leader without a quorum to step down.
func (b *Bookie) openJournal() (*journal.Journal, error) {
	o := b.opts
	j, err := datadir.OpenJournal(&o)
	if !errors.Is(err, vfs.ErrUnreadable) {
		return j, err
	}
	needed := b.checkOthersLead()
	if needed == nil {
		needed = jobs.Pause(b.ctx, 2*max(o.Raft.FollowerTimeout, o.Raft.PreferredTimeout))
	}
	if needed == nil {
		needed = b.checkOthersLead()
	}
	if j, again := datadir.OpenJournal(&o); !errors.Is(again, vfs.ErrUnreadable) { // the read error was transient
		return j, again
	}
	if needed != nil {
		return nil, errors.Join(err, needed)
	}
	b.log.Error("the journal's end cannot be read; rebuilding all replicas from their leaders", "error", err)
	o.Journal.LoseEnd = true
	return datadir.OpenJournal(&o)
}

// checkOthersLead returns nil if another bookie with all entries leads each group that names this one.
func (b *Bookie) checkOthersLead() error {
	ctx, cancel := context.WithTimeout(b.ctx, othersLeadTimeout)
	defer cancel()
	for id := ledger.GroupID(1); ; id++ { // group ids have no gaps
		it, err := b.client.Get(ctx, metadata.GroupKey(id))
		if err != nil || it.Version == 0 {
			return err
		}
		var info metadata.GroupInfo
		if err := json.Unmarshal(it.Value, &info); err != nil {
			return err
		}
		if slices.Contains(info.Members(), b.self.BookieID) && !b.ledByOthers(ctx, &info) {
			return fmt.Errorf("%w: group %d has no leader who has all entries", errNeeded, id)
		}
	}
}

func (b *Bookie) ledByOthers(ctx context.Context, info *metadata.GroupInfo) bool {
	return slices.ContainsFunc(info.Members(), func(id string) bool {
		if id == b.self.BookieID {
			return false
		}
		status, err := b.statusOf(ctx, id)
		g := placement.GroupStatus(status, info.ID)
		return err == nil && g.GetReady() && !g.GetFilling() && g.GetMissing() == 0 && g.GetUnreadable() == ""
	})
}

// findFirstUnusedGroup finds the first unused group id; ids have no gaps and are never freed. A journal that has lost records of
// unknown groups treats every new group as damaged, and if a majority of replicas waited for a rebuild, there would be no
// leader. Groups from this id on cannot have lost anything.
func (b *Bookie) findFirstUnusedGroup() {
	if !b.journal.Unsure() {
		return
	}
	for id := ledger.GroupID(1); ; id++ {
		it, err := b.client.Get(b.ctx, metadata.GroupKey(id))
		if err != nil {
			b.log.Warn("cannot tell which groups predate the journal's damage", "error", err)
			return
		}
		if it.Version == 0 {
			b.groups.FirstUnusedGroup = id
			return
		}
	}
}
