package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/replica"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/sys/jobs"
)

// auditor runs on the metadata leader, and is named after BookKeeper's. It probes the bookies, and writes the records that create
// missing groups, replace the replicas of dead or leaving bookies, and grow small groups. The groups' leaders carry them out.
type auditor struct {
	replica.Deps
	meta     func() *metagroup.Group
	client   *peers.MetaClient
	statusOf statusFunc
	wake     chan struct{} // capacity 1

	census placement.Census // owned by run
}

func (a *auditor) wakeUp() { jobs.Signal(a.wake) }

func (a *auditor) run(ctx context.Context) {
	var notBefore time.Time
	for range jobs.Ticks(ctx, a.Opts.ProbeInterval, a.wake) {
		g := a.meta()
		if g == nil || !g.IsReady() {
			a.census = placement.Census{}
			continue
		}
		if time.Now().Before(notBefore) {
			continue
		}
		switch err := a.runOnce(ctx, g); {
		case errors.Is(err, placement.ErrBadGroupRecord):
			a.Log.Error("no ledger groups are created or moved until the record is repaired", "error", err)
			notBefore = time.Now().Add(badRecordRetry)
		case err != nil:
			a.Log.Debug("cannot place groups; retrying", "error", err)
		}
	}
}

const badRecordRetry = 30 * time.Second

func (a *auditor) runOnce(ctx context.Context, meta *metagroup.Group) error {
	if it, _ := meta.FSM.Get(metadata.ClusterKey); it.Version == 0 {
		if err := meta.Put(ctx, metadata.ClusterKey, 0, metadata.ClusterInfo{ID: a.Links.Self.ClusterID}); err != nil {
			return err
		}
	}
	a.createUUID(ctx, meta)
	bookies := slices.DeleteFunc(placement.DecodeAll[metadata.BookieInfo](meta.Below(metadata.BookiesPrefix), a.Log), hasNoAddress)
	before := maps.Clone(a.census.Silent)
	a.census.Record(time.Now(), a.probe(ctx, bookies), a.Opts.ProbeInterval+a.Opts.Raft.RPCTimeout)
	a.logSilent(before)
	items := meta.Below(metadata.GroupsPrefix) // read after the probe, which may be slow
	all, err := placement.GroupRecords(items)
	if err != nil {
		return err
	}
	a.census.TrackProgress(all)
	groups, members := placement.SplitGroups(all)
	planner := a.census.NewPlanner(a.hosts(meta, bookies), groups, a.Opts.ReplicationFactor)
	if err := a.clearAddresses(ctx, meta, planner.Gone(all)); err != nil {
		return err
	}
	if err := a.placeMembers(ctx, meta, planner, members); err != nil {
		return err
	}
	for _, g := range planner.Create(a.client.MemberIDs(), a.Opts.LedgerGroupsPerBookie) {
		if err := meta.Put(ctx, metadata.GroupKey(g.ID), 0, g); err != nil {
			return err
		}
		a.Log.Info("created group", "group", g.ID, "replicas", g.Replicas)
	}
	moves := planner.Moves()
	if m, ok := a.census.Spread(planner, a.Opts.SpreadAfter); ok {
		moves = append(moves, m)
	}
	for _, m := range moves {
		key := metadata.GroupKey(m.Info.ID)
		if err := meta.Put(ctx, key, items[key].Version, m.Info); err != nil {
			return err
		}
		a.logMove(&m)
	}
	return nil
}

// placeMembers writes the metadata group's record when it is missing, or a member must be replaced or added.
func (a *auditor) placeMembers(
	ctx context.Context, g *metagroup.Group, planner *placement.Planner, known *metadata.GroupInfo,
) error {
	key := metadata.GroupKey(ledger.MetadataGroup)
	voters := g.Voters()
	if known == nil { // the first leader creates it
		return g.Put(ctx, key, 0, metadata.GroupInfo{ID: ledger.MetadataGroup, Replicas: voters})
	}
	m, ok := planner.ReplaceMember(known, voters)
	if !ok {
		m, ok = planner.GrowMembers(known)
	}
	if !ok {
		m, ok = a.census.SpreadMembers(planner, known, a.Opts.SpreadAfter)
	}
	if !ok || a.Reserve.Exhausted() {
		return nil
	}
	it, _ := g.FSM.Get(key)
	if now := g.Record(); now == nil || !slices.Equal(now.Members(), known.Members()) {
		return fmt.Errorf("%w: the record of the metadata group has changed meanwhile", errNotYet)
	}
	if err := g.Put(ctx, key, it.Version, m.Info); err != nil {
		return err
	}
	if m.Out == "" {
		a.Log.Info("adding members to the metadata group", "new", m.In, "members", m.Info.Replicas)
		return nil
	}
	a.Log.Info("replacing a member of the metadata group", "from", m.Out, "to", m.In, "members", m.Info.Replicas)
	return nil
}

