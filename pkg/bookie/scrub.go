package bookie

import (
	"context"
	"errors"
	"time"

	"geminga/pkg/bookie/offline"
	"geminga/pkg/bookie/replica"
	"geminga/pkg/journal"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/vfs"
)

// scrubPause is the time between two rounds.
const scrubPause = time.Hour

// scrubber reads the indexes and the journal at a bounded rate, verifies the ledgers' running checksums, and schedules
// repairs. It stops no replica. It may hang on a bad disk, so Close waits for it only for gracefulClose.
type scrubber struct {
	b    *Bookie
	done chan struct{}
}

// startScrub returns nil when scrubbing is off.
func startScrub(b *Bookie) *scrubber {
	if b.opts.ScrubBytesPerSecond < 0 {
		return nil
	}
	s := &scrubber{b: b, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.run(b.ctx)
	}()
	return s
}

func (s *scrubber) wait(ctx context.Context) {
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, gracefulClose)
	defer cancel()
	select {
	case <-s.done:
	case <-ctx.Done():
	}
}

func (s *scrubber) run(ctx context.Context) {
	for {
		s.round(ctx)
		if lifetime.Pause(ctx, scrubPause) != nil {
			return
		}
	}
}

// round reads the indexes and the journal once.
func (s *scrubber) round(ctx context.Context) {
	s.scrubIndexes(ctx)
	begun, places := time.Now(), 0
	var check offline.EntryCheck
	n, err := s.b.journal.Scrub(ctx, journal.ScrubOptions{
		BytesPerSecond: s.b.opts.ScrubBytesPerSecond,
		Report: func(c *journal.CorruptError) {
			d := offline.Damage{
				File: offline.SegmentFile(c.Segment), Group: ledger.GroupID(c.Group), Index: c.Index, Segment: c.Segment, Offset: c.Offset, Reason: c.Reason,
			}
			if s.found(d) {
				places++
			}
			if c.Index == 0 {
				places += s.checkRecordsAfter(ctx, c)
			}
		},
		VisitKept: func(group uint32, k *journal.Kept, p journal.Place) error {
			err := check.VisitKept(group, k, p)
			s.report(&check, &places)
			return err
		},
		Visit: func(group uint32, rec *journal.Record, p journal.Place) error {
			err := check.Visit(group, rec, p)
			s.report(&check, &places)
			return err
		},
	})
	wrong := 0
	for _, g := range s.b.groups.All() {
		wrong += g.Filler.VerifySums(ctx, s.b.opts.ScrubBytesPerSecond)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil && !errors.Is(err, journal.ErrClosed):
		s.b.log.Error("the journal cannot be read in full", "error", err)
	default:
		s.b.metrics.ScrubRounds.Add(1)
		s.b.log.Info("scrubbed the journal", "bytes", n, "entries", check.Entries, "damaged", places, "wrong", wrong, "took", time.Since(begun))
	}
}

func (s *scrubber) report(check *offline.EntryCheck, places *int) {
	for _, d := range check.Damage {
		if s.found(d) {
			*places++
		}
	}
	check.Damage = check.Damage[:0]
}

// found logs damage and has it repaired. It returns false if the bytes are an old copy that nothing needs.
func (s *scrubber) found(d offline.Damage) bool {
	g := s.b.groups.Get(d.Group)
	if g != nil && d.Index > 0 && !isNeeded(g, d) {
		s.b.log.Debug("damage in bytes that nothing needs", "file", d.File, "offset", d.Offset, "group", d.Group, "index", d.Index)
		return false
	}
	s.b.metrics.Damage.Add(1)
	args := []any{"file", d.File, "offset", d.Offset, "group", d.Group, "index", d.Index, "reason", d.Reason}
	if d.Ledger != nil && d.Entry != nil {
		args = append(args, "ledger", *d.Ledger, "entry", *d.Entry)
	}
	s.b.log.Error("damage in the journal", args...)
	if g != nil && d.Index > 0 {
		g.Filler.Repair(d.Index)
	}
	return true
}

// checkRecordsAfter finds the unreadable records after damage that names no record, unless the whole disk fails to read.
func (s *scrubber) checkRecordsAfter(ctx context.Context, from *journal.CorruptError) (places int) {
	var damage []offline.Damage
	read := 0
	for _, g := range s.b.groups.All() {
		g.Store.Group.Held(func(h journal.Held) bool {
			if h.Place.Segment != from.Segment || h.Place.Offset < from.Offset {
				return true
			}
			_, err := g.Store.Group.ReadHeld(h.Index)
			if errors.Is(err, journal.ErrCorrupt) {
				damage = append(damage, offline.Damage{
					File: offline.SegmentFile(from.Segment), Group: g.ID, Index: h.Index, Segment: from.Segment, Offset: h.Place.Offset, Reason: err.Error(),
				})
			}
			if !errors.Is(err, vfs.ErrUnreadable) {
				read++
			}
			return lifetime.Pause(ctx, lifetime.AtRate(int64(h.Place.Length), s.b.opts.ScrubBytesPerSecond)) == nil
		})
	}
	for _, d := range damage {
		if read > 0 && s.found(d) {
			places++
		}
	}
	return places
}

// isNeeded reports whether damage may be in the current copy of a record.
func isNeeded(g *replica.Replica, d offline.Damage) bool {
	p, ok := g.Store.Group.HeldAt(d.Index)
	if !ok || p.Segment == 0 {
		return ok
	}
	return p.Segment == d.Segment && d.Offset >= p.Offset && d.Offset < p.Offset+int64(p.Length)
}

// scrubIndexes reads the layers of all groups once, at the rate at which the journal is read.
func (s *scrubber) scrubIndexes(ctx context.Context) {
	for _, g := range s.b.groups.All() {
		if err := g.Filler.ScrubIndex(ctx, s.b.opts.ScrubBytesPerSecond); err != nil && ctx.Err() == nil {
			s.b.metrics.Damage.Add(1)
			g.Filler.IndexDamaged(err)
		}
	}
}

// compareStates periodically compares each replica with its peers, to find memory corruption and bugs. A replica that
// differs from a majority rebuilds itself; without a majority the difference is only logged (decision 021).
func (b *Bookie) compareStates() {
	for lifetime.Pause(b.ctx, replica.ComparePause) == nil {
		for _, g := range b.groups.All() {
			if err := g.Compare(b.ctx); err != nil && b.ctx.Err() == nil {
				b.log.Debug("the replicas of a group were not compared", "group", g.ID, "error", err)
			}
			if lifetime.Pause(b.ctx, replica.CompareGap) != nil {
				return
			}
		}
	}
}
