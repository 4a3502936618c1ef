package sharestate

import (
	"errors"
	"fmt"
	"math"
)

// AckType is what a member says about a record, numbered as in the protocol.
type AckType = int8

// The types of acknowledgements.
const (
	Gap AckType = iota // the offset has no record
	Accept
	Release
	Reject
	Renew
)

// Ack covers the offsets from First to Last, with one type for all or one for each.
type Ack struct {
	First, Last int64
	Types       []AckType
}

// Errors of Acknowledge.
var (
	ErrBadAck  = errors.New("invalid acknowledgement")
	ErrNotHeld = errors.New("the member does not hold the record, whose lock may have expired")
)

// Outcome counts what has become of records.
type Outcome struct {
	Accepted, Rejected, Released int64
	// Dropped have had their last delivery without being accepted or rejected, and get no dead letter.
	Dropped      int64
	FirstDropped int64
	// DeadLetters have been rejected or have had their last delivery, and now wait for the dead-letter topic.
	DeadLetters int64
	// DeadLettersWritten have been finished because the dead-letter topic has them.
	DeadLettersWritten int64
}

// Changed reports that there is something to store.
func (o Outcome) Changed() bool { return o != Outcome{} }

// Acknowledge applies all acknowledgements or none. Renewed locks last until a time.
func (s *State) Acknowledge(h Holder, acks []Ack, until int64) (o Outcome, _ error) {
	spans, err := spansOf(acks)
	if err != nil {
		return o, err
	}
	for _, sp := range spans {
		if offset, ok := s.mayAcknowledge(h, sp); !ok {
			return o, fmt.Errorf("offset %d: %w", offset, ErrNotHeld)
		}
	}
	s.rewrite(spans, func(r *run, sp span) bool {
		switch sp.kind {
		case Renew:
			r.until = until
			return true
		case Release:
			return s.release(r, &o)
		case Reject:
			o.Rejected += r.next - r.first
			return s.keepAsDeadLetter(r, Rejected, &o)
		default:
			o.Accepted += r.next - r.first
		}
		return false
	})
	return o, nil
}

func spansOf(acks []Ack) (spans []span, _ error) {
	var next int64
	for _, a := range acks {
		if a.First < next || a.Last < a.First || a.Last == math.MaxInt64 {
			return nil, fmt.Errorf("%w: the offsets %d to %d are out of order", ErrBadAck, a.First, a.Last)
		}
		next = a.Last + 1
		if len(a.Types) != 1 && int64(len(a.Types)) != next-a.First {
			return nil, fmt.Errorf("%w: %d types for %d offsets", ErrBadAck, len(a.Types), next-a.First)
		}
		each := (next - a.First) / int64(len(a.Types))
		for i, kind := range a.Types {
			first := a.First + int64(i)
			switch n := len(spans); {
			case kind < Gap || kind > Renew:
				return nil, fmt.Errorf("%w: the type %d is unknown", ErrBadAck, kind)
			case n > 0 && spans[n-1].next == first && spans[n-1].kind == kind:
				spans[n-1].next += each
			default:
				spans = append(spans, span{first, first + each, kind})
			}
		}
	}
	return spans, nil
}

// mayAcknowledge returns the first offset of a span that stands against it. As in Kafka, a member may finish what lies before the
// start.
func (s *State) mayAcknowledge(h Holder, sp span) (offset int64, ok bool) {
	at := sp.first
	if sp.kind != Release && sp.kind != Renew {
		at = max(at, s.Start())
	}
	for _, r := range s.from(at) {
		if r.first >= sp.next || at >= sp.next {
			break
		}
		if r.holder != h || r.first > at && sp.kind != Gap {
			return at, false
		}
		at = r.next
	}
	return at, at >= sp.next || sp.kind == Gap && sp.next <= s.end
}

// release ends a delivery, and reports whether the records stay unfinished.
func (s *State) release(r *run, o *Outcome) bool {
	if !r.last {
		o.Released += r.next - r.first
		r.condition = condition{deliveries: r.deliveries}
		return true
	}
	if s.keepAsDeadLetter(r, LimitReached, o) {
		return true
	}
	o.drop(r)
	return false
}

func (o *Outcome) drop(r *run) {
	if o.Dropped == 0 {
		o.FirstDropped = r.first
	}
	o.Dropped += r.next - r.first
}

func (s *State) releaseIf(ends func(*run) bool) (o Outcome) {
	s.rewrite([]span{{next: s.end}}, func(r *run, _ span) bool { return r.holder == 0 || !ends(r) || s.release(r, &o) })
	return o
}

// Expire releases the records whose locks have expired, and calls expired with their holders, perhaps more than once with each.
func (s *State) Expire(now int64, expired func(Holder)) Outcome {
	return s.releaseIf(func(r *run) bool {
		if r.until <= now {
			expired(r.holder)
		}
		return r.until <= now
	})
}

// NextExpiry returns when the first lock expires, or false if there is none.
func (s *State) NextExpiry() (at int64, ok bool) {
	for _, r := range s.runs {
		if r.holder != 0 && (!ok || r.until < at) {
			at, ok = r.until, true
		}
	}
	return at, ok
}

// Leave releases what a member holds. The delivery counts even if the member leaves in order, because a worker that fails on a
// record usually closes its consumer. If it is the broker that ends the session, a last delivery is made again.
func (s *State) Leave(h Holder, byBroker bool) Outcome {
	return s.releaseIf(func(r *run) bool {
		if r.holder == h && r.last && byBroker {
			r.last = false
			r.deliveries--
		}
		return r.holder == h
	})
}
