package kafkaimport

import (
	"encoding/binary"
	"fmt"

	"geminga/pkg/kafkalog/kafkabatch"
)

// TransactionalID marks a Produce that carries stretches. MaxVersion is the last one that names topics.
const (
	TransactionalID = "\x00geminga.import"
	MaxVersion      = 12
)

// The encoding of a stretch. Its format stands where a batch has its version, so a broker that knows no stretches refuses one.
//
//	After i64 │ Start i64 │ format u8 │ Until i64 │ length u16 │ Source │ for each batch: aborted u8 │ batch
const (
	format    = 0x81
	fixedSize = 27
)

// maxOffset leaves room for the records that follow the move.
const maxOffset = 1 << 62

// Stretch is all that the source has between two offsets. One without batches and gaps only asks for the partition's end.
type Stretch struct {
	Source  string // see Mark
	After   int64  // the end that the partition must have
	Start   int64  // if it lies beyond After, the partition then begins there
	Until   int64  // its new end
	Batches []Batch
}

// Batch is one that kafkabatch.Cut has returned.
type Batch struct {
	Data    []byte
	Aborted bool // its records belong to an aborted transaction
}

// Encode returns what stands in the place of a partition's records.
func (s *Stretch) Encode() []byte {
	size, be := fixedSize+len(s.Source), binary.BigEndian
	for _, b := range s.Batches {
		size += 1 + len(b.Data)
	}
	out := be.AppendUint64(make([]byte, 0, size), uint64(s.After))
	out = append(be.AppendUint64(out, uint64(s.Start)), format)
	out = be.AppendUint64(out, uint64(s.Until))
	out = append(be.AppendUint16(out, uint16(len(s.Source))), s.Source...)
	for _, b := range s.Batches {
		var aborted byte
		if b.Aborted {
			aborted = 1
		}
		out = append(append(out, aborted), b.Data...)
	}
	return out
}

var errMalformed = fmt.Errorf("%w: it is not what geminga migrate of this version sends", kafkabatch.ErrInvalid)

// Decode is the reverse of Encode. The batches alias data.
func Decode(data []byte) (s Stretch, err error) {
	be := binary.BigEndian
	if len(data) < fixedSize || data[16] != format || len(data) < fixedSize+int(be.Uint16(data[25:])) {
		return s, errMalformed
	}
	end := fixedSize + int(be.Uint16(data[25:]))
	s = Stretch{
		After: int64(be.Uint64(data)), Start: int64(be.Uint64(data[8:])), Until: int64(be.Uint64(data[17:])),
		Source: string(data[fixedSize:end]),
	}
	if s.After < 0 || s.Until < max(s.After, s.Start) || s.Until > maxOffset {
		return s, errMalformed
	}
	s.Batches, err = decodeBatches(data[end:], s.Until)
	return s, err
}

func decodeBatches(data []byte, until int64) (all []Batch, _ error) {
	for next := int64(0); len(data) > 0; {
		batch, rest, err := kafkabatch.Cut(data[1:])
		if err != nil {
			return nil, err
		}
		if batch == nil {
			return nil, errMalformed
		}
		h, aborted := kafkabatch.HeaderOf(batch), data[0] != 0
		if h.BaseOffset < next || h.Next() > until || aborted && (h.Control || !h.Transactional) {
			return nil, fmt.Errorf("offset %d: %w", h.BaseOffset, errMalformed)
		}
		all = append(all, Batch{batch, aborted})
		data, next = rest, h.Next()
	}
	return all, nil
}

// Checked is a stretch as a topic stores it.
type Checked struct {
	Source              string
	After, Start, Until int64
	Runs                []Run
}

// Run is a batch in which every offset has a record. Consumers of both protocols, compaction and replication then need not know
// where it has come from.
type Run struct {
	Batch
	Latest int64 // its largest timestamp
}

// Check reads all records. Runs can be larger than their batch, so it ends the stretch early when they have room bytes.
func (s *Stretch) Check(checker *kafkabatch.Checker, room int) (Checked, error) {
	c := Checked{Source: s.Source, After: s.After, Start: s.Start, Until: s.Until}
	for i, b := range s.Batches {
		h := kafkabatch.HeaderOf(b.Data)
		err := checker.Runs(b.Data, max(s.After, s.Start), func(run []byte, latest int64) {
			c.Runs = append(c.Runs, Run{Batch{run, b.Aborted}, latest})
			room -= len(run)
		})
		if err != nil {
			return c, fmt.Errorf("offset %d: %w", h.BaseOffset, err)
		}
		if room < 0 && i < len(s.Batches)-1 {
			c.Until = h.Next()
			break
		}
	}
	return c, nil
}
