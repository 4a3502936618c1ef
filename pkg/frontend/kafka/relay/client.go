package relay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"

	"geminga/pkg/sys/jobs"
)

// A broker that cannot be reached is dialled again after redialAfter. Until then Open fails at once.
const dialTimeout, redialAfter = 2 * time.Second, time.Second

// answerWithin is twice as long as an owner waits at the end of a log. A consumer's own timeout cannot end a request that hangs,
// because the nearby broker goes on answering its fetches.
const answerWithin = 20 * time.Second

// Client has a broker's links to the owners of partitions. It is safe for concurrent use.
type Client struct {
	ctx  context.Context
	http *http.Client
	log  *slog.Logger
	live func(Owner) bool

	mu      sync.Mutex
	byOwner map[Owner]*ownerLink
}

// Owner is the broker at the other end of a link.
type Owner struct {
	WebURL     string
	ServiceURL string // by which the cluster's members are known
}

var (
	errOwnerLeft = errors.New("the owner no longer counts as a live broker")
	errNoAnswer  = errors.New("the owner does not answer a request")
)

// NewClient returns a client whose links end with ctx. peers has the credentials and the TLS for other brokers. live must
// not block.
func NewClient(ctx context.Context, peers *http.Client, live func(Owner) bool, log *slog.Logger) *Client {
	return &Client{ctx: ctx, http: peers, log: log, live: live, byOwner: map[Owner]*ownerLink{}}
}

// ownerLink is the nearby broker's end of a link.
type ownerLink struct {
	dialled chan struct{} // closed when link or err is set
	link    *link
	err     error

	mu      sync.Mutex
	last    uint64
	handles map[uint64]*Handle
}

// Handle is one consumer of one partition at its owner. It is for one goroutine at a time.
type Handle struct {
	ctx     context.Context
	owner   *ownerLink
	id      uint64
	answers chan Answer // capacity 1
	// Close ends the handle. Any goroutine may call it, also repeatedly.
	Close context.CancelFunc
}

// Open returns a handle at an owner. It lasts until it is closed, ctx ends, or the link breaks.
func (c *Client) Open(ctx context.Context, at Owner, who Consumer) (*Handle, error) {
	o := c.linkTo(at)
	if !jobs.Receive(ctx, o.dialled) {
		return nil, ctx.Err()
	}
	if o.err != nil {
		return nil, o.err
	}
	h := &Handle{owner: o, answers: make(chan Answer, 1)}
	h.ctx, h.Close = context.WithCancel(ctx)
	o.mu.Lock()
	o.last++
	h.id, o.handles[o.last] = o.last, h
	o.mu.Unlock()
	o.link.send(&frame{kind: openFrame, handle: h.id, consumer: who})
	context.AfterFunc(h.ctx, h.closed)
	return h, nil
}

func (h *Handle) closed() {
	h.owner.mu.Lock()
	defer h.owner.mu.Unlock()
	delete(h.owner.handles, h.id)
	if h.owner.link.ctx.Err() == nil {
		h.owner.link.send(&frame{kind: closeFrame, handle: h.id})
	}
}

// Read waits for the owner's answer. After an error the handle is of no use.
func (h *Handle) Read(r Request) (Answer, error) {
	l, overdue := h.owner.link, time.NewTimer(answerWithin)
	defer overdue.Stop()
	h.owner.mu.Lock()
	if h.owner.handles[h.id] != nil { // no request may follow the frame that closes the handle
		l.send(&frame{kind: requestFrame, handle: h.id, request: r})
	}
	h.owner.mu.Unlock()
	select {
	case answer := <-h.answers:
		return answer, nil
	case <-overdue.C:
		return Answer{}, errNoAnswer
	case <-h.ctx.Done():
		return Answer{}, h.ctx.Err()
	case <-l.ctx.Done():
		return Answer{}, fmt.Errorf("the link to the owner has ended: %w", context.Cause(l.ctx))
	}
}

func (c *Client) linkTo(at Owner) *ownerLink {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.byOwner[at]
	if o == nil || o.hasEnded() {
		o = &ownerLink{dialled: make(chan struct{}), handles: map[uint64]*Handle{}}
		c.byOwner[at] = o
		go c.run(at, o)
	}
	return o
}

func (c *Client) run(at Owner, o *ownerLink) {
	o.link, o.err = c.dial(at.WebURL)
	close(o.dialled)
	if o.err != nil {
		c.log.Warn("cannot reach the owner of partitions for the Kafka consumers in this rack", "owner", at.WebURL, "error", o.err)
		_ = jobs.Pause(c.ctx, redialAfter) // either way the link is forgotten
	} else {
		go c.endWithOwner(at, o.link)
		if err := o.link.run(o.receive); c.ctx.Err() == nil {
			c.log.Info("the link to the owner of partitions has ended", "owner", at.WebURL, "reason", err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byOwner[at] == o {
		delete(c.byOwner, at)
	}
}

// hasEnded reports that the link was up and is no longer. Its consumers may be back before it has been closed and forgotten.
func (o *ownerLink) hasEnded() bool {
	select {
	case <-o.dialled:
		return o.err == nil && o.link.ctx.Err() != nil
	default:
		return false
	}
}

// endWithOwner ends a link when the other brokers may take the owner's partitions. The owner may not know of that, and answer on.
func (c *Client) endWithOwner(at Owner, l *link) {
	for jobs.Pause(l.ctx, pingEvery) == nil {
		if !c.live(at) {
			l.end(errOwnerLeft)
		}
	}
}

func (c *Client) dial(webURL string) (*link, error) {
	ctx, cancel := context.WithTimeout(c.ctx, dialTimeout)
	defer cancel()
	socket, _, err := websocket.Dial(ctx, webURL+Path, &websocket.DialOptions{HTTPClient: c.http}) //nolint:bodyclose // Dial does
	if err != nil {
		return nil, err
	}
	return newLink(c.ctx, socket), nil
}

func (o *ownerLink) receive(f *frame) error {
	if f.kind != answerFrame {
		return errMalformed
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	h := o.handles[f.handle]
	if h == nil {
		return nil // it was closed meanwhile
	}
	select {
	case h.answers <- f.answer:
		return nil
	default:
		return fmt.Errorf("%w: a second answer for handle %d", errMalformed, f.handle)
	}
}
