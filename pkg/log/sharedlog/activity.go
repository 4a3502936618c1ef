package sharedlog

import (
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/observe/series"
	"geminga/pkg/storage/ledger"
)

// Counters count what the readers and cursors of all logs of a broker do.
type Counters struct {
	Reads, ReadBytes, ReadsFailed, Misses atomic.Int64
	MarkDeletes, Persists, PersistsFailed atomic.Int64
	RangesTruncated, BatchesTruncated     atomic.Int64
}

// readStats are updated by all cursors.
type readStats struct {
	mu                                        sync.Mutex // guards all below
	read, fetched, reads, misses, markDeletes series.Meter
	failed                                    int64
}

// Replicas returns the size of a ledger's group, or 1 if the Bookies do not report it.
func (l *Log) Replicas(ref ledger.Ref) int64 {
	if b, ok := l.Bookies.(interface{ Replicas(ledger.GroupID) int }); ok {
		return int64(max(1, b.Replicas(ref.Group)))
	}
	return 1
}

// CountRead counts what a cursor delivers.
func (l *Log) CountRead(entries []ledger.Entry, err error) {
	s, now, bytes := &l.stats, time.Now(), PayloadBytes(entries)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.failed++
		l.Counters.ReadsFailed.Add(1)
		return
	}
	s.reads.Add(now, 1, 0)
	s.read.Add(now, int64(len(entries)), bytes)
	l.Counters.Reads.Add(1)
	l.Counters.ReadBytes.Add(bytes)
}

// countFetched counts a response from the bookies.
func (l *Log) countFetched(entries []ledger.Entry) {
	s, now, bytes := &l.stats, time.Now(), PayloadBytes(entries)
	l.Counters.Misses.Add(1)
	if c := l.EntryCache; c != nil {
		c.CountMisses(len(entries), bytes)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.misses.Add(now, 1, 0)
	s.fetched.Add(now, int64(len(entries)), bytes)
}

// CountMarkDelete counts a move of a cursor's mark-delete position.
func (l *Log) CountMarkDelete(now time.Time) {
	l.Counters.MarkDeletes.Add(1)
	l.stats.mu.Lock()
	defer l.stats.mu.Unlock()
	l.stats.markDeletes.Add(now, 1, 0)
}

// PayloadBytes returns the size of the entries.
func PayloadBytes(entries []ledger.Entry) (n int64) {
	for i := range entries {
		n += int64(len(entries[i].Payload.Data))
	}
	return n
}

// Activity is what the readers of a log have done since it was opened.
type Activity struct {
	Read, Fetched series.Flow // entries; Fetched were read from the bookies
	Reads, Misses series.Flow // calls; Misses went to the bookies
	MarkDeletes   series.Flow
	Failed        int64
}

// Activity returns the counts.
func (l *Log) Activity(now time.Time) Activity {
	s := &l.stats
	s.mu.Lock()
	defer s.mu.Unlock()
	return Activity{
		Read: s.read.Read(now), Fetched: s.fetched.Read(now), Reads: s.reads.Read(now), Misses: s.misses.Read(now),
		MarkDeletes: s.markDeletes.Read(now), Failed: s.failed,
	}
}
