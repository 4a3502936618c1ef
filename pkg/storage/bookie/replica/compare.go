package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

const (
	compareInterval = 10 * time.Minute
	comparePause    = time.Second     // between two groups
	compareWait     = 3 * time.Second // for a replica to reach the index; more than a follower's usual lag
	compareTries    = 8               // indexes to try
	compareAhead    = 16              // initial lead of the index in a busy group
	comparePage     = 8192            // ledger digests per message
	compareNamed    = 10              // ledger ids per log line
)

type stateDigest struct {
	bookie string
	index  uint64 // its applied index; 0 if it did not answer
	digest uint64
	sums   []groupstate.LedgerSum // of a peer: only if its digest differs from ours
	err    error                  // why there is no digest
}

// CompareStates periodically compares each replica with its peers, to find memory corruption and bugs. A replica that
// differs from a majority rebuilds itself; without a majority the difference is only logged (decision 021).
func (set *Set) CompareStates(ctx context.Context) {
	for jobs.Pause(ctx, compareInterval) == nil {
		for _, g := range set.All() {
			if err := g.Compare(ctx); err != nil && ctx.Err() == nil {
				g.Log.Debug("the replicas of a group were not compared", "group", g.ID, "error", err)
			}
			if jobs.Pause(ctx, comparePause) != nil {
				return
			}
		}
	}
}

// Compare checks the replica's state against the other voters'. It returns an error if too few answer for the same index.
func (g *Replica) Compare(ctx context.Context) error {
	voters := g.Voters()
	if !slices.Contains(voters, g.Transport.Self) || len(voters) < 2 {
		return nil
	}
	index, ahead := g.FSM.Applied(), uint64(compareAhead)
	var own stateDigest
	var others []stateDigest
	for range compareTries {
		own, others = g.digests(ctx, voters, index)
		if ctx.Err() != nil || !g.Health.OK() {
			return errors.Join(ctx.Err(), g.Health.Err())
		}
		highest, late := own.index, own.err != nil
		for _, o := range others {
			highest = max(highest, o.index)
			late = late || o.err != nil && o.index > 0 // do not retry for a silent peer
		}
		if !late {
			break
		}
		if highest > index { // a busy group: pick an index that none has reached
			index, ahead = highest+ahead, ahead*4
		} else { // an idle group
			index = highest
		}
	}
	if own.err != nil {
		return own.err
	}
	return g.checkMajority(own, others, len(voters))
}

func (g *Replica) digests(ctx context.Context, voters []string, index uint64) (own stateDigest, others []stateDigest) {
	ctx, cancel := context.WithTimeout(ctx, 2*compareWait)
	defer cancel()
	ready := make(chan struct{})
	var wg sync.WaitGroup
	all := make([]stateDigest, len(voters))
	for i, id := range voters {
		if id == g.Transport.Self {
			continue
		}
		wg.Go(func() {
			all[i] = g.askDigest(ctx, id, index, func(digest uint64) bool {
				<-ready
				return own.err == nil && own.digest != digest
			})
			all[i].bookie = id
		})
	}
	own = g.ownDigest(ctx, index)
	close(ready)
	wg.Wait()
	return own, slices.DeleteFunc(all, func(o stateDigest) bool { return o.bookie == "" })
}

func (g *Replica) ownDigest(ctx context.Context, index uint64) stateDigest {
	ctx, cancel := context.WithTimeout(ctx, compareWait)
	defer cancel()
	s, err := g.FSM.At(ctx, index)
	if err != nil {
		return stateDigest{index: g.FSM.Applied(), err: err}
	}
	sums, digest := s.Sums()
	return stateDigest{index: index, digest: digest, sums: sums}
}

// checkMajority fails this replica if a majority agrees on another digest.
func (g *Replica) checkMajority(own stateDigest, others []stateDigest, voters int) error {
	support := map[uint64]int{own.digest: 1}
	seen := 1
	for _, o := range others {
		if o.err == nil {
			support[o.digest]++
			seen++
		}
	}
	g.deps.Metrics.Comparisons.Add(1)
	for _, o := range others {
		if o.err != nil || o.digest == own.digest {
			continue
		}
		ids := groupstate.Differing(own.sums, o.sums)
		g.deps.Metrics.Differences.Add(len(ids))
		g.Log.Error("two replicas of a group have come to different states from the same log", "group", g.ID, "index",
			own.index, "other", o.bookie,
			"replicas", seen, "agree", support[own.digest], "agreeOther", support[o.digest], "voters", voters,
			"ledgers", len(ids), "first", ids[:min(len(ids), compareNamed)])
	}
	for digest, n := range support {
		if 2*n <= voters {
			continue
		}
		if digest != own.digest {
			g.Health.Fail(fmt.Errorf("%w: at index %d, %d of %d voters agree on another", fault.ErrStateDiffers, own.index, n, voters))
		}
		return nil
	}
	if len(support) > 1 {
		g.Log.Error("no majority of the replicas agrees on a state of the group, so none of them is repaired", "group",
			g.ID, "index", own.index)
		return nil
	}
	return fmt.Errorf("only %d of %d voters were seen at index %d", seen, voters, own.index)
}

// askDigest gets a peer's digest at an index, and those of its ledgers if wanted returns true.
func (g *Replica) askDigest(ctx context.Context, peer string, index uint64, wanted func(digest uint64) bool) (o stateDigest) {
	ls := g.Transport.Links
	ctx, cancel := context.WithCancel(ctx) // ends a stream that is not read to its end
	defer cancel()
	stream, err := peers.OpenStream(ctx, ls, peer, bookiepb.RaftClient.Compare, &bookiepb.CompareRequest{
		Group: uint32(g.ID), ClusterId: ls.Self.ClusterID, Index: index,
	})
	if err != nil {
		return stateDigest{err: err}
	}
	m, err := stream.Recv()
	if err != nil {
		return stateDigest{err: err}
	}
	o.index, o.digest = m.GetIndex(), m.GetDigest()
	if !m.GetThere() {
		o.err = fmt.Errorf("%s is at index %d, not %d", peer, o.index, index)
		return o
	}
	if !wanted(o.digest) {
		return o
	}
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return o
		}
		if err == nil && len(m.GetLedgers()) != len(m.GetSums()) {
			err = errors.New("the numbers of digests and ledgers differ")
		}
		if err != nil {
			o.err = err
			return o
		}
		for i, id := range m.GetLedgers() {
			o.sums = append(o.sums, groupstate.LedgerSum{ID: ledger.ID(id), Sum: m.GetSums()[i]})
		}
	}
}
