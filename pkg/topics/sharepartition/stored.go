package sharepartition

import (
	"context"
	"time"

	"geminga/pkg/kafkalog/offsetlog"
	"geminga/pkg/sys/jobs"
	"geminga/pkg/topics/sharestate"
)

// source says what decides where the group goes on. A note is a source and a whole state, and the last note counts.
type source byte

const (
	// fromNothing has no note. Such a subscription has been copied to a new partition, or its first note was never stored.
	fromNothing source = 0
	fromState   source = 's'
	// fromCursor says that what lies before the cursor is finished too. Finding that offset takes a read, which comes later.
	fromCursor source = 'c'
)

// withDeadLetters is added to the source of a note whose state has that version. Builds without dead-letter topics refuse such a
// note, instead of delivering the records again or dropping them.
const withDeadLetters source = 0x80

// Cursor is where a subscription is, in offsets.
type Cursor struct{ LogStart, Backlog int64 }

// New returns the Partition whose subscription has stored notes.
func New(env Env, notes []byte) (*Partition, error) {
	p := &Partition{
		env: env, epoch: time.Now(), reading: make(chan struct{}, 1), members: map[sharestate.Holder]*member{},
		waiters: map[*Waiter]struct{}{},
	}
	for len(notes) > 0 {
		var err error
		version := sharestate.Plain
		if source(notes[0])&withDeadLetters != 0 {
			version = sharestate.WithDeadLetters
		}
		p.source = source(notes[0]) &^ withDeadLetters
		p.state, notes, err = sharestate.Decode(notes[1:], version)
		if err != nil || p.source != fromState && p.source != fromCursor {
			return nil, sharestate.ErrCorrupt
		}
	}
	return p, nil
}

// Note returns one that replaces all earlier notes.
func (p *Partition) Note() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.noteLocked()
}

func (p *Partition) noteLocked() []byte {
	if p.source == fromNothing {
		return nil
	}
	kind := p.source
	if p.state.Version() == sharestate.WithDeadLetters {
		kind |= withDeadLetters
	}
	return p.state.Append(append(make([]byte, 0, 32), byte(kind)))
}

// Mark says how far the cursor may move once a note is stored.
type Mark struct {
	Start int64 // the first offset that the group needs; -1: not known
	moves int
}

// Changes returns a note if the state has changed since the last call, and the Mark that goes with the state.
func (p *Partition) Changes() (note []byte, _ Mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dirty {
		p.dirty = false
		note = p.noteLocked()
	}
	if p.source != fromState {
		return note, Mark{-1, p.moves}
	}
	return note, Mark{p.state.Start(), p.moves}
}

// Allows reports that an earlier Mark is still good for the state that this one goes with.
func (m Mark) Allows(earlier Mark) bool { return m.moves == earlier.moves }

// MoveTo forgets all deliveries, and makes the group go on at an offset. The caller stores that, as after the next two methods.
func (p *Partition) MoveTo(offset int64) {
	p.move(func() { p.state, p.source = sharestate.At(offset), fromState })
}

// CursorSkips precedes a move of the cursor past records that the group has not finished.
func (p *Partition) CursorSkips() {
	p.move(func() {
		if p.source == fromState {
			p.source = fromCursor
		}
	})
}

// CursorSeeks precedes a move of the cursor that also forgets what the group has finished.
func (p *Partition) CursorSeeks(toEarliest bool) {
	p.move(func() {
		switch p.state = (sharestate.State{}); {
		case p.source == fromNothing:
		case toEarliest: // the compacted ledger may begin before the log
			p.source = fromState
		default:
			p.source = fromCursor
		}
	})
}

func (p *Partition) move(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.moves++
	p.dirty = true
	p.wakeLocked(true)
}

// follow brings the state to where the cursor has been moved. It blocks.
func (p *Partition) follow(ctx context.Context) error {
	for {
		p.mu.Lock()
		from, moves, closed := p.source, p.moves, p.closed
		p.mu.Unlock()
		switch {
		case closed:
			return offsetlog.ErrClosed
		case from == fromState:
			return nil
		}
		at, err := jobs.Await(ctx, "offset of a subscription", p.env.FindCursor)
		if err != nil {
			return err
		}
		p.mu.Lock()
		if p.moves == moves && p.source == from {
			if from == fromCursor || at.Backlog > at.LogStart {
				p.state.Skip(at.Backlog)
			}
			p.source, p.dirty = fromState, true
		}
		p.mu.Unlock()
		p.env.Store(nil)
	}
}

// Progress is how far a group has come in a partition.
type Progress struct {
	Start int64 `json:"start"` // the first offset that is not finished
	Lag   int64 `json:"lag"`   // the offsets from there on that are not finished
}

// Progress blocks.
func (p *Partition) Progress(ctx context.Context, log *offsetlog.Log) (Progress, error) {
	first, err := jobs.Await(ctx, "start of the log", log.Start)
	if err == nil {
		err = p.follow(ctx)
	}
	if err != nil {
		return Progress{}, err
	}
	end := log.End()
	p.mu.Lock()
	defer p.mu.Unlock()
	undelivered := log.Gaps().Count(max(first, p.state.End()), end)
	start := max(first, p.state.Start())
	return Progress{Start: start, Lag: min(p.state.Unfinished()+undelivered, log.Gaps().Count(start, end))}, nil
}
