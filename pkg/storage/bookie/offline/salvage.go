package offline

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Why a group is not salvaged.
var (
	// ErrNotStuck means that the log has lost nothing after the newest snapshot.
	ErrNotStuck    = errors.New("there is nothing to salvage")
	ErrHasPeers    = errors.New("the group has other replicas")
	errNothingLeft = errors.New("nothing is left to begin with")
)

// Salvage is the state of a group's only replica after replaying its log without the lost records.
//
//	log       … 40 ┊ 41 to 44 are lost ┊ 45 … 90
//	ledger 7  0 … 30        (31 … 36)    37 … 80     ends at 30: entries behind a gap are dropped
//	ledger 8  0 … 12                     13 … 50     is complete
//
// AcceptLoss makes it permanent. If other replicas turn up at the next start, grouplog.CheckSalvaged discards it.
type Salvage struct {
	Group   ledger.GroupID   `json:"group"`
	Damage  string           `json:"damage"`
	Records []LostRecords    `json:"lostRecords"` // of the log; there may have been more at its end
	Ledgers []SalvagedLedger `json:"ledgers"`
	Entries []Damage         `json:"lostEntries"` // indexed, but missing from the journal
	fsm     *groupstate.FSM
	end     raft.SnapshotMeta // of the log: Index, Term and Configuration
	term    uint64            // the replica's last known term
}

// LostRecords is a range of log indexes.
type LostRecords struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// SalvagedLedger tells how much of a ledger remains.
type SalvagedLedger struct {
	Ledger ledger.ID      `json:"ledger"`
	Last   ledger.EntryID `json:"last"`
	Had    ledger.EntryID `json:"had"` // last entry seen in the log; those after Last are lost
}

// Salvage shows what AcceptLoss would leave of a group, and changes nothing on disk. Later calls of d show that state too.
func (d *Dir) Salvage(ctx context.Context, id ledger.GroupID) (*Salvage, error) {
	snaps, err := d.snapshots(id)
	if err != nil {
		return nil, err
	}
	newest, _ := snaps.Newest()
	g, err := d.damagedGroup(id, newest.Index)
	if err != nil {
		return nil, err
	}
	s := &Salvage{Group: id, Damage: text(g.Damage), Records: []LostRecords{}, Ledgers: []SalvagedLedger{}, Entries: []Damage{}}
	d.Journal.Accept(g.ID)
	a, err := d.restore(id, snaps)
	if err != nil {
		return nil, err
	}
	if max(a.Index, g.Last) == 0 || g.First > a.Index+1 && len(snaps.Damaged()) > 0 {
		return nil, fmt.Errorf("%w: group %d: its snapshots are damaged or gone, and its log does not say what was in them",
			errNothingLeft, id)
	}
	s.fsm, s.end = a.fsm, newest
	s.term, err = d.term(g.ID)
	if err != nil {
		return nil, err
	}
	had, err := d.replaySurvivors(ctx, g, s)
	if err != nil {
		return nil, err
	}
	if err := d.checkNoPeers(s); err != nil {
		return nil, err
	}
	for l, st := range s.fsm.View().Machine.Ledgers() {
		if _, more := had[l]; !more {
			had[l] = st.Last
		}
		s.Ledgers = append(s.Ledgers, SalvagedLedger{l, st.Last, max(st.Last, had[l])})
	}
	a.Index = s.end.Index
	d.applied[id] = a
	r := &VerifyReport{}
	_, err = d.verifyIndex(ctx, *g, r)
	s.Entries = append(s.Entries, r.Damage...)
	return s, err
}

// damagedGroup finds a group that is damaged beyond what its newest snapshot covers: see grouplog.CompactHoles.
func (d *Dir) damagedGroup(id ledger.GroupID, snapshot uint64) (*journal.GroupInfo, error) {
	groups := d.Journal.Groups()
	i := slices.IndexFunc(groups, func(g journal.GroupInfo) bool { return g.ID == uint32(id) })
	if i < 0 {
		return nil, fmt.Errorf("there is no replica of group %d here: inspect groups lists them", id)
	}
	var why *journal.CorruptError
	if !errors.As(groups[i].Damage, &why) || why.Index != 0 && why.Index <= snapshot {
		return nil, fmt.Errorf("%w: the log of group %d has every record that it needs to start; bookied verify looks for other damage",
			ErrNotStuck, id)
	}
	return &groups[i], nil
}

// replaySurvivors applies the surviving records after the snapshot. It returns the former last entries of shortened ledgers.
func (d *Dir) replaySurvivors(ctx context.Context, g *journal.GroupInfo, s *Salvage) (map[ledger.ID]ledger.EntryID, error) {
	had := map[ledger.ID]ledger.EntryID{}
	for i := s.end.Index + 1; i <= g.Last; i++ { // the start of the log may be lost too
		log, err := d.readLog(ctx, g.ID, i)
		if fault.IsLost(err) {
			s.noteLost(i)
			log = &raft.Log{Index: i, Type: raft.LogNoop}
		} else if err != nil {
			return nil, err
		}
		s.apply(log, had)
	}
	return had, nil
}

func (s *Salvage) noteLost(index uint64) {
	if n := len(s.Records); n > 0 && s.Records[n-1].Last == index-1 {
		s.Records[n-1].Last = index
		return
	}
	s.Records = append(s.Records, LostRecords{index, index})
}

