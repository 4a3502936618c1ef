package bookie

import (
	"slices"
	"time"

	"geminga/pkg/storage/bookie/raftnode"
)

// leastToFailOver is the smallest number of voters that keep a majority without one of them.
const leastToFailOver = 3

// noteFailover decides what a hung disk costs. Ending the process lets other bookies take over its groups. If none of its groups
// could go on without it, ending gains nothing, and the bookie waits for the disk.
func (b *Bookie) noteFailover() {
	b.irreplaceable.Store(!slices.ContainsFunc(b.raftNodes(), func(n *raftnode.Node) bool {
		return len(n.Voters()) >= leastToFailOver
	}))
}

// waitsForDisk decides whether a write that has missed its deadline may go on. It never blocks.
func (b *Bookie) waitsForDisk() bool {
	if !b.opts.Standalone && !b.irreplaceable.Load() {
		return false
	}
	now := time.Now()
	b.waitedForDisk.Store(&now)
	return true
}

// pausedByDisk reports whether a hung disk explains a leader that applies nothing. Any other stall may end with a restart.
func (b *Bookie) pausedByDisk() bool {
	at := b.waitedForDisk.Load()
	return at != nil && time.Since(*at) < b.opts.StallTimeout
}
