package overview

import (
	"slices"

	"geminga/pkg/storage/bookieclient"
)

// Disk is a directory of a bookie with the size of its file system.
type Disk struct {
	Use  string `json:"use"`
	Dir  string `json:"dir"`
	Size uint64 `json:"sizeBytes"`
	Free uint64 `json:"freeBytes"`
}

// Storage is what this broker knows of the bookies.
type Storage struct {
	bookieclient.Storage
	Disks map[string][]Disk // by the id of a bookie; known only of those in the same process
}

// Bookie is a bookie with its share of the groups that hold ledgers.
type Bookie struct {
	bookieclient.BookieState
	Groups int    `json:"groups"`
	Leads  int    `json:"leads"`
	Disks  []Disk `json:"disks"`
}

// Group is a Raft group of bookies.
type Group struct {
	bookieclient.GroupState
	Metadata bool `json:"metadata"`
}

func (s *Storage) bookies() []Bookie {
	bookies := []Bookie{}
	for _, state := range s.Bookies {
		b := Bookie{BookieState: state, Disks: append([]Disk{}, s.Disks[state.ID]...)}
		for _, g := range s.Groups {
			if slices.Contains(g.Replicas, b.ID) {
				b.Groups++
			}
			if g.Leader == b.ID {
				b.Leads++
			}
		}
		bookies = append(bookies, b)
	}
	return bookies
}

func (s *Storage) groups() (groups []Group) {
	for i, g := range append([]bookieclient.GroupState{s.Metadata}, s.Groups...) {
		g.Replicas = append([]string{}, g.Replicas...)
		groups = append(groups, Group{g, i == 0})
	}
	return groups
}
