package bookie

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	grpcmeta "google.golang.org/grpc/metadata"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/metagroup"
	"geminga/pkg/bookie/placement"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
	"geminga/rpc/bookiepb"
)

// place wakes supervise.
func (b *Bookie) place() { lifetime.Signal(b.placement) }

// supervise runs on the metadata leader. It writes the records that create missing groups, replace the replicas of dead or leaving
// bookies, and grow small groups. The groups' leaders carry them out.
func (b *Bookie) supervise() {
	var seen placement.Census
	var quiet time.Time // no attempts before it
	for range lifetime.Ticks(b.ctx, b.opts.ProbeInterval, b.placement) {
		g := b.meta()
		if g == nil || !g.IsReady() {
			seen = placement.Census{}
			continue
		}
		if time.Now().Before(quiet) {
			continue
		}
		err := b.superviseOnce(b.ctx, g, &seen)
		switch {
		case errors.Is(err, placement.ErrBadGroupRecord):
			b.log.Error("no ledger groups are created or moved until the record is repaired", "error", err)
			quiet = time.Now().Add(badRecordRetry)
		case err != nil:
			b.log.Debug("cannot place groups; retrying", "error", err)
		}
	}
}

// badRecordRetry is how long placement pauses after an invalid group record.
const badRecordRetry = 30 * time.Second

func (b *Bookie) superviseOnce(ctx context.Context, meta *metagroup.Group, seen *placement.Census) error {
	if it, _ := meta.FSM.Get(metadata.ClusterKey); it.Version == 0 {
		if err := meta.Put(ctx, metadata.ClusterKey, 0, metadata.ClusterInfo{ID: b.self.ClusterID}); err != nil {
			return err
		}
	}
	bookies := slices.DeleteFunc(placement.DecodeAll[metadata.BookieInfo](meta.Below(metadata.BookiesPrefix), b.log), hasNoAddress)
	before := maps.Clone(seen.Silent)
	seen.Record(time.Now(), b.probe(ctx, bookies), b.opts.ProbeInterval+b.opts.Raft.RPCTimeout)
	b.tellSilent(before, seen)
	items := meta.Below(metadata.GroupsPrefix) // read after the probe, which may be slow
	all, err := placement.GroupRecords(items)
	if err != nil {
		return err
	}
	seen.TrackProgress(all)
	groups, members := placement.SplitGroups(all)
	board := placement.NewPlanner(b.hosts(meta, bookies, seen), groups, b.opts.ReplicationFactor)
	seen.NoteTooSmall(board)
	board.Idle, board.Leaderless, board.TooSmall = seen.Idle(groups), seen.Leaderless(groups), seen.TooSmall
	if err := b.clearAddresses(ctx, meta, board.Gone(all)); err != nil {
		return err
	}
	if err := b.placeMembers(ctx, meta, board, members); err != nil {
		return err
	}
	for _, g := range board.Create(b.client.MemberIDs(), b.opts.LedgerGroupsPerBookie) {
		if err := meta.Put(ctx, metadata.GroupKey(g.ID), 0, g); err != nil {
			return err
		}
		b.log.Info("created group", "group", g.ID, "replicas", g.Replicas)
	}
	moves := board.Moves()
	if m, ok := seen.Spread(board, b.opts.SpreadAfter); ok {
		moves = append(moves, m)
	}
	for _, m := range moves {
		key := metadata.GroupKey(m.Info.ID)
		if err := meta.Put(ctx, key, items[key].Version, m.Info); err != nil {
			return err
		}
		b.tellMove(&m)
	}
	return nil
}

func (b *Bookie) tellMove(m *placement.Move) {
	switch {
	case m.Out == "" && m.In == "":
		b.log.Info("a group prefers another leader", "group", m.Info.ID, "replicas", m.Info.Replicas)
	case m.Out == "":
		b.log.Info("adding replicas to a group", "group", m.Info.ID, "new", m.In, "replicas", m.Info.Replicas)
	case m.In == "":
		b.log.Warn("a group has too few replicas and gets no more: it does not fit on the disks of other bookies",
			"group", m.Info.ID, "tried", m.Out, "replicas", m.Info.Replicas)
	default:
		b.log.Info("moving a replica", "group", m.Info.ID, "from", m.Out, "to", m.In, "replicas", m.Info.Replicas)
	}
}

