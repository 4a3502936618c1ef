package offsetlog

import (
	"errors"
	"sync"
	"sync/atomic"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/messaging/kafkaoffset"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// Errors of requests. Any other is one of the storage.
var (
	ErrOutOfRange = errors.New("the offset is before the start of the log or after its end")
	ErrClosed     = errors.New("the topic is closed or has moved")
)

// Tail is the confirmed end of a log.
type Tail struct {
	Last       ledger.Position // of the last entry
	End        int64           // the offset after it
	Stable     int64           // the first offset of the oldest open transaction, or End
	LatestTime int64           // the largest timestamp up to it
}

// Limit returns the offset at which a reader stops.
func (t Tail) Limit(committed bool) int64 {
	if committed {
		return t.Stable
	}
	return t.End
}

// Log is one ownership of a topic that has offsets.
type Log struct {
	managed     *managedledger.ManagedLedger
	exec        *executor.Executor
	firstLedger ledger.ID       // earlier entries have no offsets
	earlier     *NumberingTable // of the entries in the log that do not carry their offsets; nil: all do
	gaps        kafkaoffset.Gaps
	sameTopic   bool // see SameAsBefore

	deleted atomic.Int64 // see SetStart
	oldest  atomic.Pointer[oldestEntry]
	used    atomic.Bool

	readers atomic.Pointer[ReadersBetween]
	source  atomic.Uint32
	trimmed atomic.Pointer[trimmedCount]
	times   timeIndex

	mu      sync.Mutex // guards the three below
	tail    Tail
	closed  bool
	waiters []*Waiter

	waking []func() // scratch of the topic's executor
}

// oldestEntry is the first entry with offsets, as last read.
type oldestEntry struct {
	at     ledger.Position
	offset int64
}

// trimmedCount is the last answer of View.CountTrimmed.
type trimmedCount struct {
	compacted, firstInLog ledger.ID
	entries               int64
}

// New returns the Log of a managed ledger, on the topic's executor. Callbacks will run on exec.
func New(m *managedledger.ManagedLedger, exec *executor.Executor, tail Tail) (*Log, error) {
	stored := m.Offsets()
	l := &Log{managed: m, exec: exec, firstLedger: stored.FirstLedger, gaps: m.Gaps(), tail: tail}
	l.sameTopic = m.Restored() != nil && !m.Restored().Renamed
	l.SetStart(stored.Start)
	l.times.decode(stored.Checkpoint.Times)
	if stored.Numbered {
		l.firstLedger = 0
	}
	if stored.Numbered && stored.Earlier != nil {
		counted, err := DecodeNumbering(stored.Earlier)
		if err != nil {
			return nil, err
		}
		l.earlier = counted.Table(ScanOn(m, exec))
	}
	return l, nil
}

// ScanOn returns what reads a log for a NumberingCounter.
func ScanOn(m *managedledger.ManagedLedger, exec *executor.Executor) ScanNumbering {
	return func(from ledger.Position, visit func(ledger.Entry) bool, done func(error)) {
		m.Scan(exec, from, visit, done)
	}
}

// Earlier returns the offsets of the entries in the log that do not carry theirs, or nil.
func (l *Log) Earlier() *NumberingTable { return l.earlier }

// Gaps returns the offsets that restores have left out.
func (l *Log) Gaps() kafkaoffset.Gaps { return l.gaps }

// SameAsBefore reports that the topic was restored under its own name, so that a position from before is valid in it.
func (l *Log) SameAsBefore() bool { return l.sameTopic }

// Source says what readers get of a topic that has a compacted ledger.
type Source uint32

// The sources.
const (
	LogFirst       Source = iota // the log, and before its start what the compacted ledger has
	LogOnly                      // only the log, so that it has no gaps, and a reader that has missed something is told
	CompactedFirst               // the compacted ledger, and after its end the log
)

// SetSource changes the source, which at first is LogFirst.
func (l *Log) SetSource(s Source) { l.source.Store(uint32(s)) }

// ReadersBetween returns how many readers will next ask for one of the offsets from one up to another. Any goroutine calls it.
type ReadersBetween func(from, to int64) int

// SetReaders lets readers that are near each other share what one of them has got from the bookies.
func (l *Log) SetReaders(between ReadersBetween) { l.readers.Store(&between) }

// Executor returns where the callbacks run that do not run inline. It is a good place to convert entries.
func (l *Log) Executor() *executor.Executor { return l.exec }

// End returns the high watermark: the offset after the last confirmed message.
func (l *Log) End() int64 {
	tail, _ := l.use()
	return tail.End
}

// Stable returns the last stable offset. Every transaction that has messages before it has ended.
func (l *Log) Stable() int64 { return l.Tail().Stable }

// Tail returns both ends at one moment.
func (l *Log) Tail() Tail {
	tail, _ := l.use()
	return tail
}

func (l *Log) use() (_ Tail, closed bool) {
	l.used.Store(true)
	return l.state()
}

func (l *Log) state() (_ Tail, closed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tail, l.closed
}

// Used reports that somebody waits for messages, or has asked for anything since the last call.
func (l *Log) Used() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used.Swap(false) || len(l.waiters) > 0
}

// SetStart hides the records before an offset. The topic calls it when that is stored.
func (l *Log) SetStart(offset int64) { l.deleted.Store(l.gaps.Lowest(offset)) }

// Advance moves the end. The topic calls it on its executor, when the entries are readable.
func (l *Log) Advance(tail Tail) {
	l.mu.Lock()
	l.tail = tail
	l.wakeAndUnlock()
}

// Close wakes all waiters, and makes further requests fail. The topic calls it on its executor.
func (l *Log) Close() {
	l.mu.Lock()
	l.closed = true
	l.wakeAndUnlock()
}

// UsesStore reports that a read may have to wait for an object store.
func (l *Log) UsesStore() bool { return l.managed.UsesStore() }
