package managedledger

import (
	"sync"
	"time"

	"geminga/pkg/ledger"
	"geminga/pkg/series"
)

// Activity is what a managed ledger has done since it was opened.
type Activity struct {
	Added, Read, Fetched series.Flow // entries; Fetched were read from the bookies
	Reads, Misses        series.Flow // calls; Misses went to the bookies
	MarkDeletes          series.Flow

	AddsFailed, ReadsFailed int64
	ReplicatedBytes         int64
	Replicas                int64 // of the current ledger

	AddLatency    series.Distribution // from Add to the completion
	LedgerLatency series.Distribution // from the append to the completion
	EntrySize     series.Distribution
}

// activity counts on the topic's executor, and under mu on those of the cursors.
type activity struct {
	epoch                                time.Time // of the times in ops
	added                                series.Meter
	addsFailed, replicatedBytes          int64
	addLatency, ledgerLatency, entrySize series.Histogram

	mu struct {
		sync.Mutex
		read, fetched, reads, misses, markDeletes series.Meter
		readsFailed                               int64
	}
}

// Activity returns the counts.
func (m *ManagedLedger) Activity(now time.Time) *Activity {
	a, replicas := &m.activity, m.replicas(m.writer.ref)
	a.mu.Lock()
	defer a.mu.Unlock()
	return &Activity{
		Added: a.added.Read(now), Read: a.mu.read.Read(now), Fetched: a.mu.fetched.Read(now),
		Reads: a.mu.reads.Read(now), Misses: a.mu.misses.Read(now), MarkDeletes: a.mu.markDeletes.Read(now),
		AddsFailed: a.addsFailed, ReadsFailed: a.mu.readsFailed, ReplicatedBytes: a.replicatedBytes, Replicas: replicas,
		AddLatency: a.addLatency.Read(now), LedgerLatency: a.ledgerLatency.Read(now), EntrySize: a.entrySize.Read(now),
	}
}

// replicas is 1 where the Bookies do not tell.
func (m *ManagedLedger) replicas(ref ledger.Ref) int64 {
	if b, ok := m.env.Bookies.(interface{ Replicas(ledger.GroupID) int }); ok {
		return int64(max(1, b.Replicas(ref.Group)))
	}
	return 1
}

// countAdded counts the ops from the head of the ring to end, which are stored.
func (m *ManagedLedger) countAdded(end uint64, entries int, bytes int64) {
	a, now := &m.activity, time.Now()
	clock := now.Sub(a.epoch)
	whole, stored, sizes := a.addLatency.At(now), a.ledgerLatency.At(now), a.entrySize.At(now)
	for i := m.ring.head; i != end; {
		first, n := m.ring.at(i), int64(0)
		for ; i != end && m.ring.at(i).times == first.times; i++ {
			if op := m.ring.at(i); !op.Barrier {
				sizes.AddSize(len(op.Payload.Data))
				n++
			}
		}
		whole.AddLatency(clock-first.times.added, n)
		stored.AddLatency(clock-first.times.sent, n)
	}
	a.added.Add(now, int64(entries), bytes)
	a.replicatedBytes += bytes * m.replicas(m.writer.ref)
	m.env.Metrics.Added.Add(int64(entries))
	m.env.Metrics.AddedBytes.Add(bytes)
}

func (m *ManagedLedger) countAddsFailed(n int) {
	m.activity.addsFailed += int64(n)
	m.env.Metrics.AddsFailed.Add(int64(n))
}

// countRead counts what a cursor hands out. Any goroutine.
func (m *ManagedLedger) countRead(entries []ledger.Entry, err error) {
	a, now, bytes := &m.activity, time.Now(), payloadBytes(entries)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.mu.readsFailed++
		m.env.Metrics.ReadsFailed.Add(1)
		return
	}
	a.mu.reads.Add(now, 1, 0)
	a.mu.read.Add(now, int64(len(entries)), bytes)
	m.env.Metrics.Reads.Add(1)
	m.env.Metrics.ReadBytes.Add(bytes)
}

// countFetched counts an answer of the bookies. Any goroutine.
func (m *ManagedLedger) countFetched(entries []ledger.Entry) {
	a, now, bytes := &m.activity, time.Now(), payloadBytes(entries)
	m.env.Metrics.Misses.Add(1)
	if c := m.env.Cache; c != nil {
		c.counts.misses.Add(int64(len(entries)))
		c.counts.missBytes.Add(bytes)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.misses.Add(now, 1, 0)
	a.mu.fetched.Add(now, int64(len(entries)), bytes)
}

func payloadBytes(entries []ledger.Entry) (n int64) {
	for i := range entries {
		n += int64(len(entries[i].Payload.Data))
	}
	return n
}
