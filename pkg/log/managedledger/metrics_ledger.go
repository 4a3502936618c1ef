package managedledger

import (
	"time"

	"geminga/pkg/observe/series"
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

// addStats belong to the topic's executor.
type addStats struct {
	start                                time.Time // the times in ops count from here
	added                                series.Meter
	entries, failed, replicatedBytes     int64
	addLatency, ledgerLatency, entrySize series.Histogram
}

// Activity returns the counts.
func (m *ManagedLedger) Activity(now time.Time) *Activity {
	a, r := &m.appender.stats, m.shared.Activity(now)
	return &Activity{
		Added: a.added.Read(now), Read: r.Read, Fetched: r.Fetched, Reads: r.Reads, Misses: r.Misses, MarkDeletes: r.MarkDeletes,
		AddsFailed: a.failed, ReadsFailed: r.Failed,
		ReplicatedBytes: a.replicatedBytes, Replicas: m.shared.Replicas(m.appender.current.ref),
		AddLatency: a.addLatency.Read(now), LedgerLatency: a.ledgerLatency.Read(now), EntrySize: a.entrySize.Read(now),
	}
}

// countAdded counts the completed ops from the head of the ring to end.
func (a *appender) countAdded(end uint64, entries int, bytes int64) {
	s, now := &a.stats, time.Now()
	clock := now.Sub(s.start)
	sinceAdd, sinceSend, sizes := s.addLatency.At(now), s.ledgerLatency.At(now), s.entrySize.At(now)
	for i := a.pending.head; i != end; {
		first, n := a.pending.at(i), int64(0)
		for ; i != end && a.pending.at(i).times == first.times; i++ {
			if op := a.pending.at(i); !op.Barrier {
				sizes.AddSize(len(op.Payload.Data))
				n++
			}
		}
		sinceAdd.AddLatency(clock-first.times.added, n)
		sinceSend.AddLatency(clock-first.times.sent, n)
	}
	s.entries += int64(entries)
	s.added.Add(now, int64(entries), bytes)
	s.replicatedBytes += bytes * a.shared.Replicas(a.current.ref)
	a.env.Metrics.Added.Add(int64(entries))
	a.env.Metrics.AddedBytes.Add(bytes)
}
