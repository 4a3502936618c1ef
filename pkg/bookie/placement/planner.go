package placement

import (
	"cmp"
	"slices"
	"strings"

	"geminga/pkg/ledger"
	"geminga/pkg/metadata"
)

// Host is a bookie as placement sees it.
type Host struct {
	ID, Rack string
	Dead     bool // it has been silent for longer than the grace time
	Leaving  bool // it is being decommissioned
	Full     bool // it takes no entries
	Ordered  bool // that is so because an operator wants it
	Silent   bool // it does not answer just now
	Suspect  bool // it has not answered the last time, but may be well: a new leader of the metadata has asked only once

	Lacks []ledger.GroupID // it will not get what it lacks of these groups: its disk is full, or it comes no further
}

// takes reports whether the host may get replicas.
func (h *Host) takes() bool { return !h.Dead && !h.Leaving && !h.Full && !h.Silent && !h.Suspect }

// cannotCatchUp reports whether the host may never get all of a group.
func (h *Host) cannotCatchUp(group ledger.GroupID) bool { return slices.Contains(h.Lacks, group) }

// Planner decides on replicas from a picture of the bookies and groups.
type Planner struct {
	hosts  []Host // sorted by id
	groups []metadata.GroupInfo
	load   map[string]int // replicas of a bookie
	firsts map[string]int // groups that prefer it as their leader
	factor int            // replicas that a group is to have

	Idle       map[ledger.GroupID]bool // nothing is copied in them now, whatever their record says
	Leaderless map[ledger.GroupID]bool
	TooSmall   map[ledger.GroupID][]string // whose disks were too small for the group when it was to grow
}

// NewPlanner plans for groups of factor replicas.
func NewPlanner(hosts []Host, groups []metadata.GroupInfo, factor int) *Planner {
	b := &Planner{hosts: slices.Clone(hosts), groups: slices.Clone(groups), load: map[string]int{}, firsts: map[string]int{}, factor: factor}
	slices.SortFunc(b.hosts, func(x, y Host) int { return cmp.Compare(x.ID, y.ID) })
	slices.SortFunc(b.groups, func(x, y metadata.GroupInfo) int { return cmp.Compare(x.ID, y.ID) })
	for _, g := range groups {
		for i, r := range g.Replicas {
			b.load[r]++
			if i == 0 {
				b.firsts[r]++
			}
		}
	}
	return b
}

func (b *Planner) host(id string) *Host {
	for i := range b.hosts {
		if b.hosts[i].ID == id {
			return &b.hosts[i]
		}
	}
	return nil
}

// Create says which ledger groups are to be created.
//
// Every bookie is the first replica, and so the preferred leader, of perBookie groups; the others are taken from the
// rest: of racks that the group does not use yet, of those the ones that held the fewest replicas before, else round
// robin. Nothing is created before all members of the metadata group have registered, so that the first groups get all
// their replicas, nor while it is open whether a bookie lives: a group without it may have too few replicas, and one that
// begins with most of its replicas on dead bookies has no leader, ever, who could replace them.
func (b *Planner) Create(members []string, perBookie int) []metadata.GroupInfo {
	if slices.ContainsFunc(b.hosts, func(h Host) bool { return h.Suspect && !h.Leaving }) {
		return nil
	}
	for _, m := range members {
		if b.host(m) == nil {
			return nil
		}
	}
	next := ledger.GroupID(1)
	for _, g := range b.groups {
		next = max(next, g.ID+1)
	}
	firsts := map[string]int{}
	var out []metadata.GroupInfo
	for range perBookie {
		for i := range b.hosts {
			h := &b.hosts[i]
			if !h.takes() || b.firsts[h.ID]+firsts[h.ID] >= perBookie {
				continue
			}
			out = append(out, metadata.GroupInfo{ID: next, Replicas: b.fill([]string{h.ID}, i)})
			firsts[h.ID]++
			next++
		}
	}
	return out
}

