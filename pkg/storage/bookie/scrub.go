package bookie

import (
	"context"
	"errors"
	"time"

	"geminga/pkg/storage/bookie/offline"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

const scrubPause = time.Hour

// scrubber reads the indexes and the journal at a bounded rate, verifies the ledgers' running checksums, and schedules
// repairs. It stops no replica.
type scrubber struct {
	replica.Deps
	groups *replica.Set
}

func (s *scrubber) run(ctx context.Context) {
	s.runOnce(ctx)
	for jobs.Pause(ctx, scrubPause) == nil {
		s.runOnce(ctx)
	}
}

func (s *scrubber) runOnce(ctx context.Context) {
	for _, g := range s.groups.All() {
		g.Backfiller.Index.Scrub(ctx, s.Opts.ScrubBytesPerSecond)
	}
	begun, places := time.Now(), 0
	found := func(d offline.Damage) {
		if s.reportDamage(d) {
			places++
		}
	}
	check := offline.EntryCheck{Report: found}
	n, err := s.Journal.Scrub(ctx, journal.ScrubOptions{
		BytesPerSecond: s.Opts.ScrubBytesPerSecond, Visit: check.Visit, VisitCopy: check.VisitCopy,
		Report: func(c *journal.CorruptError) {
			found(offline.DamageOf(c))
			if c.Index == 0 {
				places += s.checkRecordsAfter(ctx, c)
			}
		},
	})
	wrong := 0
	for _, g := range s.groups.All() {
		wrong += g.Backfiller.Verifier.VerifyAll(ctx, s.Opts.ScrubBytesPerSecond)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil && !errors.Is(err, journal.ErrClosed):
		s.Log.Error("the journal cannot be read in full", "error", err)
	default:
		s.Metrics.ScrubRounds.Add(1)
		s.Log.Info("scrubbed the journal", "bytes", n, "entries", check.Entries, "damaged", places, "wrong", wrong,
			"took", time.Since(begun))
	}
}

// reportDamage logs damage and has it repaired. It returns false if the bytes are an old copy that nothing needs.
func (s *scrubber) reportDamage(d offline.Damage) bool {
	g := s.groups.Get(d.Group)
	if g != nil && d.Index > 0 && !isNeeded(g, d) {
		s.Log.Debug("damage in bytes that nothing needs", "file", d.File, "offset", d.Offset, "group", d.Group, "index", d.Index)
		return false
	}
	s.Metrics.Damage.Add(1)
	args := []any{"file", d.File, "offset", d.Offset, "group", d.Group, "index", d.Index, "reason", d.Reason}
	if d.Ledger != nil && d.Entry != nil {
		args = append(args, "ledger", *d.Ledger, "entry", *d.Entry)
	}
	s.Log.Error("damage in the journal", args...)
	if g != nil && d.Index > 0 {
		g.Backfiller.Repair(d.Index)
	}
	return true
}

// checkRecordsAfter finds the unreadable records after damage that names no record, unless the whole disk fails to read.
func (s *scrubber) checkRecordsAfter(ctx context.Context, from *journal.CorruptError) (places int) {
	var damage []offline.Damage
	read := 0
	for _, g := range s.groups.All() {
		g.Store.Group.EachRecord(func(h journal.RecordInfo) bool {
			if h.Place.Segment != from.Segment || h.Place.Offset < from.Offset {
				return true
			}
			_, err := g.Store.Group.ReadCopy(h.Index)
			if errors.Is(err, journal.ErrCorrupt) {
				damage = append(damage, offline.Damage{
					File: offline.SegmentFile(from.Segment), Group: g.ID, Index: h.Index, Segment: from.Segment,
					Offset: h.Place.Offset, Reason: err.Error(),
				})
			}
			if !errors.Is(err, vfs.ErrUnreadable) {
				read++
			}
			return jobs.Pause(ctx, jobs.AtRate(int64(h.Place.Length), s.Opts.ScrubBytesPerSecond)) == nil
		})
	}
	for _, d := range damage {
		if read > 0 && s.reportDamage(d) {
			places++
		}
	}
	return places
}

// isNeeded reports whether damage may be in the current copy of a record.
func isNeeded(g *replica.Replica, d offline.Damage) bool {
	p, ok := g.Store.Group.PlaceOf(d.Index)
	if !ok || p.Segment == 0 {
		return ok
	}
	return p.Segment == d.Segment && d.Offset >= p.Offset && d.Offset < p.Offset+int64(p.Length)
}
