package bookieclient

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

const (
	shortReadEntries = 16 // a read is short if so few entries are left to read
	// A burst is more than burstReads short reads within burstWindow. Otherwise no read waits for another.
	burstReads  = 16
	burstWindow = 20 * time.Millisecond
)

// shortReads lets the reads of a burst share requests: after a change of owner, each topic and each cursor reads a few entries.
// A shared request is one try at the replica in the client's rack, or else at the group's leader. A read that it leaves without
// entries starts again by itself, and so learns why.
type shortReads struct {
	reader  *reader
	queues  *callQueues
	batches batcher[ledger.GroupID, readKey]

	windowEnd atomic.Int64 // Unix nanoseconds
	inWindow  atomic.Int64
	batched   atomic.Int64 // reads that wait for a shared request; the burst lasts while there are any
}

// add takes a read that has joined the reader's sharedReads, if it is a short one in a burst.
func (s *shortReads) add(key readKey) bool {
	if key.first < 0 || key.first > key.confirmed || key.confirmed-key.first >= shortReadEntries || len(s.reader.opts.Embedded) > 0 {
		return false
	}
	if now := time.Now(); now.UnixNano() > s.windowEnd.Load() {
		s.windowEnd.Store(now.Add(burstWindow).UnixNano())
		s.inWindow.Store(0)
	}
	if s.inWindow.Add(1) <= burstReads && s.batched.Load() <= burstReads {
		return false
	}
	s.batched.Add(1)
	s.batches.add(key.ref.Group, key)
	return true
}

func (s *shortReads) send(group ledger.GroupID, keys []readKey, ended func()) {
	rd := s.reader
	s.queues.add(callRead, group, func() {
		address, wait, began := rd.nearReplica(group, 0), catchUpWait, rd.opts.Tracer.Now()
		if address == "" || rd.penalties.has(address) {
			address, wait = rd.topology.pick(group, 0), 0
		}
		answers := s.ask(address, keys, wait)
		ended()
		s.batched.Add(-int64(len(keys)))
		for i, key := range keys {
			r := &readState{attempts: 1}
			if i < len(answers) {
				r.entries = entriesOf(answers[i], key)
			}
			if len(r.entries) == 0 {
				s.readAlone(key)
				continue
			}
			rd.markRead(r, address, began)
			rd.countTraffic(traffic.Read, address, framedBytes(r.entries))
			rd.metrics.read()
			rd.shared.answer(key, r.entries, nil)
		}
	})
}

// entriesOf verifies an answer, and returns nil unless it is what was asked for.
func entriesOf(answer *bookiepb.ReadResponse, key readKey) (entries []ledger.Entry) {
	most := min(clamp(key.max.Entries), int(key.confirmed-key.first)+1)
	for body := answer.GetEntries(); len(body) > 0; {
		payload, rest, err := ledger.NextEntry(body)
		if err != nil || len(entries) == most || ledger.EntryID(answer.GetFirst()) != key.first {
			return nil
		}
		at := ledger.Position{Ledger: key.ref.ID, Entry: key.first + ledger.EntryID(len(entries))}
		entries, body = append(entries, ledger.Entry{Position: at, Payload: ledger.Payload{Data: payload}}), rest
	}
	return entries
}

// ask returns answers to the first reads; none after a failure, or from a bookie of an older build.
func (s *shortReads) ask(address string, keys []readKey, wait time.Duration) []*bookiepb.ReadResponse {
	rd := s.reader
	if rd.penalties.has(address) {
		return nil
	}
	req := &bookiepb.ReadShortRequest{Reads: make([]*bookiepb.ReadRequest, len(keys))}
	for i, k := range keys {
		req.Reads[i] = &bookiepb.ReadRequest{
			Group: uint32(k.ref.Group), Ledger: uint64(k.ref.ID), First: int64(k.first), Confirmed: int64(k.confirmed),
			MaxEntries: uint32(clamp(k.max.Entries)), MaxBytes: uint32(clamp(k.max.Bytes)), WaitMillis: uint32(wait.Milliseconds()),
		}
	}
	ctx, cancel := context.WithTimeout(rd.ctx, rd.opts.TryTimeout)
	defer cancel()
	began := time.Now()
	var resp *bookiepb.ReadShortResponse
	conn, err := rd.conns.ready(ctx, address, callLane)
	if err == nil {
		resp, err = bookiepb.NewBookieClient(conn).ReadShort(ctx, req)
	}
	if err != nil && status.Code(err) != codes.Unimplemented {
		rd.penalties.failed(address, time.Since(began))
	}
	return resp.GetReads()
}

func (s *shortReads) readAlone(key readKey) {
	rd := s.reader
	s.queues.add(callRead, key.ref.Group, func() {
		entries, err := rd.read(key.ref, key.first, key.confirmed, key.max)
		rd.metrics.read()
		rd.shared.answer(key, entries, rd.orShutdown(err))
	})
}
