package layout

import (
	"maps"
	"slices"
)

// Assign deals segments out to the members of a group. held has an element for each member, with the ids that it has so far. A
// member keeps those as far as an even deal allows, because a segment pauses while it changes hands. With share, surplus members
// join segments that have several buckets; the rest get nothing.
func Assign(segments []Segment, held map[string][]int64, share bool) map[string][]int64 {
	members := slices.Sorted(maps.Keys(held))
	assigned := make(map[string][]int64, len(members))
	if len(members) == 0 {
		return assigned
	}
	places, total := placesIn(segments, len(members), share)
	least, more := total/len(members), total%len(members) // so many members get one more than the least
	take := func(member string, id int64) {
		switch n := len(assigned[member]); {
		case places[id] == 0 || n > least || n == least && more == 0:
			return
		case n == least:
			more--
		}
		places[id]--
		assigned[member] = append(assigned[member], id)
	}
	for _, member := range members {
		for _, id := range held[member] {
			if !slices.Contains(assigned[member], id) {
				take(member, id)
			}
		}
	}
	for _, s := range segments {
		for i := 0; i < len(members) && places[s.ID] > 0; i++ {
			take(members[i], s.ID)
		}
	}
	for _, ids := range assigned {
		slices.Sort(ids)
	}
	return assigned
}

// placesIn returns how many members each segment gets, and their sum.
func placesIn(segments []Segment, members int, share bool) (places map[int64]int, total int) {
	places = make(map[int64]int, len(segments))
	for _, s := range segments {
		places[s.ID] = 1
	}
	total = len(segments)
	for before := 0; share && total > before; {
		before = total
		for _, s := range segments {
			if total < members && places[s.ID] < s.Buckets {
				places[s.ID]++
				total++
			}
		}
	}
	return places, total
}
