package bookieclient

import (
	"fmt"
	"time"

	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

// maxGaps is how often an unexpected NOT_NEXT is retried on a new session before it counts as final.
const maxGaps = 3

// receive turns answers into calls of the waiters until the session ends.
func (s *stream) receive(se *session, rpc bookiepb.AppendClient) {
	var results bookiepb.AppendResults
	for {
		if err := rpc.RecvMsg(&results); err != nil {
			se.fail(bookierpc.TransportError(se.address, err))
			return
		}
		if err := s.answered(results.Results); err != nil {
			se.fail(err)
			return
		}
	}
}

// answered settles the commands of one response, then calls the waiters, with one acknowledgement per ledger.
func (s *stream) answered(results []bookiepb.PlainResult) error {
	now := time.Now()
	s.notices, s.finished = s.notices[:0], s.finished[:0]
	var err error
	s.mu.Lock()
	for i := range results {
		if err = s.settleLocked(&results[i], now); err != nil {
			break
		}
	}
	s.wakeIfReadyLocked()
	for i := range s.notices { // fill in each ledger's highest acknowledged entry
		if n := &s.notices[i]; n.err == nil {
			w := s.writers[n.ref.ID]
			if w == nil || !w.hasAcks {
				continue
			}
			n.last, n.waiter, w.hasAcks = w.acked, w.waiter, false
			s.retireLocked(w)
		}
	}
	s.mu.Unlock()
	s.endSpans(results)
	for i := range s.notices {
		n := &s.notices[i]
		n.waiter.Appended(n.ref, n.last, n.err)
	}
	s.commands.recycle(s.finished)
	clear(s.notices)
	clear(s.finished)
	return err
}

// settleLocked takes the answer to the oldest command in flight. An error ends the session and leaves the command
// where it is.
//
//nolint:revive // the order of the cases is the meaning; apart they would say less
func (s *stream) settleLocked(r *bookiepb.PlainResult, now time.Time) error {
	o := bookierpc.OutcomeOf(r.Code)
	if o.Verdict == bookierpc.NotHere { // may come without a command
		return &unsettledError{o.Verdict, r.Leader, bookierpc.Describe(*r)}
	}
	if s.flight.len() == 0 {
		return fmt.Errorf("%w: an answer too many, for ledger %d", bookierpc.ErrProtocol, r.Ledger)
	}
	cmd := s.flight.peek()
	w := cmd.writer
	switch {
	case cmd.pinned:
		return fmt.Errorf("%w: an answer before the question, for ledger %d", bookierpc.ErrProtocol, r.Ledger)
	case r.Code == bookiepb.Code_BAD_REQUEST && !cmd.aloneInMessage:
		// One malformed command fails the whole message. Resend them singly to find it.
		s.sendSingly = s.flight.len()
		return &unsettledError{bookierpc.Maybe, "", bookierpc.Describe(*r)}
	case r.Code == bookiepb.Code_BAD_REQUEST && !cmd.dead: // it refers to the whole message, so it names no ledger
		s.failLocked(w, cmd, bookierpc.Describe(*r))
		return &unsettledError{bookierpc.Maybe, "", bookierpc.Describe(*r)}
	case r.Ledger != uint64(w.ref.ID):
		return fmt.Errorf("%w: answer for ledger %d, expected %d", bookierpc.ErrProtocol, r.Ledger, w.ref.ID)
	case cmd.dead:
	case o.Verdict != bookierpc.Settled, isGap(r, cmd, w):
		return &unsettledError{o.Verdict, r.Leader, bookierpc.Describe(*r)}
	case o.Err != nil:
		s.failLocked(w, cmd, bookierpc.Describe(*r))
		n := &s.notices[len(s.notices)-1]
		if r.Code == bookiepb.Code_NOT_NEXT {
			n.last = min(n.last, ledger.EntryID(r.Last)) // tell a caller that skipped entries where the ledger ends
		}
	default:
		w.removeFirst(cmd)
		w.gaps = 0
		w.acked = cmd.last()
		if !w.hasAcks {
			w.hasAcks = true
			s.notices = append(s.notices, notice{ref: w.ref})
		}
	}
	s.lastAnswer = now
	s.flight.pop()
	s.finished = append(s.finished, cmd)
	if cmd.lastInMessage {
		s.unacked--
		s.env.metrics.answered(now.Sub(cmd.sentAt))
		s.env.commitTime.add(now.Sub(cmd.sentAt))
	}
	return nil
}

// isGap reports whether a NOT_NEXT may be due to a lost earlier command, and is worth a retry.
func isGap(r *bookiepb.PlainResult, cmd *command, w *writer) bool {
	if r.Code != bookiepb.Code_NOT_NEXT || ledger.EntryID(r.Last) >= cmd.first || w.gaps >= maxGaps {
		return false
	}
	w.gaps++
	return true
}

// failLocked fails a ledger's appends from cmd on. The waiter first gets the acknowledgements before it.
func (s *stream) failLocked(w *writer, cmd *command, err error) {
	if w.hasAcks {
		for i := range s.notices {
			if n := &s.notices[i]; n.err == nil && n.waiter == nil && n.ref == w.ref {
				n.last, n.waiter = w.acked, w.waiter
			}
		}
		w.hasAcks = false
	}
	s.notices = append(s.notices, notice{w.waiter, w.ref, cmd.first - 1, err})
	s.killLocked(w)
}

// retireLocked recycles a writer that has no commands left.
func (s *stream) retireLocked(w *writer) {
	if w.first != nil {
		return
	}
	delete(s.writers, w.ref.ID)
	*w = writer{}
	if len(s.spare) < 1024 {
		s.spare = append(s.spare, w)
	}
}
