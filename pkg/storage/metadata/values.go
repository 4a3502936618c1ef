package metadata

import (
	"slices"

	"geminga/pkg/storage/ledger"
)

// ClusterInfo is the value of ClusterKey.
type ClusterInfo struct {
	ID     string `json:"id"`
	Format int    `json:"format,omitempty"`
}

// CreateUUID returns the transaction that gives a cluster its UUID, and fails if it has one.
func CreateUUID(uuid string) Txn { return Txn{}.If(UUIDKey, 0).Then(Put(UUIDKey, []byte(uuid))) }

// BookieInfo is the value of a BookieKey. A bookie writes its own at every start.
type BookieInfo struct {
	ID       string `json:"id"`
	Address  string `json:"address"`            // host:port of its gRPC services; cleared when the bookie is given up
	Instance string `json:"instance,omitempty"` // random id of its data directory
	Rack     string `json:"rack,omitempty"`
	// DirectoryCreated tells a copy of the data directory from its original; see vfs.BirthTime.
	DirectoryCreated int64 `json:"directoryCreated,omitempty"`
}

// BookieMode is the value of a BookieModeKey: the flags that an operator has set for a bookie.
type BookieMode struct {
	// Decommission: its replicas move to other bookies, and it gets no new ones.
	Decommission bool `json:"decommission,omitempty"`
	// UntilRestart: the bookie has decommissioned itself, and takes that back when it starts again.
	UntilRestart bool `json:"untilRestart,omitempty"`
	// Successor is the bookie that has decommissioned this one, whose directory was lost, to take its place.
	Successor string `json:"successor,omitempty"`
	// ReadOnly: the groups that it leads take no entries. It still stores what other leaders send it.
	ReadOnly bool `json:"readOnly,omitempty"`
}

// GroupInfo is the value of a GroupKey. The metadata leader changes Replicas, and adds to Former and Growing. The group's
// leader clears those two once its committed configuration equals Replicas. A bookie in neither Replicas nor Former is
// therefore in no configuration that can commit, and may delete its replica.
type GroupInfo struct {
	ID       ledger.GroupID `json:"id"`
	Replicas []string       `json:"replicas"`         // bookie ids; the first is the preferred leader
	Former   []string       `json:"former,omitempty"` // being removed: may still vote, and hold data that others lack
	// Growing lists the Replicas being added to a smaller group. They may still be empty non-voters.
	Growing []string `json:"growing,omitempty"`
	// Founders is the first configuration. It is set when Replicas first changes.
	Founders []string `json:"founders,omitempty"`
	// Left lists the Founders that have ever been removed. They must not bootstrap the group again.
	Left []string `json:"left,omitempty"`
}

// Changing reports whether the Raft configuration may differ from Replicas.
func (g *GroupInfo) Changing() bool { return len(g.Former) > 0 || len(g.Growing) > 0 }

// Members are all bookies that may hold a replica.
func (g *GroupInfo) Members() []string { return append(slices.Clone(g.Replicas), g.Former...) }

// Founding returns the first configuration if a bookie without data should bootstrap it, and otherwise nil.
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

// Replaced returns the record with in, which may be a former replica, in place of out.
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

// Withdrawn returns the record with its growth cancelled.
func (g *GroupInfo) Withdrawn() GroupInfo {
	next := g.changed()
	next.Replicas = slices.DeleteFunc(next.Replicas, func(id string) bool { return slices.Contains(g.Growing, id) })
	next.Former, next.Growing = append(next.Former, g.Growing...), nil
	return next
}

// changed returns a copy with Founders set, whose Replicas may be changed.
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
	Incarnation string       `json:"incarnation"` // chosen at each start of the broker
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
