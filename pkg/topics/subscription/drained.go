package subscription

import (
	"slices"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/topicstats"
)

// A stream consumer of a scalable topic gets the children of a sealed segment only when it has drained that segment. In a topic
// that goes on, the next cumulative acknowledgement covers whatever the consumer has left behind. A sealed segment has no next
// message, so this file finishes what the consumer cannot.

const (
	// redeliverAbortedAfter lets a consumer acknowledge a message in a second transaction, before it is sent that message again.
	redeliverAbortedAfter = 10 * time.Second
	// warnOfStallAfter is how long a consumer may leave the last messages of a sealed segment unacknowledged without a warning.
	warnOfStallAfter = time.Minute
)

// Drained tells done whether a stream consumer has nothing more to get from a terminated topic. It reports true only when that
// is stored, so that no later owner could find more. The caller asks again until then.
func (s *Subscription) Drained(done func(bool, error)) {
	d := &s.dispatcher
	if !d.terminated || s.ended {
		done(false, nil)
		return
	}
	s.skipCompacted()
	s.skipScraps()
	if s.cursor.Backlog() > 0 || s.managed.HasTrimmedBacklog() {
		s.redeliverAborted()
		s.warnOfStall()
		done(false, nil)
		return
	}
	s.cursor.Delete(nil, func(err error) { done(err == nil, err) })
}

// skipCompacted passes the messages that exist only in compacted form, if the consumer does not read those. Only a connected
// consumer can tell. The position is stored, because a later consumer that reads compacted would otherwise get old values after
// the newer ones of the children.
func (s *Subscription) skipCompacted() {
	d := &s.dispatcher
	if s.managed.HasTrimmedBacklog() && len(d.consumers) > 0 && !d.active.readsCompacted() {
		s.cursor.MarkDelete(s.cursor.MarkDeleted(), nil)
	}
}

// skipScraps acknowledges the backlog if it has only chunks from which no client can assemble a message.
func (s *Subscription) skipScraps() {
	scraps := s.dispatcher.chunkScraps.count(s.cursor)
	if scraps == 0 {
		return
	}
	if outstanding, known := s.managed.Outstanding(); known && outstanding == scraps {
		s.log.Info("chunks of incomplete messages skipped at the end of a sealed segment", "entries", scraps)
		s.SkipTo(s.lastConfirmed(), nil)
	}
}

// hasCompactedLeft reports that the consumer has yet to acknowledge messages that exist only in compacted form.
func (d *dispatcher) hasCompactedLeft() bool {
	return d.managed != nil && d.active.readsCompacted() && d.managed.HasTrimmedBacklog()
}

// abortedAck is a cumulative acknowledgement whose transaction was aborted.
type abortedAck struct {
	through ledger.Position
	at      time.Time // zero: there is none
}

// redeliverAborted sends the backlog again if an abort has taken back the acknowledgement of its last message. A stream consumer
// cannot ask for that. It has received the whole backlog by then, so the order holds.
func (s *Subscription) redeliverAborted() {
	d := &s.dispatcher
	if d.txns == nil || d.txns.any() || d.txns.aborted.at.IsZero() || time.Since(d.txns.aborted.at) < redeliverAbortedAfter {
		return
	}
	if d.singleActive() && s.managed.BacklogTo(d.txns.aborted.through) == s.cursor.Backlog() {
		d.rewind()
		d.readMoreEntries()
	}
}

// stallWatch notices a consumer that has got all of a sealed segment, and does not acknowledge the rest.
type stallWatch struct {
	backlog int64
	since   time.Time
	warned  bool
}

// warnOfStall is all that can be done about such a consumer. It may still have the messages in its queue, where those of the
// children would overtake them.
func (s *Subscription) warnOfStall() {
	d, w, backlog := &s.dispatcher, &s.stall, s.cursor.Backlog()
	if backlog != w.backlog || d.whyIdle() != topicstats.ReasonUnacked {
		*w = stallWatch{backlog: backlog, since: time.Now()}
		return
	}
	if w.warned || time.Since(w.since) < warnOfStallAfter {
		return
	}
	w.warned = true
	var names []string
	for _, c := range d.consumers {
		if d.singleActive() || c.pending.len() > 0 {
			names = append(names, c.Name)
		}
	}
	s.log.Warn("a stream is stalled: it gets newer messages only when its consumers acknowledge the last ones of this sealed segment",
		"consumers", names, "unacknowledged", backlog)
}

// The limits of chunkScraps. Beyond them it forgets, and then takes fewer chunks for scraps.
const maxScraps, maxBegun = 1 << 16, 1 << 12

// chunkScraps lists the chunks that give the application no message by themselves: all but the last of a message, and a last one
// whose first has not been read. If the backlog of a terminated topic has nothing else, no consumer will acknowledge it.
type chunkScraps struct {
	positions []ledger.Position
	pruneAt   int
	last      ledger.Position     // of the newest chunk that was noted
	begun     map[uint64]struct{} // messages whose first chunk has been read, and whose last has not
	forgot    bool                // begun is incomplete
}

// noteChunk tells chunkScraps of an entry, if that is a chunk and is read for the first time.
func (d *dispatcher) noteChunk(e *ledger.Entry, info entryInfo, replayed bool) {
	if info.chunked && !replayed {
		d.chunkScraps.note(e, d.cursor)
	}
}

// note takes a chunk that has been read.
func (k *chunkScraps) note(e *ledger.Entry, c logCursor) {
	var section entryformat.Section
	var meta entryformat.Metadata
	if !k.last.Less(e.Position) || section.Parse(e.Payload.Data) != nil || meta.Parse(section.Metadata) != nil {
		return
	}
	k.last = e.Position
	part := newChunk(&meta)
	_, begun := k.begun[part.message]
	if part.last && (begun || k.forgot) {
		delete(k.begun, part.message)
		return
	}
	if part.first {
		k.begin(part.message)
	}
	if len(k.positions) >= k.pruneAt {
		k.count(c)
		if len(k.positions) >= maxScraps {
			k.positions = nil
		}
		k.pruneAt = 64 + 2*len(k.positions)
	}
	k.positions = append(k.positions, e.Position)
}

func (k *chunkScraps) begin(message uint64) {
	if k.begun == nil || len(k.begun) >= maxBegun {
		k.forgot = k.begun != nil
		k.begun = map[uint64]struct{}{}
	}
	k.begun[message] = struct{}{}
}

// count returns how many of them are unacknowledged, and forgets the others.
func (k *chunkScraps) count(c logCursor) int64 {
	k.positions = slices.DeleteFunc(k.positions, c.IsDeleted)
	return int64(len(k.positions))
}
