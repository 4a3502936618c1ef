package bookieclient

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// topology caches bookies, groups and leaders, from metadata watches, status polls and hints. Stale data only costs a
// retry.
type topology struct {
	seeds     []string
	statusTTL time.Duration

	mu        sync.Mutex
	gossiped  []string                              // addresses, see Client.SetGossipAddresses
	bookies   map[string]string                     // id → address, from metadata
	racks     map[string]string                     // id → rack, from metadata
	instances map[string]string                     // address → registered instance, in the form of InstanceHeader
	groups    map[ledger.GroupID]metadata.GroupInfo // from metadata
	statuses  map[string]statusReport               // by address asked
	leaders   map[ledger.GroupID]string             // address
	view      atomic.Pointer[view]
}

// statusReport is the last answer of a bookie.
type statusReport struct {
	at     time.Time
	status *bookiepb.StatusResponse
}

// view is an immutable snapshot of the topology.
type view struct {
	addresses []string          // of all bookies, sorted
	racks     map[string]string // by address
	groups    map[ledger.GroupID]groupView
	ids       []ledger.GroupID // of the groups that hold ledgers, sorted
}

type groupView struct {
	replicas []string         // addresses, including former replicas
	twins    []ledger.GroupID // the groups with the same replicas, itself included, by id
	fragile  int              // 1 if it would not survive the loss of a bookie
	readyAt  time.Time        // time of the latest status of a ready leader, or zero
	leader   string           // its address
	heard    bool             // a replica has reported recently
	rate     uint64           // bytes appended per second
	readOnly bool             // the leader is read-only, or its quorum is full
}

func newTopology(seeds []string, interval time.Duration) *topology {
	t := &topology{
		seeds: slices.Clone(seeds), statusTTL: 3 * interval,
		bookies: map[string]string{}, racks: map[string]string{}, instances: map[string]string{},
		groups: map[ledger.GroupID]metadata.GroupInfo{}, statuses: map[string]statusReport{}, leaders: map[ledger.GroupID]string{},
	}
	t.rebuildLocked(time.Now())
	return t
}

func (t *topology) current() *view { return t.view.Load() }

// setBookie records a bookie's address. An empty one removes it.
func (t *topology) setBookie(id, address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if address == "" {
		delete(t.bookies, id)
	} else {
		t.bookies[id] = address
	}
	t.rebuildLocked(time.Now())
}

// setRack takes effect with the next setBookie.
func (t *topology) setRack(id, rack string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.racks[id] = rack
}

func (t *topology) setInstance(info metadata.BookieInfo) {
	if info.Address == "" || info.Instance == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.instances[info.Address] = info.ID + "/" + info.Instance
}

func (t *topology) instanceAt(address string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.instances[address]
}

// setGroup records a group. One without replicas is removed.
func (t *topology) setGroup(info metadata.GroupInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(info.Replicas) == 0 {
		delete(t.groups, info.ID)
	} else {
		t.groups[info.ID] = info
	}
	t.rebuildLocked(time.Now())
}

// setStatuses takes the answers of one round.
func (t *topology) setStatuses(now time.Time, round map[string]*bookiepb.StatusResponse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	anyRegistered := t.anyRegisteredLocked(round)
	for address, status := range round {
		if status != nil && (!anyRegistered || t.registeredLocked(status)) {
			t.statuses[address] = statusReport{now, status}
		}
	}
	maps.DeleteFunc(t.statuses, func(_ string, r statusReport) bool { return now.Sub(r.at) > t.statusTTL })
	terms, named := map[ledger.GroupID]uint64{}, map[ledger.GroupID]*bookiepb.GroupStatus{}
	for address, report := range t.statuses {
		if report.at != now {
			continue
		}
		for _, g := range allGroups(report.status) {
			id := ledger.GroupID(g.Group)
			if g.Ready && g.Term >= terms[id] {
				terms[id] = g.Term
				t.leaders[id] = cmp.Or(report.status.Address, address)
			}
			if g.Leader != "" && g.Term >= named[id].GetTerm() {
				named[id] = g
			}
		}
	}
	// Use followers' hints too: after all bookies have moved, only a seed that leads nothing may be reachable.
	for id, g := range named {
		if t.leaders[id] == "" {
			t.leaders[id] = g.Leader
		}
	}
	t.rebuildLocked(now)
}

// registeredLocked reports whether a bookie is in the cached metadata.
func (t *topology) registeredLocked(s *bookiepb.StatusResponse) bool {
	return s.BookieId == "" || t.bookies[s.BookieId] != ""
}

// anyRegisteredLocked reports whether a registered bookie has answered. Unregistered ones are then ignored, as they may form a
// duplicate cluster. Otherwise all bookies may have been replaced: see discovery.dropForeign.
func (t *topology) anyRegisteredLocked(round map[string]*bookiepb.StatusResponse) bool {
	for _, s := range round {
		if s != nil && s.BookieId != "" && t.bookies[s.BookieId] != "" {
			return true
		}
	}
	return false
}

