package managedledger

import (
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"geminga/pkg/log/entrycache"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/logerror"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
)

// Compaction writes the successor of the compacted ledger; its caller decides what is kept. The list names the new ledger
// before it gets an entry, so whoever opens the topic after a crash deletes it.
//
//	BeginCompaction ──▶ put the list: compacting ──▶ Read, Append … ──▶ Commit: put the list, the old one is deleting ──▶ End
//
// Any goroutine may call its methods, one at a time. Each done runs on another goroutine, and never if the managed ledger ends
// first.
type Compaction struct {
	m        *ManagedLedger
	log      sharedlog.Snapshot
	previous *ledgerlist.Compacted
	result   ledgerlist.Compacted
	// firstLedger is Offsets.FirstLedger.
	firstLedger ledger.ID
	times       ledgerlist.Marks // for Compacted.Times
}

const maxCompactedTimes = 64

var errCompactionDropped = errors.New("the compacted ledger was dropped meanwhile")

// BeginCompaction prepares a compaction of everything that is readable. End must follow, even if done gets an error.
func (m *ManagedLedger) BeginCompaction(done func(error)) *Compaction {
	c := &Compaction{m: m}
	c.post(func() {
		m.trimmer.compactions++
		m.env.Bookies.Create(m.env.Epoch, 0, func(ref ledger.Ref, err error) {
			if err != nil {
				done(err)
				return
			}
			m.env.Executor.PostFunc(func() { c.addToList(ref, done) })
		})
	})
	return c
}

func (c *Compaction) post(f func()) {
	c.m.env.Executor.PostFunc(func() {
		if c.m.state == stateOpen {
			f()
		}
	})
}

func (c *Compaction) addToList(ref ledger.Ref, done func(error)) {
	m := c.m
	if m.state != stateOpen {
		m.env.Bookies.Delete(ref, ignore)
		done(logerror.ErrClosed)
		return
	}
	c.result = ledgerlist.Compacted{ID: ref.ID, Group: ref.Group, Last: ledger.Earliest}
	m.list.change(func(info *ledgerlist.Info) {
		info.DropCompacting()
		info.Compacting = ledgerlist.DeletingLedger{ID: ref.ID, Group: ref.Group}
	}, func() {
		c.log, c.previous = m.shared.Snapshot(), m.Compacted()
		c.result.Horizon, c.firstLedger = c.log.Floor(m.shared.Readable(c.log)), m.Offsets().FirstLedger
		if old := c.previous; old != nil {
			c.result.StartOffset, c.result.HasOffsets = old.StartOffset, old.HasOffsets
		}
		done(nil)
	})
}

// TombstonesNeeded gives done the position after which tombstones must stay: a durable cursor that reads compacted has not
// passed them, and they were stored less than keep ago. A negative keep is no limit.
//
// Kafka's consumers have no cursors. If they use the topic, a tombstone also stays for keep after its first compaction: one of
// them may have read the value just before that.
func (c *Compaction) TombstonesNeeded(keep time.Duration, done func(after ledger.Position)) {
	c.post(func() {
		m, slowest := c.m, ledger.Latest
		keep = cmp.Or(m.opts.TombstoneRetention, keep)
		for _, name := range m.cursors.Durable() {
			if mark := m.cursors.StoredMark(name); mark == nil {
				slowest = ledger.Earliest
			} else if m.cursors.MayReadCompacted(name) {
				slowest = ledger.MinPosition(slowest, *mark)
			}
		}
		if keep >= 0 {
			slowest = ledger.MaxPosition(slowest, m.StoredBy(time.Now().Add(-keep)))
		}
		slowest = ledger.MaxPosition(slowest, m.First().Preceding())
		if m.OffsetsInUse() {
			slowest = ledger.MinPosition(slowest, m.list.info.Offsets.CompactedAgo(keep))
		}
		done(slowest)
	})
}

// Read reads the input, which is the old compacted ledger followed by the log, skipping so many entries. At the end done gets
// no entries. done releases the payloads, and may run inline.
func (c *Compaction) Read(skip int64, done func([]ledger.Entry, error)) {
	max := ledger.Limits{Entries: 1000, Bytes: 4 << 20}
	if old := c.previous; old != nil {
		if skip < old.Entries {
			c.m.shared.ReadCompacted(old, skip, max, func(kept []sharedlog.CompactedEntry, err error) {
				entries := make([]ledger.Entry, len(kept))
				for i := range kept {
					entries[i] = kept[i].Entry
				}
				done(entries, err)
			})
			return
		}
		skip += c.log.Rank(old.Horizon) - old.Entries
	}
	max.Entries = int(min(int64(max.Entries), c.log.Rank(c.result.Horizon)-skip))
	if max.Entries <= 0 {
		done(nil, nil)
		return
	}
	p := c.log.Nth(skip + 1)
	c.m.shared.Fetch(c.log, entrycache.Span{Ledger: p.Ledger, First: p.Entry, Max: max}, func(entries []ledger.Entry, err error) {
		if err == nil && !c.result.HasOffsets && c.firstLedger != 0 && p.Ledger >= c.firstLedger {
			c.result.StartOffset, c.result.HasOffsets = c.m.env.FirstOffset(entries[0].Payload.Data), true
		}
		done(entries, err)
	})
}