// tellSilent logs the bookies that have stopped or resumed answering.
func (b *Bookie) tellSilent(before map[string]time.Duration, seen *placement.Census) {
	least := silentProbes * b.opts.ProbeInterval
	for id, answer := range seen.Answers {
		switch {
		case before[id] < least && seen.Silent[id] >= least:
			b.log.Warn("a bookie does not answer: start it again, or decommission it", "peer", id, "replacedAfter", b.opts.ReplaceAfter)
		case before[id] >= least && answer != nil:
			b.log.Info("a bookie answers again", "peer", id)
		}
	}
}

// hasNoAddress reports whether clearAddresses has given a bookie up.
func hasNoAddress(info metadata.BookieInfo) bool { return info.Address == "" }

// clearAddresses stops the cluster from dialling bookies that are gone. Their records stay, so that the ids are not used again. A
// bookie that comes back registers again.
func (b *Bookie) clearAddresses(ctx context.Context, meta *metagroup.Group, gone []string) error {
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
		b.log.Info("cleared the address of a lost bookie that holds no replicas", "peer", id)
	}
	return nil
}

// hosts combines the bookies' registrations, modes and probe results.
func (b *Bookie) hosts(meta *metagroup.Group, bookies []metadata.BookieInfo, seen *placement.Census) []placement.Host {
	modes := meta.Below(metadata.BookieModesPrefix)
	out := make([]placement.Host, 0, len(bookies))
	for _, info := range bookies {
		mode, err := placement.ModeOf(modes, info.ID)
		if err != nil {
			b.log.Error("cannot read the mode of a bookie", "peer", info.ID, "error", err)
		}
		h := placement.Host{ID: info.ID, Rack: info.Rack, Leaving: mode.Decommission}
		h.SetReadOnly, h.Full = mode.ReadOnly, mode.ReadOnly || seen.Answers[info.ID].GetReadOnly()
		if !mode.ReadOnly { // a bookie that an operator set read-only can still catch up
			h.Lacks = seen.Lacks(info.ID)
		}
		if b.opts.ReplaceAfter > 0 { // installing a snapshot looks like no progress
			h.Lacks = append(h.Lacks, seen.Stuck(info.ID, max(b.opts.ReplaceAfter, b.opts.Raft.SnapshotTimeout))...)
		}
		h.Silent = seen.Silent[info.ID] >= silentProbes*b.opts.ProbeInterval
		h.Suspect = !h.Silent && seen.Answers[info.ID] == nil
		h.Dead = b.opts.ReplaceAfter > 0 && seen.Silent[info.ID] >= b.opts.ReplaceAfter
		out = append(out, h)
	}
	return out
}

// silentProbes is the number of missed probes after which a bookie counts as silent.
const silentProbes = 3

// probe asks all bookies for their status, at the same time.
func (b *Bookie) probe(ctx context.Context, bookies []metadata.BookieInfo) map[string]*bookiepb.StatusResponse {
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		round = map[string]*bookiepb.StatusResponse{}
	)
	for _, info := range bookies {
		wg.Go(func() {
			status, err := b.statusOf(ctx, info.ID)
			if err != nil {
				b.log.Debug("cannot get the status of a bookie", "peer", info.ID, "error", err)
			}
			mu.Lock()
			defer mu.Unlock()
			round[info.ID] = status
		})
	}
	wg.Wait()
	return round
}

// statusOf asks one bookie. An answer from another or a wiped bookie is an error, so that the lost one gets replaced.
func (b *Bookie) statusOf(ctx context.Context, id string) (*bookiepb.StatusResponse, error) {
	if id == b.self.BookieID {
		return b.Status(), nil
	}
	ctx, cancel := context.WithTimeout(b.self.Outgoing(ctx), b.opts.Raft.RPCTimeout)
	defer cancel()
	conn, err := b.links.Conn(id)
	if err != nil {
		return nil, err
	}
	var head grpcmeta.MD
	status, err := bookiepb.NewBookieClient(conn).Status(ctx, &bookiepb.StatusRequest{}, grpc.Header(&head))
	if err != nil {
		return nil, err
	}
	if status.GetBookieId() != id || status.GetClusterId() != b.self.ClusterID {
		b.links.DropMisrouted(conn, status.GetBookieId())
		return nil, fault.ErrUnknownPeer
	}
	if err := b.book.CheckInstance(head); err != nil {
		return nil, err
	}
	return status, nil
}
