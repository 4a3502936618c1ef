package metadata

import (
	"slices"

	"geminga/pkg/ledger"
)

// ClusterInfo is the value of ClusterKey, written once.
type ClusterInfo struct {
	ID string `json:"id"`
}

// BookieInfo is the value of a BookieKey. A bookie writes its own at every start.
type BookieInfo struct {
	ID       string `json:"id"`
	Address  string `json:"address"`            // host:port of its gRPC services; empty: it is lost, and nobody looks for it
	Instance string `json:"instance,omitempty"` // drawn when its data directory was made
	Rack     string `json:"rack,omitempty"`
}

// BookieMode is the value of a BookieModeKey: what an operator has ordered of a bookie. An absent record orders nothing.
type BookieMode struct {
	// Decommission: its replicas move to other bookies, and it gets no new ones.
	Decommission bool `json:"decommission,omitempty"`
	// ReadOnly: the groups that it leads take no entries. It still stores what other leaders send it.
	ReadOnly bool `json:"readOnly,omitempty"`
}

// GroupInfo is the value of a GroupKey: who holds a ledger group, and who is to hold it. The placement of the metadata
// leader writes Replicas, adds to Former and sets Growing; only the group's leader takes that back, when the group's committed
// Raft configuration is Replicas exactly. So whoever is in neither list is surely in no configuration that counts, and may
// forget the group's data.
type GroupInfo struct {
	ID       ledger.GroupID `json:"id"`
	Replicas []string       `json:"replicas"`         // bookie ids; the first is the preferred leader
	Former   []string       `json:"former,omitempty"` // on their way out: may still vote, and hold data that others lack
	// Growing are those of the Replicas that were added to fewer: they may have nothing yet, and no vote.
	Growing []string `json:"growing,omitempty"`
	// Founders are the members that the group's log began with, once Replicas are others. They are never changed.
	Founders []string `json:"founders,omitempty"`
	// Left are those of the Founders that have been replicas no more at some time: they never found the group again.
	Left []string `json:"left,omitempty"`
}

// Changing says whether the group's configuration may be another than Replicas.
func (g *GroupInfo) Changing() bool { return len(g.Former) > 0 || len(g.Growing) > 0 }

// Members are all bookies that may hold a replica.
func (g *GroupInfo) Members() []string { return append(slices.Clone(g.Replicas), g.Former...) }

// Founding returns the members of the group's first configuration if the bookie is to write it, should it have nothing of
// the group yet; nil when it gets everything from the group's leader.
func (g *GroupInfo) Founding(bookie string) []string {
	founders := g.Founders
	if len(founders) == 0 {
		founders = g.Replicas
	}
	if !slices.Contains(founders, bookie) || slices.Contains(g.Left, bookie) {
		return nil
	}
	return founders
}

// Replaced returns the record in which another bookie takes the place of one replica. It may be one of the Former, which stays
// then.
func (g *GroupInfo) Replaced(out, in string) GroupInfo {
	next := g.changed()
	if at := slices.Index(next.Replicas, out); at >= 0 {
		next.Replicas[at] = in
		if at := slices.Index(next.Growing, out); at >= 0 {
			next.Growing[at] = in
		}
		next.Former = append(slices.DeleteFunc(next.Former, func(id string) bool { return id == in }), out)
	}
	return next
}

// Grown returns the record with more replicas.
func (g *GroupInfo) Grown(more ...string) GroupInfo {
	next := g.changed()
	next.Replicas, next.Growing = append(next.Replicas, more...), slices.Clone(more)
	return next
}

// Withdrawn returns the record of a group that was to grow and is not to any more.
func (g *GroupInfo) Withdrawn() GroupInfo {
	next := g.changed()
	next.Replicas = slices.DeleteFunc(next.Replicas, func(id string) bool { return slices.Contains(g.Growing, id) })
	next.Former, next.Growing = append(next.Former, g.Growing...), nil
	return next
}

// changed returns a copy that may be given other Replicas: the Founders stay who they are.
func (g *GroupInfo) changed() GroupInfo {
	next := *g
	next.Replicas, next.Former, next.Growing = slices.Clone(g.Replicas), slices.Clone(g.Former), slices.Clone(g.Growing)
	if len(next.Founders) == 0 {
		next.Founders = g.Replicas
	}
	return next
}

// Settled returns the record after the group's configuration has become Replicas.
func (g *GroupInfo) Settled() GroupInfo {
	next := GroupInfo{ID: g.ID, Replicas: g.Replicas, Founders: g.Founders, Left: slices.Clone(g.Left)}
	for _, id := range g.Former {
		if slices.Contains(g.Founders, id) && !slices.Contains(next.Left, id) {
			next.Left = append(next.Left, id)
		}
	}
	return next
}

// OwnerInfo is the value of an OwnerKey. Whoever takes the bundle over raises Epoch by compare-and-set.
type OwnerInfo struct {
	Broker      string       `json:"broker"`      // id of the broker, empty when released
	Incarnation string       `json:"incarnation"` // drawn at each start of the broker
	Epoch       ledger.Epoch `json:"epoch"`
	ServiceURL  string       `json:"serviceUrl,omitempty"`
	TLSURL      string       `json:"tlsUrl,omitempty"`
	WebURL      string       `json:"webUrl,omitempty"`
	WebURLTLS   string       `json:"webUrlTls,omitempty"`
	// MovedAt is when the load balancer or an operator last moved the bundle, in Unix milliseconds.
	MovedAt int64 `json:"movedAt,omitempty"`
	// Topics are the local names of the persistent topics that the previous owner had open.
	Topics []string `json:"topics,omitempty"`
}

// SettingInfo is the value of a SettingKey.
type SettingInfo struct {
	Value string `json:"value"` // as in broker.conf
}
