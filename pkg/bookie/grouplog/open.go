package grouplog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/journal"
	"geminga/pkg/metadata"
)

// BootstrapKey is set in a group's stable store once its first configuration is written. It is never written again: a
// group that has the key and no log has lost its log, and a fresh start would elect a leader that knows nothing.
const BootstrapKey = "geminga.bootstrapped"

// JoinIndexKey in a group's stable store is what the group had committed when this replica came to it with nothing.
const JoinIndexKey = "geminga.goal"

// Bootstrap writes the first entry of a group's log, once in its life. All founders write the same entry, so it does
// not matter who is first. A replica that is not among them, or has left the group since, gets the log from the leader:
// founders that begin a second time could elect a leader that knows nothing.
//
// A crash in between leaves the entry without the key, or the key not yet durable: both steps are done again, and both
// write what is there already.
func Bootstrap(s Store, founders []string) error {
	done, err := s.Get([]byte(BootstrapKey))
	if err != nil {
		return err
	}
	last, _ := s.LastIndex() // is never an error
	if len(done) > 0 {
		if _, ok := s.snapshots.Newest(); last == 0 && !ok {
			return s.snapshots.Damage("its log is gone, and it has no snapshot")
		}
		return fitToSnapshots(s, s.snapshots)
	}
	if len(founders) == 0 {
		return takeOver(s, last)
	}
	if _, ok := s.snapshots.Newest(); ok || last > 1 {
		return fmt.Errorf("%w: it has entries or a snapshot, but it was never bootstrapped", fault.ErrDamaged)
	}
	if last == 0 {
		entry := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raftnode.ConfigurationOf(founders))}
		if err := s.StoreLog(entry); err != nil {
			return err
		}
	}
	if err := s.Set([]byte(raftnode.TermKey), binary.BigEndian.AppendUint64(nil, 1)); err != nil {
		return err
	}
	return s.Set([]byte(BootstrapKey), []byte{1})
}

// takeOver is bootstrap for a replica that gets its log from the leader: as soon as it has some, there is something to lose.
func takeOver(s Store, last uint64) error {
	if _, ok := s.snapshots.Newest(); last == 0 && !ok {
		return nil
	}
	if term, err := s.GetUint64([]byte(raftnode.TermKey)); err != nil || term == 0 {
		return errors.Join(err, fmt.Errorf("%w: it has forgotten its term, and so for whom it has voted", fault.ErrDamaged))
	}
	if err := s.Set([]byte(BootstrapKey), []byte{1}); err != nil {
		return err
	}
	return fitToSnapshots(s, s.snapshots)
}

// CompactHoles compacts damaged records out of the log as far as the newest snapshot covers them; backfill replaces their entries.
// It returns the damage that remains.
func CompactHoles(jg *journal.Group, snaps *groupstate.SnapshotStore) error {
	damage := jg.Damaged()
	newest, _ := snaps.Newest()
	var first *journal.CorruptError
	if !errors.As(damage, &first) || first.Index == 0 || first.Index > newest.Index {
		return damage
	}
	// What an installed snapshot contradicts is to be cleared, not kept.
	if same, err := Covers(jg, snaps); err != nil {
		return err
	} else if !same {
		return damage
	}
	if err := jg.CompactPrefix(newest.Index); err != nil {
		return err
	}
	return jg.Damaged()
}

// Covers reports whether the newest snapshot is known to be of the log that there is up to its end: one that was installed may not be. The error
// is fault.ErrLogUnavailable.
func Covers(jg *journal.Group, snaps *groupstate.SnapshotStore) (bool, error) {
	newest, _ := snaps.Newest()
	at, err := jg.ReadHeld(newest.Index)
	return err == nil && at.Term == newest.Term || fault.IsLost(err) && snaps.Own(), fault.AsUnavailable(err)
}

// fitToSnapshots makes the log of a ledger group fit its snapshots, before raft reads either. It returns fault.ErrDamaged when they
// cannot fit: then only a fresh snapshot of the leader helps.
//
//	snapshot        S                      S                    S                      S
//	log      first ──┼── last     ── last  ┊           ── other ┼── last               ┊  first ──
//	         fits                 removed: it was      removed: it was                 damaged
//	                              installed            installed, see raftnode.HealLog
//
// What was committed for certain, because the log agrees with an older snapshot there, stays kept in the journal.
func fitToSnapshots(store Store, snaps *groupstate.SnapshotStore) error {
	first, last := store.Group.FirstIndex(), store.Group.LastIndex()
	newest, ok := snaps.Newest()
	for _, d := range snaps.Damaged {
		if d.Index > max(newest.Index, last) {
			return snaps.Damage(fmt.Sprintf("its snapshot of index %d, and its log ends at %d", d.Index, last))
		}
	}
	switch {
	case last == 0:
		return nil
	case first > newest.Index+1:
		return snaps.Damage(fmt.Sprintf("its log begins at %d, its snapshot ends at %d", first, newest.Index))
	case !ok:
		return nil
	case last < newest.Index:
		return store.Clear(0)
	}
	if other, err := raftnode.Disagrees(store, &newest); err != nil || !other {
		return err
	}
	return store.Clear(0)
}

// HasData reports whether the journal holds anything of a group.
func HasData(jg *journal.Group) bool {
	if jg.LastIndex() != 0 || jg.Damaged() != nil {
		return true
	}
	held := false // it may be that only what outlived the log is left
	jg.Held(func(journal.Held) bool {
		held = true
		return false
	})
	_, err := jg.GetStable([]byte(raftnode.TermKey))
	return held || err == nil
}

// SalvagedKey says that a loss was accepted, and that the group's record was not looked at since.
const SalvagedKey = "geminga.salvaged"

// CheckSalvaged disowns what was salvaged of a group that has other replicas after all: what told of them is lost, perhaps, and they have gone
// on without this one. Those that the group is to get yet may have nothing, and do not count.
func CheckSalvaged(jg *journal.Group, info *metadata.GroupInfo, self string) error {
	if !marked(jg, SalvagedKey) {
		return nil
	}
	if slices.ContainsFunc(info.Members(), func(id string) bool { return id != self && !slices.Contains(info.Growing, id) }) {
		if err := MarkWrongState(jg, true); err != nil {
			return err
		}
	}
	return jg.SetStable([]byte(SalvagedKey), nil)
}
