package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/groupstate"
	"geminga/pkg/bookie/peers"
	"geminga/pkg/ledger"
	"geminga/rpc/bookiepb"
)

const (
	// ComparePause is between two comparisons of a group with its other replicas. Each costs a digest of the group's state,
	// and a message to each of them.
	ComparePause = 10 * time.Minute
	// CompareGap is between two groups.
	CompareGap = time.Second
	// compareWait is how long to wait for an index that is to be compared at. It is longer than a follower is behind.
	compareWait = 3 * time.Second
	// compareTries is how often another index is tried, until all replicas were seen at the same one.
	compareTries = 8
	// compareAhead is how far ahead the index is chosen in a group that is busy, at first.
	compareAhead = 16
	// comparePage is how many digests of ledgers go into a message.
	comparePage = 8192
	// compareNamed is how many ledgers are named in the log.
	compareNamed = 10
)

// stateDigest is the state of one replica at an index of the log, as digests.
type stateDigest struct {
	bookie string
	index  uint64 // has been applied there; 0: it did not answer
	digest uint64
	sums   []groupstate.LedgerSum // of another replica: only if its digest is another than ours
	err    error                  // not nil: it said nothing about the index
}

// Compare asks the other voters once. The error says why too few of them were seen at the same index.
func (g *Replica) Compare(ctx context.Context) error {
	voters := g.Voters()
	if !slices.Contains(voters, g.Transport.Self) || len(voters) < 2 {
		return nil
	}
	index, ahead := g.FSM.Applied.Load(), uint64(compareAhead)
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
			late = late || o.err != nil && o.index > 0 // one that does not answer at all is not waited for
		}
		if !late {
			break
		}
		if highest > index { // a busy group: all of them are to come there yet
			index, ahead = highest+ahead, ahead*4
		} else { // it is not, or not any more
			index = highest
		}
	}
	if own.err != nil {
		return own.err
	}
	return g.judge(own, others, len(voters))
}

// digests asks all voters at the same time what they have at an index.
func (g *Replica) digests(ctx context.Context, voters []string, index uint64) (own stateDigest, others []stateDigest) {
	ctx, cancel := context.WithTimeout(ctx, 2*compareWait)
	defer cancel()
	state := g.ownDigest(ctx, index)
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
	own = <-state
	close(ready)
	wg.Wait()
	return own, slices.DeleteFunc(all, func(o stateDigest) bool { return o.bookie == "" })
}

// ownDigest makes this replica's own.
func (g *Replica) ownDigest(ctx context.Context, index uint64) <-chan stateDigest {
	out := make(chan stateDigest, 1)
	go func() { // ends with ctx
		ctx, cancel := context.WithTimeout(ctx, compareWait)
		defer cancel()
		o := stateDigest{bookie: g.Transport.Self}
		var s *groupstate.State
		if s, o.err = g.FSM.At(ctx, index); o.err == nil {
			o.sums, o.digest = s.Sums()
			o.index = index
		} else {
			o.index = g.FSM.Applied.Load()
		}
		out <- o
	}()
	return out
}

// judge fails this replica if a majority agrees on another digest.
func (g *Replica) judge(own stateDigest, others []stateDigest, voters int) error {
	support := map[uint64]int{own.digest: 1}
	seen := 1
	for _, o := range others {
		if o.err == nil {
			support[o.digest]++
			seen++
		}
	}
	g.metrics.Comparisons.Add(1)
	differ := false
	for _, o := range others {
		if o.err != nil || o.digest == own.digest {
			continue
		}
		differ = true
		ids := groupstate.Differing(own.sums, o.sums)
		g.metrics.Differences.Add(len(ids))
		g.Log.Error("two replicas of a group have come to different states from the same log", "group", g.ID, "index", own.index, "other", o.bookie,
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
	if differ {
		g.Log.Error("no majority of the replicas agrees on a state of the group, so none of them is repaired", "group", g.ID, "index", own.index)
		return nil
	}
	return fmt.Errorf("only %d of %d voters were seen at index %d", seen, voters, own.index)
}

// askDigest asks a peer for its state at an index. Wanted says of its digest whether those of the ledgers are wanted too.
func (g *Replica) askDigest(ctx context.Context, peer string, index uint64, wanted func(digest uint64) bool) (o stateDigest) {
	ls := g.Transport.Links
	ctx, cancel := context.WithCancel(ctx) // ends the stream, if not all of it is wanted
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
			err = errors.New("digests and ledgers are not as many")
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
