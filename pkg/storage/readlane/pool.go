package readlane

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"geminga/pkg/sys/rawconn"
	"geminga/rpc/bookiepb"
)

const (
	keepIdle = 30 * time.Second
	// retryAfter is for how long no lane is opened to a bookie that has failed one.
	retryAfter = 10 * time.Second
)

var errRecentFailure = errors.New("readlane: a lane to this bookie has just failed")

// Pool is a broker's end of the lanes. Any goroutine may use it. It opens as many lanes as there are reads at a time.
type Pool struct {
	dial           func(ctx context.Context, address string) (net.Conn, error)
	connectTimeout time.Duration

	mu     sync.Mutex
	idle   map[Target][]*lane   // the one that was used last is at the end
	failed map[string]time.Time // by address
}

type lane struct {
	*framer
	expiry *time.Timer // while it is idle
}

// NewPool returns a pool without lanes. If dial is nil, it uses TCP.
func NewPool(dial func(ctx context.Context, address string) (net.Conn, error), connectTimeout time.Duration) *Pool {
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}
	}
	return &Pool{dial: dial, connectTimeout: connectTimeout, idle: map[Target][]*lane{}, failed: map[string]time.Time{}}
}

// Read gives each message of the answer to take, which verifies and releases it, and returns the bookie's result. After an error
// the caller should ask by gRPC.
func (p *Pool) Read(
	ctx context.Context, to Target, req *bookiepb.ReadRequest, take func(*bookiepb.ReadBody) error,
) (result *bookiepb.Result, _ error) {
	l, err := p.takeIdle(to)
	if err != nil {
		return nil, err
	}
	if l == nil {
		l, err = p.open(ctx, to)
	}
	if err == nil {
		err = l.orClose(ctx, func() (err error) {
			result, err = l.read(req, take)
			return err
		})
	}
	if err != nil {
		p.fail(to)
		return nil, err
	}
	p.keep(to, l)
	return result, nil
}

// orClose closes the lane unless an exchange succeeds before ctx ends. So no read can get the rest of another's answer.
func (l *lane) orClose(ctx context.Context, exchange func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = l.conn.SetDeadline(time.Now()) })
	err := exchange()
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = l.conn.Close()
	}
	return err
}

func (l *lane) read(req *bookiepb.ReadRequest, take func(*bookiepb.ReadBody) error) (*bookiepb.Result, error) {
	if err := l.write(req, nil); err != nil {
		return nil, err
	}
	BeginBulk()
	defer EndBulk()
	for {
		body, err := l.readResponse()
		if err != nil {
			return nil, err
		}
		if err := take(body); err != nil || body.Result != nil {
			return body.Result, err
		}
		if len(body.Entries) >= BulkPiece {
			YieldBulk()
		}
	}
}

func (p *Pool) open(ctx context.Context, to Target) (*lane, error) {
	hello, err := json.Marshal(to)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.connectTimeout)
	defer cancel()
	conn, err := p.dial(ctx, to.Address)
	if err != nil {
		return nil, err
	}
	l := &lane{framer: newFramer(rawconn.Wrap(conn))}
	return l, l.orClose(ctx, func() error {
		if _, err := l.conn.Write(appendFrame(append([]byte{FirstByte}, magic...), hello, 0)); err != nil {
			return err
		}
		return l.readMagic()
	})
}

// takeIdle returns nil if a new lane has to be opened.
func (p *Pool) takeIdle(to Target) (l *lane, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.failed[to.Address]) < retryAfter {
		return nil, errRecentFailure
	}
	if idle := p.idle[to]; len(idle) > 0 {
		l = idle[len(idle)-1]
		p.removeLocked(to, l)
	}
	return l, nil
}

func (p *Pool) removeLocked(to Target, l *lane) (wasIdle bool) {
	i := slices.Index(p.idle[to], l)
	if i < 0 {
		return false
	}
	l.expiry.Stop()
	p.idle[to] = slices.Delete(p.idle[to], i, i+1)
	if len(p.idle[to]) == 0 {
		delete(p.idle, to)
	}
	return true
}

func (p *Pool) keep(to Target, l *lane) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle[to] = append(p.idle[to], l)
	l.expiry = time.AfterFunc(keepIdle, func() {
		p.mu.Lock()
		wasIdle := p.removeLocked(to, l)
		p.mu.Unlock()
		if wasIdle {
			_ = l.conn.Close()
		}
	})
}

// fail also closes the bookie's idle lanes, which are most likely broken too.
func (p *Pool) fail(to Target) {
	p.mu.Lock()
	idle := p.idle[to]
	delete(p.idle, to)
	p.failed[to.Address] = time.Now()
	p.mu.Unlock()
	closeAll(idle)
}

// Close closes all lanes. No read may be running.
func (p *Pool) Close() {
	p.mu.Lock()
	all := p.idle
	p.idle = map[Target][]*lane{}
	p.mu.Unlock()
	for _, idle := range all {
		closeAll(idle)
	}
}

func closeAll(idle []*lane) {
	for _, l := range idle {
		l.expiry.Stop()
		_ = l.conn.Close()
	}
}
