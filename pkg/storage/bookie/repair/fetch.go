package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/bookie/peers"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/sharedbuf"
	"geminga/rpc/bookiepb"
)

const (
	fetchBatch    = 1 << 20               // bytes per request, or a second's worth if that is less
	fetchRecords  = 4096                  // records per request
	fetchParallel = 4                     // requests in flight per group
	fetchTimeout  = 30 * time.Second      // of one request
	fetchSlack    = 10 * time.Millisecond // of lateness that the next requests make up for
)

type fetcher struct {
	Deps
	peerApplied uint64 // highest applied index of a peer that answered "missing"; owned by Backfiller.Run
}

// fetched is a peer's answer.
type fetched struct {
	records []journal.RecordCopy
	buffers []*sharedbuf.Buffer // of their data
	applied uint64              // the peer's index, if it lacks some
}

// fetch requests records from a peer and verifies them.
func (f *fetcher) fetch(ctx context.Context, peer string, want []runindex.Record) (got fetched, err error) {
	ls := f.Node.Transport.Links
	req := &bookiepb.FetchRequest{Group: uint32(f.ID), ClusterId: ls.Self.ClusterID}
	for i := range want {
		r := &bookiepb.FetchRecord{Index: want[i].Index}
		for _, n := range want[i].Runs {
			r.Offsets, r.Lengths = append(r.Offsets, n.Run.Offset), append(r.Lengths, n.Run.Length)
		}
		req.Records = append(req.Records, r)
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	stream, err := peers.OpenStream(ctx, ls, peer, bookiepb.RaftClient.Fetch, req)
	for i := 0; i < len(want) && err == nil; i++ {
		var m bookiepb.FetchBody
		if err = stream.RecvMsg(&m); err != nil {
			break
		}
		got.buffers = append(got.buffers, m.Buffer)
		if m.Missing {
			got.applied = max(got.applied, m.Applied)
			continue
		}
		k, bad := want[i].Copy(m.Data)
		if bad != nil {
			f.Log.Error("a peer sent damaged entries", "peer", peer, "group", f.ID, "error", bad)
			continue
		}
		got.records = append(got.records, k)
	}
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("%s did not answer for all records", peer)
	}
	return got, err
}

// fetchAll asks one peer for records, several requests at once and at a bounded rate. It returns those that it did not get.
func (f *fetcher) fetchAll(ctx context.Context, peer string, missing []runindex.Record) ([]runindex.Record, error) {
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex // of stored, errs and f.peerApplied
		stored = runindex.IndexSet{}
		errs   []error
		failed atomic.Bool
		next   = time.Now()
	)
	room := make(chan struct{}, fetchParallel)
	for rest := missing; len(rest) > 0 && !failed.Load() && jobs.Pause(ctx, time.Until(next)) == nil; {
		select {
		case room <- struct{}{}:
		case <-ctx.Done():
			continue
		}
		some, size := f.nextRequest(rest)
		rest = rest[len(some):]
		if earliest := time.Now().Add(-fetchSlack); next.Before(earliest) {
			next = earliest
		}
		next = next.Add(jobs.AtRate(size, f.Opts.BackfillBytesPerSecond))
		wg.Go(func() {
			kept, applied, err := f.fetchAndStore(ctx, peer, some)
			mu.Lock()
			defer mu.Unlock()
			f.peerApplied = max(f.peerApplied, applied)
			for _, index := range kept {
				stored.Add(index)
			}
			if err != nil {
				errs = append(errs, err)
				failed.Store(true)
			}
			<-room
		})
	}
	wg.Wait()
	left := slices.DeleteFunc(missing, func(r runindex.Record) bool { return stored.Has(r.Index) })
	return left, errors.Join(append(errs, ctx.Err())...)
}

func (f *fetcher) nextRequest(missing []runindex.Record) ([]runindex.Record, int64) {
	most := min(fetchBatch, f.Opts.BackfillBytesPerSecond)
	n, size := 0, int64(0)
	for n < len(missing) && n < fetchRecords && (n == 0 || size+missing[n].Bytes() <= most) {
		size += missing[n].Bytes()
		n++
	}
	return missing[:n], size
}

// fetchAndStore makes one request and stores the answer. It returns the indexes of the records stored, and fetched.applied.
func (f *fetcher) fetchAndStore(
	ctx context.Context, peer string, want []runindex.Record,
) (stored []uint64, applied uint64, _ error) {
	if f.Reserve.Released() {
		return nil, 0, fmt.Errorf("%w: the remaining space is reserved for the next start", journal.ErrNoSpace)
	}
	got, err := f.fetch(ctx, peer, want)
	if kerr := f.Store.Group.Keep(got.records); kerr != nil {
		return nil, 0, errors.Join(err, kerr) // without releasing the buffers: a write that hangs may yet read them
	}
	bytes := 0
	for _, k := range got.records {
		f.clearDamaged(k.Index)
		stored, bytes = append(stored, k.Index), bytes+len(k.Data)
	}
	for _, b := range got.buffers {
		b.Release()
	}
	f.missing.Add(-int64(len(stored)))
	f.Metrics.FetchedRecords.Add(len(stored))
	f.Metrics.FetchedBytes.Add(bytes)
	f.Node.Transport.Links.CountReplicated(peer, bytes)
	return stored, got.applied, err
}

// awaitPeerIndex waits to apply what the peers had applied when they lacked a record: its ledgers may have been deleted.
func (f *fetcher) awaitPeerIndex(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fillRetry)
	defer cancel()
	if jobs.While(ctx, fillPoll, func() bool { return f.FSM.Applied() < f.peerApplied }) != nil {
		return fmt.Errorf("the ledgers may have been deleted: peers had applied index %d, this replica only %d",
			f.peerApplied, f.FSM.Applied())
	}
	return nil
}
