package tiering

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/metastore"
	"geminga/pkg/sys/jobs"
)

// ErrForked says that another history of this cluster may need objects that this one does not.
var ErrForked = errors.New("the cluster's history has forked, so it deletes nothing in its object stores")

// History finds out whether this cluster is the only one that uses its folders. Its methods block.
//
// A copy of the bookies' disks has the cluster's UUID, and its metadata says the same about every object. After a clone, or after a
// rollback to a snapshot, there are two histories, and each takes for garbage what only the other needs. Nothing in the copy can
// tell it from the original, but the store, which was not copied, can:
//
//	claim   note a new random name in the metadata, write a marker of that name, and delete the earlier ones
//	watch   every few seconds, look for the newest marker. If it is gone, claim
//	prove   claim, wait until any watcher has had its turn, and find no marker whose name the metadata lacks
//
// A history claims before it relies on the store: when it starts, takes a backup, restores, or drops the bookies' copy of a ledger.
// So a copy that was made before that finds a marker which it does not know. A copy that was made after it shares the newest marker
// with the original, and whichever of the two claims first deletes it. The other notices, and claims too. From then on both find a
// marker that they do not know, and neither can prove anything until an operator decides (decide.go).
//
// Not noticed in this way is a copy whose original has been stopped ever since it was made. monitor.go notices that from the
// bookies' files, unless whole disks were copied; such a copy cannot be told from a cluster that was moved to other machines.
//
// A counter in place of the random names would not do, since both histories would count alike. Conditional writes would tell only
// the second of them, and not all stores have those.
type History struct {
	stores *Stores
	meta   *metastore.Store
	poll   time.Duration
	known  atomic.Pointer[ownMarkers]
}

// answerPolls is how many polls a running history has to notice that its marker is gone, and to write another.
const answerPolls = 3

func (h *History) awaitAnswers(ctx context.Context) error {
	jobs.Receive(ctx, time.After(answerPolls*h.poll))
	return context.Cause(ctx)
}

// survey is the markers in the cluster's folder of one store.
type survey struct{ own, foreign []marker }

// Claim writes a new marker, and reports whether the history has forked.
func (h *History) Claim(ctx context.Context, p *Place) (forked bool, _ error) {
	mine, earlier, err := h.reserve(ctx, p)
	if err != nil {
		return false, err
	}
	if err := archive.PutVerified(ctx, p, mine.key(), nil); err != nil && !h.superseded(ctx, p, mine, err) {
		return false, err
	}
	found, err := h.survey(ctx, p)
	if err != nil {
		return false, err
	}
	replaced := slices.DeleteFunc(slices.Clone(found.own), func(m marker) bool { return !slices.Contains(earlier, m.name) })
	return len(found.foreign) > 0, deleteMarkers(ctx, p, replaced)
}

// superseded reports that a marker could not be read back because another broker has replaced it with a later one. That claim
// stands for both.
func (h *History) superseded(ctx context.Context, p *Place, mine marker, err error) bool {
	if !archive.IsDamage(err) {
		return false
	}
	found, err := h.survey(ctx, p)
	item, noItem := h.meta.Get(ctx, markersKey)
	names := decodeMarkers(item)[p.Name]
	at := slices.Index(names, mine.name)
	isLater := func(m marker) bool { return slices.Index(names, m.name) > at }
	return err == nil && noItem == nil && at >= 0 && slices.ContainsFunc(found.own, isLater)
}

// reserve notes the name of a new marker, and returns it with the names that were noted before.
func (h *History) reserve(ctx context.Context, p *Place) (mine marker, earlier []string, _ error) {
	last, err := h.LastLedger(ctx)
	if err != nil {
		return mine, nil, err
	}
	if len((*h.known.Load())[p.Name]) >= 2*rememberedMarkers {
		if err := h.forgetOld(ctx, p); err != nil {
			return mine, nil, err
		}
	}
	err = h.editMarkers(ctx, func(own ownMarkers) {
		mine, earlier = marker{p.Cluster, newMarkerName(last)}, own[p.Name]
		own[p.Name] = append(own[p.Name], mine.name)
	})
	return mine, earlier, err
}

func (h *History) forgetOld(ctx context.Context, p *Place) error {
	listed, err := listMarkers(ctx, p, markersPrefix(p.Cluster))
	if err != nil {
		return err
	}
	return h.editMarkers(ctx, func(own ownMarkers) { own.forgetOld(p.Name, listed) })
}

func (h *History) editMarkers(ctx context.Context, edit func(ownMarkers)) error {
	return h.meta.Retry(ctx, func(ctx context.Context) error {
		item, err := h.meta.Get(ctx, markersKey)
		if err != nil {
			return err
		}
		own := decodeMarkers(item)
		edit(own)
		return h.meta.Put(ctx, markersKey, item.Version, own, metastore.ErrConflict)
	})
}

