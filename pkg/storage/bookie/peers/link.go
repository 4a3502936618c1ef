package peers

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/observe/traffic"
	"geminga/pkg/storage/bookie/datadir"
	"geminga/pkg/storage/bookie/fault"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/sys/rawconn"
	"geminga/rpc/bookiepb"
)

// Links holds the outgoing Raft connections: two lanes to each peer, opened at first use.
type Links struct {
	Self  datadir.Identity
	Book  *AddressBook
	Conns *Conns
	Log   *slog.Logger
	Ctx   context.Context
	Stop  context.CancelFunc
	wg    sync.WaitGroup

	Refused logLimiter // limits the log lines about refused peers
	Disks   DiskReports
	Calls   *atomic.Int64     // counts those that are sent
	Traffic *traffic.Meter    // may be nil
	Full    func() bool       // reports whether this bookie's disk is nearly full
	Lost    func(peer string) // called when an established connection breaks; must not block

	mu     sync.Mutex
	byLane map[Lane]*link
}

// BulkMessage is the size from which a message travels on the bulk lane.
const BulkMessage = 256 << 10

// Lane names one of the two connections to a peer. Large calls have their own, so that a follower that catches up does not delay
// the heartbeats and votes of other groups. Raft does not need calls in order.
type Lane struct {
	Peer string
	bulk bool
}

// LaneFor chooses the connection for a call.
func LaneFor(peer string, req *bookiepb.RaftRequest) Lane {
	return Lane{peer, entryBytes(req) >= BulkMessage}
}

func entryBytes(req *bookiepb.RaftRequest) (size int) {
	for _, e := range req.GetAppendEntries().GetEntries() {
		size += len(e.GetData()) + len(e.GetExtensions())
	}
	return size
}

// CountReplicated counts bytes of entries that were sent to a peer or fetched from it.
func (ls *Links) CountReplicated(peer string, bytes int) {
	if bytes > 0 {
		ls.Traffic.Add(traffic.Replicate, ls.Book.Rack(peer), bytes)
	}
}

// NewLinks returns links that connect at first use.
func NewLinks(self datadir.Identity, book *AddressBook, conns *Conns, log *slog.Logger) *Links {
	ctx, cancel := context.WithCancel(context.Background())
	return &Links{
		Self: self, Book: book, Conns: conns, Log: log, Ctx: ctx, Stop: cancel, byLane: map[Lane]*link{},
		Calls: new(atomic.Int64), Lost: func(string) {}, Full: func() bool { return false },
	}
}

// Get returns a link, and starts it if it is new.
func (ls *Links) Get(to Lane) *link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byLane[to]
	if l == nil {
		l = &link{owner: ls, peer: to.Peer, out: make(chan *linkCall), pending: map[uint64]*linkCall{}}
		ls.byLane[to] = l
		if ls.Ctx.Err() == nil {
			ls.wg.Go(l.run)
		}
	}
	l.lastUsed = time.Now()
	return l
}

// linkIdleTimeout is how long an unused link keeps redialling. After that, crashDetector no longer watches the peer.
const linkIdleTimeout = time.Hour

func (ls *Links) drop(l *link, up bool) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if up {
		l.lastUsed = time.Now()
	}
	if time.Since(l.lastUsed) < linkIdleTimeout {
		return false
	}
	maps.DeleteFunc(ls.byLane, func(_ Lane, other *link) bool { return other == l })
	return true
}

// Close ends all links and waits for them.
func (ls *Links) Close() {
	ls.mu.Lock()
	ls.Stop()
	ls.mu.Unlock()
	ls.wg.Wait()
}

// link is one lane to a peer, which carries the calls of all groups. One goroutine sends, one receives; calls are matched
// with their answers by id.
type link struct {
	owner    *Links
	peer     string
	out      chan *linkCall
	lastUsed time.Time // when it was last used or up; guarded by owner.mu
	up       time.Time // when it connected; owned by session

	mu      sync.Mutex
	nextID  uint64
	pending map[uint64]*linkCall // sent, not answered
}

type linkCall struct {
	req    *bookiepb.RaftRequest
	made   time.Time
	answer chan *bookiepb.RaftResponse // capacity 1; nil if the connection broke
}

