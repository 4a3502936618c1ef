package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
)

// renewHolds holds the objects of other clusters that this one needs, and has no hold on. After a rollback it needs again what its
// other history has let go.
func renewHolds(ctx context.Context, p *tiering.Place, all []*need) error {
	unheld := map[archive.Series]bool{}
	for _, n := range all {
		if series := archive.SeriesOf(&n.ledger); series.Cluster != p.Cluster {
			unheld[series] = true
		}
	}
	if len(unheld) == 0 {
		return nil
	}
	holds, err := manifest.ListHolds(ctx, p)
	if err != nil {
		return err
	}
	for _, h := range holds {
		if h.Holder != p.Cluster {
			continue
		}
		held, err := h.Read(ctx, p)
		if errors.Is(err, archive.ErrDamaged) {
			return nil // it keeps everything of its source, until the collector replaces it
		}
		if err != nil {
			return err
		}
		for _, series := range held {
			delete(unheld, series)
		}
	}
	return manifest.WriteHolds(ctx, p, p.Cluster, slices.Collect(maps.Keys(unheld)))
}

// markHeld fails on a damaged hold, since only its holder knows what that needs.
func (c *collector) markHeld(ctx context.Context) error {
	holds, err := manifest.ListHolds(ctx, c.place)
	if err != nil {
		return err
	}
	for _, h := range holds {
		if !slices.Contains(c.owned.clusters, h.Source) || slices.Contains(c.owned.clusters, h.Holder) {
			continue
		}
		held, err := h.Read(ctx, c.place)
		if errors.Is(err, archive.ErrDamaged) {
			return fmt.Errorf("%w; the next collection of its holder replaces it. If that cluster is gone, run: geminga backup release %s",
				err, h.Holder)
		}
		if err != nil {
			return err
		}
		for _, series := range held {
			c.needed[seriesName{series.Ledger, series.Name}] = true
		}
	}
	return nil
}

// release deletes the holds of the cluster that the request names.
func (c *collector) release(ctx context.Context) error {
	if c.request.Kind != Release || c.request.Store != c.place.Name {
		return nil
	}
	if err := c.prove(ctx); err != nil {
		return err
	}
	holds, err := manifest.ListHolds(ctx, c.place)
	if err != nil {
		return err
	}
	return c.place.Delete(ctx, c.owned.holdsBy(holds, c.request.Holder)...)
}

// shrinkOwnHolds lets other clusters delete the objects that this one has restored and no longer needs. The holds of an adopted
// cluster keep its name, so that they still protect its backups if the adoption is undone.
func (c *collector) shrinkOwnHolds(ctx context.Context) error {
	holds, err := manifest.ListHolds(ctx, c.place)
	if err != nil {
		return err
	}
	byPair := map[string][]manifest.Hold{}
	for _, h := range holds {
		if slices.Contains(c.owned.clusters, h.Holder) {
			byPair[h.Source+"/"+h.Holder] = append(byPair[h.Source+"/"+h.Holder], h)
		}
	}
	var errs []error
	for _, pair := range slices.Sorted(maps.Keys(byPair)) {
		errs = append(errs, c.shrink(ctx, byPair[pair]))
	}
	return errors.Join(errs...)
}

// shrink leaves one hold of a holder on a source, with what is still needed. A damaged hold may have named any of the source's series.
func (c *collector) shrink(ctx context.Context, holds []manifest.Hold) error {
	held, damaged := map[archive.Series]bool{}, false
	for _, h := range holds {
		all, err := h.Read(ctx, c.place)
		switch {
		case errors.Is(err, archive.ErrDamaged):
			damaged = true
		case err != nil:
			return err
		default:
			for _, series := range all {
				held[series] = true
			}
		}
	}
	var kept []archive.Series
	for series := range c.used {
		if held[series] || damaged && series.Cluster == holds[0].Source {
			kept = append(kept, series)
		}
	}
	if len(holds) == 1 && !damaged && len(kept) == len(held) {
		return nil
	}
	return c.replace(ctx, holds, kept)
}

// replace writes a new hold even if an old one has the same series, because a deletion that seemed to fail may yet take that one.
func (c *collector) replace(ctx context.Context, old []manifest.Hold, kept []archive.Series) error {
	if len(old) > 1 { // a store that refuses deletions must not get another hold with each attempt
		if err := c.place.Delete(ctx, manifest.NewHoldKey(old[0].Source, old[0].Holder)); err != nil {
			return err
		}
	}
	if err := c.prove(ctx); err != nil {
		return err
	}
	if err := manifest.WriteHolds(ctx, c.place, old[0].Holder, kept); err != nil {
		return err
	}
	if err := c.lease.renew(ctx); err != nil {
		return err
	}
	keys := make([]string, len(old))
	for i, h := range old {
		keys[i] = h.Key
	}
	if err := c.place.Delete(ctx, keys...); err != nil {
		return err
	}
	c.Objects += len(keys)
	return nil
}
