package client

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/rpc/pulsarpb"
)

const (
	connectTimeout = 10 * time.Second
	bufferSize     = 32 << 10
	maxUnwritten   = 10_000 // frames
)

var (
	errSilent = errors.New("no answer to PING")
	errUnused = errors.New("not in use")
)

// conn is a connection to a broker. Writing never blocks: its users bound what they have under way.
type conn struct {
	client *Client
	route  route
	life   context.Context
	end    context.CancelCauseFunc
	ready  chan struct{} // closed after the handshake
	wake   chan struct{} // tells the writer of new frames
	heard  atomic.Bool   // since the last look at the keep-alive

	// Fixed by the handshake.
	maxMessageSize int
	broker         Broker

	mu       sync.Mutex
	out      []outFrame
	room     signal // out has become short
	requests map[uint64]chan *pulsarpb.BaseCommand
	links    map[uint64]*link // by the id of the producer or consumer
	lastUsed time.Time
	piped    int     // bytes of pipes in out
	waiting  []*Pipe // for room
	woken    int     // about how many waited last time
}

type outFrame struct {
	head, payload []byte
	producer      uint64  // of a SEND
	frames        *Frames // of a Pipe; payload is their bytes
}

func newConn(c *Client, r route) *conn {
	cn := &conn{
		client: c, route: r, ready: make(chan struct{}), wake: make(chan struct{}, 1),
		maxMessageSize: entryformat.DefaultMaxMessageSize,
		requests:       map[uint64]chan *pulsarpb.BaseCommand{}, links: map[uint64]*link{}, lastUsed: time.Now(),
	}
	cn.life, cn.end = context.WithCancelCause(c.life)
	return cn
}

func (cn *conn) err() error { return endOf(cn.life) }

func (cn *conn) fail(err error) {
	if _, refused := errors.AsType[*ServerError](err); !refused {
		err = &connError{cn.route.address, err}
	}
	cn.end(err)
}

// connError says that a connection could not be made, or has ended.
type connError struct {
	address string
	cause   error
}

func (e *connError) Error() string   { return "connection to " + e.address + ": " + e.cause.Error() }
func (e *connError) Unwrap() []error { return []error{errDisconnected, e.cause} }

// run is the life of the connection, and its reader.
func (cn *conn) run() {
	timeout := time.AfterFunc(connectTimeout, func() { cn.fail(fmt.Errorf("no handshake within %v", connectTimeout)) })
	defer timeout.Stop()
	socket, err := cn.client.dial(cn.life, cn.route.address)
	if err != nil {
		cn.fail(err)
		return
	}
	var helpers sync.WaitGroup
	defer helpers.Wait()
	context.AfterFunc(cn.life, func() { socket.Close() })
	helpers.Go(func() { cn.fail(cn.writeAll(socket)) })
	in := bufio.NewReaderSize(activityReader{socket, &cn.heard}, bufferSize)
	if err = cn.handshake(in); err == nil {
		timeout.Stop()
		close(cn.ready)
		cn.keepAlive(false)
		err = cn.readAll(in)
	}
	cn.fail(err)
	cn.mu.Lock()
	links := cn.links
	cn.links, cn.out = nil, nil
	cn.mu.Unlock()
	for id, l := range links {
		l.lost(cn, id)
	}
}

// activityReader counts any bytes as a sign of life, so that a large frame on a slow link is no silence.
type activityReader struct {
	io.Reader
	heard *atomic.Bool
}

func (r activityReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.heard.Store(true)
	return n, err
}

func (cn *conn) handshake(in *bufio.Reader) error {
	connect := &pulsarpb.CommandConnect{
		ClientVersion: &cn.client.opts.Version, ProtocolVersion: new(int32(protocol.Version)),
		ProxyToBrokerUrl: optional(cn.route.broker),
		FeatureFlags: &pulsarpb.FeatureFlags{
			SupportsAuthRefresh: new(true), SupportsReplDedupByLidAndEid: optional(cn.client.opts.Replicator),
		},
	}
	shown, err := cn.credentials()
	if err != nil {
		return err
	}
	connect.AuthMethodName, connect.AuthData = shown.AuthMethodName, shown.AuthData
	cn.send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_CONNECT.Enum(), Connect: connect})
	for {
		cmd, _, err := cn.read(in)
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, protocol.ErrFrameTooLarge):
			return fmt.Errorf("no answer in Pulsar's protocol (is it the right port, and does it want TLS?): %w", err)
		case err != nil:
			return err
		case cmd.Error != nil:
			return &ServerError{cmd.Error.GetError(), cmd.Error.GetMessage()}
		case cmd.Connected != nil:
			if size := cmd.Connected.GetMaxMessageSize(); size > 0 {
				cn.maxMessageSize = int(size)
			}
			cn.broker = Broker{cmd.Connected.GetServerVersion(), cmd.Connected.FeatureFlags, rand.Text()}
			return nil
		}
		if err := cn.handle(cmd, nil); err != nil {
			return err
		}
	}
}

