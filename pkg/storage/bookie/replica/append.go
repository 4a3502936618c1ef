package replica

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcmeta "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/storage/bookie/settings"
	"geminga/pkg/storage/bookierpc"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/sys/jobs"
	"geminga/rpc/bookiepb"
)

const (
	// maxPiecesPerStream bounds a stream's unanswered pieces; at the limit it is not read.
	maxPiecesPerStream    = 1024
	maxResultsPerResponse = 8192
)

// LedgerService serves the calls of bookiepb.BookieServer that concern ledgers.
type LedgerService struct {
	bookiepb.UnimplementedBookieServer
	Groups   *Set
	Handlers *jobs.Group // of the receivers of append streams
}

// appendStream carries one broker's commands to one group. A receiver goroutine checks and submits them; the gRPC handler
// sends the results in the same order.
//
//	Recv ─▶ check ─▶ pieces ≤ MaxProposalBytes ─▶ submit ─▶ (Replica) ─▶ done ─┐
//	                    └──────────▶ fifo ◀── finished ──────────────────────┘
//	Send ◀── everything finished at the head of the fifo, in one response
type appendStream struct {
	group  *Replica
	stream bookiepb.AppendServer
	room   chan struct{} // semaphore for fifo
	urgent bool          // see bookierpc.UrgentHeader

	mu    sync.Mutex
	fifo  []*piece
	ended bool // the receiver has returned
	wake  chan struct{}
}

// piece is a submission of a stream and its outcome.
type piece struct {
	sub      submission
	finished bool
	results  []ledger.Result
	err      error // ends the stream
}

// Append implements bookiepb.BookieServer.
func (s *LedgerService) Append(stream grpc.BidiStreamingServer[bookiepb.AppendRequest, bookiepb.AppendResponse]) error {
	id, err := groupOf(stream.Context())
	if err != nil {
		return err
	}
	return s.ServeAppends(id, stream)
}

// ServeAppends answers a stream of commands for a group. The caller must end the stream afterwards, which ends its receiver.
func (s *LedgerService) ServeAppends(id ledger.GroupID, stream bookiepb.AppendServer) error {
	g := s.Groups.Get(id)
	if g == nil {
		return stream.Send(&bookiepb.AppendResponse{Results: []*bookiepb.Result{noGroup(id)}})
	}
	a := &appendStream{group: g, stream: stream, room: make(chan struct{}, maxPiecesPerStream), wake: make(chan struct{}, 1)}
	a.urgent = len(grpcmeta.ValueFromIncomingContext(stream.Context(), bookierpc.UrgentHeader)) > 0
	s.Groups.deps.Metrics.Streams.Add(1)
	defer s.Groups.deps.Metrics.Streams.Add(-1)
	if !s.Handlers.Go(a.receive) {
		return status.Error(codes.Unavailable, fault.ErrClosed.Error())
	}
	return a.send()
}

func groupOf(ctx context.Context) (ledger.GroupID, error) {
	md, _ := grpcmeta.FromIncomingContext(ctx)
	v := md.Get(bookiepb.GroupHeader)
	if len(v) != 1 {
		return 0, status.Errorf(codes.InvalidArgument, "request metadata %q is missing", bookiepb.GroupHeader)
	}
	n, err := strconv.ParseUint(v[0], 10, 32)
	if err != nil {
		return 0, status.Errorf(codes.InvalidArgument, "request metadata %q: %q is no group", bookiepb.GroupHeader, v[0])
	}
	return ledger.GroupID(n), nil
}

func noGroup(id ledger.GroupID) *bookiepb.Result {
	return fault.Failure(fmt.Errorf("%w: group %d", ledger.ErrNoGroup, id), "")
}

// receive reads requests until the stream ends or one is malformed.
func (a *appendStream) receive() {
	defer a.end()
	for {
		req, err := a.stream.Recv()
		if err != nil {
			return // if the stream is broken, Send reports it
		}
		pieces, err := split(req.GetCommands(), a.group.opts)
		if err != nil {
			if p := new(piece); a.push(p) {
				a.finish(p, nil, err)
			}
			return
		}
		a.startSpans(pieces, req.GetTraces())
		for _, p := range pieces {
			if !a.add(p) {
				return
			}
		}
	}
}

// split checks the commands of a request, checksums included, and cuts them into pieces that are proposed whole.
func split(b []byte, o *settings.Options) ([]*piece, error) {
	var pieces []*piece
	start, count := b, 0
	size := 0 // of the piece under way
	flush := func() {
		if count > 0 {
			pieces = append(pieces, &piece{sub: submission{data: start[:size:size], count: count}})
			start, count, size = start[size:], 0, 0
		}
	}
	for rest := b; len(rest) > 0; {
		c, tail, err := ledger.NextCommand(rest)
		if err != nil {
			return nil, err
		}
		n := len(rest) - len(tail)
		if n > o.MaxCommandBytes {
			return nil, fmt.Errorf("%w: %s: %d bytes, at most %d", ledger.ErrBadCommand, &c, n, o.MaxCommandBytes)
		}
		if err := c.CheckBody(); err != nil {
			return nil, err
		}
		if size+n > o.MaxProposalBytes {
			flush()
		}
		count++
		size += n
		rest = tail
	}
	flush()
	return pieces, nil
}

