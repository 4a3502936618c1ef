package bookie

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/bookie/datadir"
	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/metagroup"
	"geminga/pkg/bookie/placement"
	"geminga/pkg/ledger"
	"geminga/pkg/lifetime"
	"geminga/pkg/metadata"
	"geminga/pkg/vfs"
)

// member opens and removes this bookie's replica of the metadata group as the group's record changes.
//
//	left ──record names us──▶ joining ──our copy of the record names us──▶ held
//	  ▲                          │                                          │
//	  └──────────────────────────┴─────record names us no more, confirmed───┘
//
// A joining bookie may be a former member that has lost its votes, and raft would let it elect a removed member. So it
// abstains until it has applied the record that added it; its log is then newer than that of any removed member.
type member struct {
	b       *Bookie
	group   atomic.Pointer[metagroup.Group] // nil: there is no replica here
	seen    atomic.Pointer[metadata.Item]   // the group's record, as last seen
	changed chan struct{}                   // capacity 1: seen has changed
	life    lifetime.Group

	state datadir.Membership // owned by run
}

// meta returns the replica of the metadata group, nil when there is none here.
func (b *Bookie) meta() *metagroup.Group {
	if b.member == nil {
		return nil
	}
	return b.member.group.Load()
}

// lacksMetadata reports whether this member is catching up. It is false without a leader, as peers may wait for this
// bookie.
func (b *Bookie) lacksMetadata() bool {
	g := b.meta()
	return g != nil && g.Behind() && b.client.LiveWatches() > 0
}

// openMember opens the metadata replica if this bookie is a member.
func openMember(b *Bookie) (*member, error) {
	s := &member{b: b, changed: make(chan struct{}, 1)}
	var err error
	if s.state, err = datadir.ReadMembership(b.opts.FS, b.opts.DataDir, b.cluster); err != nil {
		return nil, err
	}
	if s.state.State == datadir.MemberLeft {
		return s, nil
	}
	if err = s.open(); s.state.State == datadir.MemberJoining && fault.BoltBusy(err) {
		b.log.Warn("the replica of a new member of the metadata group cannot be opened yet; retrying", "error", err)
		return s, nil // see finishJoin
	}
	return s, err
}

// open opens the replica. A joining member's starts empty if it is damaged, as by a power cut while its files were made. An intact
// one is kept: it may have a vote before its state is saved as active.
func (s *member) open() error {
	d := metagroup.Deps{
		Opts: &s.b.opts, Links: s.b.links, Reserve: s.b.reserve, Joining: s.state.State == datadir.MemberJoining,
		OnReady: func(leading bool) {
			s.b.metrics.Elections.Add(oneIf(leading))
			s.b.place()
		},
		Failed: func(err error) {
			if !errors.Is(err, fault.ErrConfigNotStored) { // else see restartIfNeeded
				s.b.fail(err)
			}
		},
	}
	g, err := metagroup.Open(d)
	if err != nil && d.Joining && !fault.BoltBusy(err) {
		s.b.log.Warn("discarding the damaged metadata replica of a joining member", "error", err)
		if err = metagroup.Remove(s.b.opts.MetadataDir); err == nil {
			g, err = metagroup.Open(d)
		}
	}
	if err == nil {
		s.group.Store(g)
	}
	return err
}

// follow passes a newer record to run without blocking.
func (s *member) follow(items map[string]metadata.Item) {
	it, ok := items[metadata.GroupKey(ledger.MetadataGroup)]
	if !ok {
		return
	}
	s.seen.Store(&it)
	lifetime.Signal(s.changed)
}

// run follows the record and, on the leader, reconfigures the group.
func (s *member) run() {
	for range lifetime.Ticks(s.b.ctx, s.b.opts.ProbeInterval, s.changed) {
		s.restartIfNeeded()
		if err := s.reconcile(); err != nil && s.b.ctx.Err() == nil {
			s.b.log.Warn("cannot join or leave the metadata group; retrying", "error", err)
		}
		if g := s.group.Load(); g != nil && g.IsReady() {
			s.lead(g)
		}
	}
}

// restartIfNeeded reopens a replica that could not store a configuration: see raftnode.Node.Reconfigure.
func (s *member) restartIfNeeded() {
	g := s.group.Load()
	if g == nil || !errors.Is(g.Health.Err(), fault.ErrConfigNotStored) {
		return
	}
	s.b.log.Warn("restarting the metadata replica", "reason", g.Health.Err())
	s.group.Store(nil)
	if err := errors.Join(g.Close(context.Background()), s.open()); err != nil {
		s.b.fail(err)
	}
}

// lead reconfigures the group that this member leads, or hands over if its disk is full.
func (s *member) lead(g *metagroup.Group) {
	if s.b.reserve.Exhausted() {
		s.b.wakeMember(s.b.ctx, g)
		return
	}
	if err := s.b.metaReconfigurer(g).reconcile(s.b.ctx); err != nil {
		s.b.log.Debug("cannot change the metadata group's Raft configuration; retrying", "error", err)
	}
}

