package placement

import (
	"cmp"
	"slices"
	"strings"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Host is a bookie as placement sees it.
type Host struct {
	ID, Rack    string
	Dead        bool // silent for ReplaceAfter, or known to have lost its directory
	Leaving     bool // being decommissioned
	Full        bool // read-only, for either reason
	SetReadOnly bool // read-only by an operator's command
	Silent      bool // missed several probes
	Suspect     bool // missed the last probe, but is not Silent yet

	Lacks []ledger.GroupID // groups that it cannot catch up with, being full or stuck
}

func (h *Host) eligible() bool { return !h.Dead && !h.Leaving && !h.Full && !h.Silent && !h.Suspect }

// Planner places replicas, given a snapshot of the bookies and groups.
type Planner struct {
	hosts     []Host // sorted by id
	groups    []metadata.GroupInfo
	load      map[string]int // number of replicas, by bookie
	preferred map[string]int // number of groups that prefer the bookie as leader
	factor    int            // replication factor

	leaderless map[ledger.GroupID]bool     // no leader has answered
	idle       map[ledger.GroupID]bool     // the group copies nothing now: it is leaderless, or the leader itself lacks entries
	tooSmall   map[ledger.GroupID][]string // see Census.NewPlanner
}

// newPlanner plans for groups of factor replicas.
func newPlanner(hosts []Host, groups []metadata.GroupInfo, factor int) *Planner {
	b := &Planner{
		hosts: slices.Clone(hosts), groups: slices.Clone(groups), load: map[string]int{}, preferred: map[string]int{}, factor: factor,
	}
	slices.SortFunc(b.hosts, func(x, y Host) int { return cmp.Compare(x.ID, y.ID) })
	slices.SortFunc(b.groups, func(x, y metadata.GroupInfo) int { return cmp.Compare(x.ID, y.ID) })
	for _, g := range groups {
		for i, r := range g.Replicas {
			b.load[r]++
			if i == 0 {
				b.preferred[r]++
			}
		}
	}
	return b
}

func (b *Planner) position(id string) int {
	return slices.IndexFunc(b.hosts, func(h Host) bool { return h.ID == id })
}

func (b *Planner) host(id string) *Host {
	if i := b.position(id); i >= 0 {
		return &b.hosts[i]
	}
	return nil
}

// Create plans new ledger groups, until each bookie is the first replica (the preferred leader) of perBookie groups.
//
// It waits until all metadata members have registered and no bookie is suspect. Otherwise a group could start with too few
// replicas, or with a dead majority, and never elect a leader to repair it.
func (b *Planner) Create(members []string, perBookie int) []metadata.GroupInfo {
	if slices.ContainsFunc(b.hosts, func(h Host) bool { return h.Suspect && !h.Leaving }) {
		return nil
	}
	if slices.ContainsFunc(members, func(id string) bool { return b.host(id) == nil }) {
		return nil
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
			if !h.eligible() || b.preferred[h.ID]+firsts[h.ID] >= perBookie {
				continue
			}
			out = append(out, metadata.GroupInfo{ID: next, Replicas: b.fill([]string{h.ID}, i)})
			firsts[h.ID]++
			next++
		}
	}
	return out
}

// fill extends chosen to factor bookies. If too few are eligible, it adds silent or full ones, as long as those remain a
// minority; they catch up later.
func (b *Planner) fill(chosen []string, from int) []string {
	chosen = b.addEligible(chosen, nil, from, b.factor)
	for i, eligible := 0, len(chosen); i < len(b.hosts) && len(chosen) < min(b.factor, 2*eligible-1); i++ {
		h := &b.hosts[(from+1+i)%len(b.hosts)]
		if !h.Dead && !h.Leaving && !slices.Contains(chosen, h.ID) {
			chosen = append(chosen, h.ID)
		}
	}
	return chosen
}

func (b *Planner) addEligible(chosen, barred []string, from, total int) []string {
	for len(chosen) < total {
		id := b.best(chosen, barred, from)
		if id == "" {
			break
		}
		chosen = append(chosen, id)
	}
	return chosen
}

// best picks the next bookie for a group: by least used rack, then fewest replicas, then ring order after position from. It
// returns "" if none is eligible.
func (b *Planner) best(chosen, barred []string, from int) string {
	best, rank := "", [2]int{}
	for i := range b.hosts {
		h := &b.hosts[(from+1+i)%len(b.hosts)]
		if !h.eligible() || slices.Contains(chosen, h.ID) || slices.Contains(barred, h.ID) {
			continue
		}
		r := [2]int{b.countInRack(h.Rack, chosen), b.load[h.ID]}
		if best == "" || slices.Compare(r[:], rank[:]) < 0 {
			best, rank = h.ID, r
		}
	}
	return best
}

