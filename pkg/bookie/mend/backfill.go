package mend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/meters"
	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/bookie/settings"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
)

const (
	// fetchBatch is about how many bytes are asked for at once, if that is no more than a second's.
	fetchBatch = 1 << 20
	// fetchParallel is how many questions of a group are under way.
	fetchParallel = 4
	// fetchRecords is how many records are asked for at once, at most.
	fetchRecords = 4096
	// fetchTimeout is how long the answer to one question may take.
	fetchTimeout = 30 * time.Second
	// fillRetry is how long to wait before what nobody had is asked for again.
	fillRetry = 5 * time.Second
	// fillPoll is how often it is looked whether the replica has applied its log again.
	fillPoll = 100 * time.Millisecond
)

// Filler makes a replica whole: it fetches from the other replicas the entries that the index names and the journal does
// not hold, or holds damaged.
//
//	snapshot installed ──┐
//	bookie started ──────┼─▶ log applied again ──▶ index − journal = lacks ──▶ fetch, check, Keep ──▶ whole
//	damage met ──────────┘         ▲                                              │ nobody has it
//	                               └──────────────────── after a while ───────────┘
//
// Fetched records are durable and missing ones are computed each time, so it resumes after a restart. A snapshot first compacts a
// damaged record out of the log.
type Filler struct {
	Parts
	badIndex atomic.Bool  // the index is damaged, and that was logged
	unread   atomic.Int32 // how often reindexing failed because the disk did not read

	wake        chan struct{} // holds one
	Missing     atomic.Int64  // records, as of the last look
	bytes       atomic.Int64  // of their entries
	Complete    atomic.Bool   // all peers were asked since the last snapshot was installed, or since the start
	Trusted     atomic.Bool   // nothing is known to be lacking: whole, or so before a restart
	asked       atomic.Bool   // as whole, but for replicas on their way out: those may be gone for good
	Applied     atomic.Bool   // what the log had at the start was applied, so it is known whether a snapshot has to come
	Quarantine  quarantine
	Lost        atomic.Pointer[loss]   // entries that no replica has that could be asked; nil: none are known
	touched     map[ledger.ID]struct{} // ledgers of which entries were fetched, and not yet summed; belongs to Run
	written     grouplog.Quarantined   // the quarantine as stored; belongs to Run
	unavailable int                    // appends that nobody had when all were asked last; belongs to Run

	mu       sync.Mutex
	installs int                 // how often the state or the log was replaced, or began to be
	changing int                 // replacements under way
	damaged  map[uint64]struct{} // indexes whose record was found damaged, though the journal may not know
	ahead    uint64              // what others had applied when they lacked something that was asked for
}

// Replica is what a filler asks of the replica that it works for.
type Replica interface {
	Info() *metadata.GroupInfo
	Snapshot(ctx context.Context) error
	SnapshotLeaving(ctx context.Context, trailing uint64) error
	While(ctx context.Context) (context.Context, context.CancelFunc)
	Ended() bool
}

// Parts are the pieces of a replica that its filler works on.
type Parts struct {
	Replica Replica
	ID      ledger.GroupID
	Node    *raftnode.Node
	Store   grouplog.Store
	FSM     *groupstate.FSM
	Opts    *settings.Options
	Metrics *meters.Metrics
	Reserve *datadir.Reserve
	Log     *slog.Logger
}

// NewFiller returns a Filler whose Run begins with a full check.
func NewFiller(p Parts) *Filler {
	f := &Filler{Parts: p, wake: make(chan struct{}, 1), damaged: map[uint64]struct{}{}, touched: map[ledger.ID]struct{}{}, Quarantine: quarantine{ledgers: map[ledger.ID]int{}}}
	f.Trusted.Store(true) // what comes from the own log is here
	f.Signal()
	return f
}

// Serves reports whether there is no reason to believe that entries are lacking.
func (f *Filler) Serves() bool {
	return f.Complete.Load() || f.asked.Load() || f.Trusted.Load() && f.Applied.Load()
}

// Generation tells one state from the next.
func (f *Filler) Generation() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.installs
}

// changes reports whether the state or the log is being replaced.
func (f *Filler) changes() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changing > 0
}

// setComplete notes what is known of the state of a generation.
func (f *Filler) setComplete(generation int, whole, trusted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.installs == generation && f.changing == 0 {
		f.Complete.Store(whole)
		f.Trusted.Store(trusted)
		f.asked.Store(whole)
	}
}

