package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"geminga/pkg/backups/archive"
	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/log/ledgerlist"
)

// decide carries out an operator's decision about who owns objects. It is for the holder of the lease.
func (s *Service) decide(ctx context.Context, r *Request, p *progress, result *Result) error {
	stores := s.env.Stores
	if err := stores.CheckUpgraded(); err != nil {
		return err
	}
	state, err := stores.State(ctx)
	if err != nil {
		return err
	}
	// The other cluster, or the other history, may have used stores that this one has not.
	if err := s.recognizeStoresOf(ctx, state, cmp.Or(r.Cluster, state.ID)); err != nil {
		return err
	}
	if r.Kind == Separate {
		return s.separate(ctx, r.Force, p)
	}
	if state.Leaving != "" {
		return state.Fork()
	}
	places, err := stores.Places(ctx)
	if err != nil {
		return err
	}
	p.begin(step{text: "waiting for the other cluster to answer"})
	switch r.Kind {
	case Adopt:
		displaced, err := stores.History.Adopt(ctx, places, r.Cluster)
		for _, other := range displaced {
			result.Notes = append(result.Notes, fmt.Sprintf("The cluster %s had adopted them before, and does not delete them any more. "+
				"It keeps the objects that it needs.", other))
		}
		return err
	case Disown:
		return stores.History.Disown(ctx, places, r.Cluster)
	}
	return stores.History.TakeOver(ctx, places)
}

func (s *Service) recognizeStoresOf(ctx context.Context, state *tiering.State, cluster string) error {
	for _, name := range s.env.Stores.Names() {
		if state.Left(name) {
			continue
		}
		store, _ := s.env.Stores.Named(name)
		has, err := tiering.HasCluster(ctx, store, cluster)
		if err == nil && has {
			_, err = s.env.Stores.Recognize(ctx, name)
		}
		if err != nil {
			return fmt.Errorf("the store %q: %w", name, err)
		}
	}
	return nil
}

// separate makes a clone a cluster of its own in the stores. It is then like one that was restored from the other history: it
// holds the objects that it needs of that one's, and has its own backups.
func (s *Service) separate(ctx context.Context, force bool, p *progress) error {
	stores := s.env.Stores
	if !force {
		if err := s.checkForked(ctx); err != nil {
			return err
		}
	}
	if err := stores.History.BeginSeparation(ctx); err != nil {
		return err
	}
	p.begin(step{text: "holding the objects that this cluster needs"})
	places, err := stores.Places(ctx)
	if err != nil {
		return err
	}
	inv, err := s.readLists(ctx)
	if err != nil {
		return err
	}
	for _, place := range places {
		if err := s.holdAndCopyBackups(ctx, place, inv); err != nil {
			return fmt.Errorf("the separation is not finished, and goes on if it is asked for again: the store %q: %w", place.Name, err)
		}
	}
	return stores.History.FinishSeparation(ctx, places)
}

// checkForked keeps a command that is repeated, or is given to both histories, from leaving a folder that nobody owns.
func (s *Service) checkForked(ctx context.Context) error {
	places, err := s.env.Stores.Places(ctx)
	for i := 0; err == nil && i < len(places); i++ {
		err = s.env.Stores.History.CheckSole(ctx, places[i])
	}
	if err == nil {
		return fmt.Errorf("%w: this cluster knows of no other copy of itself. If it has already separated, nothing is left to "+
			"do. If it is a new clone of a cluster that is stopped, add --force", ErrBadRequest)
	}
	if errors.Is(err, tiering.ErrForked) {
		return nil
	}
	return err
}

func (s *Service) holdAndCopyBackups(ctx context.Context, p *tiering.Place, inv *inventory) error {
	old := &tiering.Place{Store: p.Store, Name: p.Name, Cluster: inv.state.Leaving}
	taken, err := s.readHistory(ctx)
	if err != nil {
		return err
	}
	folder, err := manifest.List(ctx, p, old.Cluster)
	if err != nil {
		return err
	}
	ofBackups := needs{}
	var own []manifest.Summary
	for _, b := range folder.Backups {
		var m *manifest.Manifest
		err := withRetries(ctx, func() (err error) { // a backup that counts as damaged is left behind
			m, err = readBackup(ctx, p, &b)
			return err
		}, func(err error) bool { return errors.Is(err, manifest.ErrNoBackup) })
		switch {
		case errors.Is(err, manifest.ErrNoBackup), archive.IsDamage(err):
		case err != nil:
			return err
		case !taken.isOther(&b):
			ofBackups.addBackup(p.Name, b.ID, m)
			own = append(own, b)
		}
	}
	var held []archive.Series
	for _, all := range []needs{inv.needs, ofBackups} {
		for at := range all {
			if at.store == p.Name {
				held = append(held, at.Series)
			}
		}
	}
	if err := manifest.WriteHolds(ctx, p, p.Cluster, held); err != nil {
		return err
	}
	for _, b := range own {
		if err := copyBackup(ctx, old, p, b, func(*ledgerlist.Copy) {}); err != nil {
			return fmt.Errorf("backup %s: %w", b.ID, err)
		}
	}
	return nil
}
