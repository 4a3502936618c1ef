package kafkabatch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// What a topic's configs may find wrong with a sound batch.
var (
	ErrNoKey     = fmt.Errorf("%w: a record of a compacted topic needs a key", ErrInvalid)
	ErrTimestamp = errors.New("a record's timestamp is too far from the broker's clock")
)

// Rules are what a topic's configs ask of a producer's batch.
type Rules struct {
	NeedsKeys bool
	// LimitsTimes says that timestamps must lie from Earliest to Latest.
	LimitsTimes      bool
	Earliest, Latest int64
	// Recompresses says that records are stored in Codec, whichever the producer has used.
	Recompresses bool
	Codec        Codec
	// Validate, if it is set, may refuse each record.
	Validate func(Record) error
}

// Checked is the result of Checker.Check.
type Checked struct {
	Header
	Inflated int // bytes that had to be inflated

	replacement []byte
	latest      int64
}

// Checker checks a producer's batches as Kafka does, so that every consumer can read what is stored. It keeps its decoders, and
// allocates nothing for most batches. The zero value is ready; it is for one goroutine at a time.
type Checker struct{ inflater inflater }

// maxKeptBuffer bounds the memory that a Checker keeps for the next batch.
const maxKeptBuffer = 4 << 20

// Check checks the header and all records. It returns ErrInflatesTooFar if it would have to inflate more than limit bytes.
// Compressing takes much longer than inflating, so with a limit below MaxInflated it returns that error too instead of changing
// the codec.
func (c *Checker) Check(batch []byte, rules Rules, limit int) (Checked, error) {
	h, err := checkHeader(batch)
	checked := Checked{Header: h}
	if err != nil {
		return checked, err
	}
	recompress := rules.Recompresses && rules.Codec != h.Codec
	if recompress && limit < MaxInflated {
		return checked, ErrInflatesTooFar
	}
	body, err := c.inflater.inflate(h.Codec, batch[headerSize:], limit)
	if cap(c.inflater.out) > maxKeptBuffer {
		c.inflater.out = nil
	}
	if err != nil {
		return checked, err
	}
	if h.Codec != None {
		checked.Inflated = len(body)
	}
	facts, err := checkRecords(&h, body)
	if err == nil {
		err = rules.check(facts)
	}
	if err == nil && rules.Validate != nil {
		err = rules.validate(&h, body)
	}
	checked.latest = facts.latest
	if err == nil && recompress {
		checked.replacement, err = recompressed(batch, body, rules.Codec)
	}
	return checked, err
}

func (r *Rules) check(facts recordFacts) error {
	switch {
	case r.NeedsKeys && facts.keyless:
		return ErrNoKey
	case r.LimitsTimes && (facts.earliest < r.Earliest || facts.latest > r.Latest):
		return ErrTimestamp
	}
	return nil
}

func (r *Rules) validate(h *Header, body []byte) (err error) {
	_ = eachRecord(h, body, func(record Record) { // they are sound
		if err == nil {
			err = r.Validate(record)
		}
	})
	return err
}

func recompressed(batch, body []byte, codec Codec) ([]byte, error) {
	out, err := appendDeflated(slices.Clone(batch[:headerSize]), codec, body)
	if err != nil {
		return nil, err
	}
	out[atAttributes+1] = out[atAttributes+1]&^codecMask | byte(codec)
	putLengthAndChecksum(out)
	return out, nil
}

// ToStore returns the batch to be stored for the one that was checked, and may change that in place. As in Kafka, its header then
// has the largest timestamp of its records, and does not claim that the time is a broker's. replaced says that the result is
// other memory.
func (c *Checked) ToStore(batch []byte) (_ []byte, replaced bool) {
	if c.replacement != nil {
		batch = c.replacement
	}
	if c.MaxTimestamp != c.latest || c.AppendTime {
		batch[atAttributes+1] &^= appendTimeBit
		binary.BigEndian.PutUint64(batch[atMaxTimestamp:], uint64(c.latest))
		putLengthAndChecksum(batch)
	}
	return batch, c.replacement != nil
}
