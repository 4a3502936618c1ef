package relay

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/coder/websocket"
)

// Partition is the owner's end of a Handle. Read is not called again before it has returned.
type Partition interface {
	Read(Request) Answer
}

// Serve accepts a link from another broker, and serves it until it breaks or ctx ends. open must not block. The context that it
// gets ends when the Handle is closed.
func Serve(ctx context.Context, w http.ResponseWriter, r *http.Request, open func(context.Context, Consumer) Partition) error {
	if err := context.Cause(ctx); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return err
	}
	socket, err := websocket.Accept(w, r, nil)
	if err != nil {
		return err // Accept has answered
	}
	s := &server{link: newLink(ctx, socket), open: open, handles: map[uint64]*servedHandle{}}
	defer s.reads.Wait()
	return s.run(s.receive)
}

// server is the owner's end of a link.
type server struct {
	*link
	open    func(context.Context, Consumer) Partition
	handles map[uint64]*servedHandle // used only by receive
	reads   sync.WaitGroup
}

type servedHandle struct {
	partition Partition
	close     context.CancelFunc
	reading   sync.Mutex
}

func (s *server) receive(f *frame) error {
	h := s.handles[f.handle]
	switch {
	case f.kind == openFrame && h == nil:
		ctx, cancel := context.WithCancel(s.ctx)
		s.handles[f.handle] = &servedHandle{partition: s.open(ctx, f.consumer), close: cancel}
	case f.kind == closeFrame && h != nil:
		h.close()
		delete(s.handles, f.handle)
	case f.kind == requestFrame && h != nil && h.reading.TryLock():
		s.reads.Go(func() {
			answer := h.partition.Read(f.request)
			h.reading.Unlock()
			s.send(&frame{kind: answerFrame, handle: f.handle, answer: answer})
		})
	default:
		return fmt.Errorf("%w: kind %d is not expected for handle %d", errMalformed, f.kind, f.handle)
	}
	return nil
}
