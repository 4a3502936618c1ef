package managedledger

import (
	"log/slog"
	"math"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/executor"
	"geminga/pkg/sys/invariant"
)

// ManagedLedger is a topic's log: a list of ledgers, of which the last takes adds. All methods run on the topic's executor
// unless they say otherwise. Each of its jobs belongs to one of the types among its fields.
//
// Invariants:
//
//  1. Ops complete in the order of Add, each once, at consecutive entries of one ledger or the start of the next.
//  2. LastConfirmed never decreases, and is advanced before Completed is called.
//  3. The ledger of a completed op is in the list, with at least that entry, until it is trimmed.
//  4. The content of a confirmed position never changes.
type ManagedLedger struct {
	env   Env
	opts  Options
	key   string
	log   *slog.Logger
	state state

	shared   sharedlog.Log
	list     ledgerList
	appender appender
	trimmer  trimmer
	times    timeIndex
	arrivals arrivalIndex
	sizes    sizeEstimator
	exact    sizeIndex
	cursors  *cursor.Set
	summary  []byte // of the last close

	closeDone  func(error) // of a Close under way
	closeTimer *executor.Timer
}

// state is the lifecycle of a ManagedLedger. Only that changes it; its components read it through a pointer.
type state int

const (
	stateOpen    state = iota
	stateClosing       // no adds; pending ones complete
	stateClosed
	stateLost
)

// live reports that ops may still complete.
func (s state) live() bool { return s == stateOpen || s == stateClosing }

// storedLog is what the metadata has of a managed ledger.
type storedLog struct {
	key     versionedkey.Key
	info    ledgerlist.Info // the value of key
	cursors []metadata.Item
}

// newManagedLedger connects the components.
func newManagedLedger(env Env, opts Options, log *slog.Logger, stored storedLog) *ManagedLedger {
	key, info := stored.key, stored.info
	m := &ManagedLedger{env: env, opts: opts, key: key.Name, log: log}
	m.shared = sharedlog.Log{Bookies: env.Bookies, EntryCache: env.Cache, Executor: env.Executor, Counters: &env.Metrics.Counters}
	m.shared.Archive, m.shared.RestoredThrough = env.Archive, info.RestoredThrough()
	m.shared.Backlog = env.Backlog.NewLog()
	m.shared.LastView.Store(math.MinInt64)
	m.shared.LastMiss.Store(math.MinInt64)
	m.shared.Compacted.Store(info.Compacted)
	m.cursors = cursor.NewSet(m.cursorEnv(), stored.cursors)
	m.list = ledgerList{
		env: &m.env, log: log, state: &m.state, addIndexes: m.addIndexes, lost: m.lose,
		key: key, info: info, deleted: map[ledger.ID]bool{},
	}
	m.times = timeIndex{env: &m.env, state: &m.state, shared: &m.shared, save: m.list.refresh, spans: decodeTimes(info.Times)}
	m.arrivals = arrivalIndex{shared: &m.shared, list: &m.list, marks: ledgerlist.DecodeMarks(info.Arrivals)}
	m.exact = sizeIndex{m: m, marks: ledgerlist.DecodeMarks(info.Sizes)}
	m.sizes = sizeEstimator{env: &m.env, state: &m.state, shared: &m.shared}
	m.trimmer = trimmer{
		env: &m.env, opts: &m.opts, log: log, state: &m.state, shared: &m.shared, list: &m.list, cursors: m.cursors,
		arrivals: &m.arrivals, roll: m.Roll, measure: m.measureForRetention,
		currentBytes: func() int64 { return m.appender.current.bytes }, truncateBefore: info.Offsets.StartLedger,
	}
	m.appender = appender{
		env: &m.env, opts: &m.opts, log: log, state: &m.state, shared: &m.shared, list: &m.list, times: &m.times, cursors: m.cursors,
		events: appenderEvents{
			lost:     m.lose,
			stored:   m.stored,
			switched: m.trimmer.trimAndSchedule,
			closed:   func() { m.finishClose(nil) },
		},
		barrier: barrierTask{a: &m.appender},
		stats:   addStats{start: time.Now()},
	}
	return m
}

// stored updates the indexes when the entries up to last are confirmed.
func (m *ManagedLedger) stored(last ledger.Position) {
	m.arrivals.add(last)
	m.exact.add(ledgerlist.Mark{At: last, Value: m.appender.current.confirmedSize.Load()})
	m.list.refreshSoon()
	m.trimmer.scheduleCheck()
}

