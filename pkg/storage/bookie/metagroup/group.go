package metagroup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/placement"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/metadata"
)

// Group is a replica of the metadata group. Its log is in bbolt, which does its own I/O and so bypasses vfs.
type Group struct {
	raftnode.Node
	FSM      *FSM
	Bolt     Log
	opts     *settings.Options
	reserve  *datadir.Reserve
	Verifier *verifier
	slots    chan struct{} // semaphore for commits in flight
}

// Deps is what a replica of the metadata group is opened with.
type Deps struct {
	Closing context.Context // ends when the bookie closes; may be nil
	Opts    *settings.Options
	Links   *peers.Links
	Reserve *datadir.Reserve
	Joining bool // it may be empty, and abstains from elections
	OnReady func(leading bool)
	Failed  func(error)
}

// Files and limits of the replica.
const (
	BoltFile          = "raft.db"
	RaftSnapshots     = "snapshots" // directory, named by the library
	keepSnapshots     = 2
	leastBoltDeadline = 5 * time.Second
	// BoltLockWait is how long to wait for an exiting process to unlock the file.
	BoltLockWait = time.Second
	// MaxCommits bounds the commits in flight, to a few of raft's batches.
	MaxCommits = 64
)

// boltDeadline is how long a write may take before the process ends. It grows with the journal's, for slow disks.
func boltDeadline(o *settings.Options) time.Duration {
	return max(leastBoltDeadline, o.Journal.WriteTimeout)
}

func withDeadline(s raftnode.Store, o *settings.Options, log *slog.Logger) raftnode.Store {
	return raftnode.WithDeadline(s, boltDeadline(o), func() bool {
		if o.KeepWaiting == nil || !o.KeepWaiting() {
			return false
		}
		log.Warn("the disk of the metadata log does not answer; writes wait for it, since no other bookie can take over",
			"dir", o.MetadataDir)
		return true
	})
}

// OpenBolt opens the log. NoFreelistSync and the map freelist keep a commit small after a burst has grown the file;
// NoSync is never set, or a member would forget what it acknowledged.
func OpenBolt(dir string) (Log, error) {
	options := *bbolt.DefaultOptions
	options.Timeout = BoltLockWait
	options.NoFreelistSync = true
	options.FreelistType = bbolt.FreelistMapType
	return OpenLog(dir, &options)
}

// Bootstrap writes the first log entry of a founding member.
func Bootstrap(dir string, c *datadir.Cluster) (err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	s, err := OpenBolt(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	ids := make([]string, len(c.Metadata))
	for i, m := range c.Metadata {
		ids[i] = m.ID
	}
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(c.BookieID)
	_, t := raft.NewInmemTransport(raft.ServerAddress(c.BookieID)) // only asked to encode addresses
	return raft.BootstrapCluster(conf, s, s, raft.NewInmemSnapshotStore(), t, raftnode.ConfigurationOf(ids))
}

// Open opens a member's replica.
func Open(d Deps) (_ *Group, err error) {
	o, links, reserve, log := d.Opts, d.Links, d.Reserve, d.Links.Log
	bolt, err := OpenBolt(o.MetadataDir)
	if fault.BoltNoSpace(err) && reserve.Release() {
		bolt, err = OpenBolt(o.MetadataDir)
	}
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, bolt.Close())
		}
	}()
	files, err := raft.NewFileSnapshotStoreWithLogger(o.MetadataDir, keepSnapshots, raftnode.NewRaftLogger(log))
	if err != nil {
		return nil, fmt.Errorf("metadata snapshots: %w", err)
	}
	snapshots := metaSnapshots{files, o.MetadataDir, bolt}
	if err := mayOpen(bolt, snapshots, d.Joining); err != nil {
		return nil, fmt.Errorf("in %s: %w", o.MetadataDir, err)
	}
	if err := raftnode.HealLog(bolt, snapshots, log); err != nil {
		return nil, fmt.Errorf("metadata group: %w", err)
	}
	g := &Group{Bolt: bolt, opts: o, reserve: reserve, slots: make(chan struct{}, MaxCommits)}
	g.Health = fault.NewHealth(d.Failed)
	g.Log, g.Wait, g.Stop = log, o.ApplyTimeout, make(chan struct{})
	g.FSM = newMetaFSM(g.Health, o.WatchBuffer)
	g.Verifier = newVerifier(g.Node.Verify)
	timeout, conf := o.Raft.MetadataTimeout, o.Raft
	if d.Joining {
		timeout = raftnode.NeverCampaign
	}
	// bounds the lease of a joining member: see raftnode.raftConfig
	conf.PreferredTimeout = min(conf.PreferredTimeout, conf.MetadataTimeout)
	err = g.Start(links, conf, raftnode.Options{
		ID: ledger.MetadataGroup, Timeout: timeout, FSM: g.FSM,
		Store: &raftnode.GuardedStore{
			Store: withDeadline(raftnode.WithReserve(bolt, reserve), o, log), Health: g.Health, Stop: g.Stop,
		},
		Snapshots: &raftnode.LockedSnapshots{SnapshotStore: snapshots, Log: bolt, Diverged: g.Health.Fail},
		Every:     o.Raft.SnapshotEvery, Trailing: o.Raft.TrailingLogs,
		OnReady: func(leading bool) {
			if !leading {
				g.FSM.endWatches() // the watches here would miss what the next leader commits
			}
			d.OnReady(leading)
		},
		Abstains: d.Joining, Closing: d.Closing,
	})
	if err != nil {
		return nil, fmt.Errorf("metadata group: %w", err)
	}
	return g, nil
}

