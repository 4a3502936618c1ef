package sharepartition

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/kafkalog/kafkareaders"
	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/topics/sharestate"
	"geminga/pkg/topics/topicstats"
)

// Env is what a Partition needs from its subscription. The functions do not block, and are called without a lock.
type Env struct {
	// Store stores Changes. done may be nil.
	Store func(done func(error))
	// FindCursor gives done the first offsets of the log and of the cursor's backlog.
	FindCursor func(done func(Cursor, error))
	// SendDeadLetters asks for somebody to call NextDeadLetters, until EndDeadLetters returns true. It is not called meanwhile.
	SendDeadLetters func()
	Metrics         *topicstats.Metrics
	Logger          *slog.Logger
}

// Partition is a share group's part in a partition, during one ownership of that.
type Partition struct {
	env   Env
	epoch time.Time // locks count from it, so that a change of the system's time ends none

	reading chan struct{} // holds a token while a fetch uses reader
	reader  reader

	mu        sync.Mutex // guards the rest
	state     sharestate.State
	source    source
	moves     int // counts the changes of the state that no member has made
	dirty     bool
	closed    bool
	members   map[sharestate.Holder]*member
	idleSince time.Time
	waiters   map[*Waiter]struct{}
	expiry    *time.Timer
	expiresAt int64 // when that fires; 0: it does not run
	counts    counters
	sending   bool   // see Env.SendDeadLetters
	sendError string // why the dead letters that wait have not been written
}

// Member is a client that fetches.
type Member struct {
	Holder sharestate.Holder
	ID     string
	// Stalled is set when one of its locks expires.
	Stalled *atomic.Bool
	kafkareaders.Client
}

type member struct {
	Member
	meters
}

func (p *Partition) clock(t time.Time) int64 { return int64(t.Sub(p.epoch)) }

// Attach admits a member, unless it is there already. Detach must follow.
func (p *Partition) Attach(m Member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.members[m.Holder] == nil && !p.closed {
		p.members[m.Holder] = &member{Member: m}
	}
}

// Detach releases what a member holds. byBroker is as in sharestate.State.Leave.
func (p *Partition) Detach(h sharestate.Holder, byBroker bool) {
	p.mu.Lock()
	if p.members[h] == nil {
		p.mu.Unlock()
		return
	}
	delete(p.members, h)
	p.idleSince = time.Now()
	p.settleAndUnlock(p.state.Leave(h, byBroker), nil, nil)
}

// Holds reports whether a member has any record.
func (p *Partition) Holds(h sharestate.Holder) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && p.state.Holds(h)
}

// NeedsIsolation reports whether a record waits for an isolated fetch.
func (p *Partition) NeedsIsolation(deliveryLimit int16) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.NeedsIsolation(deliveryLimit)
}

// Rules are the configs of the group that decide how a delivery ends. Each request brings those that are in force.
type Rules struct {
	Lock        time.Duration
	DeadLetters bool // the group has a dead-letter topic
}

// Acknowledge applies all acknowledgements or none, and calls done when that is stored, perhaps inline.
func (p *Partition) Acknowledge(h sharestate.Holder, acks []sharestate.Ack, rules Rules, done func(error)) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		done(offsetlog.ErrClosed)
		return
	}
	p.state.UsesDeadLetters = rules.DeadLetters
	until := p.clock(time.Now().Add(rules.Lock))
	o, err := p.state.Acknowledge(h, acks, until)
	if err != nil {
		p.mu.Unlock()
		done(err)
		return
	}
	p.expireByLocked(until)
	p.settleAndUnlock(o, p.members[h], done)
}

// settleAndUnlock counts, announces and stores the end of deliveries. by and done may be nil.
func (p *Partition) settleAndUnlock(o sharestate.Outcome, by *member, done func(error)) {
	report := p.counts.settled(time.Now(), o, by)
	if o.Changed() {
		p.dirty = true
		p.wakeLocked(o.Released > 0)
	}
	dropped := p.counts.dropped
	p.mu.Unlock()
	if o.DeadLetters > 0 {
		p.StartDeadLetters()
	}
	p.env.Metrics.Acked.Add(o.Accepted + o.Rejected)
	p.env.Metrics.ShareDropped.Add(o.Dropped)
	p.env.Metrics.ShareDeadLetters.Add(o.DeadLettersWritten)
	if report {
		p.env.Logger.Warn("a share group has given up a record that no member has accepted within share.delivery.count.limit",
			"offset", o.FirstDropped, "total", dropped)
	}
	if o.Changed() || done != nil {
		p.env.Store(done)
	}
}

// expireByLocked makes sure that the timer fires no later than at a time.
func (p *Partition) expireByLocked(at int64) {
	if p.expiresAt != 0 && p.expiresAt <= at {
		return
	}
	p.expiresAt = at
	wait := time.Duration(at - p.clock(time.Now()))
	if p.expiry == nil {
		p.expiry = time.AfterFunc(wait, p.expire)
	} else {
		p.expiry.Reset(wait)
	}
}

func (p *Partition) expire() {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return
	}
	o := p.state.Expire(p.clock(time.Now()), func(h sharestate.Holder) {
		if m := p.members[h]; m != nil {
			m.Stalled.Store(true)
		}
	})
	p.expiresAt = 0
	if at, locked := p.state.NextExpiry(); locked {
		p.expireByLocked(at)
	}
	p.settleAndUnlock(o, nil, nil)
}

// IdleSince returns since when the partition has had no member, which is zero if it never had one. It is false if it has one.
func (p *Partition) IdleSince() (_ time.Time, idle bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.idleSince, len(p.members) == 0
}

// Closed reports that the subscription has ended.
func (p *Partition) Closed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// Close makes all further requests fail with offsetlog.ErrClosed.
func (p *Partition) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	clear(p.members)
	if p.expiry != nil {
		p.expiry.Stop()
	}
	p.wakeLocked(true)
}
