package bookie

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"geminga/pkg/journal"
	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
)

// leave forgets what this bookie has of a group that it is no member of: not of the Replicas any more, and not even of the
// Former ones, which the group's leader has confirmed. What is forgotten cannot be had back, so the metadata is asked once more;
// and again when the replica has ended, see forget.
//
//	record names us ──▶ running ──record names us no more──▶ leaving ──closed, confirmed──▶ forgotten
//	     ▲                                                                                     │
//	     └────────────────────────── placed here again: gets all from the leader ──────────────┘
//
// It returns whether nothing is left.
func (gs *groups) leave(id ledger.GroupID) bool {
	if err := gs.confirm(id); err != nil {
		gs.deps.log.Warn("it is not certain that a replica may be forgotten; it is tried again", "group", id, "error", err)
		return false
	}
	return gs.forget(id)
}

// part has a replica forgotten, and waits for nothing: whoever reads from it has to end first, and a disk that writes well
// may take minutes for a read. Others are opened and forgotten meanwhile. With this one nothing else is done until then; if
// it is forgotten, keep looks again at once.
func (gs *groups) part(id ledger.GroupID, forget func(ledger.GroupID) bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.closed {
		return
	}
	s := gs.slotLocked(id)
	s.removing = true
	gs.wg.Go(func() {
		done := forget(id)
		gs.mu.Lock()
		s.removing = false
		gs.mu.Unlock()
		if !done {
			return // it is tried again after a while
		}
		select {
		case gs.parted <- struct{}{}:
		default:
		}
	})
}

// has reports whether a replica runs, is being recovered, or is not fully removed yet.
func (gs *groups) has(id ledger.GroupID) bool { return gs.peek(id).state != absent }

// forget ends all that works with a replica, waits for it, and forgets the replica. It returns whether that is done.
//
// A replica that runs may be counted on again before it is known here that it should:
//
//	this bookie                                        the group's leader
//	are we a member? no, says the answer on its way
//	                                                   a record that places us here again
//	                                                   we run a replica, and it has all: it gets a vote
//	the answer is here: forget what others count on
//
// A leader adds only who runs a replica. So once ours has ended, the answer is good for as long as none runs.
func (gs *groups) forget(id ledger.GroupID) bool {
	gs.mu.Lock()
	s := gs.slotLocked(id)
	g, h := s.group, s.recovery
	if gs.closed {
		gs.mu.Unlock()
		return false
	}
	begun := s.state == leaving // before: some of it may be gone already
	s.state, s.group, s.cause, s.recovery = leaving, nil, nil, nil
	gs.mu.Unlock()
	if h != nil {
		h.cancel()
		h.wg.Wait()
	}
	if g != nil {
		gs.deps.metrics.opened(-1)
		g.close(context.Background())
	}
	if !begun {
		if err := gs.confirm(id); err != nil { // it is opened again with the next record, or forgotten later
			gs.deps.log.Warn("a replica that was to be forgotten is kept", "group", id, "error", err)
			gs.stay(id)
			return false
		}
	}
	err := removeSnapshots(gs.deps.opts.FS, snapshotDir(gs.deps.opts.DataDir, id)) // first: without them a log is noticed
	if err == nil {
		err = gs.deps.journal.Group(uint32(id)).Reset(0)
	}
	if err != nil {
		gs.deps.log.Error("cannot forget a replica; it is tried again", "group", id, "error", err)
		return false
	}
	gs.stay(id)
	gs.deps.log.Info("replica of group has moved away and is forgotten here", "group", id)
	return true
}

// admits says whether another bookie's calls of Raft reach the replica, and whether it asks that one for its vote. A replica that
// began with nothing may have been in the group before, and have forgotten what it had and voted for. Whoever was cut off since
// then goes by the configuration of that time, and so does this one while it has only the beginning of the log. Both together would
// be a majority of it:
//
//	a, cut off            b                          the group
//	a b c                 a b c                      a b c ▶ d b c ▶ d e c
//	                      forgets all                ▶ d b c
//	vote for me! ───────▶ knows nobody better
//	leads a b, which the group knows nothing of
//
// So until the group's record is settled, which its leader does when all replicas have the whole log, only those count who are in the
// record. The configuration here would not tell: a group may have the replicas again that it had once.
func (g *group) admits(peer string) bool {
	if g.grown.Load() {
		return true
	}
	info := g.record.Load()
	if !info.Changing() || info.Founding(g.transport.self) != nil { // or it has been here since the group began
		g.grown.Store(true)
		return true
	}
	return slices.Contains(info.Members(), peer)
}

// stay lets a replica be opened again.
func (gs *groups) stay(id ledger.GroupID) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.slots[id].state = absent
}

// keeps says whether the journal holds anything of a group.
func keeps(jg *journal.Group) bool {
	if jg.LastIndex() != 0 || jg.Damaged() != nil {
		return true
	}
	held := false // it may be that only what outlived the log is left
	jg.Held(func(journal.Held) bool {
		held = true
		return false
	})
	_, err := jg.GetStable([]byte(termKey))
	return held || err == nil
}

// confirmLeft asks the metadata whether this bookie is no member of a group.
func (b *Bookie) confirmLeft(id ledger.GroupID) error {
	ctx, cancel := context.WithTimeout(b.ctx, b.opts.ApplyTimeout) // the replica that waits for it may be one that the metadata need
	defer cancel()
	it, err := b.client.get(ctx, metadata.GroupKey(id))
	if err != nil {
		return err
	}
	var info metadata.GroupInfo
	if err := json.Unmarshal(it.Value, &info); err != nil {
		return err
	}
	if info.ID != id || len(info.Replicas) == 0 || slices.Contains(info.Members(), b.self.bookieID) {
		return fmt.Errorf("the record of group %d says otherwise: %s", id, it.Value)
	}
	return nil
}
