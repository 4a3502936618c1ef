package idempotence

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// Expiry is how long a producer is remembered after its last batch.
	Expiry = 24 * time.Hour
	// MaxProducers bounds a snapshot. Beyond it, those that have been quiet longest are forgotten.
	MaxProducers = 10_000
	// window is how many batches a producer may have in flight.
	window = 5
)

// Batch is a batch of one producer, and its place in the log.
type Batch struct {
	Producer int64
	Epoch    int16
	Sequence int32 // of its first record
	Records  int32
	Offset   int64
	Time     int64 // of its append, in ms by the broker's clock
}

// nextSequence follows the batch's last. After the largest comes 0.
func (b *Batch) nextSequence() int32 { return (b.Sequence + b.Records) & math.MaxInt32 }

// LastSequence is that of the batch's last record.
func (b *Batch) LastSequence() int32 { return (b.nextSequence() - 1) & math.MaxInt32 }

// Verdict says what to do with a batch.
type Verdict uint8

// The verdicts.
const (
	Append Verdict = iota
	Duplicate
	OutOfSequence
	StaleEpoch
)

// recent are the last batches of a producer, oldest first. They have one epoch.
type recent struct {
	batches [window]Batch
	n       int
}

func (r *recent) last() *Batch { return &r.batches[max(0, r.n-1)] }

func (r *recent) add(b Batch) {
	if r.last().Epoch != b.Epoch {
		r.n = 0
	}
	if r.n == window {
		r.n = copy(r.batches[:], r.batches[1:])
	}
	r.batches[r.n] = b
	r.n++
}

type producer struct {
	admitted, stored recent
	inFlight         int
}

// State is what one partition knows of its producers. The zero value knows none.
type State struct {
	producers map[int64]*producer
}

// Admit judges a batch that would get b.Offset. With Append the caller must append it. With Duplicate, original is the batch that
// it repeats, which may still be in flight.
func (s *State) Admit(b Batch) (_ Verdict, original Batch) {
	p := s.get(b.Producer)
	switch last := p.admitted.last(); {
	case p.admitted.n == 0: // it may have been forgotten, so any sequence is right
	case b.Epoch < last.Epoch:
		return StaleEpoch, Batch{}
	case b.Epoch > last.Epoch:
		if b.Sequence != 0 {
			return OutOfSequence, Batch{}
		}
	case b.Sequence != last.nextSequence():
		for _, earlier := range p.admitted.batches[:p.admitted.n] {
			if earlier.Sequence == b.Sequence && earlier.Records == b.Records {
				return Duplicate, earlier
			}
		}
		return OutOfSequence, Batch{}
	}
	p.admitted.add(b)
	p.inFlight++
	return Append, Batch{}
}

// Stored takes the batches of the log in order, whether this State has admitted them or an earlier owner's.
func (s *State) Stored(b Batch) {
	p := s.get(b.Producer)
	p.stored.add(b)
	if p.inFlight == 0 {
		p.admitted = p.stored
		return
	}
	p.inFlight--
}

func (s *State) get(id int64) *producer {
	p := s.producers[id]
	if p == nil {
		if s.producers == nil {
			s.producers = map[int64]*producer{}
		}
		p = &producer{}
		s.producers[id] = p
	}
	return p
}

// Len returns the number of producers.
func (s *State) Len() int { return len(s.producers) }

// Last returns the last stored batch of each producer, by producer id.
func (s *State) Last() (batches []Batch) {
	for _, p := range s.producers {
		if p.stored.n > 0 {
			batches = append(batches, *p.stored.last())
		}
	}
	slices.SortFunc(batches, func(a, b Batch) int { return cmp.Compare(a.Producer, b.Producer) })
	return batches
}

// Expire forgets the producers that have been quiet for Expiry, and those beyond MaxProducers. One with a batch in flight stays.
func (s *State) Expire(now int64) {
	var quiet []*Batch
	for _, p := range s.producers {
		if p.inFlight == 0 {
			quiet = append(quiet, p.stored.last())
		}
	}
	if len(s.producers) > MaxProducers {
		slices.SortFunc(quiet, func(a, b *Batch) int { return cmp.Compare(a.Offset, b.Offset) })
	}
	for _, last := range quiet {
		if len(s.producers) > MaxProducers || now-last.Time >= Expiry.Milliseconds() {
			delete(s.producers, last.Producer)
		}
	}
}
