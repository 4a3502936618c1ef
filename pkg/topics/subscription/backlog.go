package subscription

import (
	"math"
	"sync"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/observe/series"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
	"geminga/pkg/sys/ring"
)

// Backlog is what a subscription has not acknowledged. As in Pulsar, bytes counts everything from the first such entry on,
// because all of it has to be kept.
type Backlog struct {
	Entries int64
	Bytes   int64 // an estimate, for stats
	First   ledger.Position
}

// backlogTracker measures the size and age of a subscription's backlog, and what has expired from it. It runs on the
// subscription's executor. The zero value, for a non-persistent topic, has no backlog.
type backlogTracker struct {
	exec       *executor.Executor
	log        Log
	cursor     *cursor.Cursor
	readQueues *sync.Map // *readQueue by executor
	ended      bool      // the subscription has ended

	oldest       ledger.Position // the backlog's first entry when it was last read
	oldestMillis int64           // its publish time; 0: none or unknown
	refreshing   bool            // refreshOldest is reading

	expired     series.Meter
	lastExpired time.Time
}

// Backlog measures what is not acknowledged. A subscription that has ended, or whose topic is not persistent, has none.
func (s *Subscription) Backlog() Backlog { return s.backlog.measure() }

// BacklogEntries returns the number of entries that are not acknowledged, even after the subscription's end.
func (s *Subscription) BacklogEntries() int64 { return s.cursor.Backlog() }

func (t *backlogTracker) measure() Backlog {
	if t.ended || t.cursor == nil {
		return Backlog{}
	}
	entries := t.cursor.Backlog()
	if entries == 0 {
		return Backlog{}
	}
	mark := t.cursor.MarkDeleted()
	return Backlog{entries, t.log.BytesAfter(mark), t.log.Next(mark)}
}

// countExpired counts the backlog up to p as expired, before it is skipped.
func (t *backlogTracker) countExpired(p ledger.Position) {
	if n := t.cursor.BacklogTo(p); n > 0 {
		t.lastExpired = time.Now()
		t.expired.Add(t.lastExpired, n, max(0, t.measure().Bytes-t.log.BytesAfter(p)))
	}
}

// findOldest returns the backlog's first entry, and whether oldestMillis is up to date without reading it.
func (t *backlogTracker) findOldest() (first ledger.Position, known bool) {
	b := t.measure()
	if b.Entries == 0 {
		t.oldest, t.oldestMillis = b.First, 0
	}
	return b.First, t.oldest == b.First
}

// readOldest gives done the publish time of the backlog's first entry; 0 if there is none or it cannot be read. done may run
// inline.
func (t *backlogTracker) readOldest(done func(millis int64)) {
	first, known := t.findOldest()
	if known {
		done(t.oldestMillis)
		return
	}
	var millis int64
	t.log.Scan(t.exec, first, func(e ledger.Entry) bool {
		if at := entryformat.PublishTime(e.Payload.Data); at != math.MaxInt64 {
			millis = at
		}
		t.oldest, t.oldestMillis = e.Position, millis
		return false
	}, func(error) { done(millis) })
}

const (
	// oldestWait is how long stats wait for the age of a backlog. After that they use the entry that was read before.
	oldestWait = 200 * time.Millisecond
	// oldestReadsAtOnce limits, per executor, the reads that a scrape of many backlogs sends to the bookies.
	oldestReadsAtOnce = 8
)

// refreshOldest is readOldest for stats: it queues the read, and calls done within oldestWait, perhaps inline.
func (t *backlogTracker) refreshOldest(done func()) {
	if _, known := t.findOldest(); known || t.refreshing {
		done()
		return
	}
	t.refreshing = true
	once := sync.OnceFunc(done)
	timer := t.exec.After(oldestWait, executor.Func(once))
	found, _ := t.readQueues.LoadOrStore(t.exec, &readQueue{})
	q := found.(*readQueue)
	q.waiting.Push(func() {
		t.readOldest(func(int64) {
			t.refreshing = false
			timer.Stop()
			once()
			q.running--
			t.exec.Post(q)
		})
	})
	q.Run()
}

// readQueue holds the reads of refreshOldest on one executor.
type readQueue struct {
	running int
	waiting ring.Queue[func()]
}

// Run starts the reads for which there is room.
func (q *readQueue) Run() {
	for q.running < oldestReadsAtOnce && q.waiting.Len() > 0 {
		q.running++
		q.waiting.Pop()()
	}
}