// absentBookie returns a registered bookie's id if none of them has answered, and otherwise "".
func (t *topology) absentBookie(round map[string]*bookiepb.StatusResponse) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.bookies) == 0 || t.anyRegisteredLocked(round) {
		return ""
	}
	return slices.Min(slices.Collect(maps.Keys(t.bookies)))
}

// allGroups lists the ledger groups and the metadata group of a status.
func allGroups(s *bookiepb.StatusResponse) []*bookiepb.GroupStatus {
	if s.Metadata == nil {
		return s.Groups
	}
	return append(slices.Clip(s.Groups), s.Metadata)
}

// addressesLocked maps bookie ids to addresses. Registrations override statuses.
func (t *topology) addressesLocked() map[string]string {
	addresses := map[string]string{}
	for _, r := range t.statuses {
		if r.status.BookieId != "" && r.status.Address != "" {
			addresses[r.status.BookieId] = r.status.Address
		}
	}
	maps.Copy(addresses, t.bookies)
	return addresses
}

func (t *topology) racksLocked(addresses map[string]string) map[string]string {
	racks := make(map[string]string, len(addresses))
	for id, address := range addresses {
		racks[address] = t.racks[id]
	}
	return racks
}

func (t *topology) rebuildLocked(now time.Time) {
	addresses := t.addressesLocked()
	members := map[ledger.GroupID]map[string]bool{}
	join := func(group ledger.GroupID, ids []string) {
		if members[group] == nil {
			members[group] = map[string]bool{}
		}
		for _, id := range ids {
			if a := addresses[id]; a != "" {
				members[group][a] = true
			}
		}
	}
	for id, info := range t.groups {
		join(id, info.Members())
	}
	next := &view{groups: map[ledger.GroupID]groupView{}, racks: t.racksLocked(addresses)}
	reported := map[ledger.GroupID]groupView{}
	for _, r := range t.statuses {
		for _, g := range allGroups(r.status) {
			id := ledger.GroupID(g.Group)
			if _, known := t.groups[id]; !known {
				join(id, append(slices.Clip(g.Replicas), r.status.BookieId))
			}
			if now.Sub(r.at) > t.statusTTL {
				continue
			}
			v := reported[id]
			v.heard = true
			if g.Ready && r.at.After(v.readyAt) {
				v.readyAt, v.rate, v.readOnly = r.at, g.AppendRate, r.status.ReadOnly || g.ReadOnly
				v.leader = addresses[r.status.BookieId]
			}
			reported[id] = v
		}
	}
	for id, set := range members {
		g := reported[id]
		g.replicas, g.fragile = slices.Sorted(maps.Keys(set)), fragile(t.groups[id])
		next.groups[id] = g
		if id != ledger.MetadataGroup {
			next.ids = append(next.ids, id)
		}
	}
	slices.Sort(next.ids)
	next.findTwins()
	next.addresses = slices.Compact(slices.Sorted(maps.Values(addresses)))
	t.view.Store(next)
}

// fragile is 1 for a group that is still growing or has fewer than three replicas, and otherwise 0.
func fragile(info metadata.GroupInfo) int {
	if len(info.Growing) > 0 || len(info.Replicas) < 3 {
		return 1
	}
	return 0
}

func (t *topology) setGossiped(addresses []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gossiped = slices.Clone(addresses)
}

// targets returns the addresses to poll: all known bookies, and the seeds and gossiped addresses that are no aliases of
// them.
func (t *topology) targets() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := slices.Clone(t.view.Load().addresses)
	for _, seed := range slices.Concat(t.seeds, t.gossiped) {
		report, asked := t.statuses[seed]
		if slices.Contains(out, seed) || asked && report.status.Address != seed && slices.Contains(out, report.status.Address) &&
			time.Since(report.at) < t.statusTTL {
			continue
		}
		out = append(out, seed)
	}
	return out
}

// leader returns the presumed leader's address, or "".
func (t *topology) leader(group ledger.GroupID) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.leaders[group]
}

func (t *topology) setLeader(group ledger.GroupID, address string) {
	if address == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaders[group] = address
}

// notLeader clears the presumed leader if it is address.
func (t *topology) notLeader(group ledger.GroupID, address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leaders[group] == address {
		delete(t.leaders, group)
	}
}

// pick returns the presumed leader, or else the replicas in turn.
func (t *topology) pick(group ledger.GroupID, attempt int) string {
	if address := t.leader(group); address != "" {
		return address
	}
	candidates := t.replicas(group)
	return candidates[attempt%len(candidates)]
}

// replicas returns the addresses that may hold a group; at least one.
func (t *topology) replicas(group ledger.GroupID) []string {
	v := t.current()
	if g := v.groups[group]; len(g.replicas) > 0 {
		return g.replicas
	}
	if len(v.addresses) > 0 {
		return v.addresses
	}
	return t.seeds
}
