package bookieclient

import (
	"sync"
	"time"

	"geminga/pkg/observe/tracing"
	"geminga/pkg/storage/ledger"
	"geminga/rpc/bookiepb"
)

// commandBytes bounds a command of several entries. A bookie's index knows only where a command begins, so a read of one entry
// reads all of its command.
const commandBytes = 64 << 10

// command is one append command: a run of entries of one ledger.
//
//	            take                 answer OK
//	queued ───────────► in flight ─────────────► finished, recycled
//	  │  ▲                 │  │
//	  │  └──── rewind ─────┘  │ kill (abandoned, ledger lost)
//	  └──── kill ──► dead ◄───┘ ── its turn, answer or rewind ──► gone
//
// It grows only until it is first sent, so that a retry is an exact repeat. The stream's lock guards it, except that the
// sender reads a pinned command's entries without the lock.
type command struct {
	writer  *writer
	next    *command // of the same writer
	epoch   ledger.Epoch
	first   ledger.EntryID
	entries []ledger.Payload
	framed  int // bytes of the entries on the wire
	large   int // bytes of payloads that go by reference

	sent           bool // at least once
	dead           bool // its answer is ignored
	pinned         bool // being encoded; if it is killed, the sender releases the payloads
	lastInMessage  bool
	aloneInMessage bool
	sentAt         time.Time
	spans          tracing.Spans // of its sampled entries, while it is in flight
}

// size is its length on the wire.
func (cmd *command) size() int { return ledger.AppendHeaderLen + cmd.framed }

func (cmd *command) last() ledger.EntryID { return cmd.first + ledger.EntryID(len(cmd.entries)) - 1 }

func (cmd *command) add(p ledger.Payload) {
	if cmd.entries == nil { // the pool reuses this slice
		cmd.entries = make([]ledger.Payload, 0, 64)
	}
	cmd.entries = append(cmd.entries, p)
	cmd.framed += ledger.FramedLen(len(p.Data))
	if len(p.Data) >= bookiepb.RefThreshold {
		cmd.large += len(p.Data)
	}
}

func (cmd *command) encode(b *bookiepb.AppendBody) {
	b.SetTail(ledger.PutAppendHeader(b.Tail(), cmd.writer.ref.ID, cmd.epoch, cmd.first, len(cmd.entries), cmd.framed))
	for _, p := range cmd.entries {
		if len(p.Data) < bookiepb.RefThreshold {
			b.SetTail(ledger.AppendEntry(b.Tail(), p.Data))
			continue
		}
		b.SetTail(ledger.AppendEntryHeader(b.Tail(), p))
		b.Ref(p.Data, p.Owner)
	}
}

// writer is a ledger with unfinished commands. It exists only while there are any.
type writer struct {
	ref    ledger.Ref
	waiter ledger.Waiter
	first  *command // oldest live command
	last   *command // newest
	tail   *command // last, or nil once that has been sent
	gaps   int      // consecutive NOT_NEXT answers: see isGap

	acked   ledger.EntryID // highest entry acknowledged by the current response, if acks is set
	hasAcks bool
}

// removeFirst removes the oldest command, which has been acknowledged.
func (w *writer) removeFirst(cmd *command) {
	w.first = cmd.next
	if w.first == nil {
		w.last = nil
	}
}

// batch is what goes into one message.
type batch struct {
	commands []*command
	bytes    int // on the wire
	inline   int // of these, copied
	entries  int
	resent   int
}

func (b *batch) reset() {
	clear(b.commands)
	*b = batch{commands: b.commands[:0]}
}

func (b *batch) add(cmd *command) {
	b.commands = append(b.commands, cmd)
	b.bytes += cmd.size()
	b.inline += cmd.size() - cmd.large
	b.entries += len(cmd.entries)
	if cmd.sent {
		b.resent++
	}
}

// fifo is a queue that reuses its slice.
type fifo[T any] struct {
	items []T
	head  int
}

func (q *fifo[T]) len() int { return len(q.items) - q.head }

func (q *fifo[T]) push(v T) {
	if q.head > 64 && q.head > len(q.items)/2 {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
	q.items = append(q.items, v)
}

func (q *fifo[T]) peek() T { return q.items[q.head] }

func (q *fifo[T]) pop() T {
	v := q.items[q.head]
	var zero T
	q.items[q.head] = zero
	q.head++
	if q.head == len(q.items) {
		q.items, q.head = q.items[:0], 0
	}
	return v
}

func (q *fifo[T]) all() []T { return q.items[q.head:] }

// replace sets the queue to a copy of items.
func (q *fifo[T]) replace(items []T) {
	clear(q.items)
	q.items, q.head = append(q.items[:0], items...), 0
}

// commandPool recycles commands with their slices of entries.
type commandPool struct{ free sync.Pool }

func (p *commandPool) get() *command {
	if cmd, ok := p.free.Get().(*command); ok {
		return cmd
	}
	return &command{}
}

// recycle returns finished commands to the pool.
func (p *commandPool) recycle(spent []*command) {
	for _, cmd := range spent {
		releasePayloads(cmd)
		if cap(cmd.entries) > 4096 {
			continue
		}
		*cmd = command{entries: cmd.entries}
		p.free.Put(cmd)
	}
}

func releasePayloads(cmd *command) {
	for i := range cmd.entries {
		cmd.entries[i].Release()
	}
	clear(cmd.entries)
	cmd.entries = cmd.entries[:0]
}
