package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/grouplog"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/vfs"
)

// Dir is the data directory of a stopped bookie, locked and opened read-only. It is not safe for concurrent use.
//
// The disk does not record which entries are committed. Ledgers and Dump apply the whole log, so a leader may still replace
// the newest entries when the bookie starts.
type Dir struct {
	opts    Options
	cluster *datadir.Cluster
	lock    io.Closer
	Journal *journal.Reader
	meta    *offlineMeta // nil when not a member of the metadata group
	entries EntryCheck
	damage  []Damage // found by entries
	applied map[ledger.GroupID]*Applied
}

// Options says where the data is.
type Options struct {
	DataDir     string // made by Init
	JournalDir  string // default DataDir/journal
	MetadataDir string // default DataDir/metadata, always on the real disk
	FS          vfs.FS // of cluster.json and the journal; default the real disk

	locked bool // the caller has locked the directory
}

func (o *Options) ensureDefaults() {
	settings.SetDefault[vfs.FS](&o.FS, vfs.Disk{})
	settings.SetDefault(&o.JournalDir, filepath.Join(o.DataDir, "journal"))
	settings.SetDefault(&o.MetadataDir, filepath.Join(o.DataDir, "metadata"))
}

// Group describes a replica of a group.
type Group struct {
	Group      ledger.GroupID `json:"group"`
	Kind       string         `json:"kind"`  // ledgers or metadata
	First      uint64         `json:"first"` // index of the first entry of the log, 0 when it is empty
	Last       uint64         `json:"last"`
	Term       uint64         `json:"term"`       // the replica's current term
	LastTerm   uint64         `json:"lastTerm"`   // of the last entry; 0 when it cannot be read
	Bytes      int64          `json:"bytes"`      // of the log's records
	Unreadable int            `json:"unreadable"` // entries of the log
	Damage     string         `json:"damage"`     // why the replica would not start; empty if intact
}

// readRetryTime is the total time spent retrying read errors. It is long because accepting a loss is final.
const readRetryTime = 10 * time.Second

// Open locks a data directory and reads its whole journal. It fails if the bookie runs. Damage is no error: see Verify.
func Open(ctx context.Context, o Options) (*Dir, error) {
	o.ensureDefaults()
	o.FS = vfs.NewReadOnly(o.FS)
	d := &Dir{opts: o, applied: map[ledger.GroupID]*Applied{}}
	d.entries.Report = func(x Damage) { d.damage = append(d.damage, x) }
	if err := d.open(ctx); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Dir) open(ctx context.Context) (err error) {
	o := &d.opts
	d.cluster, err = datadir.ReadCluster(o.FS, o.DataDir)
	if errors.Is(err, fault.ErrNotInitialized) {
		return fmt.Errorf("%s is no data directory of a bookie, or has lost its %s", o.DataDir, datadir.ClusterFile)
	}
	if err != nil {
		return err
	}
	if !o.locked {
		d.lock, err = o.FS.Lock(filepath.Join(o.DataDir, datadir.LockFile))
		if err != nil {
			return inUse(o.DataDir, err)
		}
	}
	id, _, err := datadir.ReadJournalID(o.FS, o.DataDir)
	if err != nil {
		return err
	}
	if _, err := id.Find(o.FS, o.JournalDir); err != nil { // the bookie would refuse it too
		return fmt.Errorf("journal in %s: %w", o.JournalDir, err)
	}
	d.Journal, err = journal.OpenReader(ctx, journal.ReadOptions{
		Dir: o.JournalDir, FS: o.FS, ReadRetryTime: readRetryTime, Visit: d.entries.Visit, VisitCopy: d.entries.VisitCopy,
	})
	if err == nil && len(d.Journal.Segments()) == 0 {
		err = fs.ErrNotExist // the disk may not be mounted
	}
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("no journal in %s: the bookie never ran, or its journal is elsewhere: %w", o.JournalDir, err)
	}
	if err != nil {
		return inUse(o.JournalDir, err)
	}
	member, err := datadir.ReadMembership(o.FS, o.DataDir, d.cluster)
	if err == nil && member.State != datadir.MemberLeft {
		d.meta, err = openOfflineMeta(o.MetadataDir)
	}
	return err
}

func inUse(dir string, err error) error {
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("%s is in use by another process; stop the bookie first: %w", dir, err)
	}
	return fmt.Errorf("cannot read %s: %w", dir, err)
}

// Close unlocks the directory.
func (d *Dir) Close() error {
	var errs []error
	if d.meta != nil {
		errs = append(errs, d.meta.log.Close())
	}
	if d.Journal != nil {
		errs = append(errs, d.Journal.Close())
	}
	if d.lock != nil {
		errs = append(errs, d.lock.Close())
	}
	return errors.Join(errs...)
}

