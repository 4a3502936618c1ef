package managedledger

import (
	"errors"
	"log/slog"
	"time"

	"geminga/pkg/log/cursor"
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/log/sharedlog"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/executor"
)

// trimmer removes the closed ledgers that nobody needs. It runs on the topic's executor. A ledger is needed until every durable
// cursor has stored a mark-delete position at or after its last entry, and while Hold, the read limit, a compaction,
// retention or Keeper.Readers keeps it.
//
// Non-durable cursors keep nothing: they skip what is trimmed. The ledger with the last entry stays a little longer:
// see trim_last.go.
//
//	put the list: Ledgers ─▶ Deleting ──▶ new view ──▶ Bookies.Delete ──▶ a later put drops it from Deleting
//
// So Info.Ledgers never names a ledger that may be gone, and Info.Deleting names each one that may be left. After a crash the
// next owner deletes those.
type trimmer struct {
	env          *Env
	opts         *Options
	log          *slog.Logger
	state        *state
	shared       *sharedlog.Log
	list         *ledgerList
	cursors      *cursor.Set
	arrivals     *arrivalIndex
	currentBytes func() int64      // sent to the current ledger
	roll         func(done func()) // ManagedLedger.Roll
	measure      func(done func()) // ManagedLedger.measureForRetention
	keeper       *Keeper           // nil: the ledger with the last entry stays

	segment        Segment
	hold           ledger.Position // see Hold
	holding        bool
	truncateBefore ledger.ID // see Truncate
	compactions    int       // under way
	requests       int       // calls of Trim under way
	pauses         int       // see PauseTrimming
	putting        bool      // or asking Keeper.Readers before that
	again          bool      // trim was called meanwhile
	waiting        []func()  // until neither is the case
	timer          *executor.Timer
}

// maxDeleting bounds Info.Deleting. At the bound, trimming waits for the bookies.
const maxDeleting = 1000

// pausePoll is how often a trim that waits for a backup's cut looks whether that is over.
const pausePoll = 50 * time.Millisecond

// trim takes the ledgers that nobody needs out of the list.
func (t *trimmer) trim() {
	if t.putting {
		t.again = true
		return
	}
	if len(t.unneeded(ledger.Latest)) == 0 {
		return
	}
	t.putting = true
	if t.keeper == nil || t.keeper.Readers == nil {
		t.trimBefore(ledger.Latest)
		return
	}
	t.keeper.Readers(t.trimBefore)
}

// trimBefore goes on when the readers without a cursor have said which is the first entry that they need.
func (t *trimmer) trimBefore(read ledger.Position) {
	if paused := t.env.Paused; paused != nil && paused() && *t.state == stateOpen {
		t.again = true
		t.env.after(pausePoll, t.endTrim)
		return
	}
	unneeded := t.unneeded(read)
	if len(unneeded) == 0 {
		t.endTrim()
		return
	}
	t.list.change(func(info *ledgerlist.Info) {
		info.Trim(unneeded)
		if t.keeper != nil {
			info.NextIndex = t.keeper.NextIndex()
		}
	}, func() {
		t.shared.View.Store(t.shared.View.Load().Without(unneeded))
		t.shared.Backlog.Drop(unneeded)
		t.env.Metrics.trimmed(len(unneeded))
		t.log.Info("ledgers trimmed", "ledgers", len(unneeded), "first", t.shared.Snapshot().First())
		t.list.deleteLedgers()
		t.again = t.again || len(t.waiting) > 0
		t.endTrim()
	})
}

func (t *trimmer) endTrim() {
	again := t.again
	t.putting, t.again = false, false
	if again {
		t.trim()
	}
	if t.putting || *t.state != stateOpen {
		return
	}
	waiting := t.waiting
	t.waiting = nil
	for _, done := range waiting {
		done()
	}
}

// trimAndWait calls done when no trim is under way any more.
func (t *trimmer) trimAndWait(done func()) {
	t.trim()
	if t.putting {
		t.waiting = append(t.waiting, done)
	} else {
		done()
	}
}

// mayTrim is false while the log's user replays entries from a checkpoint, and so does not know its readers either.
func (t *trimmer) mayTrim() bool {
	info := &t.list.info
	recovering := t.keeper == nil && (t.opts.Offsets || info.Offsets.FirstLedger != 0 || info.Transactions != nil)
	return *t.state == stateOpen && !recovering && t.pauses == 0 && !info.Offsets.Numbering
}

// trimAndSchedule is for callers that have closed or dropped a ledger, which may need a later check.
func (t *trimmer) trimAndSchedule() {
	t.trim()
	t.scheduleCheck()
}