func (cn *conn) credentials() (*pulsarpb.AuthData, error) {
	if cn.client.opts.Credentials == nil {
		return &pulsarpb.AuthData{}, nil
	}
	method, data, err := cn.client.opts.Credentials(cn.life)
	if err != nil {
		return nil, fmt.Errorf("credentials: %w", err)
	}
	return &pulsarpb.AuthData{AuthMethodName: optional(method), AuthData: []byte(data)}, nil
}

// read returns the next frame. Its payload is the caller's.
func (cn *conn) read(in *bufio.Reader) (*pulsarpb.BaseCommand, []byte, error) {
	head, err := in.Peek(4)
	if err != nil {
		return nil, nil, err
	}
	// A topic may hold entries from a time when its broker allowed larger ones.
	size, err := protocol.FrameSize(head, protocol.MaxFrameSize(max(cn.maxMessageSize, entryformat.MaxUncompressedSize)))
	if err != nil {
		return nil, nil, err
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(in, b); err != nil {
		return nil, nil, err
	}
	var f protocol.Frame
	if err := f.Parse(b); err != nil {
		return nil, nil, err
	}
	cmd := &pulsarpb.BaseCommand{}
	return cmd, f.Payload, f.Unmarshal(cmd)
}

func (cn *conn) readAll(in *bufio.Reader) error {
	for {
		if cn.client.opts.Replicator && cn.takePipeReceipt(in) {
			continue
		}
		cmd, payload, err := cn.read(in)
		if err == nil {
			err = cn.handle(cmd, payload)
		}
		if err != nil {
			return err
		}
	}
}

func (cn *conn) handle(cmd *pulsarpb.BaseCommand, payload []byte) error {
	switch cmd.GetType() {
	case pulsarpb.BaseCommand_PING:
		cn.write(outFrame{head: protocol.AppendPong(nil)})
	case pulsarpb.BaseCommand_AUTH_CHALLENGE:
		shown, err := cn.credentials()
		if err != nil {
			return err
		}
		cn.send(&pulsarpb.BaseCommand{Type: pulsarpb.BaseCommand_AUTH_RESPONSE.Enum(), AuthResponse: &pulsarpb.CommandAuthResponse{
			ClientVersion: &cn.client.opts.Version, ProtocolVersion: new(int32(protocol.Version)), Response: shown,
		}})
	case pulsarpb.BaseCommand_MESSAGE:
		cn.tell(cmd.Message.GetConsumerId(), cmd, payload)
	case pulsarpb.BaseCommand_REACHED_END_OF_TOPIC:
		cn.tell(cmd.ReachedEndOfTopic.GetConsumerId(), cmd, nil)
	case pulsarpb.BaseCommand_SEND_RECEIPT:
		cn.tell(cmd.SendReceipt.GetProducerId(), cmd, nil)
	case pulsarpb.BaseCommand_SEND_ERROR:
		cn.tell(cmd.SendError.GetProducerId(), cmd, nil)
	case pulsarpb.BaseCommand_CLOSE_PRODUCER:
		cn.closedByBroker(cmd.CloseProducer.GetProducerId())
	case pulsarpb.BaseCommand_CLOSE_CONSUMER:
		cn.closedByBroker(cmd.CloseConsumer.GetConsumerId())
	default:
		cn.answer(cmd)
	}
	return nil
}

func (cn *conn) tell(id uint64, cmd *pulsarpb.BaseCommand, payload []byte) {
	cn.mu.Lock()
	l := cn.links[id]
	cn.mu.Unlock()
	if l != nil {
		l.user.handle(session{cn, id}, cmd, payload)
	}
}

func (cn *conn) closedByBroker(id uint64) {
	if l := cn.remove(id); l != nil {
		l.lost(cn, id)
	}
}

func (cn *conn) answer(cmd *pulsarpb.BaseCommand) {
	request, ok := protocol.RequestID(cmd)
	if !ok {
		return
	}
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if waiting := cn.requests[request]; waiting != nil {
		delete(cn.requests, request)
		waiting <- cmd
	}
}

// request sends the command that build makes of a request id, and returns its answer. ERROR becomes a ServerError.
func (cn *conn) request(ctx context.Context, build func(request *uint64) *pulsarpb.BaseCommand) (*pulsarpb.BaseCommand, error) {
	request, answer := cn.client.ids.Add(1), make(chan *pulsarpb.BaseCommand, 1)
	cn.mu.Lock()
	cn.requests[request] = answer
	cn.mu.Unlock()
	defer func() {
		cn.mu.Lock()
		defer cn.mu.Unlock()
		delete(cn.requests, request)
		cn.lastUsed = time.Now()
	}()
	cn.send(build(&request))
	select {
	case cmd := <-answer:
		if cmd.Error != nil {
			return nil, &ServerError{cmd.Error.GetError(), cmd.Error.GetMessage()}
		}
		return cmd, nil
	case <-cn.life.Done():
		return nil, cn.err()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// add reports false if the connection has ended.
func (cn *conn) add(id uint64, l *link) bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.links != nil {
		cn.links[id] = l
	}
	return cn.links != nil
}

func (cn *conn) has(id uint64) bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.links[id] != nil
}

// remove returns the link that had the id, if any.
func (cn *conn) remove(id uint64) *link {
	cn.withdraw(id)
	cn.mu.Lock()
	defer cn.mu.Unlock()
	l := cn.links[id]
	delete(cn.links, id)
	return l
}

// withdraw drops the messages of a producer that are not yet written.
func (cn *conn) withdraw(producer uint64) {
	var piped []*Frames
	cn.mu.Lock()
	cn.out = slices.DeleteFunc(cn.out, func(f outFrame) bool {
		if f.producer == producer && f.frames != nil {
			piped = append(piped, f.frames)
		}
		return f.producer == producer
	})
	cn.room.raise()
	cn.mu.Unlock()
	for _, f := range piped {
		cn.unpipe(f)
	}
}

func (cn *conn) send(cmd *pulsarpb.BaseCommand) {
	b, err := protocol.AppendCommand(nil, cmd)
	if err != nil {
		cn.fail(err)
		return
	}
	cn.write(outFrame{head: b})
}

func (cn *conn) write(f outFrame) {
	cn.mu.Lock()
	if cn.links != nil {
		cn.out = append(cn.out, f)
	}
	cn.mu.Unlock()
	select {
	case cn.wake <- struct{}{}:
	default:
	}
}

// writeAll takes one frame at a time, so that the others can still be withdrawn while the broker does not read.
func (cn *conn) writeAll(socket net.Conn) error {
	w := bufio.NewWriterSize(socket, bufferSize)
	for {
		if f, ok := cn.nextFrame(); ok {
			_, _ = w.Write(f.head) // the next call returns the error
			if _, err := w.Write(f.payload); err != nil {
				return err
			}
			if f.frames != nil {
				cn.unpipe(f.frames)
			}
			continue
		}
		if err := w.Flush(); err != nil {
			return err
		}
		select {
		case <-cn.wake:
		case <-cn.life.Done():
			return cn.err()
		}
	}
}

func (cn *conn) nextFrame() (f outFrame, ok bool) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if len(cn.out) == 0 {
		return f, false
	}
	f, cn.out[0] = cn.out[0], outFrame{}
	cn.out = cn.out[1:]
	if len(cn.out) < maxUnwritten/2 {
		cn.room.raise()
	}
	return f, true
}

// awaitRoom is for frames that have no answer by which to bound them.
func (cn *conn) awaitRoom(ctx context.Context) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if len(cn.out) >= maxUnwritten {
		_ = cn.room.await(ctx, cn.life, &cn.mu) // the caller learns of an end by its next call
	}
}

// keepAlive ends the connection when the broker has gone silent, or when nothing has used it for some periods.
func (cn *conn) keepAlive(pinged bool) {
	period := cn.client.opts.KeepAlive
	time.AfterFunc(period, func() {
		cn.mu.Lock()
		unused := len(cn.links)+len(cn.requests) == 0 && time.Since(cn.lastUsed) > 4*period
		cn.mu.Unlock()
		switch heard := cn.heard.Swap(false); {
		case cn.life.Err() != nil:
		case unused:
			cn.fail(errUnused)
		case heard:
			cn.keepAlive(false)
		case pinged:
			cn.fail(errSilent)
		default:
			cn.write(outFrame{head: protocol.AppendPing(nil)})
			cn.keepAlive(true)
		}
	})
}

// optional leaves a zero value out of a command.
func optional[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}
