package eventloop

import (
	"io"
	"runtime"
	"sync"
	"time"

	"geminga/pkg/sys/invariant"
)

// Loop is one goroutine and the connections that live on it. A turn of it:
//
//	poll ─▶ read the ready connections ─▶ TurnEnd ─▶ posted tasks ─▶ Tick, if due ─▶ flush ─▶ Closed
//	 ▲                                                                                       │
//	 └───────── sleeps only when nothing is posted and nothing is left over ◀────────────────┘
//
// Everything but inbox is loop-owned.
//
// A wake-up is sent only to a loop that sleeps, once for any number of posts:
//
//	loop                                        poster
//	1 lock; inbox empty → asleep = true; unlock
//	2 wait                                      3 lock; append; woken = asleep; asleep = false; unlock
//	                                            4 if woken: wake
//	5 wait returns; asleep = false; take
//
// A wake that comes late (4 after 5) makes a later wait return at once, which is harmless.
type Loop struct {
	// Local is for the handler's state of this loop.
	Local any

	group     *Group
	index     int
	poller    poller
	now       time.Time
	conns     []*Conn // by slot; nil where free
	freeSlots []int32 // free slots
	live      int     // connections in conns
	helpers   int     // goroutines that serve connections of this loop

	dirty          []*Conn // have output to be written at the end of the turn
	resumed        []*Conn // were resumed, and get their unconsumed bytes in the next turn
	closing        []*Conn // Closed is due at the end of the turn
	closeDeadlines []closeDeadline
	spare          struct{ dirty, resumed, closing []*Conn }
	taken          inbox // the part of the inbox that this turn works on
	stopping       bool
	slept          bool // before this turn
	held           bool // HoldReads
	shared         sharedRoot
	load           load
	budget         budget
	owner          invariant.Goroutine

	mu struct {
		sync.Mutex
		inbox
		asleep bool
		ended  bool
	}
}

// inbox is what other goroutines leave for the loop.
type inbox struct {
	tasks    []Task
	arrivals []*Conn
	signals  []signal
	tick     bool
	stop     bool
}

func (b *inbox) empty() bool {
	return len(b.tasks) == 0 && len(b.arrivals) == 0 && len(b.signals) == 0 && !b.tick && !b.stop
}

// poller waits for sockets.
type poller interface {
	// poll handles the sockets that are ready; if there are none and block is set it waits for one, or for wake.
	poll(l *Loop, block bool)
	// wake ends a wait in progress, or the next one.
	wake()
	// sockets returns the epoll that sockets of the loop are registered with, nil if there is none.
	sockets() *epoll
	close()
}

// Index returns the number of the loop in its group, from 0.
func (l *Loop) Index() int { return l.index }

// Group returns the group that the loop belongs to.
func (l *Loop) Group() *Group { return l.group }

// Now returns the time at which the turn began. Loop only.
func (l *Loop) Now() time.Time { return l.now }

// Post queues a task behind those posted before; it runs on the loop. It never blocks. Any goroutine. Tasks posted after
// Group.Close are discarded.
func (l *Loop) Post(t Task) {
	l.mu.Lock()
	if !l.mu.ended {
		l.mu.tasks = append(l.mu.tasks, t)
	}
	l.unlockAndWake()
}

// unlockAndWake must follow every change of the inbox.
func (l *Loop) unlockAndWake() {
	wake := l.mu.asleep
	l.mu.asleep = false
	l.mu.Unlock()
	if wake {
		l.poller.wake()
	}
}

// Conns calls f for the connections of the loop until it returns false. Loop only.
func (l *Loop) Conns(f func(*Conn) bool) {
	l.owner.Check("connections of a loop")
	for _, c := range l.conns {
		if c != nil && !c.closed && !f(c) {
			return
		}
	}
}

// HoldReads stops reading all sockets of the loop, including new ones. A partial frame is read to its end, and no further.
// Unlike Conn.PauseRead it does not stop delivery: a resumed connection still gets its buffered frames. Loop only.
func (l *Loop) HoldReads() {
	l.owner.Check("reads of a loop")
	l.held = true
}

// ReleaseReads undoes HoldReads. Loop only.
func (l *Loop) ReleaseReads() {
	l.owner.Check("reads of a loop")
	if !l.held {
		return
	}
	l.held = false
	for _, c := range l.conns {
		if c != nil && !c.closed && !c.paused {
			c.transport.rearm()
		}
	}
}

// Held reports whether reads are held. Loop only.
func (l *Loop) Held() bool { return l.held }

func (l *Loop) run() {
	l.owner.Own()
	l.now = time.Now()
	ticker := time.AfterFunc(l.group.options.TickInterval, l.postTick)
	defer ticker.Stop()
	for !l.ended() {
		l.turn(ticker)
	}
	l.shared.drop()
	l.poller.close()
}

// postTick runs on the timer's goroutine.
func (l *Loop) postTick() {
	l.mu.Lock()
	l.mu.tick = true
	l.unlockAndWake()
}

func (l *Loop) turn(ticker *time.Timer) {
	l.wait()
	l.takeInbox()
	l.receive()
	l.group.handler.TurnEnd(l)
	for i, t := range l.taken.tasks {
		l.taken.tasks[i] = nil
		t.Run()
	}
	if l.taken.tick {
		l.group.handler.Tick(l, l.now)
		l.closeOverdue()
		l.closeDisconnected()
		ticker.Reset(l.group.options.TickInterval)
	}
	if l.stopping {
		l.closeAll()
	}
	l.flush()
	l.finishClosing()
	l.relaxBudget()
	l.shared.turnEnd(&l.group.options)
	l.load.publish()
}

