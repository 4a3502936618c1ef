package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/backups/manifest"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// Health is the state of the object stores as one broker sees it.
type Health struct {
	// Problems need an operator, as does a store with an Error. Warnings may pass, or concern only old backups.
	Problems []string `json:"problems"`
	Warnings []string `json:"warnings"`

	Cluster    string          `json:"cluster"` // the name of its folders
	Forked     bool            `json:"forked"`
	LastLedger ledger.ID       `json:"lastLedger"`
	Verified   time.Time       `json:"verified,omitzero"` // when the last complete background verification began
	Stores     []StoreHealth   `json:"stores"`
	Losses     []manifest.Loss `json:"losses"`
}

// StoreHealth is one store of the settings.
type StoreHealth struct {
	Name       string `json:"name"`
	Address    string `json:"address"`
	HasBackups bool   `json:"hasBackups"` // it is the backupStore
	MovedTo    string `json:"movedTo,omitempty"`
	Error      string `json:"error,omitempty"`
	// DependsOn are the clusters whose objects this one needs, and which it has not adopted.
	DependsOn []string `json:"dependsOn,omitempty"`
	Adopted   []string `json:"adopted,omitempty"`
	// HeldBy are the other clusters that keep this one from deleting objects of those that it has adopted.
	HeldBy []string `json:"heldBy,omitempty"`
}

func (s *Service) knownLosses() (all []manifest.Loss) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, losses := range s.mu.damaged {
		all = append(all, losses...)
	}
	manifest.SortLosses(all)
	return all
}

// Findings returns the Problems and the Warnings of Health, and a problem for each store that does not work. Only with fresh does
// it ask the stores, and block.
func (s *Service) Findings(ctx context.Context, fresh bool) (problems, warnings []string) {
	failing, state := s.env.Stores.Failing(ctx, fresh), s.env.Stores.KnownState()
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		problems = append(problems, fmt.Sprintf("the object store %q does not work: %.500s", name, failing[name]))
	}
	if fresh {
		state = s.env.Stores.Survey(ctx, failing)
	}
	others, warnings := s.findingsIn(state)
	return append(problems, others...), warnings
}

func (s *Service) findingsIn(state *tiering.State) (problems, warnings []string) {
	if err := state.Fork(); err != nil {
		problems = append(problems, err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(state.Moves)) {
		if move := state.Moves[name]; move.Unfinished {
			problems = append(problems, fmt.Sprintf("the move out of the store %q is not finished. Keep that store, and run: "+
				"geminga stores move %[1]s %s", name, move.To))
		}
	}
	if of, in, wanted := s.secondCopies(state); wanted && s.env.Stores.Overlap(of, in) {
		warnings = append(warnings, fmt.Sprintf("the stores %q and %q are in the same place, so neither has a second copy for the other", in, of))
	}
	byLive := map[bool][]manifest.Loss{}
	for _, loss := range s.knownLosses() {
		byLive[loss.Live] = append(byLive[loss.Live], loss)
	}
	if losses := byLive[true]; len(losses) > 0 {
		problems = append(problems, fmt.Sprintf("objects of %s are damaged or missing, and no other copy could replace them. "+
			"geminga stores list has the details", manifest.NamesOf(losses)))
	}
	if losses := byLive[false]; len(losses) > 0 {
		warnings = append(warnings, fmt.Sprintf("some backups lack messages of %s. geminga stores list names those backups",
			manifest.NamesOf(losses)))
	}
	return problems, append(warnings, s.KnownStatus().warnings()...)
}

func (st Status) warnings() (all []string) {
	for _, b := range st.DamagedBackups {
		all = append(all, fmt.Sprintf("the backup %s cannot be restored, because its manifest is damaged or missing. No objects are deleted "+
			"until you put the manifest back, or run: geminga backup delete %[1]s --store %s", b.ID, b.Store))
	}
	for _, failure := range []struct{ what, why string }{
		{"the last backup has failed", st.LastError},
		{"unneeded objects are not being deleted", st.CollectError},
		{"the last check of the object stores has failed", st.CheckError},
		{"some ledgers have no second copy yet", st.DuplicateError},
	} {
		if failure.why != "" {
			all = append(all, failure.what+": "+failure.why)
		}
	}
	return all
}

// Health asks the stores.
func (s *Service) Health(ctx context.Context) (*Health, error) {
	stores := s.env.Stores
	state, err := stores.State(ctx)
	if err != nil {
		return nil, err
	}
	failing := stores.Failing(ctx, true)
	h := &Health{Cluster: state.ID, Verified: s.KnownStatus().Verified, Losses: append([]manifest.Loss{}, s.knownLosses()...)}
	for _, name := range stores.Names() {
		store := StoreHealth{Name: name, Address: stores.Address(name), HasBackups: name == state.Current(s.opts.Store)}
		if state.Left(name) {
			store.MovedTo = state.Current(name)
		}
		store.Error = textOf(failing[name])
		h.Stores = append(h.Stores, store)
	}
	jobs.All(len(h.Stores), func(i int) {
		if store := &h.Stores[i]; store.Error == "" && store.MovedTo == "" {
			store.Error = textOf(s.describeRelations(ctx, state, store))
		}
	})
	state = stores.Survey(ctx, failing)
	problems, warnings := s.findingsIn(state)
	h.Problems, h.Warnings = append([]string{}, problems...), append([]string{}, warnings...)
	h.Forked = state.Fork() != nil
	h.LastLedger, err = stores.History.LastLedger(ctx)
	return h, err
}

func (s *Service) describeRelations(ctx context.Context, state *tiering.State, h *StoreHealth) error {
	store, _ := s.env.Stores.Named(h.Name)
	adoptions, err := tiering.AdoptionsIn(ctx, &tiering.Place{Store: store, Name: h.Name, Cluster: state.ID})
	if err != nil {
		return err
	}
	h.Adopted = adoptions.Adopted
	holds, err := manifest.ListHolds(ctx, store)
	for _, hold := range holds {
		if hold.Holder == state.ID && !slices.Contains(h.Adopted, hold.Source) && !slices.Contains(h.DependsOn, hold.Source) {
			h.DependsOn = append(h.DependsOn, hold.Source)
		}
		isOther := hold.Holder != state.ID && !slices.Contains(h.Adopted, hold.Holder)
		if isOther && slices.Contains(h.Adopted, hold.Source) && !slices.Contains(h.HeldBy, hold.Holder) {
			h.HeldBy = append(h.HeldBy, hold.Holder)
		}
	}
	return err
}