// Call sends a request and waits for its answer. It waits for a link that is down, so that connecting loses no election.
func (l *link) Call(req *bookiepb.RaftRequest, timeout time.Duration, closed <-chan struct{}) (*bookiepb.RaftResponse, error) {
	req.ClusterId = l.owner.Self.ClusterID
	c := &linkCall{req: req, made: time.Now(), answer: make(chan *bookiepb.RaftResponse, 1)}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case l.out <- c:
	case <-timer.C:
		return nil, fmt.Errorf("%w: %s", fault.ErrUnavailable, l.peer)
	case <-closed:
		return nil, fault.ErrStopped
	case <-l.owner.Ctx.Done():
		return nil, fault.ErrStopped
	}
	select {
	case resp := <-c.answer:
		if resp == nil {
			return nil, fmt.Errorf("%w: %s: connection lost", fault.ErrUnavailable, l.peer)
		}
		return resp, nil
	case <-timer.C:
		l.forget(c)
		return nil, fmt.Errorf("%s gave no answer for %s", l.peer, timeout)
	case <-closed:
		l.forget(c)
		return nil, fault.ErrStopped
	case <-l.owner.Ctx.Done():
		return nil, fault.ErrStopped
	}
}

func (l *link) run() {
	const least, most = 50 * time.Millisecond, 2 * time.Second
	wait := least
	for l.owner.Ctx.Err() == nil {
		started := time.Now()
		connected, err := l.session()
		if connected {
			l.owner.Lost(l.peer)
		}
		if time.Since(started) > most {
			wait = least
		}
		l.owner.Log.Debug("link to bookie is down", "peer", l.peer, "error", err)
		if l.owner.drop(l, connected) {
			return
		}
		_ = jobs.Pause(l.owner.Ctx, wait) // the loop checks
		wait = min(2*wait, most)
	}
}

