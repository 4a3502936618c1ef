package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/groupstate"
	"geminga/pkg/storage/bookie/runindex"
	"geminga/pkg/storage/journal"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/storage/readlane"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/sharedbuf"
	"geminga/rpc/bookiepb"
)

const (
	// readChunk is how many bytes of entries one message of a read carries, unless a single entry is larger.
	readChunk = 1 << 20
	// readGap is how many bytes of other ledgers are read rather than skipped.
	readGap = 32 << 10
	// A request for fewer entries or bytes than these may be one of many within a record, which the page cache then serves.
	bulkEntries, bulkBytes = 32, 256 << 10
	// maxReadWait bounds ReadRequest.WaitMillis.
	maxReadWait = time.Second
)

// errNoRoom ends a read before a run of large entries, which it would fetch from the disk only to find that they exceed its
// limit.
var errNoRoom = errors.New("the next entries are larger than the rest of the limit")

type reading struct {
	group     *Replica
	id        ledger.ID
	next      ledger.EntryID // first entry not sent yet
	confirmed ledger.EntryID // last entry that may be sent
	entries   int            // remaining limit
	bytes     int            // remaining limit, in payload bytes
	bulk      bool           // the request is large
	served    bool           // at least one entry was sent
	cached    span           // cache of the last read from the journal
	located   groupstate.Located
	following runindex.Following

	preloading preloading
}

// Read implements bookiepb.BookieServer. Any replica serves what it has applied. Otherwise it answers:
//
//	NO_LEDGER, NO_ENTRY   proof of absence, by a leader that a quorum has just confirmed or from a closed ledger
//	BEHIND                this replica cannot tell yet
//	UNREADABLE            the entry exists, but the local copy is missing or damaged
func (s *LedgerService) Read(req *bookiepb.ReadRequest, stream grpc.ServerStreamingServer[bookiepb.ReadResponse]) error {
	return s.ServeRead(stream.Context(), req, func(b *bookiepb.ReadBody) error { return stream.SendMsg(b) })
}

// ServeRead is Read on any stream.
func (s *LedgerService) ServeRead(ctx context.Context, req *bookiepb.ReadRequest, send func(*bookiepb.ReadBody) error) error {
	id := ledger.GroupID(req.GetGroup())
	g := s.Groups.Get(id)
	if g == nil {
		return send(&bookiepb.ReadBody{Result: noGroup(id)})
	}
	r := &reading{
		group: g, id: ledger.ID(req.GetLedger()), next: ledger.EntryID(req.GetFirst()),
		confirmed: ledger.EntryID(req.GetConfirmed()), entries: int(req.GetMaxEntries()), bytes: int(req.GetMaxBytes()),
	}
	r.bulk = r.bytes >= bulkBytes && r.entries >= bulkEntries
	if r.next < 0 || r.entries < 1 || r.next > r.confirmed {
		err := fmt.Errorf("%w: read of %d entries from %d, confirmed %d", ledger.ErrBadCommand, r.entries, r.next, r.confirmed)
		return send(&bookiepb.ReadBody{Result: fault.Failure(err, "")})
	}
	if wait := time.Duration(req.GetWaitMillis()) * time.Millisecond; wait > 0 {
		r.awaitFirst(ctx, min(wait, maxReadWait))
	}
	answer := readAnswer{send: send, next: r.next}
	readlane.BeginBulk()
	defer readlane.EndBulk()
	err := r.run(ctx, &answer)
	r.cached.buf.Release()
	answer.flush()
	s.Groups.deps.Metrics.ReadBytes.Add(answer.sent)
	if answer.err != nil {
		return answer.err
	}
	return send(&bookiepb.ReadBody{Result: r.result(err)})
}

// awaitFirst waits until the replica has applied the first entry, or can tell that there will be none.
func (r *reading) awaitFirst(ctx context.Context, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		applied := r.group.FSM.NextApply()
		if state, ok := r.group.FSM.State(r.id); ok && (state.Last >= r.next || state.Closed) || !jobs.Receive(ctx, applied) {
			return
		}
	}
}

// run sends chunks up to the limits. It drops an error after the first entry; the client's next read meets it again.
func (r *reading) run(ctx context.Context, answer *readAnswer) error {
	yielded := 0
	for r.next <= r.confirmed && r.more() && answer.err == nil {
		if answer.sent-yielded >= readlane.BulkPiece {
			yielded = answer.sent
			readlane.YieldBulk()
		}
		at, err := r.find(ctx)
		if err == nil {
			err = r.send(at, answer)
		}
		switch {
		case !r.served:
			return err
		case err != nil || r.next <= at.End():
			return nil //nolint:nilerr // see above
		}
	}
	return nil
}

