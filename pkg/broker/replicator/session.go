package replicator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/protocol"
	"geminga/pkg/remote/client"
	"geminga/pkg/storage/ledger"
	"geminga/pkg/topics/replication"
)

// session is one registration of a replicator's producer. Once it is open it belongs to the replicator's executor, except for
// inbox.
type session struct {
	replicator     *replicator
	remote         *remote
	pipe           *client.Pipe
	since          time.Time
	bySource       bool // receipts name the entries' positions, and not their sequence ids
	toPulsar       bool
	announcedKafka bool
	renamed        bool   // see errEarlierLog
	hasStored      bool   // the other cluster has stored one of its entries
	log            string // see identify; empty: not asked yet
	ended          error  // if that came before the replicator had taken the session

	schemas  map[int64][]byte // the other cluster's versions, by ours
	registry registryWork
	frames   *client.Frames // not yet written
	sent     []sentEntry    // without a receipt, from head on
	head     int
	bytes    int       // of those
	progress time.Time // of the last receipt, or of the first entry since
	markers  []func(ok bool)

	inbox struct {
		sync.Mutex
		receipts []client.Receipt
	}
	taken []client.Receipt
}

type receipt struct{ sequence, highest uint64 }

type sentEntry struct {
	expected receipt
	through  ledger.Position // the entry itself, or the last of those behind it that are not sent
	size     int32
	messages int32
}

// receive runs on the connection's goroutine.
func (s *session) receive(r client.Receipt) {
	s.inbox.Lock()
	s.inbox.receipts = append(s.inbox.receipts, r)
	s.inbox.Unlock()
	s.replicator.wake()
}

func (s *session) inFlight() int { return len(s.sent) - s.head }

// schemaOf returns the version of an entry's schema, or false if it has none.
func schemaOf(meta *entryformat.Metadata) (int64, bool) {
	if len(meta.SchemaVersion) != 8 {
		return 0, false
	}
	version := int64(binary.BigEndian.Uint64(meta.SchemaVersion))
	return version, version >= 0
}

// add appends the frame of an entry, unless that is too large for the other cluster.
func (s *session) add(c *replication.Copy, section *entryformat.Section, meta *entryformat.Metadata) error {
	const commandSize = 64
	size := len(section.Metadata) + len(section.Body) + len(c.From) + replication.CopyOverhead + commandSize
	if s.frames == nil {
		s.frames = client.NewFrames()
	}
	start := len(s.frames.Bytes)
	b := protocol.BeginSend(slices.Grow(s.frames.Bytes, size), &protocol.Send{
		ProducerID: s.pipe.ID(), SequenceID: meta.SequenceID, HighestSequenceID: meta.HighestSequenceID,
		NumMessages: meta.NumMessages, IsChunk: meta.Chunks > 1,
	})
	b = c.Append(b, section)
	protocol.EndSend(b[start:])
	if most := s.pipe.MaxMessageSize(); len(b)-start > protocol.MaxFrameSize(most) || s.wouldBeDiscarded(section, meta) {
		return fmt.Errorf("%w: the entry %s has %d bytes, and maxMessageSize is %d there", errRefused, c.Position, len(b)-start, most)
	}
	s.frames.Bytes = b

	e := sentEntry{
		expected: receipt{sequence: meta.SequenceID}, through: c.Position, size: int32(len(b) - start), messages: meta.NumMessages,
	}
	if s.bySource {
		e.expected = receipt{uint64(c.Position.Ledger), uint64(c.Position.Entry)}
	}
	if !s.replicator.topic.name.IsPersistent() { // nothing is sent again, so receipts do not matter
		s.replicator.lastUsed = time.Now()
		s.replicator.out.Add(s.replicator.lastUsed, int64(e.messages), int64(e.size))
		return nil
	}
	if s.inFlight() == 0 {
		s.progress = time.Now()
	}
	if s.head > 0 && s.head >= len(s.sent)/2 && len(s.sent) == cap(s.sent) {
		s.sent, s.head = s.sent[:copy(s.sent, s.sent[s.head:])], 0
	}
	s.sent, s.bytes = append(s.sent, e), s.bytes+int(e.size)
	return nil
}

