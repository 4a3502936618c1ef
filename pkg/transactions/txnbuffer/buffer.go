package txnbuffer

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"geminga/pkg/storage/ledger"
	"geminga/pkg/transactions/txn"
)

// MaxOpen bounds the open transactions of a topic, and so its snapshots.
const MaxOpen = 10_000

// pageChunks is the number of chunks at which they move from the snapshot to a page. They then take at most 20 KiB.
const pageChunks = 256

// ErrTooMany says that a topic has MaxOpen open transactions.
var ErrTooMany = errors.New("too many open transactions")

// Open is a transaction that has stored entries and no stored marker.
type Open struct {
	ID          txn.ID
	Producer    txn.Producer
	First       ledger.Position
	FirstOffset int64

	serial uint64
}

// writer is a transaction that may write.
type writer struct {
	producer txn.Producer
	serial   uint64 // 0 until its first write
}

// Buffer has two sides. Begin, Write and End decide what is appended to the log, and run ahead of it by the entries in flight.
// Stored follows the log, and only its side is in snapshots.
type Buffer struct {
	writers    map[txn.ID]writer
	producers  map[int64]txn.ID // the newest writer of each of Kafka's producers
	lastSerial uint64           // given out
	inFlight   int              // messages
	paging     bool             // a page is in flight

	open         []Open // by serial, which is the order of their first entries
	storedSerial uint64
	aborted      *Aborted
	unpaged      map[uint64]struct{} // chunks that have bits which no page has
	pages        []ledger.Position
	trimmed      ledger.ID // see Trim
}

// New returns the Buffer of a topic that has had no transactions.
func New() *Buffer {
	return &Buffer{
		writers: map[txn.ID]writer{}, producers: map[int64]txn.ID{},
		aborted: &Aborted{chunks: map[uint64]chunk{}}, unpaged: map[uint64]struct{}{},
	}
}

// Aborted returns the set that readers ask.
func (b *Buffer) Aborted() *Aborted { return b.aborted }

// Begin lets a transaction write, after its coordinator has agreed. It does nothing for one that may already.
func (b *Buffer) Begin(id txn.ID, p txn.Producer) error {
	switch {
	case b.MayWrite(id):
	case len(b.writers) >= MaxOpen:
		return ErrTooMany
	default:
		b.addWriter(id, writer{producer: p})
	}
	return nil
}

func (b *Buffer) addWriter(id txn.ID, w writer) {
	b.writers[id] = w
	if w.producer.Kafka {
		b.producers[w.producer.ID] = id
	}
}

// MayWrite reports that a transaction has begun and not ended.
func (b *Buffer) MayWrite(id txn.ID) bool {
	_, ok := b.writers[id]
	return ok
}

// OfProducer returns the transaction in which one of Kafka's producers may write, and its epoch.
func (b *Buffer) OfProducer(producer int64) (id txn.ID, epoch int16, ok bool) {
	id, ok = b.producers[producer]
	return id, b.writers[id].producer.Epoch, ok
}

// Write appends the stamp for the next entry of a transaction that may write. The caller must add that entry to the log.
func (b *Buffer) Write(stamp []byte, id txn.ID) []byte {
	b.inFlight++
	w := b.writers[id]
	if w.serial != 0 {
		return appendNumbers(append(stamp, kindMessage), w.serial)
	}
	b.lastSerial++
	w.serial = b.lastSerial
	b.writers[id] = w
	return appendOwner(appendNumbers(append(stamp, kindFirst), w.serial), id, w.producer)
}

// End ends a transaction, known or not, and returns the stamp of its marker, which the caller must add to the log. The marker is
// a control batch if control names one of Kafka's producers. It names none if that would fall into the producer's next
// transaction.
func (b *Buffer) End(e txn.End) (stamp []byte, control txn.Producer) {
	w := b.writers[e.ID]
	delete(b.writers, e.ID)
	if control = cmp.Or(e.Producer, w.producer); control.Kafka {
		if newest, ok := b.producers[control.ID]; newest == e.ID {
			delete(b.producers, control.ID)
		} else if ok {
			control = txn.Producer{}
		}
	}
	if e.Commit {
		return appendNumbers([]byte{kindCommit}, w.serial), control
	}
	stamp = appendNumbers([]byte{kindAbort}, w.serial)
	if len(b.unpaged) >= pageChunks && !b.paging {
		stamp, b.paging = b.appendUnpaged(stamp), true
	}
	return stamp, control
}

func (b *Buffer) appendUnpaged(out []byte) []byte {
	for _, index := range slices.Sorted(maps.Keys(b.unpaged)) {
		out = b.aborted.appendChunk(out, index)
	}
	return out
}

// Outcome is what a stored entry has done to a transaction.
type Outcome uint8

// The outcomes.
const (
	NotEnded Outcome = iota
	EndedByCommit
	EndedByAbort
)

// Stored takes the stamped entries of the log in order. offset is that of the entry's first message; it is only asked for the
// first entry of a transaction.
func (b *Buffer) Stored(stamp []byte, at ledger.Position, offset func() int64) (Outcome, error) {
	r := reader{b: stamp}
	switch kind, serial := r.byte(), r.number(); kind {
	case kindFirst:
		id, producer := r.owner()
		b.open = append(b.open, Open{ID: id, Producer: producer, First: at, FirstOffset: offset(), serial: serial})
		b.storedSerial = serial
		fallthrough
	case kindMessage:
		b.inFlight = max(0, b.inFlight-1) // none is in flight during a replay
	case kindCommit:
		if b.close(serial) {
			return EndedByCommit, r.err()
		}
	case kindAbort:
		if r.more() {
			b.pages, b.paging = append(b.pages, at), false
			b.mergePage(&r)
		}
		if b.close(serial) {
			b.unpaged[b.aborted.add(serial, at.Ledger)] = struct{}{}
			return EndedByAbort, r.err()
		}
	case kindAbortedMessage:
	default:
		r.bad = true
	}
	return NotEnded, r.err()
}

func (b *Buffer) close(serial uint64) bool {
	i, ok := slices.BinarySearchFunc(b.open, serial, func(o Open, serial uint64) int { return cmp.Compare(o.serial, serial) })
	if ok {
		b.open = slices.Delete(b.open, i, i+1)
	}
	return ok
}

func (b *Buffer) mergePage(r *reader) {
	for r.more() {
		if index, c := r.chunk(); !r.bad && b.aborted.merge(index, c) {
			delete(b.unpaged, index)
		}
	}
}

// Open returns the open transactions, the oldest first. Readers must stop before the first entry of that one. The slice is valid
// until the next change.
func (b *Buffer) Open() []Open { return b.open }

// Writing reports that messages of transactions are in flight. Readers must then stop at the last entry that is known to be
// stored.
func (b *Buffer) Writing() bool { return b.inFlight > 0 }

// Trim forgets what lies before the log's first ledger.
func (b *Buffer) Trim(first ledger.ID) {
	if first <= b.trimmed {
		return
	}
	b.trimmed = first
	b.aborted.trim(first)
	b.pages = slices.DeleteFunc(b.pages, func(p ledger.Position) bool { return p.Ledger < first })
	maps.DeleteFunc(b.unpaged, func(index uint64, _ struct{}) bool { return b.aborted.chunks[index] == chunk{} })
}
