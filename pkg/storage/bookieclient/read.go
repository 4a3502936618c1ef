package bookieclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

// Read returns at least one entry from first on, within max and confirmed, from any replica. ledger.ErrNoEntry and
// ErrNoLedger prove absence. After CallTimeout it fails with ledger.ErrUnreadable if a replica answered so, and otherwise with
// ledger.ErrUnknown.
func (c *Client) Read(ref ledger.Ref, first, confirmed ledger.EntryID, max ledger.Limits, done func([]ledger.Entry, error)) {
	key := readKey{ref, first, confirmed, max}
	if !c.reader.shared.join(key, done) || c.shortReads.add(key) {
		return
	}
	c.queues.add(callRead, ref.Group, func() {
		entries, err := c.reader.read(ref, first, confirmed, max)
		c.metrics.read()
		c.reader.shared.answer(key, entries, c.orShutdown(err))
	})
}

// reader reads entries from any replica, and tries the next one after a failure.
type reader struct {
	*env
	penalties penalties
	shared    sharedReads
}

// neighbours is how many ledgers in a row are read from the same replica. Ledgers that began together, like a topic's partitions,
// are interleaved in the journal. If each had another replica, all of those would read the same pages from their disks.
const neighbours = 64

// readState is the state of one Read over its tries.
type readState struct {
	ref       ledger.Ref
	next      ledger.EntryID
	confirmed ledger.EntryID
	max       ledger.Limits
	entries   []ledger.Entry

	waits      bool // the bookie may take catchUpWait to apply the first entry
	attempts   int
	turn       uint64 // round-robin position
	leader     string // hint from the last answer
	hinted     bool   // the last attempt followed a hint
	unreadable bool
}

func (rd *reader) read(ref ledger.Ref, first, confirmed ledger.EntryID, max ledger.Limits) ([]ledger.Entry, error) {
	if first < 0 || first > confirmed {
		return nil, fmt.Errorf("%w: read of %v from %d, confirmed up to %d", ledger.ErrBadCommand, ref, first, confirmed)
	}
	ctx, cancel := context.WithTimeout(rd.ctx, rd.opts.CallTimeout)
	defer cancel()
	r := &readState{ref: ref, next: first, confirmed: confirmed, max: max, turn: uint64(ref.ID) / neighbours}
	r.max.Entries = clamp(r.max.Entries)
	r.max.Bytes = clamp(r.max.Bytes)
	var last error
	began := rd.opts.Tracer.Now()
	if address := rd.readNear(ctx, r); len(r.entries) > 0 {
		rd.markRead(r, address, began)
		return r.entries, nil
	}
	for attempt := 0; rd.pause(ctx, attempt); attempt++ {
		address := r.pick(rd.topology.replicas(ref.Group), &rd.penalties)
		err := rd.readFrom(ctx, address, r)
		switch {
		case len(r.entries) > 0:
			rd.markRead(r, address, began)
			return r.entries, nil // a partial result; the next read meets the error again
		case errors.Is(err, ledger.ErrNoEntry), errors.Is(err, ledger.ErrNoLedger), errors.Is(err, ledger.ErrBadCommand):
			return nil, err
		case errors.Is(err, ledger.ErrUnreadable):
			r.unreadable = true
		}
		if last == nil || !timedOut(err) { // do not let the deadline hide the real cause
			last = err
		}
	}
	if r.unreadable {
		return nil, fmt.Errorf("%w: entry %d of %v: %w", ledger.ErrUnreadable, first, ref, last)
	}
	return nil, fmt.Errorf("%w: read of entry %d of %v: %w", ledger.ErrUnknown, first, ref, last)
}

// readNear tries the replica in the client's rack, if there is one, and returns its address. It reports no error: the attempts
// at all replicas that follow decide.
func (rd *reader) readNear(ctx context.Context, r *readState) (address string) {
	address = rd.nearReplica(r.ref.Group, r.turn)
	if address == "" || rd.penalties.has(address) || !errors.Is(rd.readFrom(ctx, address, r), ledger.ErrBehind) {
		return address
	}
	began := time.Now()
	r.waits = true
	if err := rd.readFrom(ctx, address, r); errors.Is(err, ledger.ErrBehind) {
		rd.penalties.failed(address, time.Since(began)) // it is catching up, and each read would wait for it in vain
	}
	r.waits = false
	return address
}

func clamp(n int) int { return min(max(n, 1), math.MaxInt32) }

// pick returns the next replica in turn, or a hinted leader, which is never behind and can prove absence. It skips
// penalized bookies in the first pass only, as one may hold the only copy.
func (r *readState) pick(replicas []string, penalized *penalties) string {
	r.attempts++
	firstPass := r.attempts <= len(replicas)
	leader := r.leader
	// hints may be wrong: never follow two in a row
	r.leader, r.hinted = "", leader != "" && !r.hinted && (!firstPass || !penalized.has(leader))
	if r.hinted {
		return leader
	}
	for range replicas {
		r.turn++
		if address := replicas[(r.turn-1)%uint64(len(replicas))]; !firstPass || !penalized.has(address) {
			return address
		}
	}
	r.turn++
	return replicas[(r.turn-1)%uint64(len(replicas))]
}

type startRead func(context.Context, *bookiepb.ReadRequest) (bookiepb.ReadClient, error)