// wait polls once without blocking, then yields, then sleeps. The yield lets goroutines that were made ready by this
// turn run and post their answers, which is far cheaper than sleeping and being woken. A loop that slept before its last turn
// has just polled, and skips the first step.
func (l *Loop) wait() {
	l.now = time.Now()
	before := l.load.events
	if !l.slept {
		l.poller.poll(l, false)
	}
	l.slept = false
	if l.load.events != before || l.hasPendingWork() || !l.idle(false) {
		return
	}
	runtime.Gosched()
	if !l.idle(true) {
		return
	}
	l.slept = true
	l.load.sleeps++
	l.poller.poll(l, true)
	l.mu.Lock()
	l.mu.asleep = false
	l.mu.Unlock()
}

// hasPendingWork reports whether the last turn left work for this one.
func (l *Loop) hasPendingWork() bool { return len(l.dirty)+len(l.resumed)+len(l.closing) > 0 }

// idle reports whether the inbox is empty. If it is and sleep is set, the loop is marked as asleep.
func (l *Loop) idle(sleep bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	empty := l.mu.empty()
	l.mu.asleep = empty && sleep
	return empty
}

// takeInbox swaps the inbox for an empty one.
func (l *Loop) takeInbox() {
	l.taken.tasks = recycle(l.taken.tasks)
	l.taken.arrivals = recycle(l.taken.arrivals)
	l.taken.signals = recycle(l.taken.signals)
	l.taken.tick, l.taken.stop = false, false
	l.mu.Lock()
	l.taken, l.mu.inbox = l.mu.inbox, l.taken
	l.mu.Unlock()
	l.stopping = l.stopping || l.taken.stop
}

// recycle empties a slice for its next use, or drops it when a burst has made it much larger than usual.
func recycle[T any](s []T) []T {
	if cap(s) > 4096 && len(s) < cap(s)/4 {
		return nil
	}
	clear(s)
	return s[:0]
}

// receive handles the input that does not come from the poller: new connections, signals of helper goroutines, and
// resumed connections.
func (l *Loop) receive() {
	for _, c := range l.taken.arrivals {
		l.openConn(c)
	}
	for _, s := range l.taken.signals {
		s.transport.handle(s)
	}
	resumed := l.resumed
	l.resumed, l.spare.resumed = l.spare.resumed, nil
	for _, c := range resumed {
		c.redeliver = false
		if !c.paused && !c.closed {
			c.deliver()
			c.compactInput()
			c.transport.rearm()
		}
	}
	l.spare.resumed = recycle(resumed)
}

// openConn gives a new connection its slot and starts it.
func (l *Loop) openConn(c *Conn) {
	if l.stopping {
		c.transport.discard()
		l.group.releaseConn(l)
		return
	}
	if n := len(l.freeSlots); n > 0 {
		c.slot = l.freeSlots[n-1]
		l.freeSlots = l.freeSlots[:n-1]
		l.conns[c.slot] = c
	} else {
		c.slot = int32(len(l.conns))
		l.conns = append(l.conns, c)
	}
	l.live++
	c.lastRead = l.now
	l.group.handler.Opened(c)
	if c.closed {
		return
	}
	if err := c.transport.start(); err != nil {
		c.Close(err)
	}
}

// closeDisconnected closes connections that are not being read and whose peer has disconnected.
func (l *Loop) closeDisconnected() {
	for _, c := range l.conns {
		if c != nil && !c.closed && !c.readable() && c.transport.peerClosed() {
			c.readFailed(io.EOF)
		}
	}
}

// flush writes the output of every connection that has some.
func (l *Loop) flush() {
	dirty := l.dirty
	l.dirty, l.spare.dirty = l.spare.dirty, nil
	for _, c := range dirty {
		c.dirty = false
		c.flush()
	}
	l.spare.dirty = recycle(dirty)
}

// finishClosing calls Closed for the connections that were closed in this turn. Closed may close others; those follow in the
// next turn.
func (l *Loop) finishClosing() {
	closing := l.closing
	l.closing, l.spare.closing = l.spare.closing, nil
	for _, c := range closing {
		c.lingering = c.shouldLinger && !l.stopping && c.transport.closeWrite()
		if c.lingering {
			c.releaseBuffers()
		} else {
			l.freeConn(c)
		}
		l.group.handler.Closed(c, c.err)
	}
	l.spare.closing = recycle(closing)
}

func (l *Loop) closeAll() {
	for _, c := range l.conns {
		switch {
		case c == nil:
		case c.lingering:
			l.freeConn(c)
		default:
			c.closeAfterTurn(ErrClosed)
		}
	}
}

// ended reports whether the loop was told to stop and has no connection left. It then refuses further posts, which might
// never cease, and runs the tasks posted so far.
func (l *Loop) ended() bool {
	if !l.stopping || l.live > 0 || l.helpers > 0 || l.hasPendingWork() {
		return false
	}
	l.mu.Lock()
	l.mu.ended = true
	last := l.mu.inbox
	l.mu.inbox = inbox{}
	l.mu.Unlock()
	for _, c := range last.arrivals {
		c.transport.discard()
		l.group.releaseConn(l)
	}
	for _, t := range last.tasks {
		t.Run()
	}
	return true
}

// signal is called by helper goroutines.
func (l *Loop) signal(s signal) {
	l.mu.Lock()
	invariant.Assert(!l.mu.ended, "helper outlives its loop")
	l.mu.signals = append(l.mu.signals, s)
	l.unlockAndWake()
}
