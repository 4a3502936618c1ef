package kafkabatch

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// Batches as another cluster has stored them. Unlike a producer's they have offsets, may be markers, and may lack records.

// compressRunsAbove is the size below which compressing a part of a batch saves too little.
const compressRunsAbove = 512

// Cut splits the first batch off the records of a Fetch, and checks its checksum. batch is nil if no whole one is left.
func Cut(records []byte) (batch, rest []byte, _ error) {
	if len(records) <= atMagic {
		return nil, records, nil
	}
	size := atLeaderEpoch + int64(binary.BigEndian.Uint32(records[atLength:]))
	if size > int64(len(records)) {
		return nil, records, nil
	}
	if err := checkFrame(records[:size]); err != nil {
		return nil, records, err
	}
	h := HeaderOf(records)
	if h.BaseOffset < 0 || h.Next() <= h.BaseOffset || h.Records < 0 || h.Records-1 > h.LastOffsetDelta {
		return nil, records, fmt.Errorf("%w: %d records from offset %d to %d", ErrInvalid, h.Records, h.BaseOffset, h.Next()-1)
	}
	return records[:size:size], records[size:], nil
}

// Next returns the offset after the batch.
func (h *Header) Next() int64 { return h.BaseOffset + int64(h.LastOffsetDelta) + 1 }

// Content returns what two clusters store alike of a batch: all but its base offset, length and leader epoch.
func Content(batch []byte) []byte { return batch[atMagic:] }

// EncodedHeaders returns the record's headers as the batch has them.
func (r *Record) EncodedHeaders() []byte { return r.headers }

// Aborts reports that a batch is the marker of an aborted transaction.
func Aborts(batch []byte) (aborts bool) {
	if HeaderOf(batch).Control {
		_ = Records(batch, func(r Record) { aborts = len(r.Key) >= 4 && r.Key[2] == 0 && r.Key[3] == 0 }) // else it is none
	}
	return aborts
}

// Runs checks the records of a batch that Cut has returned. It gives visit those from an offset on, as batches in which every
// offset has a record, each with its largest timestamp. That is the batch itself, unless compaction has removed from it.
func (c *Checker) Runs(batch []byte, from int64, visit func(run []byte, latest int64)) error {
	h := HeaderOf(batch)
	if h.Records == 0 || h.Next() <= from {
		return nil
	}
	body, err := c.inflater.inflate(h.Codec, batch[headerSize:], MaxInflated)
	if cap(c.inflater.out) > maxKeptBuffer {
		c.inflater.out = nil
	}
	if err != nil {
		return err
	}
	if h.BaseOffset < from || h.Records-1 != h.LastOffsetDelta {
		return splitRuns(batch, body, from, visit)
	}
	facts, err := checkRecords(&h, body)
	if err != nil {
		return err
	}
	if h.AppendTime {
		facts.latest = h.MaxTimestamp
	}
	visit(batch, facts.latest)
	return nil
}

// run collects records with consecutive offsets.
type run struct {
	first, count int32
	latest       int64
	body         []byte
}

func splitRuns(batch, body []byte, from int64, visit func([]byte, int64)) error {
	h := HeaderOf(batch)
	var runs []run
	err := eachRecord(&h, body, func(r Record) {
		if h.BaseOffset+int64(r.Index) < from {
			return
		}
		if n := len(runs); n == 0 || runs[n-1].first+runs[n-1].count != r.Index {
			runs = append(runs, run{first: r.Index, latest: noTimestamp})
		}
		runs[len(runs)-1].add(&r)
	})
	if err != nil {
		return err
	}
	for _, r := range runs {
		part, err := r.batch(batch)
		if err != nil {
			return err
		}
		visit(part, r.latest)
	}
	return nil
}

// add changes only the record's offset delta.
func (r *run) add(record *Record) {
	all := reader{b: record.encoded}
	fields := all.bytes()
	in := reader{b: fields[1:]}
	in.number() // the timestamp
	front := fields[:len(fields)-len(in.b)]
	in.number()
	delta := binary.AppendVarint(nil, int64(r.count))
	r.body = binary.AppendVarint(r.body, int64(len(front)+len(delta)+len(in.b)))
	r.body = append(append(append(r.body, front...), delta...), in.b...)
	r.count++
	r.latest = max(r.latest, record.Timestamp)
}

func (r *run) batch(whole []byte) ([]byte, error) {
	h, be := HeaderOf(whole), binary.BigEndian
	if len(r.body) < compressRunsAbove {
		h.Codec = None
	}
	out, err := appendDeflated(slices.Clone(whole[:headerSize]), h.Codec, r.body)
	if err != nil {
		return nil, err
	}
	out[atAttributes+1] = out[atAttributes+1]&^codecMask | byte(h.Codec)
	be.PutUint64(out, uint64(h.BaseOffset+int64(r.first)))
	be.PutUint32(out[atLastOffsetDelta:], uint32(r.count-1))
	be.PutUint64(out[atMaxTimestamp:], uint64(r.latest))
	if h.BaseSequence >= 0 {
		be.PutUint32(out[atBaseSequence:], uint32((h.BaseSequence+r.first)&math.MaxInt32))
	}
	be.PutUint32(out[atRecords:], uint32(r.count))
	putLengthAndChecksum(out)
	return out, nil
}