// StartAt gives the first offset of an input that begins with numbered entries, which do not carry theirs.
func (c *Compaction) StartAt(offset int64) {
	if !c.result.HasOffsets {
		c.result.StartOffset, c.result.HasOffsets = offset, true
	}
}

// PreviousHorizon returns the position up to which the input comes from the old compacted ledger.
func (c *Compaction) PreviousHorizon() ledger.Position {
	if c.previous == nil {
		return ledger.Earliest
	}
	return c.previous.Horizon
}

// EndAt makes the input end with an entry of the log, at the earliest where the old compacted ledger does. The rest is left for
// another compaction.
func (c *Compaction) EndAt(last ledger.Position) {
	c.result.Horizon = ledger.MaxPosition(c.PreviousHorizon(), ledger.MinPosition(last, c.result.Horizon))
}

// Append stores copies of at least one entry, in the order of their positions.
func (c *Compaction) Append(kept []sharedlog.CompactedEntry, done func(error)) {
	r, payloads := &c.result, make([]ledger.Payload, len(kept))
	first := ledger.EntryID(r.Entries)
	if first == 0 {
		r.First = kept[0].Position
	}
	for i := range kept {
		payloads[i].Data = kept[i].Encode()
		r.Entries, r.Bytes, r.Last = r.Entries+1, r.Bytes+int64(len(payloads[i].Data)), kept[i].Position
	}
	c.noteTimes(kept)
	c.m.env.Bookies.Append(r.Ref(), c.m.env.Epoch, first, payloads, &compactionAppend{
		last: ledger.EntryID(r.Entries - 1), done: done,
	})
}

func (c *Compaction) noteTimes(kept []sharedlog.CompactedEntry) {
	if c.m.env.TimeOf == nil {
		return
	}
	var latest int64
	if n := len(c.times); n > 0 {
		latest = c.times[n-1].Value
	}
	for i := range kept {
		latest = max(latest, c.m.env.TimeOf(kept[i].Payload.Data))
	}
	c.times = c.times.Thin(maxCompactedTimes, func(m ledgerlist.Mark) int64 { return latest - m.Value })
	c.times = append(c.times, ledgerlist.Mark{At: c.result.Last, Value: latest})
}

type compactionAppend struct {
	last     ledger.EntryID
	answered atomic.Bool
	done     func(error)
}

// Appended implements ledger.Waiter.
func (a *compactionAppend) Appended(_ ledger.Ref, last ledger.EntryID, err error) {
	if (err != nil || last >= a.last) && a.answered.CompareAndSwap(false, true) {
		a.done(err)
	}
}

// Commit makes what was appended the compacted ledger.
func (c *Compaction) Commit(lastIndex int32, done func(error)) {
	m, r := c.m, c.result
	r.LastIndex, r.Times = lastIndex, c.times.Encode()
	c.post(func() {
		err := errCompactionDropped
		m.list.change(func(info *ledgerlist.Info) {
			if info.Compacting.ID == r.ID {
				info.Compacting = ledgerlist.DeletingLedger{}
				info.DropCompacted()
				info.Compacted, err = &r, nil
				info.Offsets.Compacted(r.Horizon)
			}
		}, func() {
			m.shared.Compacted.Store(m.list.info.Compacted)
			m.env.Bookies.Close(r.Ref(), ledger.EntryID(r.Entries-1), ignore)
			done(err)
		})
	})
}

// End deletes what was not committed, and lets trimming go on.
func (c *Compaction) End() {
	m := c.m
	m.env.Executor.PostFunc(func() {
		if c.result.ID != 0 {
			m.env.Bookies.Abandon(c.result.Ref())
		}
		if m.state != stateOpen {
			return
		}
		m.list.change(func(info *ledgerlist.Info) {
			if info.Compacting.ID == c.result.ID {
				info.DropCompacting()
			}
		}, func() {
			m.trimmer.compactions--
			m.trimmer.trimAndSchedule()
		})
	})
}