// countInRack counts the bookies of ids in a rack. An unknown rack matches none.
func (b *Planner) countInRack(rack string, ids []string) int {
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
	Info metadata.GroupInfo // the new record
	// Out is empty when the group grows, In when its growth is cancelled; both for another preferred leader
	Out, In string
}

// Moves plans moves: first off dead and decommissioned bookies, then to grow under-replicated groups.
//
// A move copies a group's data, so only one runs for every two live bookies, and growth leaves one of several slots free
// for repairs. Blocked moves take no slot. Nothing moves while most bookies are dead: that is probably a partition.
func (b *Planner) Moves() []Move {
	if !b.mostHoldersLive() {
		return nil
	}
	var out []Move
	changing, limit := 0, max(1, b.live()/2)
	for _, g := range b.groups {
		if !g.Changing() {
			continue
		}
		m, ok := b.replaceIn(&g)
		if !ok {
			m, ok = b.cancelGrowth(&g)
		}
		if ok {
			out = append(out, m)
		}
		if !b.idle[g.ID] && (ok || !b.blocked(&g)) {
			changing++
		}
	}
	planEach := func(limit int, plan func(*metadata.GroupInfo) (Move, bool)) {
		for i := range b.groups {
			g := &b.groups[i]
			if g.Changing() || changing >= limit {
				continue
			}
			if m, ok := plan(g); ok {
				out = append(out, m)
				if !b.idle[g.ID] {
					changing++
				}
				*g = m.Info
			}
		}
	}
	planEach(limit, b.replaceIn)
	planEach(max(1, limit-1), b.growEven)
	planEach(max(1, limit-1), b.growGroup)
	return out
}

// blocked reports whether a group's change waits for a dead, full or stuck bookie.
func (b *Planner) blocked(g *metadata.GroupInfo) bool {
	return b.find(g.Replicas, func(h *Host) bool { return h.Dead || b.unfit(g, h) }) != ""
}

// find returns the first of ids whose host is known and matches, or "".
func (b *Planner) find(ids []string, match func(*Host) bool) string {
	for _, id := range ids {
		if h := b.host(id); h != nil && match(h) {
			return id
		}
	}
	return ""
}

// unfit reports whether a host cannot catch up with a group, or is full and would be its only replica.
func (b *Planner) unfit(g *metadata.GroupInfo, h *Host) bool {
	return slices.Contains(h.Lacks, g.ID) || h.Full && len(g.Replicas) == 1
}

func (b *Planner) live() int {
	return len(slices.DeleteFunc(slices.Clone(b.hosts), func(h Host) bool { return h.Dead }))
}

