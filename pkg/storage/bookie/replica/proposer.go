package replica

import (
	"bytes"
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/meters"
	"geminga/pkg/storage/bookie/raftnode"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
)

// submission is a run of encoded commands of one stream that is proposed in one piece.
type submission struct {
	data  []byte // checked commands; immutable, as the log shares them
	count int    // number of commands
	// done is called once for a queued submission, in queue order, with count results or an error. It must not block.
	done func(results []ledger.Result, err error)
	// gone is closed when the stream ends, which drops a queued submission without done. It may be nil.
	gone <-chan struct{}
	// urgent marks a small command that overtakes queued appends and ignores the queue's limit.
	urgent bool
	spans  tracing.Spans // of its sampled entries
}

// proposal is one Raft log entry in flight.
type proposal struct {
	parts  []*submission
	size   int
	began  time.Time
	answer chan applied // capacity 1
}

// applied is how a proposal ended.
type applied struct {
	results []ledger.Result
	err     error
}

// proposer batches the appends of all streams of a group into Raft proposals.
//
//	stream ─┐ submit                 gather              completer
//	stream ─┼──▶ queue ──▶ wait for a free slot, ──▶ raft.Apply ──▶ in the order of the log:
//	stream ─┘            then take all there is                    results ──▶ done
//
// A proposal takes whatever is queued when a slot frees up, to at most MaxProposalBytes, so batches grow with the load and
// need no timer. Raft stores the proposals that arrive during one fsync with the next.
//
// Two rules keep an overloaded disk useful. Submissions of a closed stream are dropped, since the broker resends them on
// another. Create, fence, close and delete overtake appends, since failover waits for them only briefly.
type proposer struct {
	apply    func(cmd []byte, timeout time.Duration) raft.ApplyFuture
	leads    func() bool
	refuses  func() bool // reports whether the group is read-only; checked again after queueing
	opts     *settings.Options
	metrics  *meters.Metrics
	writes   *timedStore // nil when traces are off
	slots    chan struct{}
	inflight chan *proposal // to the completer, in order
	proposed atomic.Uint64  // total bytes

	mu         sync.Mutex
	queue      []*submission
	bytes      int // in queue
	unanswered int // submissions proposed and not answered
	stopped    bool
	wake       chan struct{} // capacity 1: the queue is not empty
	room       chan struct{} // made by a stream that waits; closed when the queue shrinks
	stop       chan struct{}
	wg         sync.WaitGroup
}

func newProposer(o *settings.Options, m *meters.Metrics) *proposer {
	return &proposer{
		opts: o, metrics: m, refuses: func() bool { return false },
		slots: make(chan struct{}, o.MaxInFlight), inflight: make(chan *proposal, o.MaxInFlight),
		wake: make(chan struct{}, 1), stop: make(chan struct{}),
	}
}

func (p *proposer) start(apply func([]byte, time.Duration) raft.ApplyFuture, leads func() bool) {
	p.apply, p.leads = apply, leads
	p.wg.Go(p.run)
	p.wg.Go(p.complete)
}

