package dedup

import (
	"hash/crc32"
	"math"
	"slices"

	"geminga/pkg/messaging/entryformat"
)

// entry is what deduplication reads of an entry.
type entry struct {
	md       entryformat.Metadata
	body     []byte
	progress progress
	// scattered marks a batch that names only its first sequence id, and whose other ids have gaps or are hidden by
	// compression or encryption. Another key's batch may fill the gaps later, so its progress ends at its first id.
	scattered bool
}

func (e *entry) parse(payload []byte) bool {
	var section entryformat.Section
	if section.Parse(payload) != nil || e.md.Parse(section.Metadata) != nil {
		e.md = entryformat.Metadata{}
		return false
	}
	e.body = section.Body
	return true
}

// measure sets the progress. Sequence ids that are negative as Java sees them have no order, and make none.
func (e *entry) measure(first, highest uint64, messages int32) {
	last := max(first, highest)
	if last > math.MaxInt64 {
		e.progress = noProgress()
		return
	}
	e.progress = progress{sequenceMark{int64(last), chunkMark(&e.md)}, int64(last)}
	if highest != 0 || messages <= 1 || last > math.MaxInt64-math.MaxInt32 {
		return
	}
	if e.md.Encrypted || e.md.Compressed() {
		e.scattered = true
		return
	}
	reach, consecutive := entryformat.SequenceIDs(e.progress.sequence, messages, e.body)
	if consecutive {
		e.progress.reach = reach
	}
	e.scattered = reach > e.progress.reach
}

// overtakes reports a message that the Go client sends at once, ahead of the batch that it is filling.
func (e *entry) overtakes() bool {
	return !e.md.Batch && (e.md.DeliverAt != 0 || e.md.ReplicateTo)
}

// maxInspectedBatch bounds the time that a topic spends on decompressing a batch that may be a duplicate.
const maxInspectedBatch = 1 << 20

// highestID returns the highest sequence id of a scattered batch, if it can be read. It allocates for a compressed one.
func (e *entry) highestID() (id int64, known bool) {
	if e.md.Encrypted || e.md.Compressed() && e.md.UncompressedSize > maxInspectedBatch {
		return 0, false
	}
	body, err := entryformat.Decompress(e.md.Compression, e.body, e.md.UncompressedSize)
	if err != nil {
		return 0, false
	}
	id, _ = entryformat.SequenceIDs(e.progress.sequence, e.md.NumMessages, body)
	return id, true
}

// fingerprint identifies a batch by its first sequence id and its messages.
func (e *entry) fingerprint() uint64 {
	return uint64(e.progress.sequence)<<32 | uint64(crc32.Checksum(e.body, castagnoli))
}

// maxFingerprints covers the 1,000 messages that a Go producer has without a receipt by default, in batches of two.
const maxFingerprints = 512

// fingerprints are those of a producer's latest scattered batches. They tell a resend from a new batch that begins alike.
type fingerprints struct {
	ring     []uint64
	oldest   int
	inFlight int // the newest so many are not stored yet
}

func (f *fingerprints) add(fingerprint uint64) {
	f.inFlight++
	if len(f.ring) < maxFingerprints {
		f.ring = append(f.ring, fingerprint)
		return
	}
	f.ring[f.oldest], f.oldest = fingerprint, (f.oldest+1)%maxFingerprints
}

func (f *fingerprints) contains(fingerprint uint64) bool { return slices.Contains(f.ring, fingerprint) }

// stored returns the newest fingerprints of stored batches, at most so many, the oldest first.
func (f *fingerprints) stored(most int) []uint64 {
	end := max(0, len(f.ring)-f.inFlight)
	return slices.Concat(f.ring[f.oldest:], f.ring[:f.oldest])[max(0, end-most):end]
}
