package bookiepb

import (
	"bytes"
	"context"
	"io"
	"sync"
)

// AppendClient is a broker's end of an append stream. It sends *AppendBody and receives into *AppendResults.
type AppendClient interface {
	SendMsg(any) error
	RecvMsg(any) error
}

// AppendServer is a bookie's end of an append stream.
type AppendServer interface {
	Context() context.Context
	Recv() (*AppendRequest, error)
	Send(*AppendResponse) error
}

// AppendPipe is both ends of an append stream within one process. A payload is copied once, into the memory that Raft's log
// keeps.
type AppendPipe struct {
	ctx       context.Context
	cancel    context.CancelCauseFunc
	requests  chan *AppendRequest
	responses chan *AppendResponse // unbuffered, so that Close cannot overtake the last response
	parts     [][]byte             // scratch of SendMsg
}

// NewAppendPipe returns a stream that ends with ctx or Close.
func NewAppendPipe(ctx context.Context) *AppendPipe {
	p := &AppendPipe{requests: make(chan *AppendRequest), responses: make(chan *AppendResponse)}
	p.ctx, p.cancel = context.WithCancelCause(ctx)
	return p
}

// Close ends the stream: calls at both ends return io.EOF.
func (p *AppendPipe) Close() { p.cancel(io.EOF) }

// SendMsg implements AppendClient.
func (p *AppendPipe) SendMsg(m any) error {
	b := m.(*AppendBody)
	start := bodyHead
	for _, r := range b.refs {
		p.parts, start = append(p.parts, (*b.chunk)[start:r.after], r.data), r.after
	}
	p.parts = append(p.parts, (*b.chunk)[start:])
	request := &AppendRequest{Commands: bytes.Join(p.parts, nil), Traces: bytes.Clone(b.Traces)}
	clear(p.parts)
	p.parts = p.parts[:0]
	b.Discard()
	return send(p.ctx, p.requests, request)
}

// RecvMsg implements AppendClient.
func (p *AppendPipe) RecvMsg(m any) error {
	response, err := receive(p.ctx, p.responses)
	into := m.(*AppendResults)
	into.Results = into.Results[:0]
	for _, r := range response.GetResults() {
		into.Results = append(into.Results, r.Plain())
	}
	return err
}

// Context implements AppendServer.
func (p *AppendPipe) Context() context.Context { return p.ctx }

// Recv implements AppendServer.
func (p *AppendPipe) Recv() (*AppendRequest, error) { return receive(p.ctx, p.requests) }

// Send implements AppendServer.
func (p *AppendPipe) Send(r *AppendResponse) error { return send(p.ctx, p.responses, r) }

// ReadClient is a broker's end of a read. The receiver of a message releases it.
type ReadClient interface {
	Recv() (*ReadBody, error)
}

// ReadPipe is both ends of a read within one process. The receiver sleeps until the answer is whole, which saves waking a thread
// for each message. If its context ends first, it gets the messages so far.
type ReadPipe struct {
	ctx   context.Context
	whole chan struct{}

	mu        sync.Mutex
	responses []*ReadBody
}

// NewReadPipe returns a stream that ends with ctx.
func NewReadPipe(ctx context.Context) *ReadPipe {
	return &ReadPipe{ctx: ctx, whole: make(chan struct{})}
}

// Send passes the entries on without a copy. What is never received is left to the garbage collector. The message with the Result
// is the last.
func (p *ReadPipe) Send(b *ReadBody) error {
	if b.Owner != nil {
		b.Owner.Retain()
	}
	b.InProcess = true
	p.mu.Lock()
	p.responses = append(p.responses, b)
	p.mu.Unlock()
	if b.Result != nil {
		close(p.whole)
	}
	return p.ctx.Err()
}

// Recv implements ReadClient.
func (p *ReadPipe) Recv() (*ReadBody, error) {
	end := io.EOF
	select {
	case <-p.whole:
	case <-p.ctx.Done():
		end = context.Cause(p.ctx)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.responses) == 0 {
		return nil, end
	}
	next := p.responses[0]
	p.responses = p.responses[1:]
	return next, nil
}

func send[T any](ctx context.Context, to chan<- *T, m *T) error {
	select {
	case to <- m:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func receive[T any](ctx context.Context, from <-chan *T) (*T, error) {
	select {
	case m := <-from:
		return m, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