func (a *auditor) logMove(m *placement.Move) {
	switch {
	case m.Out == "" && m.In == "":
		a.Log.Info("a group prefers another leader", "group", m.Info.ID, "replicas", m.Info.Replicas)
	case m.Out == "":
		a.Log.Info("adding replicas to a group", "group", m.Info.ID, "new", m.In, "replicas", m.Info.Replicas)
	case m.In == "":
		a.Log.Warn("a group has too few replicas and gets no more: it does not fit on the disks of other bookies",
			"group", m.Info.ID, "tried", m.Out, "replicas", m.Info.Replicas)
	default:
		a.Log.Info("moving a replica", "group", m.Info.ID, "from", m.Out, "to", m.In, "replicas", m.Info.Replicas)
	}
}

func (a *auditor) logSilent(before map[string]time.Duration) {
	least := silentProbes * a.Opts.ProbeInterval
	for id, answer := range a.census.Answers {
		switch {
		case before[id] < least && a.census.Silent[id] >= least:
			a.Log.Warn("a bookie does not answer: start it again, or decommission it", "peer", id, "replacedAfter", a.Opts.ReplaceAfter)
		case before[id] >= least && answer != nil:
			a.Log.Info("a bookie answers again", "peer", id)
		}
	}
}

func hasNoAddress(info metadata.BookieInfo) bool { return info.Address == "" }

// clearAddresses stops the cluster from dialling bookies that are gone. Their records stay, so that the ids are not used again. A
// bookie that comes back registers again.
func (a *auditor) clearAddresses(ctx context.Context, meta *metagroup.Group, gone []string) error {
	for _, id := range gone {
		key := metadata.BookieKey(id)
		it, _ := meta.FSM.Get(key)
		var info metadata.BookieInfo
		if err := json.Unmarshal(it.Value, &info); err != nil {
			return fmt.Errorf("record %s: %w", key, err)
		}
		info.Address = ""
		if err := meta.Put(ctx, key, it.Version, info); err != nil {
			return err
		}
		a.Log.Info("cleared the address of a lost bookie that holds no replicas", "peer", id)
	}
	return nil
}

func (a *auditor) hosts(meta *metagroup.Group, bookies []metadata.BookieInfo) []placement.Host {
	modes := meta.Below(metadata.BookieModesPrefix)
	out := make([]placement.Host, 0, len(bookies))
	for _, info := range bookies {
		mode, err := placement.ModeOf(modes, info.ID)
		if err != nil {
			a.Log.Error("cannot read the mode of a bookie", "peer", info.ID, "error", err)
		}
		h := placement.Host{ID: info.ID, Rack: info.Rack, Leaving: mode.Decommission}
		h.SetReadOnly, h.Full = mode.ReadOnly, mode.ReadOnly || a.census.Answers[info.ID].GetReadOnly()
		if !mode.ReadOnly { // a bookie that an operator set read-only can still catch up
			h.Lacks = a.census.Lacks(info.ID)
		}
		if a.Opts.ReplaceAfter > 0 { // installing a snapshot looks like no progress
			h.Lacks = append(h.Lacks, a.census.Stuck(info.ID, max(a.Opts.ReplaceAfter, a.Opts.Raft.SnapshotTimeout))...)
		}
		h.Silent = a.census.Silent[info.ID] >= silentProbes*a.Opts.ProbeInterval
		h.Suspect = !h.Silent && a.census.Answers[info.ID] == nil
		lost := mode.Successor != "" && h.Silent // no use waiting for it, as a group that is changing would
		h.Dead = lost || a.Opts.ReplaceAfter > 0 && a.census.Silent[info.ID] >= a.Opts.ReplaceAfter
		out = append(out, h)
	}
	return out
}

// silentProbes is the number of missed probes after which a bookie counts as silent.
const silentProbes = 3

func (a *auditor) probe(ctx context.Context, bookies []metadata.BookieInfo) placement.Answers {
	ids := make([]string, len(bookies))
	for i, info := range bookies {
		ids[i] = info.ID
	}
	return probe(ctx, a.statusOf, ids, a.Log)
}
