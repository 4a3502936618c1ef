package bookie

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/metagroup"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
	"geminga/pkg/storage/vfs"
	"geminga/pkg/sys/jobs"
)

// member opens and removes this bookie's replica of the metadata group as the group's record changes.
//
//	left ──record names us──▶ joining ──our copy of the record names us──▶ active
//	  ▲                          │                                          │
//	  └──────────────────────────┴─────record names us no more, confirmed───┘
//
// A joining bookie may be a former member that has lost its votes, and raft would let it elect a removed member. So it
// abstains until it has applied the record that added it; its log is then newer than that of any removed member.
type member struct {
	deps        metagroup.Deps
	client      *peers.MetaClient
	statusOf    statusFunc
	confirmLeft func() error // returns nil if the group's current record does not name this bookie
	fail        func(error)
	log         *slog.Logger

	group   atomic.Pointer[metagroup.Group] // nil: there is no replica here
	seen    atomic.Pointer[metadata.Item]   // the group's record, as last seen
	changed chan struct{}                   // capacity 1: seen has changed
	life    jobs.Group

	state datadir.Membership // owned by run
}

// behind reports whether the replica is catching up. It is false without a leader, as peers may wait for this bookie.
func (s *member) behind() bool {
	g := s.group.Load()
	return g != nil && g.Behind() && s.client.LiveWatches() > 0
}

// load reads the membership, and opens the replica if this bookie is a member.
func (s *member) load(c *datadir.Cluster) (err error) {
	s.state, err = datadir.ReadMembership(s.deps.Opts.FS, s.deps.Opts.DataDir, c)
	if err != nil || s.state.State == datadir.MemberLeft {
		return err
	}
	if err = s.open(); s.state.State == datadir.MemberJoining && fault.BoltBusy(err) {
		s.log.Warn("the replica of a new member of the metadata group cannot be opened yet; retrying", "error", err)
		return nil // see finishJoin
	}
	return err
}

// open opens the replica. A joining member's replica starts empty if it is damaged, as by a power cut while its files were made.
// An intact one is kept: it may have a vote before its state is saved as active.
func (s *member) open() error {
	d := s.deps
	d.Joining = s.state.State == datadir.MemberJoining
	d.Failed = func(err error) {
		if !errors.Is(err, fault.ErrConfigNotStored) { // else see restartIfNeeded
			s.fail(err)
		}
	}
	g, err := metagroup.Open(d)
	if err != nil && d.Joining && !fault.BoltBusy(err) {
		s.log.Warn("discarding the damaged metadata replica of a joining member", "error", err)
		if err = metagroup.Remove(s.deps.Opts.MetadataDir); err == nil {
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
	jobs.Signal(s.changed)
}

// run follows the record and, on the leader, reconfigures the group.
func (s *member) run(ctx context.Context) {
	for range jobs.Ticks(ctx, s.deps.Opts.ProbeInterval, s.changed) {
		s.restartIfNeeded()
		if err := s.reconcile(); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot join or leave the metadata group; retrying", "error", err)
		}
		switch g := s.group.Load(); {
		case g == nil || !g.IsReady():
		case s.deps.Reserve.Exhausted(): // a leader with a full disk can commit nothing
			s.handOver(ctx, g)
		default:
			if err := s.reconfigurer(g).reconcile(ctx); err != nil {
				s.log.Debug("cannot change the metadata group's Raft configuration; retrying", "error", err)
			}
		}
	}
}

// restartIfNeeded reopens a replica that could not store a configuration: see raftnode.Node.Reconfigure.
func (s *member) restartIfNeeded() {
	g := s.group.Load()
	if g == nil || !errors.Is(g.Health.Err(), fault.ErrConfigNotStored) {
		return
	}
	s.log.Warn("restarting the metadata replica", "reason", g.Health.Err())
	s.group.Store(nil)
	if err := errors.Join(g.Close(context.Background()), s.open()); err != nil {
		s.fail(err)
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
	self := s.deps.Links.Self.BookieID
	s.client.Follow(info.Members())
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
	err := datadir.WriteJSON(s.deps.Opts.FS, filepath.Join(s.deps.Opts.DataDir, datadir.MembershipFile), next)
	if err == nil {
		s.state = next
	}
	return err
}

// join opens an empty replica. If that fails, finishJoin or the next start retries.
func (s *member) join(version int64) error {
	dir := s.deps.Opts.MetadataDir
	err := s.deleteReplica(version - 1) // an earlier leave may have been interrupted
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
		s.log.Info("joining the metadata group")
	}
	return err
}

// leave deletes the replica. That cannot be undone, so it asks the metadata before and after hiding the replica, which may have
// got a vote again while the first answer was under way: see replica.Set.Remove.
func (s *member) leave(g *metagroup.Group, version int64) error {
	if err := s.confirmLeft(); err != nil {
		return err
	}
	s.group.Store(nil)
	if err := s.confirmLeft(); err != nil {
		s.group.Store(g)
		return err
	}
	if err := errors.Join(g.Close(context.Background()), s.deleteReplica(version)); err != nil {
		return err
	}
	s.log.Info("left the metadata group and deleted the local replica")
	return nil
}

// deleteReplica first saves that the bookie is no member, because an active member without files does not start.
func (s *member) deleteReplica(version int64) error {
	if err := s.saveState(datadir.MemberLeft, version); err != nil {
		return err
	}
	return metagroup.Remove(s.deps.Opts.MetadataDir)
}

func (s *member) close(ctx context.Context) error {
	s.life.Finish()
	if g := s.group.Load(); g != nil {
		return g.Close(ctx)
	}
	return nil
}

// reconfigurer carries out the metadata group's record. A leader that is to go removes itself, and then asks a successor to
// campaign, which only saves an election timeout.
func (s *member) reconfigurer(g *metagroup.Group) *reconfigurer {
	return &reconfigurer{
		n: &g.Node, client: s.client, statusOf: s.statusOf, record: g.Record, follow: func(metadata.GroupInfo) {},
		applied: g.Raft.AppliedIndex,
		removed: func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, handOverTime)
			defer cancel()
			if jobs.While(ctx, 5*time.Millisecond, g.Leads) == nil {
				s.handOver(ctx, g)
			}
		},
	}
}

// handOver asks a member that has caught up and has room on its disk to campaign.
func (s *member) handOver(ctx context.Context, g *metagroup.Group) {
	info := g.Record()
	if info == nil {
		return
	}
	for _, id := range info.Replicas {
		if id == g.Transport.Self {
			continue
		}
		status, err := s.statusOf(ctx, id)
		if err != nil || status.GetReadOnly() || status.GetMetadata().GetLastIndex() < g.Raft.AppliedIndex() {
			continue
		}
		if err := g.Transport.SendTimeoutNow(id); err != nil {
			s.log.Debug("cannot ask a metadata member to start an election", "peer", id, "error", err)
			continue
		}
		return
	}
}
