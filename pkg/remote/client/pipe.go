package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

// PipeOptions describe a Pipe. The callbacks run on the connection's goroutines, and must not wait.
type PipeOptions struct {
	Topic           naming.TopicName // a partition, or a topic without any
	Name            string
	Metadata        map[string]string
	Schema          *Schema
	ConnectionGroup string

	Receipt  func(Receipt)
	Writable func()      // Room was 0, and no longer is
	Ended    func(error) // once, unless OpenPipe fails
}

// Receipt is a broker's answer to a SEND.
type Receipt struct {
	Sequence, Highest uint64
	Position          Position // its entry is negative if nothing was stored, as for a duplicate
}

// Pipe is one registration of a producer whose user makes the SEND frames and matches the receipts, as a replicator does. It
// keeps no message and never reconnects: the first error ends it.
type Pipe struct {
	opts    PipeOptions
	link    *link
	end     context.CancelCauseFunc
	session session
	waiting bool // for room; guarded by conn.mu
}

// ErrProducerClosed ends a Pipe whose broker has closed it, as it does when the topic moves.
var ErrProducerClosed = errors.New("the broker has closed the producer")

// OpenPipe makes one attempt.
func (c *Client) OpenPipe(ctx context.Context, o PipeOptions) (*Pipe, error) {
	life, end := context.WithCancelCause(c.life)
	p := &Pipe{opts: o, end: end}
	p.link = newLink(life, c, o.Topic, o.ConnectionGroup, p)
	if err := p.link.exclusively(ctx, p.link.connect); err != nil {
		end(err)
		return nil, err
	}
	context.AfterFunc(life, func() { o.Ended(endOf(life)) })
	return p, nil
}

func (p *Pipe) register(ctx context.Context, s session) error {
	p.session = s
	_, err := s.request(ctx, func(request *uint64) *pulsarpb.BaseCommand {
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_PRODUCER.Enum(), Producer: &pulsarpb.CommandProducer{
			RequestId: request, Topic: new(p.opts.Topic.String()), ProducerId: &s.id, ProducerName: &p.opts.Name,
			UserProvidedProducerName: new(true),
			Metadata:                 pairsOf(p.opts.Metadata), Schema: p.opts.Schema.encode(),
			// Else a policy would refuse the producer, whatever it sends. Each entry is still checked.
			Encrypted: new(true),
			Epoch:     new(uint64(time.Now().UnixMicro())), // so that it replaces the one of a broker that was killed
		}}
	})
	return err
}

func (*Pipe) connected(session) {}

func (p *Pipe) disconnected(s session) { p.end(cmp.Or(s.err(), ErrProducerClosed)) }

func (p *Pipe) failed(err error) { p.end(err) }

func (*Pipe) closeCommand(id uint64, request *uint64) *pulsarpb.BaseCommand {
	return (*partitionProducer).closeCommand(nil, id, request)
}

func (p *Pipe) handle(s session, cmd *pulsarpb.BaseCommand, _ []byte) {
	switch {
	case cmd.SendReceipt != nil:
		r := cmd.SendReceipt
		p.opts.Receipt(Receipt{r.GetSequenceId(), r.GetHighestSequenceId(), positionOf(r.MessageId)})
	case cmd.SendError != nil:
		p.end(&ServerError{cmd.SendError.GetError(), cmd.SendError.GetMessage()})
		p.link.abandon(s)
	}
}

// Close drops what is not yet written, and does not wait.
func (p *Pipe) Close() {
	p.end(ErrClosed)
	if p.session.has(p.session.id) {
		p.link.abandon(p.session)
	}
}

// ID is the producer's id in SEND frames.
func (p *Pipe) ID() uint64 { return p.session.id }

// Address is that of the broker.
func (p *Pipe) Address() string { return cmp.Or(p.session.route.broker, p.session.route.address) }

// MaxMessageSize is the broker's.
func (p *Pipe) MaxMessageSize() int { return p.session.maxMessageSize }

// Broker describes the topic's owner.
func (p *Pipe) Broker() Broker { return p.session.broker }