// apply applies a record, and notes in had the appends that fail because of an earlier loss.
func (s *Salvage) apply(log *raft.Log, had map[ledger.ID]ledger.EntryID) {
	s.end.Index, s.end.Term = log.Index, max(s.end.Term, log.Term)
	if log.Type == raft.LogConfiguration {
		s.end.Configuration, s.end.ConfigurationIndex = raft.DecodeConfiguration(log.Data), log.Index
	}
	after := log.Type == raft.LogCommand && len(s.Records) > 0
	if after {
		s.create(log.Data)
	}
	results, _ := s.fsm.Apply(log).([]ledger.Result)
	if !after {
		return
	}
	rest := log.Data
	for _, res := range results {
		c, tail, err := ledger.NextCommand(rest)
		if err == nil && c.Op == ledger.OpAppend && errors.Is(res.Err, ledger.ErrNotNext) {
			had[c.Ledger] = max(had[c.Ledger], c.First+ledger.EntryID(c.Count)-1)
		}
		rest = tail
	}
}

// create recreates the ledgers whose create command is lost, so that their topics can open. This may bring a deleted ledger
// back.
func (s *Salvage) create(commands []byte) {
	created := map[ledger.ID]bool{}
	for rest := commands; len(rest) > 0; {
		c, tail, err := ledger.NextCommand(rest)
		if err != nil {
			return
		}
		if _, known := s.fsm.State(c.Ledger); c.Op == ledger.OpAppend && !known && !created[c.Ledger] {
			s.fsm.Recreate(c.Ledger, c.Epoch)
		}
		created[c.Ledger] = created[c.Ledger] || c.Op == ledger.OpCreate
		rest = tail
	}
}

// checkNoPeers returns ErrHasPeers if the Raft configuration, or the record in the local metadata, names another bookie.
func (d *Dir) checkNoPeers(s *Salvage) error {
	self := d.cluster.BookieID
	var others []string
	for _, server := range s.end.Configuration.Servers {
		others = append(others, string(server.ID))
	}
	if d.meta != nil {
		m, err := d.meta.machine()
		if err != nil {
			return err
		}
		var info metadata.GroupInfo
		if it, present := m.Get(metadata.GroupKey(s.Group)); present {
			if err := json.Unmarshal(it.Value, &info); err != nil {
				return fmt.Errorf("record of group %d: %w", s.Group, err)
			}
		}
		others = append(others, info.Members()...)
	}
	slices.Sort(others)
	others = slices.DeleteFunc(slices.Compact(others), func(id string) bool { return id == self })
	if len(others) > 0 {
		return fmt.Errorf("%w: start the bookies %s, and this one, and group %d is repaired", ErrHasPeers,
			strings.Join(others, ", "), s.Group)
	}
	s.end.Configuration = raftnode.ConfigurationOf([]string{self}) // the original entry may be lost
	return nil
}

// AcceptLoss makes the result of Salvage permanent: it writes snapshots of it, clears the group's damage in the journal
// under a higher term, and compacts the log. Other groups are untouched. It can be repeated after a crash.
func AcceptLoss(ctx context.Context, o Options, id ledger.GroupID) (s *Salvage, err error) {
	o.ensureDefaults()
	lock, err := o.FS.Lock(filepath.Join(o.DataDir, datadir.LockFile))
	if err != nil {
		return nil, inUse(o.DataDir, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	o.locked = true
	d, err := Open(ctx, o)
	if err != nil {
		return nil, err
	}
	s, err = d.Salvage(ctx, id)
	size := int64(1 << 20)
	for _, seg := range d.Segments() {
		size = max(size, seg.Size) // so that spare files fit
	}
	if err = errors.Join(err, d.Close()); err != nil {
		return nil, err
	}
	if err := s.persist(&o); err != nil {
		return nil, err
	}
	return s, s.clearDamage(&o, size)
}

// persist replaces all kept snapshots, since an older one would need the damaged log.
func (s *Salvage) persist(o *Options) error {
	snaps, err := groupstate.OpenSnapshotStore(o.FS, groupstate.SnapshotDir(o.DataDir, s.Group), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	s.fsm.Files = snaps
	for range groupstate.SnapshotKept {
		state, err := s.fsm.Snapshot()
		if err != nil {
			return err
		}
		sink, err := snaps.Create(raft.SnapshotVersionMax, s.end.Index, s.end.Term, s.end.Configuration,
			max(s.end.ConfigurationIndex, 1), nil)
		if err != nil {
			return err
		}
		if err := state.Persist(sink); err != nil {
			return err
		}
	}
	return nil
}

func (s *Salvage) clearDamage(o *Options, segmentSize int64) error {
	value := func(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }
	id, _, err := datadir.ReadJournalID(o.FS, o.DataDir)
	if err != nil {
		return err
	}
	j, err := journal.Open(journal.Options{
		Dir: o.JournalDir, FS: o.FS, SegmentSize: segmentSize, SyncData: true, ID: uint64(id), ReadRetryTime: readRetryTime,
		Accept: &journal.Acceptance{Group: uint32(s.Group), Stable: map[string][]byte{
			raftnode.TermKey: value(max(s.term, s.end.Term) + 1), grouplog.JoinIndexKey: value(0), grouplog.BootstrapKey: {1},
			grouplog.SalvagedKey: {1},
		}},
	})
	if err != nil {
		return err
	}
	return errors.Join(j.Group(uint32(s.Group)).CompactPrefix(s.end.Index), j.Close())
}
