package bookie

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/bookie/raftnode"
	"geminga/pkg/lifetime"
	"geminga/pkg/vfs"
)

// Disk is the file system of one of a bookie's directories.
type Disk struct {
	Use  string `json:"use"` // data, journal or metadata
	Dir  string `json:"dir"`
	Size uint64 `json:"sizeBytes"`
	Free uint64 `json:"freeBytes"`
}

// Disks returns the space of each directory, where it can be read. Several may share a file system.
func (b *Bookie) Disks() (disks []Disk) {
	add := func(use string, fs vfs.FS, dir string) {
		size, sizeErr := fs.TotalSpace(dir)
		if free, err := fs.FreeSpace(dir); err == nil && sizeErr == nil {
			disks = append(disks, Disk{use, dir, size, free})
		}
	}
	add("data", b.opts.FS, b.opts.DataDir)
	add("journal", b.opts.FS, b.opts.Journal.Dir)
	if b.meta() != nil {
		add("metadata", vfs.Disk{}, b.opts.MetadataDir)
	}
	return disks
}

// DiskFull is nil unless the bookie refuses entries for lack of space. The error says how much it needs.
func (b *Bookie) DiskFull() error {
	if !b.readOnly.DiskFull.Load() {
		return nil
	}
	dir, free, err := b.freeSpace()
	if err != nil {
		return fmt.Errorf("the disk of bookie %s was nearly full, and its free space cannot be read: %w", b.self.BookieID, err)
	}
	return fmt.Errorf("the disk of bookie %s is nearly full and takes no entries: %s has %d MiB free; make room or delete topics, it goes on by itself at %d MiB",
		b.self.BookieID, dir, free>>20, b.resumesAt()>>20)
}

// Warnings lists problems that do not affect readiness.
func (b *Bookie) Warnings() (all []string) {
	if b.readOnly.ByOperator.Load() {
		all = append(all, fmt.Sprintf("bookie %s is set read-only: \"bookied read-only --off\" ends that", b.self.BookieID))
	}
	for _, f := range b.followerStates() {
		if f.silent {
			all = append(all, fmt.Sprintf("bookie %s does not answer bookie %s, which leads a group of it", f.bookie, b.self.BookieID))
		}
	}
	for _, g := range b.groups.All() {
		if g.IsReady() && g.QuorumFull() {
			all = append(all, fmt.Sprintf("ledger group %d takes no entries: no majority of its replicas answers and has room on its disk", g.ID))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// raftNodes returns the running replicas, by group id.
func (b *Bookie) raftNodes() (nodes []*raftnode.Node) {
	if m := b.meta(); m != nil {
		nodes = append(nodes, &m.Node)
	}
	for _, g := range b.groups.All() {
		nodes = append(nodes, &g.Node)
	}
	slices.SortFunc(nodes, func(x, y *raftnode.Node) int { return cmp.Compare(x.ID, y.ID) })
	return nodes
}

// leaderless returns the replicas that know no leader, except empty ones that have yet to be added to their group.
func (b *Bookie) leaderless() []*raftnode.Node {
	return slices.DeleteFunc(b.raftNodes(), func(n *raftnode.Node) bool {
		return n.Leader() != "" || n.Raft.LastIndex() == 0
	})
}

// leaderlessSeconds delays the warning beyond a normal election.
const leaderlessSeconds = 5

// logLeaderless logs once that a group has no leader, and once that it has one again.
func (b *Bookie) logLeaderless() {
	var seconds map[*raftnode.Node]int
	for lifetime.Pause(b.ctx, time.Second) == nil {
		next := map[*raftnode.Node]int{}
		for _, n := range b.leaderless() {
			if next[n] = seconds[n] + 1; next[n] == leaderlessSeconds {
				b.log.Warn("a group has no leader: a majority of its replicas must run, reach each other and have space on their disks",
					"group", raftnode.GroupName(n.ID), "replicas", n.Servers())
			}
		}
		for _, n := range b.raftNodes() {
			if seconds[n] >= leaderlessSeconds && next[n] == 0 {
				b.log.Info("a group has a leader again", "group", raftnode.GroupName(n.ID))
			}
		}
		seconds = next
	}
}

// Unreadable reports damaged or missing entries that no peer can supply. All others are still served.
func (b *Bookie) Unreadable() error { return errors.Join(b.groups.Unreadable()...) }

// followerState is another replica of a group that this bookie leads.
type followerState struct {
	group, bookie string
	lag           uint64 // log records
	silent        bool
}

func (b *Bookie) followerStates() (all []followerState) {
	for _, n := range b.raftNodes() {
		if !n.IsReady() {
			continue
		}
		end := n.Raft.LastIndex()
		for _, id := range n.Servers() {
			if id != b.self.BookieID {
				last := n.Transport.Followers.Last(raft.ServerID(id), end)
				all = append(all, followerState{raftnode.GroupName(n.ID), id, end - min(end, last.Index), time.Since(last.At) > b.opts.Raft.FollowerTimeout})
			}
		}
	}
	return all
}
