package tiering

import (
	"cmp"
	"slices"
	"time"

	"geminga/pkg/backups/archive"
	"geminga/pkg/log/ledgerlist"
)

// Locations returns the places that may have the series of a Copy: its home, the other stores, and the stores that it was moved
// out of, for as long as the settings name them.
func (s *Stores) Locations(st *State, c ledgerlist.Copy) []archive.Location {
	home := st.Resolve(c)
	all := []archive.Location{{Store: home.Store, Cluster: home.Cluster, Home: true}}
	for _, w := range s.all {
		for _, cluster := range []string{st.ID, c.Cluster} {
			at := archive.Location{Store: w.named.Name, Cluster: cluster}
			if at.Store != home.Store && cluster != "" && !slices.Contains(all, at) {
				all = append(all, at)
			}
		}
	}
	return all
}

// avoidFor is how long readers try other locations first after a store has failed, so that not each read waits for a timeout.
const avoidFor = time.Minute

// locate is Locations in the order for a reader.
func (s *Stores) locate(c ledgerlist.Copy) []archive.Location {
	st := s.KnownState()
	rank := func(at archive.Location) int {
		w := s.find(at.Store)
		if w == nil || st.Left(at.Store) {
			return 2
		}
		if f := w.lastFailure.Load(); f != nil && time.Since(f.at) < avoidFor {
			return 1
		}
		return 0
	}
	all := s.Locations(st, c)
	slices.SortStableFunc(all, func(a, b archive.Location) int { return cmp.Compare(rank(a), rank(b)) })
	return all
}
