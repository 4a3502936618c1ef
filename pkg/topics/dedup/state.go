package dedup

import (
	"math"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
)

// sequenceMark orders the messages of a producer: by sequence id, then by chunk id, because the chunks of a message share
// one sequence id. The chunk is lastChunk for a message that is not chunked, and for the last chunk of one that is.
type sequenceMark struct {
	sequence int64
	chunk    int32
}

const lastChunk = math.MaxInt32

// noMark is before all marks.
var noMark = sequenceMark{-1, lastChunk}

func (m sequenceMark) less(o sequenceMark) bool {
	return m.sequence < o.sequence || m.sequence == o.sequence && m.chunk < o.chunk
}

func laterMark(a, b sequenceMark) sequenceMark {
	if a.less(b) {
		return b
	}
	return a
}

// progress is how far a producer has got, or how far one entry takes it.
//
// Some clients, such as Go's, give a batch only the sequence id of its first message. That is then its mark, and reach tells it
// from a longer batch with the same start.
type progress struct {
	sequenceMark
	reach int64 // the sequence id up to which all count as seen; or unknownReach
}

// unknownReach is the reach in the snapshots of older builds. Only the mark counts then, until the next entry is stored.
const unknownReach = math.MinInt64

func noProgress() progress { return progress{noMark, -1} }

// covers reports that an entry has no message beyond p. One that has is stored whole, even if it repeats some.
func (p progress) covers(entry progress) bool {
	return !p.less(entry.sequenceMark) && (entry.reach <= p.reach || p.reach == unknownReach)
}

func (p progress) with(entry progress) progress {
	if entry == noProgress() {
		return p
	}
	return progress{laterMark(p.sequenceMark, entry.sequenceMark), max(p.reach, entry.reach)}
}

// Producer is the deduplication state of one producer name.
//
// INVARIANT: persisted ≤ pushed. Messages between the two are in flight and may still fail. A resend of one is not stored
// again, and gets its receipt only when everything before it is stored.
type Producer struct {
	name       string
	pushed     progress // highest that was added to the log
	persisted  progress // highest that is stored
	batches    fingerprints
	skipped    skippedIDs
	unordered  bool   // see sendsOutOfOrder
	overtaking string // the name of its overtaking messages, once it was needed
	connected  int    // Producers of this name
	active     time.Time
}

// Ticket is what an entry in flight changes once it is stored.
type Ticket struct {
	producer      *Producer // nil: nothing
	progress      progress
	fingerprinted bool
}

// Stored says that the entry is stored.
func (t *Ticket) Stored() {
	if p := t.producer; p != nil {
		p.persisted = p.persisted.with(t.progress)
		if len(p.skipped.ranges)+len(p.skipped.inFlight) > 0 && t.progress.chunk == lastChunk {
			p.skipped.stored(idRange{t.progress.sequence, t.progress.reach})
		}
		if t.fingerprinted {
			p.batches.inFlight--
		}
	}
}

// IsStored reports that the original of a duplicate is known to be stored, and not only in flight.
func (t *Ticket) IsStored() bool {
	return t.producer.persisted.covers(t.progress) && t.producer.batches.inFlight == 0 && len(t.producer.skipped.inFlight) == 0
}

// push counts an entry as added to the log.
func (p *Producer) push(e *entry) Ticket {
	t := Ticket{p, e.progress, e.scattered}
	p.pushed = p.pushed.with(e.progress)
	if e.scattered {
		p.batches.add(e.fingerprint())
	}
	return t
}

// noteSkipped remembers the ids that a single message jumps over, before it is pushed.
func (p *Producer) noteSkipped(e *entry) {
	if !e.md.Batch && p.pushed.reach != unknownReach && p.pushed.reach < e.progress.sequence {
		p.skipped.add(idRange{p.pushed.reach + 1, e.progress.sequence - 1})
	}
}

// hasSeen reports that all messages of an entry were pushed before. It is false where that cannot be known.
func (p *Producer) hasSeen(e *entry) bool {
	switch {
	case e.progress == noProgress() || !p.pushed.covers(e.progress):
		return false
	case !e.scattered || p.pushed.reach == unknownReach || p.batches.contains(e.fingerprint()):
		return true
	}
	highest, known := e.highestID()
	return known && highest <= p.pushed.reach
}