// connect connects to a bookie, unless that is in this process.
func (rd *reader) connect(ctx context.Context, address string) (startRead, error) {
	if b := rd.opts.Embedded[address]; b != nil {
		return b.ReadStream, nil
	}
	conn, err := rd.conns.ready(ctx, address, callLane)
	return func(ctx context.Context, req *bookiepb.ReadRequest) (bookiepb.ReadClient, error) {
		stream, err := bookiepb.NewBookieClient(conn).Read(ctx, req)
		return bookiepb.ReadStream{ClientStream: stream}, err
	}, err
}

// readFrom asks one replica and appends what it gives.
func (rd *reader) readFrom(ctx context.Context, address string, r *readState) error {
	began := time.Now()
	start, err := rd.connect(ctx, address)
	if err != nil {
		rd.penalties.failed(address, time.Since(began))
		return err
	}
	if !r.waits { // a read that waits would keep a slot from those that have something to read
		done, err := rd.conns.acquireRead(ctx, address)
		if err != nil {
			return err
		}
		defer done()
	}
	defer func() { rd.countTraffic(traffic.Read, address, framedBytes(r.entries)) }()
	began = time.Now()
	ctx, cancel := context.WithTimeout(ctx, rd.opts.TryTimeout)
	defer cancel()
	req := r.request()
	if to, ok := rd.conns.laneTarget(address); ok && r.isLong() {
		result, err := rd.conns.readLanes.Read(ctx, to, req, r.take)
		if err == nil {
			return r.end(address, result)
		}
		if len(r.entries) > 0 || ctx.Err() != nil {
			rd.penalties.failed(address, time.Since(began))
			return bookierpc.TransportError(address, err)
		}
	}
	rpc, err := start(ctx, req)
	if err != nil {
		return bookierpc.TransportError(address, err)
	}
	for {
		resp, err := rpc.Recv()
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%w: %s ended a read without a result", bookierpc.ErrProtocol, address)
		}
		if err != nil {
			rd.penalties.failed(address, time.Since(began))
			return bookierpc.TransportError(address, err)
		}
		if err := r.take(resp); err != nil {
			return fmt.Errorf("%s: %w", address, err)
		}
		if resp.Result != nil {
			return r.end(address, resp.Result)
		}
	}
}

func (r *readState) request() *bookiepb.ReadRequest {
	req := &bookiepb.ReadRequest{
		Group: uint32(r.ref.Group), Ledger: uint64(r.ref.ID), First: int64(r.next), Confirmed: int64(r.confirmed),
		MaxEntries: uint32(r.max.Entries), MaxBytes: uint32(r.max.Bytes),
	}
	if r.waits {
		req.WaitMillis = uint32(catchUpWait.Milliseconds())
	}
	return req
}

func framedBytes(entries []ledger.Entry) (n int) {
	for i := range entries {
		n += ledger.FramedLen(len(entries[i].Payload.Data))
	}
	return n
}

// isLong reports that the read may be worth a connection of its own.
func (r *readState) isLong() bool {
	return r.confirmed-r.next >= shortReadEntries && r.max.Entries > 1 && !r.waits
}

func (r *readState) end(address string, result *bookiepb.Result) error {
	r.leader = result.Leader
	if err := bookierpc.Describe(result.Plain()); err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	if len(r.entries) == 0 {
		return fmt.Errorf("%w: %s read nothing and gave no reason", bookierpc.ErrProtocol, address)
	}
	return nil
}

// take verifies and keeps the entries of one message. Each has a reference to its buffer.
func (r *readState) take(resp *bookiepb.ReadBody) error {
	defer resp.Release()
	if resp.Count == 0 && len(resp.Entries) == 0 {
		return nil
	}
	if ledger.EntryID(resp.First) != r.next {
		return fmt.Errorf("%w: entries from %d, expected %d", bookierpc.ErrProtocol, resp.First, r.next)
	}
	body := resp.Entries
	if r.entries == nil {
		r.entries = make([]ledger.Entry, 0, r.expectedEntries(resp))
	}
	for range resp.Count {
		payload, rest, err := nextEntry(body, resp.InProcess)
		if err != nil {
			return err
		}
		if r.next > r.confirmed || len(r.entries) >= r.max.Entries {
			return fmt.Errorf("%w: more entries than asked for", bookierpc.ErrProtocol)
		}
		kept := ledger.Payload{Data: payload, Owner: resp.Owner}
		kept.Retain()
		r.entries = append(r.entries, ledger.Entry{Position: ledger.Position{Ledger: r.ref.ID, Entry: r.next}, Payload: kept})
		r.next++
		body = rest
	}
	if len(body) != 0 {
		return fmt.Errorf("%w: %d bytes after the last entry", bookierpc.ErrProtocol, len(body))
	}
	return nil
}

// expectedEntries guesses the length of the whole answer from its first message.
func (r *readState) expectedEntries(first *bookiepb.ReadBody) int {
	const most = 1024
	meanSize := max(1, len(first.Entries)/int(max(1, first.Count)))
	return min(most, r.max.Entries, int(min(most, r.confirmed-r.next))+1, r.max.Bytes/meanSize+1)
}

func nextEntry(body []byte, verified bool) (payload, rest []byte, err error) {
	if payload, _, rest, ok := ledger.CutEntry(body); ok && verified {
		return payload, rest, nil
	}
	return ledger.NextEntry(body)
}