// sortMarkers lists the store before it reads the metadata, so that a marker of this history is never taken for another's.
func (h *History) sortMarkers(ctx context.Context, p *Place) (found survey, _ error) {
	listed, err := listMarkers(ctx, p, markersPrefix(p.Cluster))
	if err != nil {
		return found, err
	}
	item, err := h.meta.Get(ctx, markersKey)
	own := decodeMarkers(item)
	for _, m := range listed {
		if own.has(m) {
			found.own = append(found.own, m)
		} else {
			found.foreign = append(found.foreign, m)
		}
	}
	return found, err
}

// survey is sortMarkers, and notes the result for all brokers to show.
func (h *History) survey(ctx context.Context, p *Place) (survey, error) {
	found, err := h.sortMarkers(ctx, p)
	if err != nil {
		return found, err
	}
	directories, err := h.directories(ctx)
	if err != nil {
		return found, err
	}
	began := false
	err = h.stores.editState(ctx, func(st *State) error {
		st.compareDirectories(directories)
		if st.ID != p.Cluster || st.Left(p.Name) {
			return nil
		}
		_, before := st.Forks[p.Name]
		began = !before && len(found.foreign) > 0
		st.noteFork(p.Name, found.foreign)
		return nil
	})
	if began {
		h.stores.env.Logger.Warn("another copy of this cluster has used the object store; nothing is deleted there until an operator "+
			"decides", "store", p.Name)
	}
	return found, err
}

// Prove succeeds if no other history can need what this one had found to be garbage before the call. It takes some seconds.
func (h *History) Prove(ctx context.Context, p *Place) error {
	if _, err := h.Claim(ctx, p); err != nil {
		return err
	}
	if err := h.CheckSole(ctx, p); err != nil {
		return err
	}
	if err := h.awaitAnswers(ctx); err != nil {
		return err
	}
	return h.CheckSole(ctx, p)
}

// CheckSole returns ErrForked if there is any sign of another history, also in a store that the cluster has moved out of.
func (h *History) CheckSole(ctx context.Context, p *Place) error {
	found, err := h.survey(ctx, p)
	if err != nil {
		return err
	}
	st, err := h.stores.State(ctx)
	if err != nil {
		return err
	}
	st.noteFork(p.Name, found.foreign)
	return st.Fork()
}

func (st *State) noteFork(store string, foreign []marker) {
	delete(st.Forks, store)
	for _, m := range foreign {
		if m.written().After(st.Forks[store]) {
			st.Forks[store] = m.written()
		}
	}
}

// Fork returns ErrForked with its evidence and with what to do, or nil.
func (st *State) Fork() error {
	if st.Leaving != "" {
		return fmt.Errorf("%w: its separation from the other history is not finished. Run: geminga stores separate", ErrForked)
	}
	evidence := st.Suspicion
	for _, name := range slices.Sorted(maps.Keys(st.Forks)) {
		evidence = fmt.Sprintf("another copy of this cluster has written to the store %q, last at %s", name,
			st.Forks[name].Format(time.RFC3339))
		if st.Forks[name].Unix() == 0 {
			evidence = fmt.Sprintf("a cluster that was restored from this one has adopted its objects in the store %q", name)
		}
	}
	if evidence == "" {
		return nil
	}
	return fmt.Errorf("%w: %s. If the other one is gone for good, as after a rollback, run geminga stores take-over. "+
		"If both are to go on, run geminga stores separate on the clone", ErrForked, evidence)
}

// Suspect notes evidence of a fork, and returns ErrForked.
func (h *History) Suspect(ctx context.Context, evidence string) error {
	fork := (&State{Suspicion: evidence}).Fork()
	return errors.Join(fork, h.stores.editState(ctx, func(st *State) error {
		st.Suspicion = evidence
		return nil
	}))
}

// LastLedger returns the highest ledger id that this cluster has given out.
func (h *History) LastLedger(ctx context.Context) (ledger.ID, error) {
	item, err := h.meta.Get(ctx, metadata.LedgerCounterKey)
	last, _ := strconv.ParseUint(string(item.Value), 10, 63) // it is absent at first
	return ledger.ID(last), err
}

// RaiseLedgerCounter makes the cluster give out only ledger ids above one.
func (h *History) RaiseLedgerCounter(ctx context.Context, least ledger.ID) error {
	last, err := h.LastLedger(ctx)
	if err == nil && last < least {
		_, err = h.meta.Commit(ctx, metadata.Txn{}.Then(metadata.Add(metadata.LedgerCounterKey, int64(least-last))))
	}
	return err
}

// LastLedgers returns the highest ledger id that each history of each cluster had given out when it last wrote to a store.
func LastLedgers(ctx context.Context, p *Place) (all []ledger.ID, _ error) {
	markers, err := listMarkers(ctx, p, clustersPrefix)
	for _, m := range markers {
		all = append(all, m.lastLedger())
	}
	return all, err
}