// fill adds bookies to the chosen ones until there are factor of them, or no more. When there are too few, it takes those that
// restart or are full just now as well, as long as most can lead and commit without them: what they miss they copy later.
func (b *Planner) fill(chosen []string, from int) []string {
	chosen = b.gather(chosen, nil, from, b.factor)
	for i, takers := 0, len(chosen); i < len(b.hosts) && len(chosen) < min(b.factor, 2*takers-1); i++ {
		h := &b.hosts[(from+1+i)%len(b.hosts)]
		if !h.Dead && !h.Leaving && !slices.Contains(chosen, h.ID) {
			chosen = append(chosen, h.ID)
		}
	}
	return chosen
}

// gather adds bookies that take replicas, and are not barred, to the chosen ones until there are so many, or no more.
func (b *Planner) gather(chosen, barred []string, from, many int) []string {
	for len(chosen) < many {
		id := b.best(chosen, barred, from)
		if id == "" {
			break
		}
		chosen = append(chosen, id)
	}
	return chosen
}

// best is the bookie that goes best with those chosen: of a rack that few of them are in, with few replicas, and the next
// one in ring order after the from-th. It is empty when nobody is left.
func (b *Planner) best(chosen, barred []string, from int) string {
	best, rank := "", [2]int{}
	for i := range b.hosts {
		h := &b.hosts[(from+1+i)%len(b.hosts)]
		if !h.takes() || slices.Contains(chosen, h.ID) || slices.Contains(barred, h.ID) {
			continue
		}
		r := [2]int{b.sharing(h.Rack, chosen), b.load[h.ID]}
		if best == "" || slices.Compare(r[:], rank[:]) < 0 {
			best, rank = h.ID, r
		}
	}
	return best
}

// sharing counts those of a rack. Bookies whose rack is not known share none.
func (b *Planner) sharing(rack string, ids []string) int {
	n := 0
	for _, id := range ids {
		if h := b.host(id); h != nil && rack != "" && h.Rack == rack {
			n++
		}
	}
	return n
}

// Move is a change of a group's replicas.
type Move struct {
	Info    metadata.GroupInfo // as it is to become
	Out, In string             // out is empty when the group grows, and in when it is not to any more
}

// Change says which groups are to have other replicas: those that have one on a dead bookie, or on one that is being
// decommissioned, and then those that have too few, see growIn.
//
// Few groups change at a time, one for every two bookies that live, because each change copies a group's data. Those that grow
// may take long and leave room for what is lost meanwhile, if there is any. A group changes one replica at a time, but for a
// bookie that dies, fills up or comes no further before it has got everything: then another takes its place. While nobody can,
// nothing is copied, and the group holds up no others.
// When more than half of the bookies are silent nobody is replaced: that is a network, or a site, and comes back.
func (b *Planner) Change() []Move {
	if !b.mostHoldersLive() {
		return nil
	}
	var out []Move
	changing, most := 0, max(1, b.live()/2)
	for _, g := range b.groups {
		if !g.Changing() {
			continue
		}
		m, ok := b.replaceIn(&g)
		if !ok {
			m, ok = b.withdraw(&g)
		}
		if ok {
			out = append(out, m)
		}
		if !b.Idle[g.ID] && (ok || !b.blocked(&g)) {
			changing++
		}
	}
	next := func(most int, how func(*metadata.GroupInfo) (Move, bool)) {
		for i := range b.groups {
			g := &b.groups[i]
			if g.Changing() || changing >= most {
				continue
			}
			if m, ok := how(g); ok {
				out = append(out, m)
				if !b.Idle[g.ID] {
					changing++
				}
				*g = m.Info
			}
		}
	}
	next(most, b.replaceIn)
	next(max(1, most-1), b.growPair)
	next(max(1, most-1), b.growIn)
	return out
}

// blocked reports whether a change of a group waits for a bookie that is dead, full, or comes no further.
func (b *Planner) blocked(g *metadata.GroupInfo) bool {
	return slices.ContainsFunc(g.Replicas, func(id string) bool {
		h := b.host(id)
		return h != nil && (h.Dead || b.unfit(g, h))
	})
}