// add submits a piece, after the ones before it. It returns false when the stream cannot go on.
func (a *appendStream) add(p *piece) bool {
	if !a.push(p) {
		return false
	}
	ctx := a.stream.Context()
	p.sub.done = func(results []ledger.Result, err error) { a.finish(p, results, err) }
	p.sub.urgent = a.urgent && len(p.sub.data) <= p.sub.count*ledger.CloseLen
	p.sub.gone = ctx.Done()
	if err := a.group.submit(ctx, &p.sub); err != nil {
		a.finish(p, nil, err)
		return !fault.Terminal(bookierpc.CodeOf(err))
	}
	return true
}

// push waits for room in fifo. It returns false if the stream ends first.
func (a *appendStream) push(p *piece) bool {
	select {
	case a.room <- struct{}{}:
	case <-a.stream.Context().Done():
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.fifo = append(a.fifo, p)
	return true
}

func (a *appendStream) finish(p *piece, results []ledger.Result, err error) {
	p.sub.spans.End(err)
	if err != nil && !fault.Terminal(bookierpc.CodeOf(err)) {
		results, err = refusals(p.sub.data, err), nil
	}
	a.mu.Lock()
	p.finished, p.results, p.err = true, results, err
	p.sub.data = nil // free it now: the client may be slow to read
	head := a.fifo[0].finished
	a.mu.Unlock()
	if head {
		a.signal()
	}
}

func (a *appendStream) end() {
	a.mu.Lock()
	a.ended = true
	a.mu.Unlock()
	a.signal()
}

func (a *appendStream) signal() { jobs.Signal(a.wake) }

// send sends results until the stream ends.
func (a *appendStream) send() error {
	for {
		select {
		case <-a.wake:
		case <-a.stream.Context().Done():
			return status.FromContextError(a.stream.Context().Err()).Err()
		case <-a.group.stopped:
			return a.stream.Send(&bookiepb.AppendResponse{Results: []*bookiepb.Result{noGroup(a.group.ID)}})
		}
		for {
			resp, last, done := a.gather()
			if len(resp.Results) > 0 {
				if err := a.stream.Send(resp); err != nil {
					return err
				}
			}
			if last {
				return nil
			}
			if done {
				break
			}
		}
	}
}

// gather takes the finished pieces at the head of fifo. last ends the stream; done means that no more are finished.
func (a *appendStream) gather() (resp *bookiepb.AppendResponse, last, done bool) {
	resp = &bookiepb.AppendResponse{}
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.fifo) > 0 && a.fifo[0].finished {
		if len(resp.Results) >= maxResultsPerResponse {
			return resp, false, false
		}
		p := a.fifo[0]
		a.fifo[0] = nil
		a.fifo = a.fifo[1:]
		<-a.room
		var ends bool
		resp.Results, ends = p.appendTo(resp.Results, a.group)
		if ends {
			return resp, true, true
		}
	}
	return resp, a.ended && len(a.fifo) == 0, true
}

// refusals returns err as the result of each command in data.
func refusals(data []byte, err error) (out []ledger.Result) {
	for len(data) > 0 {
		c, rest, broken := ledger.NextCommand(data)
		if broken != nil {
			break // unreachable: split has checked it
		}
		out = append(out, ledger.Result{Ledger: c.Ledger, Last: ledger.NoEntry, Err: err})
		data = rest
	}
	return out
}

// appendTo adds a piece's results and reports whether the stream ends. A terminal error is a single result.
func (p *piece) appendTo(out []*bookiepb.Result, g *Replica) ([]*bookiepb.Result, bool) {
	if p.err != nil {
		return append(out, fault.Failure(p.err, g.LeaderHint())), true
	}
	values := make([]bookiepb.Result, len(p.results))
	for i := range p.results {
		fill(&values[i], &p.results[i])
		out = append(out, &values[i])
	}
	return out, false
}

func fill(r *bookiepb.Result, from *ledger.Result) {
	r.Code, r.Ledger, r.Last, r.Epoch = bookierpc.CodeOf(from.Err), uint64(from.Ledger), int64(from.Last), uint64(from.Epoch)
	r.Bytes = from.Bytes
	if from.Err != nil {
		r.Message = from.Err.Error()
	}
}

// Execute implements bookiepb.BookieServer.
func (s *LedgerService) Execute(ctx context.Context, req *bookiepb.ExecuteRequest) (*bookiepb.ExecuteResponse, error) {
	return &bookiepb.ExecuteResponse{Result: s.execute(ctx, req)}, nil
}

func (s *LedgerService) execute(ctx context.Context, req *bookiepb.ExecuteRequest) *bookiepb.Result {
	id := ledger.GroupID(req.GetGroup())
	g := s.Groups.Get(id)
	if g == nil {
		return noGroup(id)
	}
	pieces, err := split(req.GetCommand(), g.opts)
	if err == nil && (len(pieces) != 1 || pieces[0].sub.count != 1) {
		err = fmt.Errorf("%w: not one command", ledger.ErrBadCommand)
	}
	if err != nil {
		return fault.Failure(err, "")
	}
	got := make(chan applied, 1)
	sub := &pieces[0].sub
	sub.urgent = len(sub.data) <= ledger.CloseLen // not an append
	sub.done = func(results []ledger.Result, err error) { got <- applied{results, err} }
	if err := g.submit(ctx, sub); err != nil {
		return fault.Failure(err, g.LeaderHint())
	}
	select {
	case a := <-got:
		if a.err != nil {
			return fault.Failure(a.err, g.LeaderHint())
		}
		r := &bookiepb.Result{}
		fill(r, &a.results[0])
		return r
	case <-ctx.Done():
		return fault.Failure(ledger.ErrUnknown, "")
	}
}