func (m *ManagedLedger) addIndexes(info *ledgerlist.Info) {
	info.Times, info.Arrivals = m.times.encode(), m.arrivals.marks.Since(m.First()).Encode()
	info.Sizes, m.exact.unsaved = m.exact.marks.Since(m.First()).Encode(), 0
	if k := m.trimmer.keeper; k != nil && k.Checkpoint != nil {
		info.Offsets.Checkpoint = k.Checkpoint()
	}
	if k := m.trimmer.keeper; k != nil && info.Transactions != nil {
		info.Transactions = k.Transactions()
	}
	if k := m.trimmer.keeper; k != nil && k.Replication != nil {
		info.Replication = k.Replication()
	}
	if r := info.Restored; r != nil && !r.Opened && m.trimmer.keeper != nil && m.trimmer.mayTrim() {
		info.Restored, info.NextIndex = new(*r), m.trimmer.keeper.NextIndex()
		info.Restored.Opened = true
	}
}

// Name returns the metadata key. Any goroutine.
func (m *ManagedLedger) Name() string { return m.key }

// Pending returns the number of ops that have not completed.
func (m *ManagedLedger) Pending() int { return m.appender.pending.len() }

// LastConfirmed returns the last readable entry; its Entry is ledger.NoEntry while the topic has none. Any goroutine.
func (m *ManagedLedger) LastConfirmed() ledger.Position { return m.shared.View.Load().LastConfirmed() }

// First returns the first entry, or where it will be. Any goroutine.
func (m *ManagedLedger) First() ledger.Position { return m.shared.Snapshot().First() }

// Next returns the first entry after p, or where it will be. Any goroutine.
func (m *ManagedLedger) Next(p ledger.Position) ledger.Position { return m.shared.Snapshot().Next(p) }

// Floor returns the last entry at p or before it; its Entry is ledger.NoEntry when there is none. Any goroutine.
func (m *ManagedLedger) Floor(p ledger.Position) ledger.Position { return m.shared.Snapshot().Floor(p) }

// Exists reports that p is a readable entry. Any goroutine.
func (m *ManagedLedger) Exists(p ledger.Position) bool { return m.shared.Snapshot().Exists(p) }

// Nth returns entry n of the log, counted from 1, or the nearest one. Any goroutine.
func (m *ManagedLedger) Nth(n int64) ledger.Position {
	s := m.shared.Snapshot()
	return s.Nth(min(max(n, 1), s.Total()))
}

// Terminated reports whether this owner or an earlier one has called Terminate.
func (m *ManagedLedger) Terminated() bool { return m.list.info.Terminated }

// Terminate records in the list that the topic takes no more messages; it is the topic that refuses them. done runs when
// that is stored, and never if the managed ledger ends first.
func (m *ManagedLedger) Terminate(done func()) {
	m.assertCurrent()
	m.list.change(func(info *ledgerlist.Info) { info.Terminated = true }, done)
}

// Stats describe a managed ledger.
type Stats struct {
	Ledgers int   // with entries, and the current one
	Entries int64 // confirmed
	Bytes   int64 // as far as known
	// CopiedBytes of them are in an object store, and StoreOnlyBytes of those are not on the bookies.
	CopiedBytes, StoreOnlyBytes int64

	LastConfirmed ledger.Position
	Current       ledger.Ref
	Compacted     *ledgerlist.Compacted // nil: none
	Pending       int                   // ops not completed
	Cursors       int                   // open
	Failovers     int                   // ledgers replaced by a failover
	CreatedAt     int64                 // see Info
}

// Stats returns the current figures.
func (m *ManagedLedger) Stats() Stats {
	s := m.shared.Snapshot()
	st := Stats{
		Ledgers: len(s.Segments), Entries: s.Total(), Bytes: m.appender.current.bytes, LastConfirmed: s.Last(),
		Current: m.appender.current.ref,
		Pending: m.appender.pending.len(), Cursors: m.cursors.CountOpen(), Failovers: m.appender.roll.failovers,
		CreatedAt: m.list.info.CreatedAt,
		Compacted: m.Compacted(),
	}
	for _, seg := range s.Segments {
		st.Bytes += seg.Bytes + seg.Estimate
		if seg.Copy != nil {
			st.CopiedBytes += seg.Bytes
		}
		if seg.StoreOnly() {
			st.StoreOnlyBytes += seg.Bytes
		}
	}
	return st
}

func ignore(error) {}

func (m *ManagedLedger) assertCurrent() {
	if invariant.Enabled {
		m.env.Executor.AssertCurrent()
	}
}