// unneeded returns the ledgers to trim, which are the oldest ones. read is the answer of Keeper.Readers.
func (t *trimmer) unneeded(read ledger.Position) (ids []ledger.ID) {
	if !t.mayTrim() {
		return nil
	}
	s := t.shared.Snapshot()
	from, ok := t.firstNeeded(s)
	if !ok {
		return nil
	}
	from = ledger.MinPosition(from, ledger.MaxPosition(read, ledger.Position{Ledger: t.truncateBefore}))
	newerBytes := t.newerBytes(s)
	room := maxDeleting - len(t.list.info.Deleting)
	for i, seg := range s.Segments[:len(s.Segments)-1] {
		newerBytes -= seg.Bytes
		end := s.LastOf(i)
		if !end.Less(from) || len(ids) >= room || t.retained(end, newerBytes) || t.justRestored(end) {
			break
		}
		ids = append(ids, seg.Ref.ID)
	}
	return ids
}

// newerBytes returns the size of the log, without the ledgers whose size is unknown.
func (t *trimmer) newerBytes(s sharedlog.Snapshot) int64 {
	bytes := t.currentBytes()
	for _, seg := range s.Segments {
		bytes += seg.Bytes
	}
	return bytes
}

// firstNeeded returns the first entry that somebody needs, or false while a durable cursor's position is unknown.
func (t *trimmer) firstNeeded(s sharedlog.Snapshot) (ledger.Position, bool) {
	from, ok := t.firstUnread(s)
	if last := s.Last(); last.Ledger >= t.truncateBefore && t.keepsLast(s) {
		from = ledger.MinPosition(from, last)
	}
	if t.holding {
		from = ledger.MinPosition(from, s.Next(t.hold))
	}
	return from, ok
}

// firstUnread returns the first entry that a durable cursor, the next compaction or an open transaction needs, or false as
// firstNeeded does.
func (t *trimmer) firstUnread(s sharedlog.Snapshot) (ledger.Position, bool) {
	from := ledger.Latest
	if c := t.shared.Compacted.Load(); c != nil {
		from = s.Next(c.Horizon)
	} else if t.opts.AwaitCompaction || t.compactions > 0 {
		from = s.First()
	}
	from = ledger.MaxPosition(from, ledger.Position{Ledger: t.truncateBefore})
	if limit := t.shared.ReadLimit.Load(); limit != nil {
		from = ledger.MinPosition(from, s.Next(*limit))
	}
	for _, name := range t.cursors.Durable() {
		mark := t.cursors.StoredMark(name)
		if mark == nil {
			return ledger.Earliest, false
		}
		from = ledger.MinPosition(from, s.Next(*mark))
	}
	return from, true
}

// retained reports that retention keeps the ledger whose last entry is end. newerBytes is the size of the ledgers after it.
func (t *trimmer) retained(end ledger.Position, newerBytes int64) bool {
	limit := t.opts.RetentionBytes
	if limit >= 0 && newerBytes >= limit || end.Ledger < t.truncateBefore || t.opts.RetentionTime == 0 {
		return false
	}
	return t.opts.RetentionTime < 0 || time.Since(t.arrivals.storedAt(end)) < t.opts.RetentionTime
}

// discard deletes a ledger that the metadata no longer names. If that fails, it goes into Info.Deleting. Any goroutine.
func (t *trimmer) discard(ref ledger.Ref) {
	t.env.Bookies.Delete(ref, func(err error) {
		if err == nil || errors.Is(err, ledger.ErrShutdown) {
			return
		}
		t.env.Executor.PostFunc(func() {
			if t.state.live() {
				t.list.change(func(info *ledgerlist.Info) {
					info.Deleting = append(info.Deleting, ledgerlist.DeletingLedger{ID: ref.ID, Group: ref.Group})
				}, t.scheduleCheck)
			}
		})
	})
}

// scheduleCheck polls for what no event announces: the end of retention, an idle topic, and failed deletes to retry.
func (t *trimmer) scheduleCheck() {
	s := t.shared.Snapshot()
	if t.timer != nil || len(s.Segments) == 1 && (s.End < 0 || t.keeper == nil) && len(t.list.info.Deleting) == 0 {
		return
	}
	t.timer = t.env.after(t.opts.RetentionCheckInterval, func() {
		t.timer = nil
		if *t.state != stateOpen {
			return
		}
		t.trim()
		t.freeIdle()
		t.closeSegment()
		t.measure(func() {})
		t.list.deleteLedgers()
		if len(t.list.info.Deleting) > 0 && !t.putting {
			t.list.refresh()
		}
		t.scheduleCheck()
	})
}

// RestoreGrace is how long restored ledgers stay whatever the retention, so that their groups and policies can be put back first.
const RestoreGrace = time.Hour

// graceEnd returns until when the ledger of an entry stays because it was restored; the zero time for another ledger.
func (t *trimmer) graceEnd(p ledger.Position) time.Time {
	if r := t.list.info.Restored; r != nil && p.Ledger <= r.Through && p.Ledger >= t.truncateBefore {
		return time.UnixMilli(r.At).Add(RestoreGrace)
	}
	return time.Time{}
}

func (t *trimmer) justRestored(p ledger.Position) bool { return time.Now().Before(t.graceEnd(p)) }