// Segments describes the files of the journal.
func (d *Dir) Segments() []journal.SegmentInfo { return d.Journal.Segments() }

// Groups describes the replicas, the metadata group's first.
func (d *Dir) Groups() []Group {
	var out []Group
	if d.meta != nil {
		out = append(out, d.meta.group())
	}
	for _, g := range d.Journal.Groups() {
		info := Group{
			Group: ledger.GroupID(g.ID), Kind: "ledgers", First: g.First, Last: g.Last, LastTerm: g.LastTerm, Bytes: g.Bytes,
			Unreadable: g.Unreadable, Damage: text(g.Damage),
		}
		term, err := d.term(g.ID)
		info.Term = term
		if err != nil && info.Damage == "" {
			info.Damage = fmt.Sprintf("its term: %v", err)
		}
		out = append(out, info)
	}
	return out
}

func (d *Dir) term(group uint32) (uint64, error) {
	b, err := d.Journal.GetStable(group, []byte(raftnode.TermKey))
	if errors.Is(err, journal.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return grouplog.DecodeUint64(raftnode.TermKey, b)
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Applied is a group's log applied to an empty machine, as if all of it were committed.
type Applied struct {
	Group ledger.GroupID
	Index uint64 // of the last entry that was applied
	Err   error  // why the rest of the log was not applied

	fsm *groupstate.FSM
}

// apply restores a group's newest snapshot and replays its log up to the first unreadable entry.
func (d *Dir) apply(ctx context.Context, g journal.GroupInfo) (*Applied, error) {
	id := ledger.GroupID(g.ID)
	if a := d.applied[id]; a != nil {
		return a, nil
	}
	snaps, err := d.snapshots(id)
	if err != nil {
		return nil, err
	}
	a, err := d.restore(id, snaps)
	if err != nil {
		return nil, err
	}
	a.Err = g.Damage
	if gap := d.gap(g, a.Index); gap != "" {
		a.Err = errors.Join(errors.New(gap), g.Damage)
	}
	for i := max(g.First, a.Index+1); i <= g.Last && g.First > 0; i++ {
		log, err := d.readLog(ctx, g.ID, i)
		if errors.Is(err, journal.ErrCorrupt) {
			a.Err = err
			break
		}
		if err != nil {
			return nil, err
		}
		a.fsm.Apply(log)
		a.Index = i
	}
	d.applied[id] = a
	return a, nil
}

// gap describes what is missing between a group's newest snapshot (0 for none) and its log, or returns "".
func (d *Dir) gap(g journal.GroupInfo, snapshot uint64) string {
	if g.First > snapshot+1 {
		return fmt.Sprintf("the log begins at %d, the newest snapshot ends at %d: what was between is not here", g.First, snapshot)
	}
	if _, err := d.Journal.GetStable(g.ID, []byte(grouplog.BootstrapKey)); err == nil && g.Last == 0 && snapshot == 0 {
		return "the log is empty, and there is no snapshot: all that the group had is not here"
	}
	return ""
}

func (d *Dir) restore(id ledger.GroupID, snaps *groupstate.SnapshotStore) (*Applied, error) {
	newest, ok := snaps.Newest()
	a := &Applied{Group: id, Index: newest.Index, fsm: groupstate.NewFSM(fault.NewHealth(nil))}
	if !ok {
		return a, nil
	}
	_, r, err := snaps.Open(newest.ID)
	if err != nil {
		return nil, err
	}
	return a, a.fsm.Restore(r)
}

func (d *Dir) readLog(ctx context.Context, group uint32, index uint64) (*raft.Log, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var rec journal.Record
	err := d.Journal.Get(group, index, &rec)
	return &raft.Log{Index: index, Term: rec.Term, Type: raft.LogType(rec.Type), Data: rec.Data}, err
}

func (d *Dir) snapshots(id ledger.GroupID) (*groupstate.SnapshotStore, error) {
	s, err := groupstate.ReadSnapshotStore(d.opts.FS, groupstate.SnapshotDir(d.opts.DataDir, id))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("snapshots of group %d: %w", id, err)
	}
	return s, nil
}

// Ledger is a ledger's state after replaying its group's log.
type Ledger struct {
	ID ledger.ID
	ledger.State
	Applied *Applied // how far the log of its group could be applied
}

// Ledgers returns all ledgers, by group and id. The list is stale for a group whose Applied.Err is set.
func (d *Dir) Ledgers(ctx context.Context) ([]Ledger, []*Applied, error) {
	var out []Ledger
	var groups []*Applied
	for _, g := range d.Journal.Groups() {
		a, err := d.apply(ctx, g)
		if err != nil {
			return nil, nil, err
		}
		groups = append(groups, a)
		for id, st := range a.fsm.View().Machine.Ledgers() {
			out = append(out, Ledger{ID: id, State: st, Applied: a})
		}
	}
	return out, groups, nil
}