// session connects and sends until the connection breaks. connected means that the handshake succeeded.
func (l *link) session() (connected bool, err error) {
	ctx, cancel := context.WithCancel(l.owner.Ctx)
	defer cancel()
	conn, lane, err := l.connect(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	l.up = time.Now()
	l.owner.Log.Debug("link to bookie is up", "peer", l.peer)
	silence := time.AfterFunc(LaneTimeout, func() { _ = conn.Close() })
	defer silence.Stop()
	broken := make(chan error, 1)
	l.owner.wg.Go(func() {
		broken <- l.receive(lane, silence)
		_ = conn.Close() // unblocks the sender
	})
	defer l.dropPending()
	ping := time.Tick(PingInterval)
	for {
		select {
		case c := <-l.out:
			l.put(lane, c)
		case <-ping:
			lane.PutPing()
		case err := <-broken:
			return true, err
		}
		l.gather(lane)
		if lane.Flush() != nil {
			_ = conn.Close() // receive says why
			return true, <-broken
		}
	}
}

const (
	// PingInterval is the interval of pings on a lane.
	PingInterval = 5 * time.Second
	// LaneTimeout is how long either end waits for traffic before it closes a lane.
	LaneTimeout = 20 * time.Second
	// HandshakeTimeout bounds dialling and the two hellos, each.
	HandshakeTimeout = bookiepb.HandshakeTimeout
	// LaneBurst is how many bytes of waiting calls go into one write.
	LaneBurst = 256 << 10
)

func (l *link) connect(ctx context.Context) (net.Conn, *bookiepb.Lane, error) {
	addr, ok := l.owner.Book.Address(l.peer)
	if !ok {
		return nil, nil, fmt.Errorf("%w: address of bookie %q is not known", fault.ErrUnavailable, l.peer)
	}
	dialing, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	conn, err := l.owner.Conns.Dial(dialing, addr)
	cancel()
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	// A listener that accepts and never answers must not hold the link: calls would wait for it one by one.
	timer := time.AfterFunc(HandshakeTimeout, func() { _ = conn.Close() })
	defer timer.Stop()
	lane := bookiepb.NewLane(rawconn.Wrap(conn))
	hello, err := lane.Call(l.owner.Self.Hello())
	if err == nil && hello.GetError() != "" {
		err = fmt.Errorf("%s refuses us: %s", l.peer, hello.GetError())
	}
	if err == nil {
		l.owner.Book.foundAt(hello.GetBookieId(), addr)
		if err = l.owner.CheckPeer(datadir.IdentityOf(hello), l.peer); err != nil {
			l.owner.noteMoved(datadir.IdentityOf(hello), addr)
		}
	}
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return conn, lane, nil
}

// noteMoved records that a known bookie answers at another's address. After all addresses change there is no metadata leader to
// ask.
func (ls *Links) noteMoved(is datadir.Identity, addr string) {
	known, ok := ls.Book.Instance(is.BookieID)
	if !ok || known != is.Instance || is.BookieID == ls.Self.BookieID || ls.CheckPeer(is, "") != nil {
		return
	}
	if ls.Book.Moved(is.BookieID, addr) {
		ls.Log.Info("a bookie listens at another address than before", "peer", is.BookieID, "address", addr)
	}
}

// put queues a call; one that cannot be encoded fails alone. A call that waited for the connection loses its stale commit index,
// because a returning follower takes the first one that it hears as the point to catch up to.
func (l *link) put(lane *bookiepb.Lane, c *linkCall) {
	if a := c.req.GetAppendEntries(); a != nil && c.made.Before(l.up) {
		a.LeaderCommitIndex = 0
	}
	l.remember(c)
	l.owner.Calls.Add(1)
	l.owner.CountReplicated(l.peer, entryBytes(c.req))
	if err := lane.PutRequest(c.req); err != nil {
		l.answer(c.req.Id, &bookiepb.RaftResponse{Error: err.Error()})
	}
}

func (l *link) gather(lane *bookiepb.Lane) {
	for lane.Buffered() < LaneBurst {
		select {
		case c := <-l.out:
			l.put(lane, c)
		default:
			return
		}
	}
}

func (l *link) receive(lane *bookiepb.Lane, silence *time.Timer) error {
	for {
		resp, err := lane.ReadResponse()
		if err != nil {
			return err
		}
		silence.Reset(LaneTimeout)
		if resp == nil {
			continue // the answer to a ping
		}
		l.owner.Disks.heard(l.peer, resp.GetFull(), time.Now())
		l.answer(resp.GetId(), resp)
	}
}

func (l *link) remember(c *linkCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nextID++
	c.req.Id = l.nextID
	l.pending[c.req.Id] = c
}

func (l *link) forget(c *linkCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.pending, func(_ uint64, p *linkCall) bool { return p == c })
}

func (l *link) answer(id uint64, resp *bookiepb.RaftResponse) {
	l.mu.Lock()
	c := l.pending[id]
	delete(l.pending, id)
	l.mu.Unlock()
	if c != nil {
		c.answer <- resp
	}
}

// dropPending fails the calls in flight. Unsent ones wait for the next connection.
func (l *link) dropPending() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.pending {
		c.answer <- nil
	}
	clear(l.pending)
}

// CheckPeer checks a peer's identity against its registration, since raft accepts any caller. A wiped bookie has a new
// instance, and must not count: it has lost its votes and entries. A peer that is not known yet retries.
func (ls *Links) CheckPeer(is datadir.Identity, want string) error {
	if err := ls.Self.UUID.Check(is.UUID.Get()); err != nil {
		return fmt.Errorf("%w: bookie %q: %w", fault.ErrWrongCluster, is.BookieID, err)
	}
	switch {
	case is.ClusterID != ls.Self.ClusterID:
		return fmt.Errorf("%w: peer is of cluster %q, this is %q", fault.ErrWrongCluster, is.ClusterID, ls.Self.ClusterID)
	case want != "" && is.BookieID != want:
		return fmt.Errorf("%w: expected bookie %q, found %q at its address", fault.ErrIdentity, want, is.BookieID)
	case !ls.Book.Known(is.BookieID):
		return fmt.Errorf("%w: %q is not registered", fault.ErrUnknownPeer, is.BookieID)
	}
	if known, ok := ls.Book.Instance(is.BookieID); ok && known != is.Instance {
		return fmt.Errorf("%w: bookie %q is registered as instance %s, this is %s", fault.ErrIdentity, is.BookieID, known, is.Instance)
	}
	return nil
}