// RegisterSchema returns the version that a schema has in the topic, and adds it if the topic allows that.
func (p *Pipe) RegisterSchema(ctx context.Context, s *Schema) (version []byte, _ error) {
	ctx, cancel := p.link.client.operation(ctx)
	defer cancel()
	answer, err := p.session.request(ctx, func(request *uint64) *pulsarpb.BaseCommand {
		return &pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_GET_OR_CREATE_SCHEMA.Enum(),
			GetOrCreateSchema: &pulsarpb.CommandGetOrCreateSchema{
				RequestId: request, Topic: new(p.opts.Topic.String()), Schema: s.encode(),
			}}
	})
	if err != nil {
		return nil, err
	}
	r := answer.GetOrCreateSchemaResponse
	if r == nil {
		return nil, fmt.Errorf("%s in answer to GET_OR_CREATE_SCHEMA", answer.GetType())
	}
	if r.ErrorCode != nil {
		return nil, &ServerError{r.GetErrorCode(), r.GetErrorMessage()}
	}
	return encodeVersion(decodeVersion(r.SchemaVersion)), nil
}

// Frames is pooled memory for SEND frames.
type Frames struct{ Bytes []byte }

var framePool = sync.Pool{New: func() any { return new(Frames) }} //nolint:gochecknoglobals // free memory belongs to the process

// NewFrames returns empty ones.
func NewFrames() *Frames { return framePool.Get().(*Frames) }

// Write queues frames, and takes them over.
func (p *Pipe) Write(f *Frames) {
	cn := p.session.conn
	cn.mu.Lock()
	cn.piped += len(f.Bytes)
	cn.mu.Unlock()
	cn.write(outFrame{payload: f.Bytes, producer: p.session.id, frames: f})
}

// WriteEntry queues the frame of one entry, whose payload section appendSection appends.
func (p *Pipe) WriteEntry(meta *entryformat.Metadata, appendSection func(frame []byte) []byte) {
	f := NewFrames()
	f.Bytes = appendSection(protocol.BeginSend(f.Bytes, &protocol.Send{
		ProducerID: p.ID(), SequenceID: meta.SequenceID, HighestSequenceID: meta.HighestSequenceID, NumMessages: meta.NumMessages,
		IsChunk: meta.Chunks > 1,
	}))
	protocol.EndSend(f.Bytes)
	p.Write(f)
}

// The pipes of a connection together may have pipeBuffer bytes that are not yet written. One that has had to wait gets its share
// of that, and at least minPipeRoom.
const pipeBuffer, minPipeRoom = 2 << 20, 8 << 10

// Room is how many bytes should be written now at most.
func (p *Pipe) Room() int {
	cn := p.session.conn
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if free := pipeBuffer - cn.piped; free > 0 {
		return max(minPipeRoom, free/max(2, cn.woken))
	}
	if !p.waiting {
		p.waiting, cn.waiting = true, append(cn.waiting, p)
	}
	return 0
}

// unpipe takes back frames that are written or withdrawn, and wakes the pipes that wait for room.
func (cn *conn) unpipe(f *Frames) {
	var woken []*Pipe
	cn.mu.Lock()
	cn.piped -= len(f.Bytes)
	if cn.piped <= pipeBuffer/2 {
		woken, cn.waiting, cn.woken = cn.waiting, nil, max(len(cn.waiting), cn.woken/2)
	}
	for _, p := range woken {
		p.waiting = false
	}
	cn.mu.Unlock()
	f.Bytes = f.Bytes[:0]
	framePool.Put(f)
	for _, p := range woken {
		p.opts.Writable()
	}
}

// takePipeReceipt handles the next frame without allocating, if that is a receipt for a Pipe.
func (cn *conn) takePipeReceipt(in *bufio.Reader) bool {
	const largest = 256
	head, err := in.Peek(4)
	if err != nil {
		return false
	}
	size, err := protocol.FrameSize(head, largest)
	if err != nil {
		return false
	}
	var f protocol.Frame
	var r protocol.SendReceipt
	if b, err := in.Peek(size); err != nil || f.Parse(b) != nil || f.Type != pulsarpb.BaseCommand_SEND_RECEIPT ||
		r.Decode(f.Body) != nil {
		return false
	}
	cn.mu.Lock()
	l := cn.links[r.ProducerID]
	cn.mu.Unlock()
	if l == nil {
		return false
	}
	p, ok := l.user.(*Pipe)
	if ok {
		_, _ = in.Discard(size) // it is in the buffer
		p.opts.Receipt(Receipt{r.SequenceID, r.HighestSequenceID, Position{Ledger: int64(r.Ledger), Entry: int64(r.Entry)}})
	}
	return ok
}
