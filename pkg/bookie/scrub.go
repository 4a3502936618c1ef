package bookie

import (
	"context"
	"errors"
	"time"

	"geminga/pkg/bookie/offline"
	"geminga/pkg/bookie/replica"
	"geminga/pkg/journal"
	"geminga/pkg/lifetime"
	"geminga/pkg/vfs"
)

// scrubPause is the time between two rounds.
const scrubPause = time.Hour

// scrub reads the indexes and the journal at a bounded rate, verifies the ledgers' running checksums, and schedules
// repairs. It stops no replica.
func (b *Bookie) scrub() {
	b.scrubOnce(b.ctx)
	for lifetime.Pause(b.ctx, scrubPause) == nil {
		b.scrubOnce(b.ctx)
	}
}

// scrubOnce reads the indexes and the journal once.
func (b *Bookie) scrubOnce(ctx context.Context) {
	b.scrubIndexes(ctx)
	begun, places := time.Now(), 0
	found := func(d offline.Damage) {
		if b.reportDamage(d) {
			places++
		}
	}
	check := offline.EntryCheck{Report: found}
	n, err := b.journal.Scrub(ctx, journal.ScrubOptions{
		BytesPerSecond: b.opts.ScrubBytesPerSecond, Visit: check.Visit, VisitKept: check.VisitKept,
		Report: func(c *journal.CorruptError) {
			found(offline.DamageOf(c))
			if c.Index == 0 {
				places += b.checkRecordsAfter(ctx, c)
			}
		},
	})
	wrong := 0
	for _, g := range b.groups.All() {
		wrong += g.Filler.VerifySums(ctx, b.opts.ScrubBytesPerSecond)
	}
	switch {
	case ctx.Err() != nil:
	case err != nil && !errors.Is(err, journal.ErrClosed):
		b.log.Error("the journal cannot be read in full", "error", err)
	default:
		b.metrics.ScrubRounds.Add(1)
		b.log.Info("scrubbed the journal", "bytes", n, "entries", check.Entries, "damaged", places, "wrong", wrong, "took", time.Since(begun))
	}
}

// reportDamage logs damage and has it repaired. It returns false if the bytes are an old copy that nothing needs.
func (b *Bookie) reportDamage(d offline.Damage) bool {
	g := b.groups.Get(d.Group)
	if g != nil && d.Index > 0 && !isNeeded(g, d) {
		b.log.Debug("damage in bytes that nothing needs", "file", d.File, "offset", d.Offset, "group", d.Group, "index", d.Index)
		return false
	}
	b.metrics.Damage.Add(1)
	args := []any{"file", d.File, "offset", d.Offset, "group", d.Group, "index", d.Index, "reason", d.Reason}
	if d.Ledger != nil && d.Entry != nil {
		args = append(args, "ledger", *d.Ledger, "entry", *d.Entry)
	}
	b.log.Error("damage in the journal", args...)
	if g != nil && d.Index > 0 {
		g.Filler.Repair(d.Index)
	}
	return true
}

// checkRecordsAfter finds the unreadable records after damage that names no record, unless the whole disk fails to read.
func (b *Bookie) checkRecordsAfter(ctx context.Context, from *journal.CorruptError) (places int) {
	var damage []offline.Damage
	read := 0
	for _, g := range b.groups.All() {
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
			return lifetime.Pause(ctx, lifetime.AtRate(int64(h.Place.Length), b.opts.ScrubBytesPerSecond)) == nil
		})
	}
	for _, d := range damage {
		if read > 0 && b.reportDamage(d) {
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
func (b *Bookie) scrubIndexes(ctx context.Context) {
	for _, g := range b.groups.All() {
		if err := g.Filler.ScrubIndex(ctx, b.opts.ScrubBytesPerSecond); err != nil && ctx.Err() == nil {
			b.metrics.Damage.Add(1)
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
