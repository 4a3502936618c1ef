package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geminga/pkg/backups/archive"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/clusteruuid"
)

// This file has what only an operator can decide: who owns a folder.

// Errors of decisions.
var (
	ErrStillRunning = errors.New("the other cluster is still running")
	ErrNoCluster    = errors.New("no store has objects of that cluster")
	ErrBadAdoption  = errors.New("the adoption is refused")
)

// TakeOver ends a fork whose other histories are gone. It fails if one of them answers.
func (h *History) TakeOver(ctx context.Context, places []*Place) (err error) {
	var removed removedMarkers
	defer func() { err = removed.putBackIfRunning(ctx, err) }()
	for _, p := range places {
		found, err := h.sortMarkers(ctx, p)
		if err != nil {
			return err
		}
		if _, err := h.Claim(ctx, p); err != nil {
			return err
		}
		others := slices.DeleteFunc(found.foreign, isAdoption)
		removed.add(p, others)
		if err := h.dismiss(ctx, p, p.Cluster, others); err != nil {
			return err
		}
	}
	if err := h.awaitAnswers(ctx); err != nil {
		return err
	}
	for _, p := range places {
		if err := h.finishTakeOver(ctx, p); err != nil {
			return err
		}
	}
	directories, err := h.directories(ctx)
	if err != nil {
		return err
	}
	return h.stores.editState(ctx, func(st *State) error {
		st.endFork(directories)
		return nil
	})
}

// removedMarkers were deleted to see whether their writers answer. If the decision is refused they must come back, because some may
// be the only sign of a further history that is stopped.
type removedMarkers []func(context.Context) error

func (r *removedMarkers) add(p *Place, markers []marker) {
	for _, m := range markers {
		*r = append(*r, func(ctx context.Context) error { return p.Put(ctx, m.key(), nil) })
	}
}

func (r *removedMarkers) putBack(ctx context.Context) (err error) {
	for _, put := range *r {
		err = errors.Join(err, put(ctx))
	}
	return err
}

func (r *removedMarkers) putBackIfRunning(ctx context.Context, outcome error) error {
	if errors.Is(outcome, ErrStillRunning) {
		return errors.Join(outcome, r.putBack(ctx))
	}
	return outcome
}

// CheckNotRunning returns ErrStillRunning if another cluster answers in a store. It takes some seconds, and leaves the store as it was.
func (h *History) CheckNotRunning(ctx context.Context, p *Place, cluster string) (err error) {
	markers, err := listMarkers(ctx, p, markersPrefix(cluster))
	markers = slices.DeleteFunc(markers, isAdoption)
	if err != nil || len(markers) == 0 {
		return err
	}
	var removed removedMarkers
	removed.add(p, markers)
	defer func() { err = errors.Join(err, removed.putBack(ctx)) }()
	if err := deleteMarkers(ctx, p, markers); err != nil {
		return err
	}
	if err := h.awaitAnswers(ctx); err != nil {
		return err
	}
	return checkNoAnswer(ctx, p, cluster)
}

func checkNoAnswer(ctx context.Context, p *Place, cluster string) error {
	markers, err := listMarkers(ctx, p, markersPrefix(cluster))
	if slices.ContainsFunc(markers, func(m marker) bool { return !isAdoption(m) }) {
		return fmt.Errorf("%w: %s has just written to the store %q", ErrStillRunning, cluster, p.Name)
	}
	return err
}

func isAdoption(m marker) bool { return m.adopter() != "" }

// finishTakeOver also ends an adoption of this cluster. The adopter keeps its holds.
func (h *History) finishTakeOver(ctx context.Context, p *Place) error {
	found, err := h.survey(ctx, p)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(found.foreign, func(m marker) bool { return !isAdoption(m) }) {
		return fmt.Errorf("%w: it has just written to the store %q. Stop it for good, or run geminga stores separate on the clone",
			ErrStillRunning, p.Name)
	}
	return deleteMarkers(ctx, p, found.foreign)
}

// dismiss deletes the markers of histories that are said to be gone. This cluster first passes the ledger ids that they have used,
// since a later restore learns those from the markers, and since objects with higher ids count as a sign of a fork.
func (h *History) dismiss(ctx context.Context, p *Place, cluster string, markers []marker) error {
	listing := archive.Listing{}
	if err := listing.List(ctx, p, archive.ClusterPrefix(cluster)); err != nil {
		return err
	}
	var last ledger.ID
	for series := range listing {
		last = max(last, series.Ledger)
	}
	for _, m := range markers {
		last = max(last, m.lastLedger())
	}
	if err := h.checkLedgerID(ctx, last); err != nil {
		return err
	}
	if err := h.RaiseLedgerCounter(ctx, last); err != nil {
		return err
	}
	if _, err := h.Claim(ctx, p); err != nil {
		return err
	}
	return deleteMarkers(ctx, p, markers)
}

func (h *History) checkLedgerID(ctx context.Context, id ledger.ID) error {
	own, err := h.LastLedger(ctx)
	if err == nil && own <= ledger.MaxPackedID && id > ledger.MaxPackedID {
		return ledger.ErrLargeIDs
	}
	return err
}

// BeginSeparation gives the cluster new folders, unless an unfinished separation has done that. The caller then has it hold what it
// needs in the old ones, and calls FinishSeparation. Until then its old markers keep the other history from deleting anything.
func (h *History) BeginSeparation(ctx context.Context) error {
	places, err := h.stores.Places(ctx)
	if err != nil {
		return err
	}
	st, err := h.stores.State(ctx)
	if err != nil || st.Leaving != "" {
		return err
	}
	id := clusteruuid.New()
	for _, p := range places {
		token, err := h.stores.token(ctx, p)
		if err != nil {
			return err
		}
		if _, err := h.Claim(ctx, p); err != nil {
			return err
		}
		if err := (&Place{p.Store, p.Name, id}).putToken(ctx, token); err != nil {
			return err
		}
	}
	return h.stores.editStateForGood(ctx, func(st *State) error {
		if st.Leaving == "" {
			st.Leaving, st.ID = st.ID, id
		}
		return nil
	})
}