// unfit reports whether a host cannot catch up with a group, or is full and would be its only replica.
func (b *Planner) unfit(g *metadata.GroupInfo, h *Host) bool {
	return h.cannotCatchUp(g.ID) || h.Full && len(g.Replicas) == 1
}

func (b *Planner) live() int {
	n := 0
	for i := range b.hosts {
		if !b.hosts[i].Dead {
			n++
		}
	}
	return n
}

// Gone lists the bookies that are dead and hold nothing, neither of these groups' data nor a vote that may still count.
func (b *Planner) Gone(groups []metadata.GroupInfo) (ids []string) {
	for i := range b.hosts {
		h := &b.hosts[i]
		if h.Dead && !slices.ContainsFunc(groups, func(g metadata.GroupInfo) bool { return slices.Contains(g.Members(), h.ID) }) {
			ids = append(ids, h.ID)
		}
	}
	return ids
}

// mostHoldersLive reports whether replicas may move. Dead bookies that hold nothing do not count, as they pile up.
func (b *Planner) mostHoldersLive(members ...string) bool {
	live, holders := b.live(), 0
	for i := range b.hosts {
		if h := &b.hosts[i]; !h.Dead || b.load[h.ID] > 0 || slices.Contains(members, h.ID) {
			holders++
		}
	}
	return 2*live >= holders
}

// replaceIn moves one replica of a group, if one is to move and somebody can take it.
func (b *Planner) replaceIn(g *metadata.GroupInfo) (Move, bool) {
	out := b.leaver(g)
	if out == "" {
		return Move{}, false
	}
	stay := slices.DeleteFunc(slices.Clone(g.Replicas), func(id string) bool { return id == out })
	// One of the Former may be well again, and be better than nobody: it has kept what it holds.
	in := b.best(stay, []string{out}, slices.IndexFunc(b.hosts, func(h Host) bool { return h.ID == out }))
	if in == "" {
		return Move{}, false
	}
	m := Move{Info: g.Replaced(out, in), Out: out, In: in}
	b.load[out]--
	b.load[in]++
	b.lead(&m.Info, g.Replicas[0])
	return m, true
}

// withdraw cancels a group's growth when a newcomer has filled up, so that the newcomers free their disks.
func (b *Planner) withdraw(g *metadata.GroupInfo) (Move, bool) {
	if !slices.ContainsFunc(g.Growing, b.filled) {
		return Move{}, false
	}
	return Move{Info: g.Withdrawn(), Out: strings.Join(g.Growing, ",")}, true
}

// filled reports whether a bookie's disk is full.
func (b *Planner) filled(id string) bool {
	h := b.host(id)
	return h != nil && h.Full && !h.Ordered
}

// growPair is growIn for groups with an even number of replicas. They come first: a group of two stops for good with either.
func (b *Planner) growPair(g *metadata.GroupInfo) (Move, bool) {
	if len(g.Replicas)%2 != 0 {
		return Move{}, false
	}
	return b.growIn(g)
}

// growIn gives a ledger group the replicas that it lacks, because it began when there were fewer bookies.
func (b *Planner) growIn(g *metadata.GroupInfo) (Move, bool) {
	if b.Leaderless[g.ID] {
		return Move{}, false
	}
	m, ok := b.grow(g, b.factor)
	if ok {
		for _, id := range m.Info.Replicas[len(g.Replicas):] {
			b.load[id]++
		}
	}
	return m, ok
}

// grow gives a group more replicas, so many at last. It gets all at once, so that the votes of the new ones come together, and
// never an even number that is less than it should have: of two both are needed, and the loss of one would stop a group
// that went on alone before. It grows only while all that it has are well, for it is them that are copied.
func (b *Planner) grow(g *metadata.GroupInfo, many int) (Move, bool) {
	for _, id := range g.Replicas {
		if h := b.host(id); h == nil || h.Dead || h.Silent || h.Suspect {
			return Move{}, false
		}
	}
	first := slices.IndexFunc(b.hosts, func(h Host) bool { return h.ID == g.Replicas[0] })
	all := b.gather(slices.Clone(g.Replicas), b.TooSmall[g.ID], first, many)
	if len(all) < many && len(all)%2 == 0 {
		all = all[:len(all)-1]
	}
	if len(all) <= len(g.Replicas) {
		return Move{}, false
	}
	more := all[len(g.Replicas):]
	return Move{Info: g.Grown(more...), In: strings.Join(more, ",")}, true
}

