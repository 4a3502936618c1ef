package txnbuffer

import (
	"encoding/binary"
	"math/bits"
	"sync"

	"geminga/pkg/storage/ledger"
)

// Verdict says what a stamped entry is to readers. It holds for entries up to the read limit.
type Verdict uint8

// The verdicts. Readers get only what is Committed.
const (
	Committed Verdict = iota
	IsAborted
	Marker
	Trimmed // the entry was deleted while it was being read, and its outcome with it
)

const (
	chunkWords = 8
	chunkBits  = 64 * chunkWords
)

// chunk has the bits of consecutive serial numbers.
type chunk struct {
	words [chunkWords]uint64
	last  ledger.ID // holds the last of their abort markers
}

func (c *chunk) count() (n int64) {
	for _, w := range c.words {
		n += int64(bits.OnesCount64(w))
	}
	return n
}

// Aborted is the set of a topic's aborted transactions. Any goroutine may ask it. Only its Buffer changes it, and therefore reads
// it without the lock.
type Aborted struct {
	mu        sync.RWMutex
	chunks    map[uint64]chunk // by serial / chunkBits
	count     int64
	forgotten ledger.ID // up to this ledger, bits may be missing
}

// Judge returns the verdict on the entry at a position. a may be nil for the stamps of AbortedStamp and MarkerStamp.
func (a *Aborted) Judge(stamp []byte, at ledger.Position) Verdict {
	r := reader{b: stamp}
	kind, serial := r.byte(), r.number()
	if kind == kindAbortedMessage {
		return IsAborted
	}
	if kind != kindMessage && kind != kindFirst {
		return Marker
	}
	a.mu.RLock()
	defer a.mu.RUnlock()
	switch {
	case a.chunks[serial/chunkBits].words[serial%chunkBits/64]&(1<<(serial%64)) != 0:
		return IsAborted
	case at.Ledger <= a.forgotten:
		return Trimmed
	}
	return Committed
}

// Len returns how many transactions it has. A few hundred of the oldest may be trimmed already.
func (a *Aborted) Len() int64 {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.count
}

func (a *Aborted) add(serial uint64, marker ledger.ID) (index uint64) {
	c := chunk{last: marker}
	c.words[serial%chunkBits/64] = 1 << (serial % 64)
	a.merge(serial/chunkBits, c)
	return serial / chunkBits
}

// merge adds bits, and reports that the chunk has no others.
func (a *Aborted) merge(index uint64, more chunk) (same bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.chunks[index]
	a.count -= c.count()
	for i, w := range more.words {
		c.words[i] |= w
	}
	a.count += c.count()
	c.last = max(c.last, more.last)
	a.chunks[index] = c
	return c == more
}

// trim drops the chunks whose markers all lie before a ledger.
func (a *Aborted) trim(first ledger.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for index, c := range a.chunks {
		if c.last < first {
			a.count, a.forgotten = a.count-c.count(), max(a.forgotten, c.last)
			delete(a.chunks, index)
		}
	}
}

// appendChunk encodes a chunk:
//
//	index │ last │ u8, a bit for each word that is not 0 │ those words, u64
func (a *Aborted) appendChunk(b []byte, index uint64) []byte {
	c := a.chunks[index]
	b = append(appendNumbers(b, index, uint64(c.last)), 0)
	present := len(b) - 1
	for i, w := range c.words {
		if w != 0 {
			b[present] |= 1 << i
			b = binary.LittleEndian.AppendUint64(b, w)
		}
	}
	return b
}

func (r *reader) chunk() (index uint64, c chunk) {
	index, c.last = r.number(), ledger.ID(r.number())
	present := r.byte()
	for i := range c.words {
		if present&(1<<i) != 0 {
			c.words[i] = binary.LittleEndian.Uint64(r.take(8))
		}
	}
	return index, c
}
