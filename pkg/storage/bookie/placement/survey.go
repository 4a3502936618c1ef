package placement

import (
	"encoding/json"
	"fmt"
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// Survey is a read-only view of the cluster for operators' commands.
type Survey struct {
	Bookies  []metadata.BookieInfo
	modes    map[string]metadata.Item // by key
	groups   []metadata.GroupInfo
	statuses map[string]*bookiepb.StatusResponse // by bookie; nil for those that do not answer
}

// ReadSurvey reads the records with list, which returns the items below a prefix.
func ReadSurvey(list func(prefix string) ([]metadata.Item, error)) (_ *Survey, err error) {
	var lists [3][]metadata.Item
	for i, prefix := range []string{metadata.BookiesPrefix, metadata.BookieModesPrefix, metadata.GroupsPrefix} {
		lists[i], err = list(prefix)
		if err != nil {
			return nil, err
		}
	}
	return NewSurvey(lists[0], lists[1], lists[2])
}

// NewSurvey takes the items below metadata.BookiesPrefix, BookieModesPrefix and GroupsPrefix.
func NewSurvey(bookies, modes, groups []metadata.Item) (*Survey, error) {
	s := &Survey{modes: map[string]metadata.Item{}, statuses: map[string]*bookiepb.StatusResponse{}}
	for _, it := range bookies {
		var info metadata.BookieInfo
		if err := json.Unmarshal(it.Value, &info); err != nil {
			return nil, fmt.Errorf("record %s: %w", it.Key, err)
		}
		s.Bookies = append(s.Bookies, info)
	}
	for _, it := range groups {
		g, err := GroupRecord(it)
		if err != nil {
			return nil, err
		}
		s.groups = append(s.groups, g)
	}
	for _, it := range modes {
		s.modes[it.Key] = it
	}
	return s, nil
}

// Addresses lists those of the registered bookies that have not been given up.
func (s *Survey) Addresses() (addresses []string) {
	for _, b := range s.Bookies {
		if b.Address != "" {
			addresses = append(addresses, b.Address)
		}
	}
	return addresses
}

// AddStatus records a bookie's answer. A bookie without one counts as silent.
func (s *Survey) AddStatus(status *bookiepb.StatusResponse) {
	if status != nil {
		s.statuses[status.GetBookieId()] = status
	}
}

// Known reports whether a bookie of this id is registered.
func (s *Survey) Known(id string) bool {
	return slices.ContainsFunc(s.Bookies, func(b metadata.BookieInfo) bool { return b.ID == id })
}

// Mode returns the mode that an operator has set for a bookie.
func (s *Survey) Mode(id string) (metadata.BookieMode, error) { return ModeOf(s.modes, id) }

// ModeOf finds a bookie's mode among the items below metadata.BookieModesPrefix.
func ModeOf(items map[string]metadata.Item, id string) (mode metadata.BookieMode, err error) {
	if it, ok := items[metadata.BookieModeKey(id)]; ok {
		err = json.Unmarshal(it.Value, &mode)
	}
	return mode, err
}

// Holding lists the groups that a bookie is a member of.
func (s *Survey) Holding(id string) []metadata.GroupInfo {
	return slices.DeleteFunc(slices.Clone(s.groups), func(g metadata.GroupInfo) bool { return !slices.Contains(g.Members(), id) })
}

// Stuck lists a bookie's groups for which no live, writable bookie is available as a replacement.
func (s *Survey) Stuck(id string) ([]ledger.GroupID, error) {
	hosts := make([]Host, len(s.Bookies))
	for i, info := range s.Bookies {
		mode, err := s.Mode(info.ID)
		if err != nil {
			return nil, err
		}
		status := s.statuses[info.ID]
		hosts[i] = Host{
			ID: info.ID, Rack: info.Rack, Silent: status == nil, Leaving: mode.Decommission || info.ID == id,
			Full: mode.ReadOnly || status.GetReadOnly(),
		}
	}
	return newPlanner(hosts, s.groups, 0).stuck(id), nil
}

// Progress returns the applied indexes of a group's slowest and fastest replicas.
func (s *Survey) Progress(g *metadata.GroupInfo) (applied, of uint64) {
	applied = ^uint64(0)
	for _, id := range g.Members() {
		at := GroupStatus(s.statuses[id], g.ID).GetApplied()
		of = max(of, at)
		if slices.Contains(g.Replicas, id) {
			applied = min(applied, at)
		}
	}
	return applied, of
}

// Answers reports whether a bookie has given its status.
func (s *Survey) Answers(id string) bool { return s.statuses[id] != nil }

// Endangered lists the groups that may still need the disk of a silent bookie: they have no leader, or one that lacks entries.
func (s *Survey) Endangered(id string) (groups []ledger.GroupID) {
	for _, g := range s.Holding(id) {
		whole := slices.ContainsFunc(g.Members(), func(member string) bool {
			st := GroupStatus(s.statuses[member], g.ID)
			return st.GetReady() && !st.GetFilling() && st.GetMissing() == 0
		})
		if !whole {
			groups = append(groups, g.ID)
		}
	}
	return groups
}
