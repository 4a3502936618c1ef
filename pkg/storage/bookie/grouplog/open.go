package grouplog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/metadata"
)

// BootstrapKey marks a replica that has had a log. If that log is gone, bootstrapping again could elect an empty leader.
const BootstrapKey = "geminga.bootstrapped"

// JoinIndexKey holds the group's commit index at the time that this replica joined, empty.
const JoinIndexKey = "geminga.goal"

// Bootstrap writes a founder's first log entry, once; all founders write the same. Other replicas, returning founders
// included, pass no founders and get the log from the leader. It can be repeated after a crash.
func Bootstrap(s Store, founders []string) error {
	done, err := s.Get([]byte(BootstrapKey))
	if err != nil {
		return err
	}
	last, _ := s.LastIndex() // never fails
	if len(done) > 0 {
		if _, ok := s.snapshots.Newest(); last == 0 && !ok {
			return s.snapshots.Damage("its log is gone, and it has no snapshot")
		}
		return fitToSnapshots(s, s.snapshots)
	}
	if len(founders) == 0 {
		return markJoined(s, last)
	}
	if _, ok := s.snapshots.Newest(); ok || last > 1 {
		return fmt.Errorf("%w: it has entries or a snapshot, but it was never bootstrapped", fault.ErrDamaged)
	}
	if last == 0 {
		entry := &raft.Log{
			Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raftnode.ConfigurationOf(founders)),
		}
		if err := s.StoreLog(entry); err != nil {
			return err
		}
	}
	if err := s.Set([]byte(raftnode.TermKey), binary.BigEndian.AppendUint64(nil, 1)); err != nil {
		return err
	}
	return s.Set([]byte(BootstrapKey), []byte{1})
}

// markJoined sets BootstrapKey for a replica that is no founder, once it has data to lose.
func markJoined(s Store, last uint64) error {
	if _, ok := s.snapshots.Newest(); last == 0 && !ok {
		return nil
	}
	if term, err := s.GetUint64([]byte(raftnode.TermKey)); err != nil || term == 0 {
		return errors.Join(err, fmt.Errorf("%w: its term and vote are lost", fault.ErrDamaged))
	}
	if err := s.Set([]byte(BootstrapKey), []byte{1}); err != nil {
		return err
	}
	return fitToSnapshots(s, s.snapshots)
}

// CompactHoles compacts damaged records out of the log as far as the newest snapshot covers them; backfill replaces their
// entries. It returns the damage that remains.
func CompactHoles(jg *journal.Group, snaps *groupstate.SnapshotStore) error {
	damage := jg.Damaged()
	newest, _ := snaps.Newest()
	var first *journal.CorruptError
	if !errors.As(damage, &first) || first.Index == 0 || first.Index > newest.Index {
		return damage
	}
	// A log that contradicts an installed snapshot must be cleared instead.
	if same, err := MatchesSnapshot(jg, snaps); err != nil {
		return err
	} else if !same {
		return damage
	}
	if err := jg.CompactPrefix(newest.Index); err != nil {
		return err
	}
	return jg.Damaged()
}

// MatchesSnapshot reports whether the log is known to match the newest snapshot. The error is fault.ErrLogUnavailable.
func MatchesSnapshot(jg *journal.Group, snaps *groupstate.SnapshotStore) (bool, error) {
	newest, _ := snaps.Newest()
	at, err := jg.ReadCopy(newest.Index)
	return err == nil && at.Term == newest.Term || fault.IsLost(err) && snaps.NewestIsLocal(), fault.AsUnavailable(err)
}

// fitToSnapshots reconciles the log with the newest snapshot before raft reads them. It clears a log that ends before the
// snapshot or contradicts it (see raftnode.HealLog), keeping the records known to be committed. A gap between the snapshot
// and the start of the log is fault.ErrDamaged.
func fitToSnapshots(store Store, snaps *groupstate.SnapshotStore) error {
	first, last := store.Group.FirstIndex(), store.Group.LastIndex()
	newest, ok := snaps.Newest()
	for _, d := range snaps.Damaged() {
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
	held := false // compacted records may remain
	jg.EachRecord(func(journal.RecordInfo) bool {
		held = true
		return false
	})
	_, err := jg.GetStable([]byte(raftnode.TermKey))
	return held || err == nil
}

// SalvagedKey is set by an offline salvage and cleared by CheckSalvaged.
const SalvagedKey = "geminga.salvaged"

// CheckSalvaged marks a salvaged replica as diverged if the record shows other replicas after all, which may have moved on.
// Those still joining do not count.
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
