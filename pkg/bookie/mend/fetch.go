package mend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/bookie/fault"
	"geminga/pkg/bookie/grouplog"
	"geminga/pkg/bookie/peers"
	"geminga/pkg/bookie/runindex"
	"geminga/pkg/journal"
	"geminga/pkg/lifetime"
	"geminga/rpc/bookiepb"
)

// fetch requests records from a peer and verifies them. If the peer lacks some, it returns the peer's applied index.
func (f *Filler) fetch(ctx context.Context, peer string, want []runindex.Record) (got []journal.Kept, applied uint64, err error) {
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
		var m *bookiepb.FetchResponse
		if m, err = stream.Recv(); err != nil {
			break
		}
		if m.GetMissing() {
			applied = max(applied, m.GetApplied())
			continue
		}
		k, bad := want[i].Kept(m.GetData())
		if bad != nil {
			f.Log.Error("a peer sent damaged entries", "peer", peer, "group", f.ID, "error", bad)
			continue
		}
		got = append(got, k)
	}
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("%s did not answer for all records", peer)
	}
	return got, applied, err
}

// Serve reads a record for another replica. It returns an error, not "missing", while it cannot tell, as for a record beyond the
// applied index: when all peers say "missing", the last replica that has it may be removed.
func (f *Filler) Serve(r *bookiepb.FetchRecord) (*bookiepb.FetchResponse, error) {
	out := &bookiepb.FetchResponse{}
	if applied := f.FSM.Applied(); r.GetIndex() > applied {
		return nil, status.Errorf(codes.Unavailable, "group %d has applied %d here, not %d", f.ID, applied, r.GetIndex())
	}
	if len(r.GetLengths()) != len(r.GetOffsets()) || f.Quarantine.all.Load() {
		return f.missingResponse(), nil
	}
	from := grouplog.RecordReader{Store: f.Store}
	for i, off := range r.GetOffsets() {
		b, err := from.Body(runindex.Run{Index: r.GetIndex(), Offset: off, Length: r.GetLengths()[i]})
		if err != nil && !fault.IsLost(err) { // too many open files, for example
			return nil, status.Errorf(codes.Unavailable, "record %d of group %d cannot be read now: %s", r.GetIndex(), f.ID, err)
		}
		if err != nil {
			if errors.Is(err, journal.ErrCorrupt) {
				f.Repair(r.GetIndex())
			}
			return f.missingResponse(), nil
		}
		out.Data = append(out.Data, b...)
	}
	return out, nil
}

func (f *Filler) missingResponse() *bookiepb.FetchResponse {
	return &bookiepb.FetchResponse{Missing: true, Applied: f.FSM.Applied()}
}

// fetchAll asks one peer for records, several requests at once and at a bounded rate. It returns those that it did not get.
func (f *Filler) fetchAll(ctx context.Context, peer string, lacks []runindex.Record) ([]runindex.Record, error) {
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex // of stored and errs
		stored = runindex.IndexSet{}
		errs   []error
		next   time.Time
	)
	room := make(chan struct{}, fetchParallel)
	failed := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(errs) > 0
	}
	for rest := lacks; len(rest) > 0 && !failed() && lifetime.Pause(ctx, time.Until(next)) == nil; {
		select {
		case room <- struct{}{}:
		case <-ctx.Done():
			continue
		}
		some, size := f.nextRequest(rest)
		rest = rest[len(some):]
		next = time.Now().Add(lifetime.AtRate(size, f.Opts.BackfillBytesPerSecond))
		wg.Go(func() {
			kept, err := f.fetchSome(ctx, peer, some)
			mu.Lock()
			defer mu.Unlock()
			for i := range kept {
				stored.Add(kept[i].Index)
			}
			if err != nil {
				errs = append(errs, err)
			}
			<-room
		})
	}
	wg.Wait()
	left := slices.DeleteFunc(lacks, func(r runindex.Record) bool { return stored.Has(r.Index) })
	return left, errors.Join(append(errs, ctx.Err())...)
}

// nextRequest returns the records of the next request, and their size.
func (f *Filler) nextRequest(lacks []runindex.Record) ([]runindex.Record, int64) {
	most := min(fetchBatch, f.Opts.BackfillBytesPerSecond)
	n, size := 0, int64(0)
	for n < len(lacks) && n < fetchRecords && (n == 0 || size+lacks[n].Bytes() <= most) {
		size += lacks[n].Bytes()
		n++
	}
	return lacks[:n], size
}

// fetchSome makes one request and stores the answer. It returns the records stored.
func (f *Filler) fetchSome(ctx context.Context, peer string, want []runindex.Record) ([]journal.Kept, error) {
	if f.Reserve.Released() {
		return nil, fmt.Errorf("%w: the remaining space is reserved for the next start", journal.ErrNoSpace)
	}
	list, applied, err := f.fetch(ctx, peer, want)
	if kerr := f.Store.Group.Keep(list); kerr != nil {
		return nil, errors.Join(err, kerr)
	}
	bytes := 0
	f.mu.Lock()
	f.peerApplied = max(f.peerApplied, applied)
	for i := range list {
		delete(f.damaged, list[i].Index)
		bytes += len(list[i].Data)
	}
	f.mu.Unlock()
	f.missing.Add(-int64(len(list)))
	f.Metrics.FetchedRecords.Add(len(list))
	f.Metrics.FetchedBytes.Add(bytes)
	return list, err
}