// conclude records the result of asking all peers; err names those that could not be asked.
func (f *Filler) conclude(generation int, lost *string, asked bool, err error) {
	if err == nil {
		f.Lost.Store(f.Lost.Load().now(lost)) // first: see AwaitsLost
		f.setComplete(generation, true, lost == nil)
		return
	}
	f.Lost.Store(f.Lost.Load().anew())
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.installs == generation && f.changing == 0 {
		f.asked.Store(asked)
	}
}

// Signal makes Run check again.
func (f *Filler) Signal() { lifetime.Signal(f.wake) }

// Repair has a damaged record fetched from others.
func (f *Filler) Repair(index uint64) {
	f.mu.Lock()
	_, known := f.damaged[index]
	f.damaged[index] = struct{}{}
	f.mu.Unlock()
	if !known {
		f.Log.Warn("a damaged record is to be fetched from other replicas", "group", f.ID, "index", index)
		f.Signal()
	}
}

// Replacing is called before a snapshot replaces the state, or the log is emptied, and what it returns when that is done: nobody
// is to see the new state and believe it whole, whatever was found out about the old one meanwhile.
//
// A snapshot that was taken here says itself whether nothing was lacking then: a restart need not compare everything before
// it serves. It is compared all the same.
func (f *Filler) Replacing() (done func(trusted bool)) {
	f.replace(1, false)
	return func(trusted bool) {
		f.replace(-1, trusted)
		f.Signal()
	}
}

func (f *Filler) replace(changing int, trusted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.installs++
	f.changing += changing
	f.Complete.Store(false)
	f.asked.Store(false)
	f.Trusted.Store(trusted)
}

// Run keeps a replica whole until it stops.
func (f *Filler) Run(ctx context.Context) {
	ctx, cancel := f.Replica.While(ctx)
	defer cancel()
	behind := f.Store.Group.LastIndex() // what may have been applied before a restart
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}
		for f.Node.Raft.AppliedIndex() < min(behind, f.Node.Raft.LastIndex()) { // a tail that was never committed may be cut
			if lifetime.Pause(ctx, fillPoll) != nil {
				return
			}
		}
		f.Applied.Store(true)
		left, err := f.Backfill(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil || left > 0 || f.Lost.Load() != nil { // what is lost is named until its ledger is deleted
			f.Log.Warn("entries are missing here and could not be fetched; it is tried again", "group", f.ID, "records", left, "error", err)
			if lifetime.Pause(ctx, fillRetry) != nil {
				return
			}
			f.Signal()
		}
	}
}

// Backfill fetches missing records from the peers and returns how many none of them had.
func (f *Filler) Backfill(ctx context.Context) (int, error) {
	if err := f.Store.ClearIfBehind(f.FSM.Applied.Load()); err != nil {
		return 0, err
	}
	began, generation := time.Now(), f.Generation()
	if f.changes() {
		return 0, nil // it is asked for again when that is over
	}
	f.saveQuarantine()
	defer f.saveQuarantine()
	if err := errors.Join(f.reindexIfDamaged(ctx), f.compactDamaged(ctx)); err != nil {
		return 0, err
	}
	lacks, more, unnamed, err := f.Lacks()
	if err != nil {
		return 0, err
	}
	f.Missing.Store(int64(len(lacks)))
	first := len(lacks)
	total := f.touch(lacks)
	f.bytes.Store(total)
	if first > 0 {
		f.setComplete(generation, false, false)
		f.Log.Info("fetching entries from other replicas", "group", f.ID, "records", first, "bytes", total)
	}
	lacks, asked, err := f.askOthers(ctx, lacks)
	if ctx.Err() != nil {
		return len(lacks), ctx.Err()
	}
	f.Missing.Store(int64(len(lacks)))
	if len(lacks) == 0 {
		f.bytes.Store(0)
	}
	if f.outdated(lacks, unnamed) {
		f.Signal()
		return 0, err
	}
	if err == nil {
		f.unavailable = runsIn(lacks)
	}
	if more {
		f.Signal()
		return len(lacks), err
	}
	if !f.checkQuarantine(ctx, generation, lacks) {
		f.setComplete(generation, false, false)
		return len(lacks), ctx.Err()
	}
	lost := lostEntries(lacks, unnamed)
	f.conclude(generation, lost, asked, err)
	if first > 0 && lost == nil {
		f.Log.Info("all entries are here again", "group", f.ID, "records", first, "bytes", total, "took", time.Since(began))
	}
	return len(lacks), err
}

