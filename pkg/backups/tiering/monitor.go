package tiering

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"geminga/pkg/backups/objectstore"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// The times of the monitor, in polls. A poll is two seconds by default.
const (
	probePolls = 30
	// claimPolls bounds the age of the marker of a history that is idle, and of the ledger id in its name.
	claimPolls = 150
	// eagerTries is how often in a row a marker is tried at each poll, before that waits for the probes.
	eagerTries = 5
)

// probeTime is short, because an operator waits for the answer.
const probeTime = 3 * time.Second

// Run watches the stores until ctx ends. Every broker probes them, and the leader also keeps the cluster's markers.
func (s *Stores) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, w := range s.all { // each by itself, since a store that hangs must not delay the answer in another
		running.Go(func() { (&monitor{stores: s, store: w}).run(ctx) })
	}
	running.Wait()
}

// monitor watches one store.
type monitor struct {
	stores          *Stores
	store           *watched
	claimed, probed time.Time
	failures        int // in a row
}

func (m *monitor) run(ctx context.Context) {
	poll, name := m.stores.History.poll, m.store.named.Name
	for jobs.Receive(ctx, time.After(poll)) {
		if m.stores.KnownState().Left(name) {
			continue
		}
		probe := time.Since(m.probed) >= probePolls*poll
		if probe {
			m.probed = time.Now()
		}
		if m.stores.env.IsLeader() && (probe || m.failures < eagerTries) {
			m.failures++ // the store counts and logs its errors
			if m.keepMarker(ctx, probe) == nil {
				m.failures = 0
			}
		}
		if probe {
			_ = m.stores.Probe(ctx, name) // it keeps its result
		}
	}
}

// keepMarker claims the store when that is due, or when the newest marker is gone.
func (m *monitor) keepMarker(ctx context.Context, survey bool) error {
	h, name := &m.stores.History, m.store.named.Name
	names := (*h.known.Load())[name]
	claim := time.Since(m.claimed) >= claimPolls*h.poll
	if len(names) == 0 { // the store is unused, or only an older build or another history has used it
		if !survey {
			return nil
		}
		if used, err := m.usedByAnyHistory(ctx); err != nil || !used {
			return err
		}
		claim = true
	}
	if !claim {
		_, err := objectstore.ReadAll(ctx, m.store, marker{m.stores.KnownState().ID, names[len(names)-1]}.key())
		claim = errors.Is(err, objectstore.ErrNotFound)
	}
	if !claim && !survey {
		return nil
	}
	p, err := m.stores.Recognize(ctx, name)
	if err != nil {
		return err
	}
	if !claim {
		_, err = h.survey(ctx, p)
		return err
	}
	if _, err = h.Claim(ctx, p); err == nil {
		m.claimed = time.Now()
	}
	return err
}

func (m *monitor) usedByAnyHistory(ctx context.Context) (bool, error) {
	st, err := m.stores.State(ctx)
	if err != nil {
		return false, err
	}
	return HasCluster(ctx, m.store, st.ID)
}

// Probe asks a store whether it works for this broker and is the one that it was, and writes nothing.
func (s *Stores) Probe(ctx context.Context, name string) error {
	w := s.find(name)
	if w == nil {
		_, err := s.Named(name)
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, probeTime, noAnswer(probeTime))
	defer cancel()
	st, err := s.State(ctx)
	if err != nil {
		return nil // that says nothing about the store
	}
	token, err := s.env.Metadata.Get(ctx, keyOf(name))
	if err != nil {
		return nil
	}
	if p := (&Place{w, name, st.ID}); token.Version != 0 {
		err = p.findToken(ctx, string(token.Value))
	} else {
		_, err = p.List(ctx, markersPrefix(st.ID))
	}
	if errors.Is(err, ErrOtherStore) {
		s.NoteFailure(name, err)
	}
	if !errors.Is(err, context.Canceled) {
		s.probes.Store(name, err)
	}
	return err
}

// Failing returns the errors of the stores that have failed their last probe on this broker, by name. With fresh it probes them
// first. s may be nil.
func (s *Stores) Failing(ctx context.Context, fresh bool) map[string]error {
	if s == nil {
		return nil
	}
	names := slices.DeleteFunc(s.Names(), s.KnownState().Left)
	if fresh {
		jobs.All(len(names), func(i int) { _ = s.Probe(ctx, names[i]) })
	}
	failing := map[string]error{}
	for from := range s.KnownState().Moves {
		to := s.KnownState().Current(from)
		if _, err := s.Named(to); err != nil {
			failing[to] = err
		}
	}
	for _, name := range names {
		probed, _ := s.probes.Load(name)
		if err, failed := probed.(error); failed {
			failing[name] = err
		}
	}
	return failing
}

// Survey looks for other histories in the stores that are not failing, and returns the State with what it has found. If it cannot,
// it returns what is known.
func (s *Stores) Survey(ctx context.Context, failing map[string]error) *State {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	names, _ := s.InUse(ctx)
	for _, name := range names {
		if failing[name] != nil {
			continue
		}
		if p, err := s.Recognize(ctx, name); err == nil {
			_, _ = s.History.survey(ctx, p)
		}
	}
	if st, err := s.State(ctx); err == nil {
		return st
	}
	return s.KnownState()
}

// directoriesSettleIn is how long one bookie's new data directory is not accepted, since the bookies of a clone start one by one.
const directoriesSettleIn = 10 * time.Minute

// directories returns when the data directory of each bookie was created, for those that can tell.
func (h *History) directories(ctx context.Context) (map[string]int64, error) {
	items, err := h.meta.List(ctx, metadata.BookiesPrefix)
	created := map[string]int64{}
	for _, item := range items {
		var info metadata.BookieInfo
		if json.Unmarshal(item.Value, &info) == nil && info.DirectoryCreated != 0 {
			created[info.ID] = info.DirectoryCreated
		}
	}
	return created, err
}

// compareDirectories suspects a fork if the bookies run on copies of their files. Their original may be stopped, and so cannot answer
// a claim. One bookie among several that has moved to another disk is no sign of that.
func (st *State) compareDirectories(now map[string]int64) {
	var copied []string
	for _, id := range slices.Sorted(maps.Keys(st.Directories)) {
		if created, known := now[id]; known && created != st.Directories[id] {
			copied = append(copied, id)
		}
	}
	switch {
	case len(copied) > 0 && len(copied) >= min(2, len(st.Directories)):
		st.Suspicion = fmt.Sprintf("it runs on a copy of its data directories (bookies: %.200s)", strings.Join(copied, ", "))
	case len(copied) > 0 && st.DirectoriesDiffer.IsZero():
		st.DirectoriesDiffer = time.Now()
	case len(copied) == 0 || time.Since(st.DirectoriesDiffer) >= directoriesSettleIn:
		st.Directories, st.DirectoriesDiffer = now, time.Time{}
	}
}

// endFork forgets all evidence of one.
func (st *State) endFork(directories map[string]int64) {
	clear(st.Forks)
	st.Suspicion, st.Directories, st.DirectoriesDiffer = "", directories, time.Time{}
}