func (s *member) reconcile() error {
	if s.state.State == datadir.MemberJoining {
		if err := s.finishJoin(); err != nil {
			return err
		}
	}
	g := s.group.Load()
	it := s.seen.Load()
	if it == nil {
		return nil
	}
	info, err := placement.GroupRecord(*it)
	if err != nil {
		return err
	}
	self := s.b.self.BookieID
	s.b.client.Follow(info.Members())
	switch {
	case g == nil && it.Version > s.state.Version && slices.Contains(info.Replicas, self):
		return s.join(it.Version)
	case g != nil && it.Version > s.state.Version && !slices.Contains(info.Members(), self):
		return s.leave(g, it.Version)
	}
	return nil
}

// finishJoin retries opening a joining member's replica, and lets it vote once it has applied the record that added it.
func (s *member) finishJoin() error {
	g := s.group.Load()
	if g == nil {
		return s.open()
	}
	if it, _ := g.FSM.Get(metadata.GroupKey(ledger.MetadataGroup)); it.Version < s.state.Version {
		return nil
	}
	if err := s.saveState(datadir.MemberActive, s.state.Version); err != nil {
		return err
	}
	g.Joined()
	return nil
}

func (s *member) saveState(state datadir.MemberState, version int64) error {
	next := datadir.Membership{State: state, Version: version}
	err := datadir.WriteJSON(s.b.opts.FS, filepath.Join(s.b.opts.DataDir, datadir.MembershipFile), next)
	if err == nil {
		s.state = next
	}
	return err
}

// join opens an empty replica. If that fails, finishJoin or the next start retries.
func (s *member) join(version int64) error {
	dir := s.b.opts.MetadataDir
	err := s.vacate(version - 1) // an earlier leave may have been interrupted
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err == nil {
		err = s.saveState(datadir.MemberJoining, version)
	}
	if err == nil {
		err = s.open()
	}
	if err == nil {
		err = errors.Join(vfs.Disk{}.SyncDir(dir), vfs.Disk{}.SyncDir(filepath.Dir(dir)))
	}
	if err == nil {
		s.b.log.Info("joining the metadata group")
	}
	return err
}

// leave deletes the replica. That cannot be undone, so it asks the metadata before and after hiding the replica, which may have
// got a vote again while the first answer was under way: see replica.Set.Remove.
func (s *member) leave(g *metagroup.Group, version int64) error {
	if err := s.b.groups.Confirm(ledger.MetadataGroup); err != nil {
		return err
	}
	s.group.Store(nil)
	if err := s.b.groups.Confirm(ledger.MetadataGroup); err != nil {
		s.group.Store(g)
		return err
	}
	if err := errors.Join(g.Close(context.Background()), s.vacate(version)); err != nil {
		return err
	}
	s.b.log.Info("left the metadata group and deleted the local replica")
	return nil
}

// vacate saves that the bookie is no member, then deletes its replica: an active member without files does not start.
func (s *member) vacate(version int64) error {
	if err := s.saveState(datadir.MemberLeft, version); err != nil {
		return err
	}
	return metagroup.Remove(s.b.opts.MetadataDir)
}

func (s *member) close(ctx context.Context) error {
	s.life.Finish()
	if g := s.group.Load(); g != nil {
		return g.Close(ctx)
	}
	return nil
}

// placeMembers writes the metadata group's record when it is missing, or a member must be replaced or added.
func (b *Bookie) placeMembers(ctx context.Context, g *metagroup.Group, board *placement.Planner, known *metadata.GroupInfo) error {
	key := metadata.GroupKey(ledger.MetadataGroup)
	voters := g.Voters()
	if known == nil { // the first leader creates it
		return g.Put(ctx, key, 0, metadata.GroupInfo{ID: ledger.MetadataGroup, Replicas: voters})
	}
	m, ok := board.ReplaceMember(known, voters)
	if !ok {
		m, ok = board.GrowMembers(known)
	}
	if !ok || b.reserve.Exhausted() {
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
		b.log.Info("adding members to the metadata group", "new", m.In, "members", m.Info.Replicas)
		return nil
	}
	b.log.Info("replacing a member of the metadata group", "from", m.Out, "to", m.In, "members", m.Info.Replicas)
	return nil
}

// metaReconfigurer carries out the metadata group's record. A leader that is to go removes itself and wakes a successor.
func (b *Bookie) metaReconfigurer(g *metagroup.Group) *reconfigurer {
	s := &reconfigurer{b: b, n: &g.Node, record: g.Record, follow: func(metadata.GroupInfo) {}, applied: g.Raft.AppliedIndex}
	s.removed = func(ctx context.Context) { b.wakeSuccessor(ctx, g) }
	return s
}

// wakeSuccessor saves an election timeout after the leader has removed itself. Nothing depends on it.
func (b *Bookie) wakeSuccessor(ctx context.Context, g *metagroup.Group) {
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	if lifetime.While(ctx, 5*time.Millisecond, g.Leads) == nil {
		b.wakeMember(ctx, g)
	}
}

// wakeMember asks a member that has caught up and has room on its disk to campaign.
func (b *Bookie) wakeMember(ctx context.Context, g *metagroup.Group) {
	info := g.Record()
	if info == nil {
		return
	}
	for _, id := range info.Replicas {
		if id == b.self.BookieID {
			continue
		}
		status, err := b.statusOf(ctx, id)
		if err != nil || status.GetReadOnly() || status.GetMetadata().GetLastIndex() < g.Raft.AppliedIndex() {
			continue
		}
		if err := g.Transport.SendTimeoutNow(id); err != nil {
			b.log.Debug("cannot ask a metadata member to start an election", "peer", id, "error", err)
			continue
		}
		return
	}
}
