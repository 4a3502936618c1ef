package check

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// Tally counts deliveries. The last four make a run invalid.
type Tally struct {
	Delivered int64 `json:"delivered"`
	// Redelivered are stored messages that came again after a restart which may have lost their acknowledgement.
	Redelivered int64 `json:"redelivered"`
	Missing     int64 `json:"missing"`
	Duplicated  int64 `json:"duplicated"`
	Reordered   int64 `json:"reordered"`
	Corrupt     int64 `json:"corrupt"`
}

// Err says which promises were broken.
func (t *Tally) Err() error {
	if t.Missing == 0 && t.Duplicated+t.Reordered+t.Corrupt == 0 {
		return nil
	}
	return fmt.Errorf("%d missing, %d duplicated, %d out of order, %d corrupt", t.Missing, t.Duplicated, t.Reordered, t.Corrupt)
}

// Rules say what a subscription promises.
type Rules struct {
	Keys     int
	Ordered  bool
	Restarts bool // remember who got each message, at 24 bytes apiece, to tell a redelivery from a duplicate
}

// Subscription checks what its consumers receive. It is safe for concurrent use.
type Subscription struct {
	payloads *Payloads
	rules    Rules
	keys     []key

	delivered, redelivered, duplicated, reordered, corrupt atomic.Int64
}

type key struct {
	mu      sync.Mutex
	next    uint64
	skipped map[uint64]bool
	last    []delivery // by sequence number
}

type delivery struct {
	id    uint64
	to    *Consumer
	epoch uint32
}

// Consumer is one receiver, over all its restarts.
type Consumer struct {
	epoch atomic.Uint32 // odd during a restart
}

// Interrupt marks a restart of the consumer or of a server, until end is called.
func (c *Consumer) Interrupt() (end func()) {
	c.epoch.Add(1)
	return func() { c.epoch.Add(1) }
}

// NewSubscription expects every key from its first message on.
func NewSubscription(p *Payloads, r Rules) *Subscription {
	return &Subscription{payloads: p, rules: r, keys: make([]key, r.Keys)}
}

// Receive checks one delivery, and says whether it is the first of its message. id is where the server stored it.
func (s *Subscription) Receive(to *Consumer, payload []byte, id uint64) (stamp Stamp, first bool) {
	stamp, intact := s.payloads.read(payload)
	if !intact || int(stamp.Key) >= len(s.keys) {
		s.corrupt.Add(1)
		return stamp, false
	}
	k := &s.keys[stamp.Key]
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case stamp.Seq >= k.next:
		k.advance(stamp.Seq)
		first = true
	case k.skipped[stamp.Seq]:
		delete(k.skipped, stamp.Seq)
		if s.rules.Ordered {
			s.reordered.Add(1)
		}
		first = true
	case s.rules.Restarts && k.last[stamp.Seq].mayRepeat(id):
		s.redelivered.Add(1)
	default:
		s.duplicated.Add(1)
	}
	if s.rules.Restarts {
		k.last = append(k.last, make([]delivery, int(k.next)-len(k.last))...)
		k.last[stamp.Seq] = delivery{id, to, to.epoch.Load()}
	}
	if first {
		s.delivered.Add(1)
	}
	return stamp, first
}

func (k *key) advance(seq uint64) {
	for ; k.next < seq; k.next++ {
		if k.skipped == nil {
			k.skipped = map[uint64]bool{}
		}
		k.skipped[k.next] = true
	}
	k.next++
}

func (d delivery) mayRepeat(id uint64) bool {
	return id == d.id && (d.epoch%2 == 1 || d.to.epoch.Load() != d.epoch)
}

// Delivered is the number of different messages so far.
func (s *Subscription) Delivered() int64 { return s.delivered.Load() }

// AddTo adds the subscription's counts to t, given how many messages have a receipt.
func (s *Subscription) AddTo(t *Tally, published int64) {
	t.Delivered += s.Delivered()
	t.Missing += max(0, published-s.Delivered())
	t.Redelivered += s.redelivered.Load()
	t.Duplicated += s.duplicated.Load()
	t.Reordered += s.reordered.Load()
	t.Corrupt += s.corrupt.Load()
}
