package bookieclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

var (
	errNoAnswer  = errors.New("no answer in time")
	errUnsettled = errors.New("a command was left open")
)

// session is one append stream of a group.
type session struct {
	address string
	ctx     context.Context
	cancel  context.CancelFunc

	once sync.Once
	err  error // why it ended; read after done
	done chan struct{}
}

// fail ends the session; the first reason counts.
func (se *session) fail(err error) {
	se.once.Do(func() {
		se.err = err
		close(se.done)
		se.cancel()
	})
}

func withGroup(ctx context.Context, group ledger.GroupID) context.Context {
	return metadata.AppendToOutgoingContext(ctx, bookiepb.GroupHeader, strconv.FormatUint(uint64(group), 10))
}

// run serves the stream until the client is closed.
func (s *stream) run() {
	for attempt := 0; ; attempt++ {
		if !s.awaitWork() || !s.env.pause(s.env.ctx, attempt) {
			break
		}
		address := s.env.topology.pick(s.group, attempt)
		progress, err := s.runSession(address)
		s.logSessionEnd(s.failSpans(err), address, err, attempt)
		if progress {
			attempt = -1
			if isOverload(err) {
				attempt = 1 // back off despite the progress
			}
		}
		s.rewind()
	}
	s.finish()
}

// logSessionEnd logs the end of a session, with one warning after several without progress.
func (s *stream) logSessionEnd(ctx context.Context, address string, err error, attempt int) {
	level := slog.LevelDebug
	if attempt == 3 && s.env.ctx.Err() == nil {
		level = slog.LevelWarn
	}
	s.env.log.Log(ctx, level, "append stream ended", "group", s.group, "bookie", address, "error", err)
}

// awaitWork sleeps until something is queued; false when the client is closed.
func (s *stream) awaitWork() bool {
	for {
		s.mu.Lock()
		has := s.queuedLocked()
		s.waiting = !has
		s.mu.Unlock()
		if has {
			return s.env.ctx.Err() == nil
		}
		select {
		case <-s.wake:
		case <-s.env.ctx.Done():
			return false
		}
	}
}

// runSession opens a session with one bookie and sends until it ends. It reports whether any command was settled.
func (s *stream) runSession(address string) (progress bool, err error) {
	se := &session{address: address, done: make(chan struct{})}
	se.ctx, se.cancel = context.WithCancel(withGroup(s.env.ctx, s.group))
	defer se.cancel()
	rpc, err := s.dial(se)
	if err != nil {
		s.sessionEnded(se, err)
		return false, err
	}
	s.env.metrics.opened()
	s.mu.Lock()
	s.session = se
	began := s.lastAnswer
	s.mu.Unlock()

	var receiver sync.WaitGroup
	receiver.Go(func() { s.receive(se, rpc) })
	s.send(se, rpc)
	se.fail(errUnsettled)
	receiver.Wait()
	s.sessionEnded(se, se.err)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastAnswer != began, se.err
}

// dial opens the stream, within ConnectTimeout.
func (s *stream) dial(se *session) (bookiepb.AppendClient, error) {
	if b := s.env.opts.Embedded[se.address]; b != nil {
		return b.AppendStream(se.ctx, s.group), nil
	}
	conn, err := s.env.conns.ready(se.ctx, se.address, appendLane)
	if err != nil {
		return nil, err
	}
	timer := time.AfterFunc(s.env.opts.ConnectTimeout, se.cancel)
	defer timer.Stop()
	return bookiepb.NewBookieClient(conn).Append(se.ctx)
}

