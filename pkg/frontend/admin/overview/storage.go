package overview

import (
	"fmt"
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

// A bookie has little room if it has less than this part of what it can store in all, or less than these bytes.
const lowRoomPercent, lowRoomBytes = 20, 64 << 20

// roomWarnings names the bookies that still take entries, but will soon be full.
func (s *Storage) roomWarnings() (all []string) {
	for _, b := range s.Bookies {
		low := b.RoomBytes < max((b.RoomBytes+b.StoredBytes)/100*lowRoomPercent, lowRoomBytes)
		if low && b.State == bookieclient.Writable && !b.Leaving {
			all = append(all, fmt.Sprintf("bookie %s has only %d MiB of room left, and then becomes read-only: add space or bookies, "+
				"shorten retention, or clear the largest backlogs", b.ID, b.RoomBytes>>20))
		}
	}
	return all
}
