package relay

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/coder/websocket"

	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/recordcodec"
)

const (
	// A link ends when a ping has no answer within silentFor. Its consumers then go back to the owner, or find the new one.
	pingEvery, silentFor = 500 * time.Millisecond, 2500 * time.Millisecond
	// maxMessage has room for many answers with the largest batch.
	maxMessage = 1 << 30
)

var errMalformed = errors.New("a malformed frame")

// link is one end of a WebSocket between two brokers.
type link struct {
	socket *websocket.Conn
	ctx    context.Context // ends with the link, and has the reason as its cause
	end    context.CancelCauseFunc
	queued chan struct{} // capacity 1

	mu     sync.Mutex // guards unsent
	unsent []byte     // has one frame for each handle at most, besides those that open and close it
}

func newLink(ctx context.Context, socket *websocket.Conn) *link {
	l := &link{socket: socket, queued: make(chan struct{}, 1)}
	l.ctx, l.end = context.WithCancelCause(ctx)
	socket.SetReadLimit(maxMessage)
	return l
}

// send queues a frame. Those that gather during a write share the next one.
func (l *link) send(f *frame) {
	l.mu.Lock()
	c := recordcodec.Codec{B: l.unsent}
	f.code(&c)
	l.unsent = c.B
	l.mu.Unlock()
	jobs.Signal(l.queued)
}

// run passes the frames that arrive to receive, which must not block. It returns why the link has ended.
func (l *link) run(receive func(*frame) error) error {
	var running sync.WaitGroup
	running.Go(func() { l.end(l.write()) })
	running.Go(func() { l.end(l.ping()) })
	l.end(l.read(receive))
	running.Wait()
	_ = l.socket.CloseNow() // the reason is known
	return context.Cause(l.ctx)
}

func (l *link) read(receive func(*frame) error) error {
	for {
		_, message, err := l.socket.Read(l.ctx)
		if err != nil {
			return err
		}
		for c := recordcodec.Reader(message); len(c.B) > 0; {
			var f frame
			f.code(&c)
			if c.Bad() {
				return errMalformed
			}
			if err := receive(&f); err != nil {
				return err
			}
		}
	}
}

func (l *link) write() error {
	for jobs.Receive(l.ctx, l.queued) {
		l.mu.Lock()
		message := l.unsent
		l.unsent = nil
		l.mu.Unlock()
		if len(message) == 0 {
			continue
		}
		if err := l.socket.Write(l.ctx, websocket.MessageBinary, message); err != nil {
			return err
		}
	}
	return nil
}

func (l *link) ping() error {
	for jobs.Pause(l.ctx, pingEvery) == nil {
		ctx, cancel := context.WithTimeout(l.ctx, silentFor)
		err := l.socket.Ping(ctx)
		cancel()
		if err != nil {
			return fmt.Errorf("the other broker does not answer: %w", err)
		}
	}
	return nil
}