// askOthers fetches from each peer in turn and returns the records that none had. The error names unreachable peers; asked is true
// if all of those are leaving the group.
func (f *Filler) askOthers(ctx context.Context, lacks []runindex.Record) (_ []runindex.Record, asked bool, _ error) {
	var errs []error
	asked = true
	peers := f.others()
	if turn := f.Quarantine.turn(); turn < len(peers) {
		peers = slices.Concat(peers[turn:], peers[:turn])
	}
	for _, peer := range peers {
		if len(lacks) == 0 || ctx.Err() != nil {
			break
		}
		left, err := f.fetchAll(ctx, peer, lacks)
		if lacks = left; err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", peer, err))
			asked = asked && !slices.Contains(f.Replica.Info().Replicas, peer)
		}
	}
	if lacks = slices.DeleteFunc(lacks, f.readsAgain); len(lacks) == 0 {
		return nil, true, nil
	}
	if err := f.follow(ctx); err != nil {
		return lacks, false, errors.Join(append(errs, err)...)
	}
	return lacks, asked, errors.Join(errs...)
}

// follow waits to apply what the peers had applied when they lacked a record: its ledgers may have been deleted.
func (f *Filler) follow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fillRetry)
	defer cancel()
	f.mu.Lock()
	index := f.ahead
	f.mu.Unlock()
	for f.FSM.Applied.Load() < index {
		if lifetime.Pause(ctx, fillPoll) != nil {
			return fmt.Errorf("others may have given up what is not needed any more: they had applied %d, and this one %d", index, f.FSM.Applied.Load())
		}
	}
	return nil
}

// outdated reports whether ledgers were deleted, or cut, while others were asked for what is lacking of them. They may have given it
// up already, and say then that they do not have the record, though they have what others need of it: so it is asked again.
func (f *Filler) outdated(lacks []runindex.Record, unnamed *groupstate.Coverage) bool {
	for i := range lacks {
		if slices.ContainsFunc(lacks[i].Runs, func(n runindex.LedgerRun) bool { return f.gone(n.Ledger, n.Run.First) }) {
			return true
		}
	}
	for id, gaps := range unnamed.Gaps {
		if slices.ContainsFunc(gaps, func(s groupstate.EntryRange) bool { return f.gone(id, s.First) }) {
			return true
		}
	}
	return false
}

// gone reports whether an entry that there was does not exist any more.
func (f *Filler) gone(id ledger.ID, entry ledger.EntryID) bool {
	st, there := f.FSM.State(id)
	return !there || entry > st.Last
}

// readsAgain reports whether a record that nobody else had can be read here after all: the disk had failed for a while.
func (f *Filler) readsAgain(l runindex.Record) bool {
	for _, n := range l.Runs {
		b, err := f.Store.Body(n.Run)
		if err != nil || n.Run.Check(b) != nil || f.Quarantine.Withholds(n.Ledger) {
			return false
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.damaged, l.Index)
	return true
}

// touch adds up what is lacking, and notes of which ledgers it is.
func (f *Filler) touch(lacks []runindex.Record) (bytes int64) {
	for i := range lacks {
		bytes += lacks[i].Bytes()
		for _, n := range lacks[i].Runs {
			f.touched[n.Ledger] = struct{}{}
		}
	}
	return bytes
}

// others returns the peers, former ones included. The leader is first, as the least likely to lack anything.
func (f *Filler) others() []string {
	_, leader := f.Node.Raft.LeaderWithID()
	out := []string{string(leader)}
	for _, id := range slices.Concat(f.Node.Servers(), f.Replica.Info().Members()) {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return slices.DeleteFunc(out, func(id string) bool { return id == "" || id == f.Node.Transport.Self })
}

// compactDamaged compacts applied, damaged records out of the log, so that fetched copies can replace them.
func (f *Filler) compactDamaged(ctx context.Context) error {
	highest, applied := uint64(0), f.Node.Raft.AppliedIndex()
	f.mu.Lock()
	for i := range f.damaged {
		if i <= applied {
			highest = max(highest, i)
		}
	}
	f.mu.Unlock()
	if first := f.Store.Group.FirstIndex(); first == 0 || highest < first {
		return nil
	}
	for range groupstate.SnapshotKept {
		if err := f.Replica.SnapshotLeaving(ctx, f.Store.Group.LastIndex()-highest); err != nil {
			return err
		}
	}
	if len(f.others()) == 0 {
		return nil // nobody has what would take its place
	}
	return f.Store.CompactTo(highest)
}

// DamagedRecords returns the indexes of the records that were found damaged and not fetched since.
func (f *Filler) DamagedRecords() map[uint64]struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.damaged)
}