// FinishSeparation takes the cluster's markers out of its old folders, which lets the other history delete again.
func (h *History) FinishSeparation(ctx context.Context, places []*Place) error {
	st, err := h.stores.State(ctx)
	if err != nil || st.Leaving == "" {
		return err
	}
	for _, p := range places {
		found, err := h.sortMarkers(ctx, &Place{p.Store, p.Name, st.Leaving})
		if err != nil {
			return err
		}
		if _, err := h.Claim(ctx, p); err != nil {
			return err
		}
		if err := deleteMarkers(ctx, p, found.own); err != nil {
			return err
		}
	}
	directories, err := h.directories(ctx)
	if err != nil {
		return err
	}
	return h.stores.editState(ctx, func(st *State) error {
		st.Leaving = ""
		st.endFork(directories)
		return nil
	})
}

// Adoptions says whose objects a cluster deletes in one store, besides its own.
type Adoptions struct {
	// Adopted are the clusters that it has adopted, and those that they had adopted.
	Adopted []string
	// Revived are adopted clusters that have run again since. Nothing of theirs is deleted.
	Revived []string
}

// AdoptionsIn reads them from the store, which alone knows: an adopted cluster that comes back can end its adoption there.
func AdoptionsIn(ctx context.Context, p *Place) (a Adoptions, _ error) {
	markers, err := listMarkers(ctx, p, clustersPrefix)
	count := map[string]int{}
	for _, m := range markers {
		count[m.cluster]++
	}
	owners := []string{p.Cluster}
	for i := 0; i < len(owners); i++ {
		for _, m := range markers {
			switch {
			case m.adopter() != owners[i] || slices.Contains(owners, m.cluster):
			case count[m.cluster] > 1:
				a.Revived = append(a.Revived, m.cluster)
			default:
				owners = append(owners, m.cluster)
			}
		}
	}
	a.Adopted = owners[1:]
	return a, err
}

// Adopt makes this cluster the one that deletes the objects and backups of another, which is gone. It fails if that one answers.
// It returns the clusters that had adopted it before.
func (h *History) Adopt(ctx context.Context, places []*Place, cluster string) (displaced []string, err error) {
	var removed removedMarkers
	defer func() { err = removed.putBackIfRunning(ctx, err) }()
	var sources []*Place
	for _, p := range places {
		has, err := h.beginAdoption(ctx, p, cluster, &removed)
		if err != nil {
			return nil, err
		}
		if has {
			sources = append(sources, p)
		}
	}
	if len(sources) == 0 {
		return nil, fmt.Errorf("%w: %.100q", ErrNoCluster, cluster)
	}
	if err := h.awaitAnswers(ctx); err != nil {
		return nil, err
	}
	for _, p := range sources {
		if err := checkNoAnswer(ctx, p, cluster); err != nil {
			return nil, err
		}
	}
	for _, p := range sources {
		earlier, err := markAdopted(ctx, p, cluster)
		if err != nil {
			return nil, err
		}
		displaced = append(displaced, earlier...)
	}
	return slices.Compact(slices.Sorted(slices.Values(displaced))), nil
}

// beginAdoption reports whether a store knows a cluster, and deletes that one's markers, so that it shows itself if it runs.
func (h *History) beginAdoption(ctx context.Context, p *Place, cluster string, removed *removedMarkers) (has bool, _ error) {
	if cluster == p.Cluster {
		return false, fmt.Errorf("%w: that is this cluster", ErrBadAdoption)
	}
	if has, err := HasCluster(ctx, p, cluster); err != nil || !has {
		return false, err
	}
	markers, err := listMarkers(ctx, p, markersPrefix(cluster))
	if err != nil {
		return false, err
	}
	markers = slices.DeleteFunc(markers, isAdoption)
	removed.add(p, markers)
	return true, h.dismiss(ctx, p, cluster, markers)
}

// markAdopted takes the place of earlier adopters, and returns them. They keep their holds, and so lose nothing.
func markAdopted(ctx context.Context, p *Place, cluster string) (earlier []string, _ error) {
	mine := marker{cluster, adoptedBy + p.Cluster}
	if err := archive.PutVerified(ctx, p, mine.key(), nil); err != nil {
		return nil, err
	}
	markers, err := listMarkers(ctx, p, markersPrefix(cluster))
	if err != nil {
		return nil, err
	}
	markers = slices.DeleteFunc(markers, func(m marker) bool { return m == mine || !isAdoption(m) })
	for _, m := range markers {
		earlier = append(earlier, m.adopter())
	}
	return earlier, deleteMarkers(ctx, p, markers)
}

// Disown undoes Adopt. What has been deleted since stays deleted.
func (h *History) Disown(ctx context.Context, places []*Place, cluster string) error {
	found := false
	for _, p := range places {
		adoptions, err := AdoptionsIn(ctx, p)
		if err != nil {
			return err
		}
		markers, err := listMarkers(ctx, p, markersPrefix(cluster))
		if err != nil {
			return err
		}
		markers = slices.DeleteFunc(markers, func(m marker) bool {
			return m.adopter() != p.Cluster && !slices.Contains(adoptions.Adopted, m.adopter())
		})
		found = found || len(markers) > 0
		if err := deleteMarkers(ctx, p, markers); err != nil {
			return err
		}
	}
	if !found {
		return fmt.Errorf("%w: this cluster has not adopted %.100q", ErrBadAdoption, cluster)
	}
	return nil
}
