package repair

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/sys/jobs"
)

// Progress is what a replica knows about its own completeness: which records are damaged, and what the last round of backfill
// found. The Backfiller, the Verifier and the IndexRepairer share it. It is safe for concurrent use.
type Progress struct {
	Replayed atomic.Bool // the log found at the start has been applied

	wake     chan struct{} // capacity 1: asks for another round
	missing  atomic.Int64
	complete atomic.Bool
	trusted  atomic.Bool
	asked    atomic.Bool          // like complete, but ignores leaving peers, which may be dead
	lost     atomic.Pointer[loss] // nil if there is none

	mu         sync.Mutex
	generation int                 // see Generation
	changing   atomic.Int32        // replacements under way; changed under mu
	damaged    map[uint64]struct{} // log indexes
}

// Missing counts the records still to fetch.
func (p *Progress) Missing() int64 { return p.missing.Load() }

// Complete reports whether all peers were asked since the start or the last installed snapshot.
func (p *Progress) Complete() bool { return p.complete.Load() }

// Trusted reports whether no entry is known to be missing.
func (p *Progress) Trusted() bool { return p.trusted.Load() }

// Ready reports whether backfill is far enough for the replica to count as ready.
func (p *Progress) Ready() bool {
	return p.complete.Load() || p.asked.Load() || p.trusted.Load() && p.Replayed.Load()
}

// Generation changes before and after each replacement of the state or the log.
func (p *Progress) Generation() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.generation
}

// setComplete records a round's result, unless the state was replaced since generation.
func (p *Progress) setComplete(generation int, complete, trusted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.generation == generation && p.changing.Load() == 0 {
		p.complete.Store(complete)
		p.trusted.Store(trusted)
		p.asked.Store(complete)
	}
}

// conclude records the result of asking all peers; err names those that could not be asked.
func (p *Progress) conclude(generation int, lost string, asked bool, err error) {
	switch was := p.lost.Load(); { // first: see AwaitsLost
	case err == nil && lost == "":
		p.lost.Store(nil)
	case err == nil && (was == nil || was.what != lost):
		p.lost.Store(&loss{lost, time.Now()})
	case err != nil && was != nil: // a peer could not confirm the loss, so its clock restarts
		p.lost.Store(&loss{was.what, time.Now()})
	}
	if err == nil {
		p.setComplete(generation, true, lost == "")
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.generation == generation && p.changing.Load() == 0 {
		p.asked.Store(asked)
	}
}

// Signal asks for another round of backfill.
func (p *Progress) Signal() { jobs.Signal(p.wake) }

// Replacing invalidates all results while a snapshot replaces the state or the log is cleared. trusted means that the
// snapshot was taken here with nothing missing; the replica may then serve while it is checked again.
func (p *Progress) Replacing() (done func(trusted bool)) {
	p.replace(1, false)
	return func(trusted bool) {
		p.replace(-1, trusted)
		p.Signal()
	}
}

func (p *Progress) replace(changing int32, trusted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changing.Add(changing)
	p.generation++
	p.complete.Store(false)
	p.asked.Store(false)
	p.trusted.Store(trusted)
}

type loss struct {
	what  string
	since time.Time // all peers have confirmed it since then
}

// markDamaged reports whether the damage is new.
func (p *Progress) markDamaged(index uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.damaged[index]
	p.damaged[index] = struct{}{}
	return !known
}

func (p *Progress) clearDamaged(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.damaged, index)
}

// DamagedRecords returns the indexes of the records that were found damaged and not fetched since.
func (p *Progress) DamagedRecords() map[uint64]struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.damaged)
}