// wouldBeDiscarded reports a message that is within the limit here and just above it there. The other cluster would store it, and
// its Java consumers would acknowledge it as corrupt.
func (s *session) wouldBeDiscarded(section *entryformat.Section, meta *entryformat.Metadata) bool {
	size := len(section.Body)
	return meta.Chunks <= 1 && size > s.pipe.MaxMessageSize() && size <= s.replicator.manager.maxMessageSize
}

func (s *session) flush() {
	if s.frames != nil {
		s.pipe.Write(s.frames)
		s.frames = nil
	}
}

// markerSequence tells the receipts of markers from those of entries. A Pulsar may answer a duplicate before an earlier marker.
const markerSequence = 1<<63 - 2

// sendMarker calls done when the marker has its receipt, or the session ends.
func (s *session) sendMarker(m *replication.Marker, done func(ok bool)) {
	r, frames := s.replicator, client.NewFrames()
	b := protocol.BeginSend(frames.Bytes, &protocol.Send{ProducerID: s.pipe.ID(), SequenceID: markerSequence, Marker: true})
	b, err := m.Append(b, r.manager.cluster, r.peer.name, time.Now())
	if err != nil {
		done(false)
		return
	}
	protocol.EndSend(b)
	frames.Bytes, s.markers = b, append(s.markers, done)
	s.pipe.Write(frames)
}

// mostKept bounds the room for entries in flight that a session keeps after a burst.
const mostKept = 1 << 15

var (
	errReceipt = errors.New("a receipt is not that of the oldest entry without one")
	// errEarlierLog ends a session whose Pulsar drops entries that it has never stored. It keeps the highest position for each name
	// of a producer, also that of an earlier cluster of our name. The next session has a name of its own.
	errEarlierLog = errors.New("it takes new entries for duplicates of those that an earlier cluster of this name has sent")
)

// confirmed is what some receipts have confirmed.
type confirmed struct {
	through         ledger.Position
	messages, bytes int64
}

// takeReceipts matches those that have come. After an error the session is useless.
func (s *session) takeReceipts() (c confirmed, err error) {
	s.inbox.Lock()
	s.taken, s.inbox.receipts = s.inbox.receipts, s.taken[:0]
	s.inbox.Unlock()
	if !s.replicator.topic.name.IsPersistent() {
		return c, nil
	}
	for _, got := range s.taken {
		if got.Sequence == markerSequence && len(s.markers) > 0 {
			s.markers[0](true)
			s.markers = slices.Delete(s.markers, 0, 1)
			continue
		}
		if err = s.check(got); err != nil {
			break
		}
		e := &s.sent[s.head]
		c = confirmed{e.through, c.messages + int64(e.messages), c.bytes + int64(e.size)}
		s.head++
	}
	s.bytes -= int(c.bytes)
	if s.inFlight() == 0 {
		s.sent, s.head = s.sent[:0], 0
		if cap(s.sent) > mostKept {
			s.sent, s.taken = nil, nil
		}
	}
	return c, err
}

// check matches a receipt with the oldest entry that has none.
func (s *session) check(got client.Receipt) error {
	r, names := s.replicator, receipt{sequence: got.Sequence}
	if s.bySource {
		names.highest = got.Highest
	}
	switch duplicate := got.Position.Entry < 0; {
	case s.inFlight() == 0 || s.sent[s.head].expected != names:
		return errReceipt
	case duplicate && s.toPulsar && s.bySource && !s.renamed && !r.accepted:
		return errEarlierLog
	case !duplicate && !s.hasStored:
		s.hasStored = true
		r.firstStored(s, ledger.Position{Ledger: ledger.ID(got.Position.Ledger), Entry: ledger.EntryID(got.Position.Entry)})
	}
	return nil
}

func (s *session) close() {
	s.pipe.Close()
	for _, done := range s.markers {
		done(false)
	}
}