// submit queues a submission, waiting up to QueueTimeout for room. An error means that nothing was queued.
func (p *proposer) submit(ctx context.Context, s *submission) error {
	size := len(s.data) // read now: done may clear data
	var timer *time.Timer
	for {
		if !p.leads() {
			return ledger.ErrNotLeader
		}
		p.mu.Lock()
		if p.stopped {
			p.mu.Unlock()
			return ledger.ErrShutdown
		}
		if s.urgent || p.bytes < p.opts.MaxQueueBytes { // ignore its size, or a large one would starve
			at := len(p.queue)
			if s.urgent { // keep their order: a delete may undo an unanswered create
				at = sort.Search(at, func(i int) bool { return !p.queue[i].urgent })
			}
			p.queue = slices.Insert(p.queue, at, s)
			p.bytes += size
			p.mu.Unlock()
			p.metrics.QueueBytes.Add(size)
			jobs.Signal(p.wake)
			return nil
		}
		if p.room == nil {
			p.room = make(chan struct{})
		}
		room := p.room
		p.mu.Unlock()
		if timer == nil {
			timer = time.NewTimer(p.opts.QueueTimeout)
			defer timer.Stop()
		}
		select {
		case <-room:
		case <-timer.C:
			return ledger.ErrOverloaded
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (p *proposer) run() {
	defer close(p.inflight)
	for {
		select {
		case <-p.wake:
		case <-p.stop:
			return
		}
		for {
			select {
			case p.slots <- struct{}{}:
			case <-p.stop:
				return
			}
			p.drop()
			pr := p.take()
			if pr == nil {
				<-p.slots
				break
			}
			if p.refuses() && grows(pr.parts) {
				p.decline(pr)
			} else {
				p.propose(pr)
			}
		}
	}
}

// drop removes the submissions of closed streams from the queue.
func (p *proposer) drop() {
	p.mu.Lock()
	size := 0
	p.queue = slices.DeleteFunc(p.queue, func(s *submission) bool {
		select {
		case <-s.gone:
			size += len(s.data)
			return true
		default:
			return false
		}
	})
	if size > 0 {
		p.roomLocked(size)
	}
	p.mu.Unlock()
	if size > 0 {
		p.metrics.QueueBytes.Add(-size)
	}
}

// roomLocked wakes the streams that wait for room.
func (p *proposer) roomLocked(size int) {
	p.bytes -= size
	if p.room != nil {
		close(p.room)
		p.room = nil
	}
}

// take gathers one proposal out of the queue.
func (p *proposer) take() *proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		return nil
	}
	size, n := 0, 0
	for n < len(p.queue) && (n == 0 || size+len(p.queue[n].data) <= p.opts.MaxProposalBytes) {
		size += len(p.queue[n].data)
		n++
	}
	pr := &proposal{parts: p.queue[:n:n], size: size, began: time.Now(), answer: make(chan applied, 1)}
	p.queue = p.queue[n:]
	if len(p.queue) == 0 {
		p.queue = nil
	}
	p.unanswered += n
	p.roomLocked(size)
	return pr
}

// decline refuses a proposal in its turn, so that the queue does not fill the rest of a nearly full disk.
func (p *proposer) decline(pr *proposal) {
	p.metrics.QueueBytes.Add(-pr.size)
	pr.answer <- applied{err: ledger.ErrReadOnly}
	p.inflight <- pr
	<-p.slots
}

// grows reports whether any command adds data. Deletes and closes are accepted on a full disk.
func grows(parts []*submission) bool {
	return slices.ContainsFunc(parts, func(s *submission) bool { return raftnode.AddsData(s.data) })
}

// propose hands a proposal to raft. Its goroutine is not awaited: it may last until the node stops.
func (p *proposer) propose(pr *proposal) {
	p.proposed.Add(uint64(pr.size))
	p.metrics.Proposed(pr.size, len(pr.parts))
	data := pr.parts[0].data
	if len(pr.parts) > 1 {
		parts := make([][]byte, len(pr.parts))
		for i, s := range pr.parts {
			parts[i] = s.data
		}
		data = bytes.Join(parts, nil) // unlike make, it does not clear the memory first
	}
	future := p.apply(data, p.opts.ApplyTimeout)
	p.inflight <- pr // blocks briefly at most: the completer's waits are bounded
	go func() {
		err := future.Error()
		var results []ledger.Result
		if err == nil {
			results, _ = future.Response().([]ledger.Result)
		}
		p.traceCommit(pr, future, err)
		pr.answer <- applied{results, err}
		<-p.slots
	}()
}

// complete answers the proposals in order.
func (p *proposer) complete() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for pr := range p.inflight {
		timer.Reset(time.Until(pr.began.Add(p.opts.ApplyTimeout)))
		p.finish(pr, p.await(pr, timer))
	}
	p.mu.Lock()
	rest := p.queue
	p.queue, p.bytes = nil, 0
	p.mu.Unlock()
	for _, s := range rest {
		p.metrics.QueueBytes.Add(-len(s.data))
		s.done(nil, ledger.ErrShutdown) // never proposed
	}
}

// await waits for a proposal's outcome until its deadline, or briefly once the proposer stops.
func (p *proposer) await(pr *proposal, timer *time.Timer) applied {
	select {
	case a := <-pr.answer:
		return a
	case <-timer.C:
		return applied{err: ledger.ErrUnknown}
	case <-p.stop:
	}
	select {
	case a := <-pr.answer:
		return a
	case <-time.After(100 * time.Millisecond):
		return applied{err: ledger.ErrUnknown}
	}
}

func (p *proposer) finish(pr *proposal, a applied) {
	err := fault.Outcome(a.err)
	p.metrics.Answered(pr.began, err)
	results := a.results
	for _, s := range pr.parts {
		switch {
		case err != nil:
			s.done(nil, err)
		case len(results) < s.count: // the replica failed while applying; later parts are unknown too
			results = nil
			s.done(nil, ledger.ErrUnknown)
		default:
			s.done(results[:s.count:s.count], nil)
			results = results[s.count:]
		}
	}
	p.mu.Lock()
	p.unanswered -= len(pr.parts)
	p.mu.Unlock()
}

// Hold drains the proposals in flight and holds back new ones until resume. It must not be called concurrently.
func (p *proposer) Hold(ctx context.Context) (resume func(), err error) {
	taken := 0
	resume = func() {
		for ; taken > 0; taken-- {
			<-p.slots
		}
	}
	for taken < cap(p.slots) {
		select {
		case p.slots <- struct{}{}:
			taken++
		case <-ctx.Done():
			resume()
			return nil, ctx.Err()
		case <-p.stop:
			resume()
			return nil, fault.ErrStopped
		}
	}
	return resume, nil
}

// Pending counts the submissions without an answer.
func (p *proposer) Pending() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue) + p.unanswered
}

// refuse takes no more submissions.
func (p *proposer) refuse() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
}

// close answers all pending submissions. Raft may be stopped before or after.
func (p *proposer) close() {
	p.refuse()
	close(p.stop)
	p.wg.Wait()
}