// sessionEnded updates the presumed leader.
func (s *stream) sessionEnded(se *session, err error) {
	var left *unsettledError
	if errors.As(err, &left) {
		if left.verdict == bookierpc.NotHere {
			s.env.topology.notLeader(s.group, se.address)
			s.env.topology.setLeader(s.group, left.leader)
		}
	} else {
		s.env.topology.notLeader(s.group, se.address)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.session = nil
	if s.queuedLocked() || s.flight.len() > 0 {
		s.brokenAt = time.Now()
	}
}

// send takes batches and sends them until the session ends.
func (s *stream) send(se *session, rpc bookiepb.AppendClient) {
	for s.take(se) {
		s.body.Begin(s.batch.inline)
		for _, cmd := range s.batch.commands {
			cmd.encode(&s.body)
		}
		s.startSpans(se)
		s.unpin()
		s.env.metrics.sent(&s.batch)
		s.env.countTraffic(traffic.Append, se.address, s.batch.bytes)
		if err := rpc.SendMsg(&s.body); err != nil {
			s.body.Discard() // when gRPC gave up before it marshalled
			s.awaitReason(se)
			return
		}
	}
}

// awaitReason waits for the receiver's error, since SendMsg reports only that the stream has ended.
func (s *stream) awaitReason(se *session) {
	timer := time.NewTimer(s.env.opts.ConnectTimeout)
	defer timer.Stop()
	select {
	case <-se.done:
	case <-timer.C:
	}
}

// take waits until it may send, and moves the next batch into flight. It returns false when the session ends.
func (s *stream) take(se *session) bool {
	for {
		s.mu.Lock()
		if s.queuedLocked() && s.unacked < s.env.opts.MaxMessagesInFlight {
			s.fillLocked()
			s.mu.Unlock()
			return true
		}
		s.waiting = true
		s.mu.Unlock()
		select {
		case <-s.wake:
			runtime.Gosched() // loops that woke at the same moment add their entries
			continue
		case <-se.done:
		case <-s.env.ctx.Done():
		}
		s.stopWaiting()
		return false
	}
}

// stopWaiting clears waiting, and drains the wake-up that may have been sent meanwhile.
func (s *stream) stopWaiting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.waiting {
		select {
		case <-s.wake:
		default:
		}
	}
	s.waiting = false
}

func (s *stream) fillLocked() {
	s.batch.reset()
	now := time.Now()
	limit := s.env.opts.MaxBatchBytes
	if s.sendSingly > 0 {
		s.sendSingly--
		limit = 0
	}
	for s.queuedLocked() {
		cmd := s.queue.peek()
		if len(s.batch.commands) > 0 && s.batch.bytes+cmd.size() > limit {
			break
		}
		s.queue.pop()
		s.batch.add(cmd)
		cmd.sent, cmd.pinned, cmd.lastInMessage, cmd.aloneInMessage, cmd.sentAt = true, true, false, false, now
		if cmd.writer.tail == cmd {
			cmd.writer.tail = nil
		}
		s.flight.push(cmd)
	}
	last := s.batch.commands[len(s.batch.commands)-1]
	last.lastInMessage, last.aloneInMessage = true, len(s.batch.commands) == 1
	s.unacked++
	s.sentBytes += s.batch.bytes
}

// unpin releases the payloads of commands that were killed during encoding.
func (s *stream) unpin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, cmd := range s.batch.commands {
		cmd.pinned = false
		if cmd.dead {
			releasePayloads(cmd)
		}
	}
}

// rewind moves the commands in flight to the front of the queue. The session must have ended.
func (s *stream) rewind() {
	s.mu.Lock()
	var again, spent []*command
	for _, cmd := range s.flight.all() {
		if cmd.dead {
			spent = append(spent, cmd)
		} else {
			again = append(again, cmd)
		}
	}
	if len(again) > 0 {
		s.queue.replace(append(again, s.queue.all()...))
	}
	s.flight.replace(nil)
	s.unacked = 0
	s.batch.reset()
	s.mu.Unlock()
	s.commands.recycle(spent)
}

// finish answers everything with ErrShutdown, once per ledger.
func (s *stream) finish() {
	s.rewind()
	s.mu.Lock()
	s.ended = true
	var notices []notice
	for _, cmd := range s.queue.all() {
		if w := cmd.writer; !cmd.dead && cmd == w.first {
			notices = append(notices, notice{w.waiter, w.ref, cmd.first - 1, ledger.ErrShutdown})
		}
	}
	spent := append([]*command(nil), s.queue.all()...)
	s.queue.replace(nil)
	clear(s.writers)
	s.mu.Unlock()
	for _, n := range notices {
		n.waiter.Appended(n.ref, n.last, n.err)
	}
	s.commands.recycle(spent)
}

func isOverload(err error) bool {
	var left *unsettledError
	return errors.As(err, &left) && left.verdict == bookierpc.NotDone
}

// unsettledError ends a session: a command has no final answer yet.
type unsettledError struct {
	verdict bookierpc.Verdict
	leader  string
	err     error
}

func (e *unsettledError) Error() string { return fmt.Sprintf("%v: %v", errUnsettled, e.err) }
func (e *unsettledError) Unwrap() error { return e.err }