// leaver is the replica of a group that is to move next: a dead one first.
func (b *Planner) leaver(g *metadata.GroupInfo) string {
	for _, id := range g.Replicas {
		if h := b.host(id); h != nil && h.Dead {
			return id
		}
	}
	if g.Changing() {
		return b.blocker(g)
	}
	for _, id := range g.Replicas {
		if h := b.host(id); h != nil && h.Leaving {
			return id
		}
	}
	return ""
}

// blocker returns the full or stuck replica that holds up a change. Only one is replaced per change, decommissioned ones aside: it
// keeps its data until the change ends, so a group too large for all would fill disk after disk.
func (b *Planner) blocker(g *metadata.GroupInfo) string {
	again := slices.ContainsFunc(g.Former, func(id string) bool { h := b.host(id); return h != nil && b.unfit(g, h) && !h.Leaving })
	for _, id := range g.Replicas {
		if h := b.host(id); h != nil && b.unfit(g, h) && (!again || h.Leaving) {
			return id
		}
	}
	return ""
}

// lead makes the replica that is preferred by the fewest groups the first one, if the first one was replaced.
func (b *Planner) lead(g *metadata.GroupInfo, was string) {
	if g.Replicas[0] == was {
		return
	}
	first := slices.MinFunc(g.Replicas, func(x, y string) int { return cmp.Compare(b.firsts[x], b.firsts[y]) })
	at := slices.Index(g.Replicas, first)
	g.Replicas[0], g.Replicas[at] = g.Replicas[at], g.Replicas[0]
	b.firsts[was]--
	b.firsts[first]++
}

// stuck lists the groups that a bookie has a replica in and no other bookie could take.
func (b *Planner) stuck(id string) []ledger.GroupID {
	var out []ledger.GroupID
	for _, g := range b.groups {
		stay := slices.DeleteFunc(slices.Clone(g.Replicas), func(r string) bool { return r == id })
		if len(stay) < len(g.Replicas) && b.best(stay, g.Members(), 0) == "" {
			out = append(out, g.ID)
		}
	}
	return out
}

// ReplaceMember replaces a dead or decommissioned member of the metadata group, one at a time. During a change only a newcomer
// without a vote may be replaced, because the change would wait for it for ever.
func (b *Planner) ReplaceMember(g *metadata.GroupInfo, votes []string) (Move, bool) {
	if !b.mostHoldersLive(g.Members()...) {
		return Move{}, false
	}
	movable := *g
	if g.Changing() {
		movable.Replicas = slices.DeleteFunc(slices.Clone(g.Replicas), func(id string) bool { return slices.Contains(votes, id) })
	}
	out := b.leaver(&movable)
	if out == "" {
		return Move{}, false
	}
	stay := slices.DeleteFunc(slices.Clone(g.Replicas), func(id string) bool { return id == out })
	in := b.best(stay, g.Members(), slices.IndexFunc(b.hosts, func(h Host) bool { return h.ID == out }))
	return Move{Info: g.Replaced(out, in), Out: out, In: in}, in != ""
}

// wantedMembers is how many members a metadata group gets that began with one.
const wantedMembers = 3

// GrowMembers gives a metadata group of one bookie two more members when they are there: a cluster that began with one is
// not to depend on its disk for ever.
func (b *Planner) GrowMembers(g *metadata.GroupInfo) (Move, bool) {
	if g.Changing() || len(g.Replicas) >= wantedMembers || b.factor < wantedMembers || !b.mostHoldersLive(g.Members()...) {
		return Move{}, false
	}
	return b.grow(g, wantedMembers)
}