func (r *reading) send(at runindex.Run, answer *readAnswer) error {
	r.preload(at)
	if r.sendInPlace(at, answer) {
		return nil
	}
	return r.sendFromRecord(at, answer)
}

// sendFromRecord sends a run out of its record, which the journal verifies.
func (r *reading) sendFromRecord(at runindex.Run, answer *readAnswer) error {
	body, err := r.body(at)
	if err != nil {
		if errors.Is(err, journal.ErrCorrupt) || errors.Is(err, journal.ErrNotFound) && r.group.wronglyPruned(r.id, at) {
			r.group.Backfiller.Repair(at.Index)
		}
		return fmt.Errorf("%w: %w", ledger.ErrUnreadable, err)
	}
	body, err = r.skip(body, at)
	limit := min(r.confirmed, at.End())
	for err == nil && r.next <= limit && r.more() {
		var chunk []byte
		var n int
		chunk, n, body, err = r.cut(body, limit)
		if n == 0 {
			break // damage, or the next entry is over the limit
		}
		if r.shares(chunk) {
			answer.share(chunk, n, r.cached.buf)
		} else {
			answer.add(chunk, n)
		}
		r.next += ledger.EntryID(n)
		r.served = true
	}
	return err
}

// skip takes the entries before the next one off the body of a run.
func (r *reading) skip(body []byte, at runindex.Run) (_ []byte, err error) {
	for i := at.First; i < r.next && err == nil; i++ {
		_, body, err = ledger.NextEntry(body)
	}
	return body, err
}

// more reports whether the limits of the request leave room. The first entry is always served.
func (r *reading) more() bool { return !r.served || r.entries > 0 && r.bytes > 0 }

// shares reports whether a chunk is sent without a copy. A broker in this process keeps the memory in its cache, so the read
// must use a good part of the record.
func (r *reading) shares(chunk []byte) bool {
	if len(chunk) < gatherBytes/4 {
		return false
	}
	record, held := r.group.Store.Group.PlaceOf(r.cached.index)
	return held && 2*(len(chunk)+r.cached.ahead) >= int(record.Length)
}

// find returns the run that has the next entry.
func (r *reading) find(ctx context.Context) (runindex.Run, error) {
	at, err := r.locate(r.next)
	if err != nil {
		r.group.Backfiller.Index.ReportDamage(err)
		return at.Run, fmt.Errorf("%w: %w", ledger.ErrUnreadable, err)
	}
	if !at.Found {
		return at.Run, r.absent(ctx, at)
	}
	run := at.Run
	if r.served && int(run.Length/run.Count) > max(ledger.FramedLen(r.bytes), gatherBytes) {
		return run, errNoRoom
	}
	if r.group.Backfiller.Verifier.Quarantine.Contains(r.id) {
		return run, fmt.Errorf("%w: the entries of ledger %d are quarantined until their checksum is verified",
			ledger.ErrUnreadable, r.id)
	}
	return run, nil
}

// locate is FSM.Find. It remembers the last run, which readAhead has often looked up already.
func (r *reading) locate(entry ledger.EntryID) (at groupstate.Located, err error) {
	if r.located.Found && r.located.Run.First == entry {
		return r.located, nil
	}
	at, err = r.group.FSM.FindNext(r.id, entry, &r.following)
	if err == nil {
		r.located = at
	}
	return at, err
}

// wronglyPruned reports whether reclaim dropped entries that their ledger still has, because the state was wrong.
func (g *Replica) wronglyPruned(id ledger.ID, at runindex.Run) bool {
	_, held := g.Store.Group.PlaceOf(at.Index)
	now, err := g.FSM.Find(id, at.First)
	return held && err == nil && now.Found && now.Run.Index == at.Index
}

type span struct {
	index  uint64
	offset uint32
	data   []byte
	buf    *sharedbuf.Buffer // of data, or nil
	ahead  int               // bytes of the runs that were read ahead
}

func (s *span) body(at runindex.Run) ([]byte, bool) {
	if at.Index != s.index || at.Offset < s.offset || uint64(at.Offset-s.offset)+uint64(at.Length) > uint64(len(s.data)) {
		return nil, false
	}
	from := at.Offset - s.offset
	return s.data[from : from+at.Length], true
}