// Gone lists the bookies that are members of no group, and are dead, or silent after their decommission.
func (b *Planner) Gone(groups []metadata.GroupInfo) (ids []string) {
	for i := range b.hosts {
		h := &b.hosts[i]
		off := h.Dead || h.Leaving && h.Silent
		if off && !slices.ContainsFunc(groups, func(g metadata.GroupInfo) bool { return slices.Contains(g.Members(), h.ID) }) {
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

// replaceIn replaces one replica of a group, if one must go and another bookie is eligible.
func (b *Planner) replaceIn(g *metadata.GroupInfo) (Move, bool) {
	out := b.nextToReplace(g)
	m, ok := b.replace(g, out, []string{out}) // a former replica may return: it still has its data
	if ok {
		b.load[out]--
		b.load[m.In]++
		b.pickPreferred(&m.Info, g.Replicas[0])
	}
	return m, ok
}

// replace picks a bookie that is not barred to take the place of out, which may be "".
func (b *Planner) replace(g *metadata.GroupInfo, out string, barred []string) (Move, bool) {
	in := b.best(without(g.Replicas, out), barred, b.position(out))
	if out == "" || in == "" {
		return Move{}, false
	}
	return Move{Info: g.Replaced(out, in), Out: out, In: in}, true
}

func without(ids []string, drop ...string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(drop, id) })
}

// cancelGrowth cancels a group's growth when a newcomer has filled up, so that the newcomers free their disks.
func (b *Planner) cancelGrowth(g *metadata.GroupInfo) (Move, bool) {
	if !slices.ContainsFunc(g.Growing, b.diskFull) {
		return Move{}, false
	}
	return Move{Info: g.Withdrawn(), Out: strings.Join(g.Growing, ",")}, true
}

func (b *Planner) diskFull(id string) bool {
	h := b.host(id)
	return h != nil && h.Full && !h.SetReadOnly
}

// growEven grows groups of even size. They come first, because a group of two survives no loss.
func (b *Planner) growEven(g *metadata.GroupInfo) (Move, bool) {
	if len(g.Replicas)%2 != 0 {
		return Move{}, false
	}
	return b.growGroup(g)
}

// growGroup grows a ledger group that was created when there were too few bookies.
func (b *Planner) growGroup(g *metadata.GroupInfo) (Move, bool) {
	if b.leaderless[g.ID] {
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

// grow adds replicas up to total, all at once so that they become voters together. It never stops short at an
// even size, since two replicas are less available than one. All present replicas must be healthy.
func (b *Planner) grow(g *metadata.GroupInfo, total int) (Move, bool) {
	for _, id := range g.Replicas {
		if h := b.host(id); h == nil || h.Dead || h.Silent || h.Suspect {
			return Move{}, false
		}
	}
	all := b.addEligible(slices.Clone(g.Replicas), b.tooSmall[g.ID], b.position(g.Replicas[0]), total)
	if len(all) < total && len(all)%2 == 0 {
		all = all[:len(all)-1]
	}
	if len(all) <= len(g.Replicas) {
		return Move{}, false
	}
	more := all[len(g.Replicas):]
	return Move{Info: g.Grown(more...), In: strings.Join(more, ",")}, true
}

// nextToReplace returns the replica to replace next, a dead one first.
func (b *Planner) nextToReplace(g *metadata.GroupInfo) string {
	dead := b.find(g.Replicas, func(h *Host) bool { return h.Dead })
	if g.Changing() {
		return cmp.Or(dead, b.blocker(g))
	}
	return cmp.Or(dead, b.find(g.Replicas, func(h *Host) bool { return h.Leaving }))
}

// blocker returns the full or stuck replica that holds up a change. Only one is replaced per change, decommissioned ones aside:
// it keeps its data until the change ends, so a group too large for all would fill disk after disk.
func (b *Planner) blocker(g *metadata.GroupInfo) string {
	again := b.find(g.Former, func(h *Host) bool { return b.unfit(g, h) && !h.Leaving }) != ""
	return b.find(g.Replicas, func(h *Host) bool { return b.unfit(g, h) && (!again || h.Leaving) })
}

// pickPreferred picks a new preferred leader if the old one, was, is replaced: the replica that the fewest groups prefer.
func (b *Planner) pickPreferred(g *metadata.GroupInfo, was string) {
	if g.Replicas[0] == was {
		return
	}
	first := slices.MinFunc(g.Replicas, func(x, y string) int { return cmp.Compare(b.preferred[x], b.preferred[y]) })
	at := slices.Index(g.Replicas, first)
	g.Replicas[0], g.Replicas[at] = g.Replicas[at], g.Replicas[0]
	b.preferred[was]--
	b.preferred[first]++
}

// stuck lists a bookie's groups for which there is no replacement.
func (b *Planner) stuck(id string) []ledger.GroupID {
	var out []ledger.GroupID
	for _, g := range b.groups {
		if slices.Contains(g.Replicas, id) && b.best(without(g.Replicas, id), g.Members(), 0) == "" {
			out = append(out, g.ID)
		}
	}
	return out
}

// ReplaceMember replaces a dead or decommissioned member of the metadata group, one at a time. During a change only a newcomer
// without a vote may be replaced, because the change would wait for it for ever.
func (b *Planner) ReplaceMember(g *metadata.GroupInfo, voters []string) (Move, bool) {
	if !b.mostHoldersLive(g.Members()...) {
		return Move{}, false
	}
	movable := *g
	if g.Changing() {
		movable.Replicas = without(g.Replicas, voters...)
	}
	return b.replace(g, b.nextToReplace(&movable), g.Members())
}

const wantedMembers = 3

// GrowMembers grows a metadata group of one as soon as there are enough bookies.
func (b *Planner) GrowMembers(g *metadata.GroupInfo) (Move, bool) {
	if g.Changing() || len(g.Replicas) >= wantedMembers || b.factor < wantedMembers || !b.mostHoldersLive(g.Members()...) {
		return Move{}, false
	}
	return b.grow(g, wantedMembers)
}
