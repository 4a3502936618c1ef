package bookieclient

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

// stream carries the appends of one group's ledgers to its leader. run sends, and each session (one gRPC stream) has a
// receiver. The sender takes all that is queued, so batches grow with the load and need no timer.
//
// A session ends with its connection or the first inconclusive answer. The next one resends all unanswered commands, in
// order and unchanged. That is safe while the old proposals are still in flight: the copy that reaches the log first
// applies, and the other counts as a retry. Resending for one ledger only would save little and need a second ordering.
type stream struct {
	env      *env
	commands *commandPool
	group    ledger.GroupID

	mu          sync.Mutex
	writers     map[ledger.ID]*writer
	queue       fifo[*command] // live, not sent in this session
	flight      fifo[*command] // sent in this session, not answered; dead ones too
	spare       []*writer
	unacked     int  // messages in flight
	sendSingly  int  // commands still to be sent singly, after a BAD_REQUEST
	waiting     bool // the sender sleeps
	ended       bool // after Shutdown
	session     *session
	brokenAt    time.Time          // when a session last ended with commands pending
	lastAnswer  time.Time          // when an answer last settled a command
	openLedgers map[ledger.ID]bool // ledgers that this client created here and has not closed; true: it may have to move
	sentBytes   int                // since measuredAt
	measuredAt  time.Time
	decided     int // ledgers that were told to move, or left to stay

	open atomic.Int64  // len(own)
	wake chan struct{} // capacity 1

	// Scratch space of the sender and the receiver.
	batch    batch
	body     bookiepb.AppendBody
	notices  []notice
	finished []*command
}

// notice is one call of a Waiter, made outside the lock.
type notice struct {
	waiter ledger.Waiter
	ref    ledger.Ref
	last   ledger.EntryID
	err    error
}

func newStream(e *env, commands *commandPool, group ledger.GroupID) *stream {
	return &stream{
		env: e, commands: commands, group: group,
		writers: map[ledger.ID]*writer{}, openLedgers: map[ledger.ID]bool{}, measuredAt: time.Now(),
		wake: make(chan struct{}, 1),
	}
}

// Append queues entries from first on, and retains their payloads. A ledger has one waiter: the one passed last.
func (c *Client) Append(ref ledger.Ref, epoch ledger.Epoch, first ledger.EntryID, entries []ledger.Payload, w ledger.Waiter) {
	if len(entries) == 0 {
		return
	}
	err := ledger.ErrShutdown
	if slices.ContainsFunc(entries, func(p ledger.Payload) bool { return len(p.Data) > ledger.MaxEntryBytes }) {
		err = ledger.ErrBadCommand
	} else if s := c.streams.getOrStart(ref.Group); s != nil && s.enqueue(ref, epoch, first, entries, w) {
		return
	}
	c.async(func() { w.Appended(ref, first-1, err) })
}

// enqueue reports false after Shutdown.
func (s *stream) enqueue(
	ref ledger.Ref, epoch ledger.Epoch, first ledger.EntryID, entries []ledger.Payload, waiter ledger.Waiter,
) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return false
	}
	w := s.writerLocked(ref)
	w.waiter = waiter
	for i, p := range entries {
		p.Retain()
		next := first + ledger.EntryID(i)
		cmd := w.tail
		if cmd == nil || cmd.epoch != epoch || cmd.last()+1 != next ||
			cmd.framed+len(p.Data) > min(commandBytes, s.env.opts.MaxBatchBytes) {
			cmd = s.newCommandLocked(w, epoch, next)
		}
		cmd.add(p)
	}
	s.wakeIfReadyLocked()
	return true
}

func (s *stream) writerLocked(ref ledger.Ref) *writer {
	if w := s.writers[ref.ID]; w != nil {
		return w
	}
	var w *writer
	if n := len(s.spare); n > 0 {
		w, s.spare = s.spare[n-1], s.spare[:n-1]
	} else {
		w = &writer{}
	}
	w.ref = ref
	s.writers[ref.ID] = w
	return w
}

func (s *stream) newCommandLocked(w *writer, epoch ledger.Epoch, first ledger.EntryID) *command {
	cmd := s.commands.get()
	cmd.writer, cmd.epoch, cmd.first = w, epoch, first
	if w.first == nil {
		w.first = cmd
	} else {
		w.last.next = cmd
	}
	w.last, w.tail = cmd, cmd
	s.queue.push(cmd)
	return cmd
}

// wakeIfReadyLocked wakes the sender when it sleeps and could send.
func (s *stream) wakeIfReadyLocked() {
	if s.waiting && s.queuedLocked() && s.unacked < s.env.opts.MaxMessagesInFlight {
		s.waiting = false
		s.wake <- struct{}{} // never blocks: waiting is set only with the channel empty
	}
}

// Abandon drops a ledger's pending appends. Those sent may still be applied, and a concurrent callback may still arrive.
func (c *Client) Abandon(ref ledger.Ref) {
	s := c.streams.get(ref.Group)
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.writers[ref.ID]; w != nil {
		s.killLocked(w)
	}
	s.ledgerEndedLocked(ref.ID) // even without pending appends
}

// killLocked marks a writer's commands dead. It does not scan the queue, as all ledgers of a group may be abandoned at
// once.
func (s *stream) killLocked(w *writer) {
	delete(s.writers, w.ref.ID)
	s.ledgerEndedLocked(w.ref.ID)
	for cmd := w.first; cmd != nil; cmd = cmd.next {
		cmd.dead = true
		if !cmd.pinned {
			releasePayloads(cmd)
		}
	}
	// w itself is left to the garbage collector: dead commands still point to it.
}

// queuedLocked drops dead commands from the head of the queue, and reports whether any command is left.
func (s *stream) queuedLocked() bool {
	for s.queue.len() > 0 && s.queue.peek().dead {
		s.queue.pop()
	}
	return s.queue.len() > 0
}

func (s *stream) ledgerCreated(id ledger.ID, gathered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.openLedgers[id] = gathered
	s.open.Store(int64(len(s.openLedgers)))
}

func (s *stream) ledgerEnded(id ledger.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledgerEndedLocked(id)
}

func (s *stream) ledgerEndedLocked(id ledger.ID) {
	delete(s.openLedgers, id)
	s.open.Store(int64(len(s.openLedgers)))
}

// unhealthy reports whether appends are stalled, or the last session broke and no leader has been seen since.
func (s *stream) unhealthy(now, ready time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unansweredForLocked(now) > s.env.opts.StallTimeout {
		return true
	}
	return !s.brokenAt.IsZero() && s.brokenAt.After(ready) && s.brokenAt.After(s.lastAnswer)
}

// unansweredForLocked returns how long pending commands have gone without an answer.
func (s *stream) unansweredForLocked(now time.Time) time.Duration {
	var since time.Time
	switch {
	case s.flight.len() > 0:
		since = s.flight.peek().sentAt
	case s.queuedLocked() && !s.brokenAt.IsZero():
		since = s.brokenAt
	default:
		return 0
	}
	if s.lastAnswer.After(since) {
		since = s.lastAnswer
	}
	return now.Sub(since)
}

func (s *stream) expire(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.session != nil && s.flight.len() > 0 && s.unansweredForLocked(now) > s.env.opts.AnswerTimeout {
		s.session.fail(errNoAnswer)
	}
}