// body returns the framed entries of a run. It reads ahead within the record, which may hold a thousand runs.
func (r *reading) body(at runindex.Run) ([]byte, error) {
	if b, ok := r.cached.body(at); ok {
		return b, nil
	}
	wide, ahead := at, 0
	if r.cached.index != at.Index || len(r.cached.data) > 0 {
		wide.Length, ahead = r.readAhead(at)
	}
	r.cached.buf.Release()
	r.cached = span{}
	b, buf, err := r.group.Store.Borrow(wide, r.bulk)
	if err != nil && wide != at { // the record may have been pruned
		if errors.Is(err, journal.ErrCorrupt) { // the run alone may be readable
			r.group.Backfiller.Repair(at.Index)
		}
		r.cached = span{index: at.Index}
		return r.group.Store.Body(at)
	}
	if err != nil {
		return nil, err
	}
	r.cached = span{at.Index, at.Offset, b, buf, ahead}
	return b[:at.Length], nil
}

// readAhead returns how many bytes of the record to read from a run on: what the request needs, up to about readChunk.
// ahead is how many of them belong to later runs of the ledger.
func (r *reading) readAhead(at runindex.Run) (length uint32, ahead int) {
	end := at.Offset + at.Length
	want := uint32(min(r.bytes, readChunk))
	for last, entries := at.End(), int(at.End()-r.next)+1; last < r.confirmed && entries < r.entries && end-at.Offset < want; {
		next, err := r.locate(last + 1)
		if err != nil || !next.Found || next.Run.Index != at.Index || next.Run.Offset < end || next.Run.Offset-end > readGap {
			break
		}
		end = next.Run.Offset + next.Run.Length
		ahead += min(int(next.Run.Length), gatherBytes) // little of a long run may be wanted
		last = next.Run.End()
		entries += int(next.Run.Count)
	}
	return end - at.Offset, ahead
}

// cut takes up to readChunk of verified entries off body. n is 0 if the next entry is damaged or over a limit.
func (r *reading) cut(body []byte, limit ledger.EntryID) (chunk []byte, n int, rest []byte, err error) {
	rest = body
	for r.next+ledger.EntryID(n) <= limit && r.entries > 0 {
		payload, tail, err := ledger.NextEntry(rest)
		if err != nil {
			return body[:len(body)-len(rest)], n, nil, err
		}
		if first := !r.served && n == 0; !first && len(payload) > r.bytes {
			r.bytes = 0
			break
		}
		if n > 0 && len(body)-len(tail) > readChunk {
			break
		}
		r.bytes -= len(payload)
		r.entries--
		n++
		rest = tail
	}
	return body[:len(body)-len(rest)], n, rest, nil
}

func (r *reading) absent(ctx context.Context, at groupstate.Located) error {
	if at.Exists && at.Closed && r.next > at.Last {
		return fmt.Errorf("%w: ledger %d is closed at %d", ledger.ErrNoEntry, r.id, at.Last)
	}
	// A leader confirmed now has applied everything acknowledged before this request, so a second lookup is conclusive.
	if r.group.Verify(ctx) != nil {
		return fmt.Errorf("%w: applied up to %d", ledger.ErrBehind, r.group.FSM.Applied())
	}
	at, err := r.group.FSM.Find(r.id, r.next)
	switch {
	case err != nil:
		r.group.Backfiller.Index.ReportDamage(err)
		return fmt.Errorf("%w: %w", ledger.ErrUnreadable, err)
	case !at.Exists:
		return fmt.Errorf("%w: %d", ledger.ErrNoLedger, r.id)
	case at.Found:
		return ledger.ErrBehind // applied meanwhile
	case r.next <= at.Last:
		return fmt.Errorf("%w: entry %d is not in the index", ledger.ErrUnreadable, r.next)
	}
	return fmt.Errorf("%w: ledger %d ends at %d", ledger.ErrNoEntry, r.id, at.Last)
}

func (r *reading) result(err error) *bookiepb.Result {
	out := fault.OKResult()
	if err != nil {
		out = fault.Failure(err, r.group.LeaderHint())
	}
	out.Ledger = uint64(r.id)
	if st, ok := r.group.FSM.State(r.id); ok {
		out.Last, out.Epoch = int64(st.Last), uint64(st.Epoch)
	}
	return out
}