// Disconnect undoes Connect.
func (p *Producer) Disconnect() {
	p.connected--
	p.active = time.Now()
}

// state is the highest sequence id of each producer name. It identifies messages that a producer resends after
// reconnecting.
type state struct {
	producers map[string]*Producer
	position  ledger.Position // of the last entry that the persisted marks cover
}

func newState() *state {
	return &state{producers: make(map[string]*Producer), position: ledger.Earliest}
}

func (d *state) get(name string) *Producer {
	p := d.producers[name]
	if p == nil {
		p = &Producer{name: name, pushed: noProgress(), persisted: noProgress()}
		d.producers[name] = p
	}
	return p
}

func (d *state) connect(name, clientVersion string) *Producer {
	p := d.get(name)
	p.unordered = sendsOutOfOrder(clientVersion)
	if !p.unordered {
		p.skipped.ranges = nil
	}
	p.connected++
	return p
}

// overtakingPrefix begins the name under which a producer's overtaking messages are counted. No UTF-8 text begins so.
const overtakingPrefix = "\xffo"

func (p *Producer) overtakingName() string {
	if p.overtaking == "" {
		p.overtaking = overtakingPrefix + p.name
	}
	return p.overtaking
}

// sequenceOf returns the state that orders an entry of p. Overtaking messages have their own, because their sequence ids
// ascend only among themselves.
func (d *state) sequenceOf(p *Producer, e *entry) *Producer {
	if !e.overtakes() {
		return p
	}
	o := d.get(p.overtakingName())
	if o.pushed == noProgress() && p.persisted.reach == unknownReach {
		o.pushed, o.persisted = p.persisted, p.persisted // older builds counted both together
	}
	o.active = time.Now()
	return o
}

// lastSequenceID is what a producer is told when it connects.
func (d *state) lastSequenceID(p *Producer) int64 {
	if o := d.producers[overtakingPrefix+p.name]; o != nil {
		return max(p.persisted.sequence, o.persisted.sequence)
	}
	return p.persisted.sequence
}

// admit reports whether a message of p is a duplicate. If it is none, it now counts as pushed.
func (d *state) admit(p *Producer, m Send) (_ Ticket, duplicate bool) {
	var e entry
	e.parse(m.Entry)
	e.measure(m.SequenceID, m.HighestSequenceID, m.Messages)
	unordered := p.unordered
	switch p = d.sequenceOf(p, &e); {
	case unordered && p.skipped.missing(e.progress.sequence):
		if e.progress.chunk == lastChunk {
			p.skipped.inFlight = append(p.skipped.inFlight, e.progress.sequence)
		}
	case p.hasSeen(&e):
		return Ticket{producer: p, progress: e.progress}, true
	case unordered:
		p.noteSkipped(&e)
	}
	return p.push(&e), false
}

// recovered advances the marks to an entry that is replayed from the log.
func (d *state) recovered(payload []byte, now time.Time) {
	var e entry
	if !e.parse(payload) || e.md.Replicated || e.md.IsMarker || entryformat.IsKafkaEntry(payload) {
		return
	}
	p := d.producers[string(e.md.ProducerName)]
	if p == nil {
		p = d.get(string(e.md.ProducerName))
	}
	p.active = now
	e.measure(e.md.SequenceID, e.md.HighestSequenceID, e.md.NumMessages)
	p = d.sequenceOf(p, &e)
	p.noteSkipped(&e) // an entry does not tell its client
	ticket := p.push(&e)
	ticket.Stored()
}

func chunkMark(md *entryformat.Metadata) int32 {
	if md.Chunks == 0 || md.ChunkID >= md.Chunks-1 {
		return lastChunk
	}
	return md.ChunkID
}

// removeInactive drops the producers that disconnected before the given time and have nothing in flight.
func (d *state) removeInactive(before time.Time) {
	for name, p := range d.producers {
		if p.connected == 0 && p.active.Before(before) && p.pushed == p.persisted && p.batches.inFlight+len(p.skipped.inFlight) == 0 {
			delete(d.producers, name)
		}
	}
}
