package bookieclient

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"geminga/pkg/storage/ledger"
)

// State says whether a bookie or a group takes writes.
type State string

// The states.
const (
	Writable   State = "writable"
	ReadOnly   State = "read_only"
	Silent     State = "silent"     // bookies only
	Leaderless State = "leaderless" // groups only
)

// Storage is the cluster as the bookies' last answers describe it.
type Storage struct {
	Bookies  []BookieState `json:"bookies"` // those that answer or hold a replica
	Metadata GroupState    `json:"metadata"`
	Groups   []GroupState  `json:"groups"`
}

// BookieState is a bookie in Storage.
type BookieState struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Rack    string `json:"rack,omitempty"`
	State   State  `json:"state"`

	// These are zero while it is silent.
	Leaving     bool   `json:"leaving"`
	RoomBytes   uint64 `json:"roomBytes"`   // until it is nearly full
	StoredBytes uint64 `json:"storedBytes"` // of the entries of its ledgers
}

// GroupState is a group in Storage.
type GroupState struct {
	Group    ledger.GroupID `json:"group"`
	Replicas []string       `json:"replicas"`
	State    State          `json:"state"`
	Problem  string         `json:"problem,omitempty"` // why it is not writable, and what helps

	// These are what its leader says, and zero without one.
	Leader  string `json:"leader"`
	Ledgers uint64 `json:"ledgers"`
	Bytes   uint64 `json:"bytes"`
}

// Storage returns a cached view, at most three StatusIntervals and a ConnectTimeout old.
func (c *Client) Storage() Storage { return c.topology.storage() }

func (t *topology) storage() Storage {
	t.mu.Lock()
	defer t.mu.Unlock()
	states, replicas := map[string]State{}, map[ledger.GroupID][]string{}
	for _, r := range t.statuses {
		states[r.status.BookieId] = Writable
		if r.status.ReadOnly {
			states[r.status.BookieId] = ReadOnly
		}
		for _, g := range allGroups(r.status) {
			replicas[ledger.GroupID(g.Group)] = g.Replicas
		}
	}
	for id, info := range t.groups {
		replicas[id] = info.Members()
	}
	for _, ids := range replicas {
		for _, id := range ids {
			states[id] = cmp.Or(states[id], Silent)
		}
	}
	v, addresses := t.current(), t.addressesLocked()
	group := func(id ledger.GroupID) GroupState { return groupState(id, v.groups[id], replicas[id], states) }
	s := Storage{Metadata: group(ledger.MetadataGroup), Bookies: []BookieState{}, Groups: []GroupState{}}
	if len(t.statuses) == 0 {
		known := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.seeds, v.addresses))))
		s.Metadata.Problem = fmt.Sprintf("no bookie answers at %s: start them, or check the network", strings.Join(known, ", "))
	}
	for _, id := range v.ids {
		s.Groups = append(s.Groups, group(id))
	}
	for _, id := range slices.Sorted(maps.Keys(states)) {
		s.Bookies = append(s.Bookies, BookieState{ID: id, Address: addresses[id], Rack: t.racks[id], State: states[id]})
	}
	s.addFigures(slices.Collect(maps.Values(t.statuses)))
	return s
}

// addFigures goes from the oldest report to the newest, so that of two leaders the later one counts.
func (s *Storage) addFigures(reports []statusReport) {
	slices.SortFunc(reports, func(a, b statusReport) int { return a.at.Compare(b.at) })
	groups := map[ledger.GroupID]*GroupState{ledger.MetadataGroup: &s.Metadata}
	for i := range s.Groups {
		groups[s.Groups[i].Group] = &s.Groups[i]
	}
	for _, r := range reports {
		b := &s.Bookies[slices.IndexFunc(s.Bookies, func(b BookieState) bool { return b.ID == r.status.BookieId })]
		b.Leaving, b.RoomBytes, b.StoredBytes = r.status.Leaving, r.status.Room, 0
		for _, of := range allGroups(r.status) {
			b.StoredBytes += of.Bytes
			if g := groups[ledger.GroupID(of.Group)]; g != nil && of.Ready && g.State != Leaderless {
				g.Leader, g.Ledgers, g.Bytes = b.ID, of.Ledgers, of.Bytes
			}
		}
	}
}

func groupState(id ledger.GroupID, v groupView, replicas []string, states map[string]State) GroupState {
	g := GroupState{Group: id, Replicas: slices.Sorted(slices.Values(replicas)), State: Writable}
	name := fmt.Sprint("ledger group ", id)
	if id == ledger.MetadataGroup {
		name = "the metadata group"
	}
	switch {
	case v.readyAt.IsZero():
		g.State = Leaderless
		g.Problem = fmt.Sprintf("%s has no leader: a majority of %s must run and reach each other", name,
			cmp.Or(strings.Join(g.Replicas, ", "), "its replicas"))
	case v.readOnly && id != ledger.MetadataGroup: // a read-only bookie goes on writing metadata
		g.State, g.Problem = ReadOnly, name+" takes no entries"
	default:
		return g
	}
	for _, state := range []State{Silent, ReadOnly} {
		if ids := slices.DeleteFunc(slices.Clone(g.Replicas), func(id string) bool { return states[id] != state }); len(ids) > 0 {
			g.Problem += "; " + bookieProblem(state, strings.Join(ids, ", "))
		}
	}
	return g
}

func bookieProblem(state State, ids string) string {
	if state == Silent {
		return "no answer from " + ids
	}
	return "disk nearly full (make room, or delete topics) or set read-only: " + ids
}

// problem returns why no ledger can be created, or "". Creating needs the metadata group and one ledger group.
func (s Storage) problem() string {
	switch {
	case s.Metadata.State != Writable:
		return s.Metadata.Problem
	case len(s.Groups) == 0:
		return strings.Join(append([]string{"the bookies have made no ledger group yet"}, s.Warnings()...), "; ")
	case slices.ContainsFunc(s.Groups, func(g GroupState) bool { return g.State == Writable }):
		return ""
	}
	return "no ledger group is writable: " + s.Groups[0].Problem
}

// Warnings names every bookie and ledger group that takes no writes.
func (s Storage) Warnings() (all []string) {
	for _, b := range s.Bookies {
		if b.State != Writable {
			all = append(all, bookieProblem(b.State, b.ID))
		}
	}
	for _, g := range s.Groups {
		if g.State != Writable {
			all = append(all, g.Problem)
		}
	}
	return all
}
