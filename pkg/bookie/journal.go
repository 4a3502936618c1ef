package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/placement"
	"geminga/pkg/journal"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
	"geminga/pkg/vfs"
)

// errNeeded: a group may need what this bookie has.
var errNeeded = errors.New("a group may need what is here")

// dispensableTimeout bounds how long a start waits for others to say that they can do without it. The next one asks again.
const dispensableTimeout = 5 * time.Second

// openJournal opens the journal, also when the disk does not give back its end, as a loss of power may leave it. Votes and entries may
// have been there that others count on, so all replicas begin again from their groups' leaders: see mend.Rebuild. That is no worse than a
// bookie that is lost for good, as long as the groups can do without it, and until then it does not start:
//
//	end unreadable ──▶ every group that names us has a leader, who lacks nothing ──▶ still so when a leader without a majority
//	                                                                                 would have stepped down ──▶ opened, all rebuilt
func (b *Bookie) openJournal() (*journal.Journal, error) {
	o := b.opts
	j, err := datadir.OpenJournal(&o)
	if !errors.Is(err, vfs.ErrUnreadable) {
		return j, err
	}
	needed := b.dispensable()
	if needed == nil {
		needed = lifetime.Pause(b.ctx, 2*max(o.Raft.FollowerTimeout, o.Raft.PreferredTimeout))
	}
	if needed == nil {
		needed = b.dispensable()
	}
	if j, again := datadir.OpenJournal(&o); !errors.Is(again, vfs.ErrUnreadable) { // now the disk reads it
		return j, again
	}
	if needed != nil {
		return nil, errors.Join(err, needed)
	}
	b.log.Error("the journal's end cannot be read; the replicas here begin again from the leaders of their groups", "error", err)
	o.Journal.LoseEnd = true
	return datadir.OpenJournal(&o)
}

// dispensable returns nil if another bookie with all entries leads each group that names this one.
func (b *Bookie) dispensable() error {
	ctx, cancel := context.WithTimeout(b.ctx, dispensableTimeout)
	defer cancel()
	for id := ledger.GroupID(1); ; id++ { // they are numbered one after the other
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

// countGroups learns which groups this bookie cannot have had anything of when it started. A journal that lost something once does not
// know whose it was, and holds every group that it has never heard of for damaged, also one that is created years later. Such a
// replica waits for the leader of its group; where most wait, there is none.
//
//	journal opened ──▶ group n+1 is asked for, and is not there ──▶ from n+1 on, whatever is created is new to this journal
//
// Groups are numbered one after the other, and never deleted.
func (b *Bookie) countGroups() {
	if !b.journal.Unsure() {
		return
	}
	for id := ledger.GroupID(1); ; id++ {
		it, err := b.client.Get(b.ctx, metadata.GroupKey(id))
		if err != nil {
			b.log.Warn("it is not known which groups are older than the journal's damage", "error", err)
			return
		}
		if it.Version == 0 {
			b.groups.FirstUnusedGroup = id
			return
		}
	}
}