// mayOpen refuses an empty replica unless it is joining: it has lost its votes and entries.
func mayOpen(bolt raft.LogStore, snapshots raft.SnapshotStore, joining bool) error {
	last, err := bolt.LastIndex()
	if err != nil || last > 0 || joining {
		return err
	}
	if all, err := snapshots.List(); err != nil || len(all) > 0 {
		return err
	}
	return fmt.Errorf("%w: the metadata log is gone", fault.ErrDamaged)
}

// Joined lets the replica take part in elections.
func (g *Group) Joined() {
	if err := g.SetElectionTimeout(func() time.Duration { return g.opts.Raft.MetadataTimeout }); err != nil {
		g.Log.Error("cannot change the timeouts of the metadata group", "error", err)
	}
}

// Behind reports whether a follower is still catching up after its start. One with a full disk is not waited for.
func (g *Group) Behind() bool {
	return g.CatchingUp() && !g.Transport.Abstains() && !g.reserve.Released()
}

// Record returns the group's own record as applied here, nil while there is none.
func (g *Group) Record() *metadata.GroupInfo {
	it, _ := g.FSM.Get(metadata.GroupKey(ledger.MetadataGroup))
	info, err := placement.GroupRecord(it)
	if err != nil {
		return nil
	}
	return &info
}

// acquireSlot limits the commits that raft holds. When a broker dies thousands come at once, time out and come again; raft cannot
// cancel any, and would work only for callers that are gone.
func (g *Group) acquireSlot(ctx context.Context) error {
	select {
	case g.slots <- struct{}{}:
		return nil
	case <-time.After(g.opts.QueueTimeout):
	case <-g.Stop:
	case <-ctx.Done():
	}
	return fmt.Errorf("%w: too many commits of metadata wait", ledger.ErrOverloaded)
}

// Commit proposes a transaction. ErrNotLeader means that it was not applied, ErrUnknown that it may have been.
func (g *Group) Commit(ctx context.Context, txn *metadata.Txn) (metadata.Outcome, error) {
	if err := txn.Validate(); err != nil {
		return metadata.Outcome{}, err
	}
	b := txn.Encode()
	if len(b) > g.opts.MaxMetadataCommandBytes {
		return metadata.Outcome{}, fmt.Errorf("%w: %d bytes, at most %d", metadata.ErrTooLarge, len(b), g.opts.MaxMetadataCommandBytes)
	}
	if !g.IsReady() {
		return metadata.Outcome{}, ledger.ErrNotLeader
	}
	if g.reserve.Exhausted() {
		return metadata.Outcome{}, fmt.Errorf("%w: the disk of the metadata is full", ledger.ErrOverloaded)
	}
	if err := g.acquireSlot(ctx); err != nil {
		return metadata.Outcome{}, err
	}
	var f raft.ApplyFuture // read only once it has answered
	answered, err := g.Await(ctx, func() error {
		defer func() { <-g.slots }()
		f = g.Apply(b, g.Wait)
		return f.Error()
	})
	switch err = fault.Outcome(err); {
	case !answered:
		return metadata.Outcome{}, ledger.ErrUnknown
	case errors.Is(err, ledger.ErrReadOnly):
		return metadata.Outcome{}, ledger.ErrNotLeader // the disk is full: raft has done nothing, and steps down
	case err != nil:
		return metadata.Outcome{}, err
	}
	if out, ok := f.Response().(metadata.Outcome); ok {
		return out, nil
	}
	return metadata.Outcome{}, ledger.ErrUnknown
}

// Close ends the watches, stops raft and closes the log.
func (g *Group) Close(ctx context.Context) error {
	g.FSM.endWatches()
	g.Node.Close(ctx)
	g.Verifier.close()
	return g.Bolt.Close()
}

// Below lists the items below a prefix, by key.
func (g *Group) Below(prefix string) map[string]metadata.Item {
	out := map[string]metadata.Item{}
	for after, more := "", true; more; {
		var items []metadata.Item
		items, more = g.FSM.List(prefix, after, ListPage)
		for _, it := range items {
			out[it.Key] = it
			after = it.Key
		}
	}
	return out
}

// Put writes a JSON record by compare-and-set.
func (g *Group) Put(ctx context.Context, key string, version int64, record any) error {
	value, err := json.Marshal(record)
	if err != nil {
		return err
	}
	txn := metadata.Txn{}.If(key, version).Then(metadata.Put(key, value))
	out, err := g.Commit(ctx, &txn)
	return errors.Join(err, out.Err)
}

// Remove deletes the replica's files, but not the directory, which may be a mount point.
func Remove(dir string) error {
	return errors.Join(os.RemoveAll(filepath.Join(dir, BoltFile)), os.RemoveAll(filepath.Join(dir, RaftSnapshots)))
}

// ListPage is the most items of one List answer.
const ListPage = 10_000
