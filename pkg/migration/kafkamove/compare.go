package kafkamove

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"math"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/kafkaimport"
)

// The kinds of faults.
const (
	lacking = iota
	differing
	surplus
	undeleted
)

var faultNames = [...]string{
	lacking:   "Geminga lacks records.",
	differing: "Records differ.",
	surplus:   "Geminga has records that Kafka does not.",
	undeleted: "Geminga has keys that Kafka has deleted. Their tombstones were removed before they were copied.",
}

type fault struct{ count, first int64 }

// outcome is that of one partition.
type outcome struct {
	records int64 // Kafka's
	faults  [len(faultNames)]fault
}

func (o *outcome) note(kind int, offset int64) { o.faults[kind].add(offset) }

func (f *fault) add(offset int64) {
	if f.count == 0 || offset < f.first {
		f.first = offset
	}
	f.count++
}

type record struct {
	kafkabatch.Record
	offset  int64
	aborted bool
	batch   *kafkabatch.Header
}

func (r *record) equals(o *record) bool {
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	return r.aborted == o.aborted && r.Timestamp == o.Timestamp && same(r.Key, o.Key) && same(r.Value, o.Value) &&
		bytes.Equal(r.EncodedHeaders(), o.EncodedHeaders())
}

// records are those of one side between two offsets.
type records struct {
	fetch       func() ([]kafkaimport.Batch, error) // returns none at the end
	from, until int64                               // from rises when the log's start does
	batches     []kafkaimport.Batch
	decoded     []record // they come before batches
	err         error
}

// noRecord is the offset of what peek returns at the end.
const noRecord = math.MaxInt64

// batch returns the next one that is not decoded and no marker, or nil.
func (r *records) batch() *kafkaimport.Batch {
	for r.err == nil {
		if len(r.batches) == 0 {
			r.batches, r.err = r.fetch()
		}
		if len(r.batches) == 0 {
			break
		}
		if !kafkabatch.HeaderOf(r.batches[0].Data).Control {
			return &r.batches[0]
		}
		r.batches = r.batches[1:]
	}
	return nil
}

func (r *records) peek() *record {
	for len(r.decoded) == 0 {
		b := r.batch()
		if b == nil {
			return &record{offset: noRecord}
		}
		r.batches = r.batches[1:]
		if h := kafkabatch.HeaderOf(b.Data); h.Records > 0 {
			r.err = kafkabatch.Records(b.Data, func(one kafkabatch.Record) {
				if offset := h.BaseOffset + int64(one.Index); r.from <= offset && offset < r.until {
					r.decoded = append(r.decoded, record{one, offset, b.Aborted, &h})
				}
			})
		}
	}
	return &r.decoded[0]
}

func (r *records) drop() { r.decoded = r.decoded[1:] }

// comparison compares a partition with its copy. Kafka may have compacted it since, so the copy may have more. But the last value
// of each key must be the same.
type comparison struct {
	outcome
	compacted bool
	outdated  map[[sha256.Size]byte]int64 // by key, the values that only the copy has, and that nothing has replaced yet
}

func newComparison(compacted bool) *comparison {
	return &comparison{compacted: compacted, outdated: map[[sha256.Size]byte]int64{}}
}

func (c *comparison) run(source, target *records) error {
	for {
		if c.passEqualBatch(source, target) {
			continue
		}
		a, b := source.peek(), target.peek()
		if err := cmp.Or(source.err, target.err); err != nil || min(a.offset, b.offset) == noRecord {
			return err
		}
		if b.offset < a.offset {
			if b.offset >= source.from {
				c.onlyOnTarget(b)
			}
			target.drop()
			continue
		}
		c.records++
		c.replace(a)
		source.drop()
		if a.offset < b.offset {
			c.note(lacking, a.offset)
			continue
		}
		if !a.equals(b) {
			c.note(differing, a.offset)
		}
		target.drop()
	}
}

// passEqualBatch saves decoding where both sides have the same bytes.
func (c *comparison) passEqualBatch(source, target *records) bool {
	if len(source.decoded)+len(target.decoded)+len(c.outdated) > 0 {
		return false
	}
	a, b := source.batch(), target.batch()
	if a == nil || b == nil || a.Aborted != b.Aborted {
		return false
	}
	h := kafkabatch.HeaderOf(a.Data)
	if h != kafkabatch.HeaderOf(b.Data) || h.BaseOffset < max(source.from, target.from) ||
		!bytes.Equal(kafkabatch.Content(a.Data), kafkabatch.Content(b.Data)) || h.Next() > min(source.until, target.until) {
		return false
	}
	c.records += int64(h.Records)
	source.batches, target.batches = source.batches[1:], target.batches[1:]
	return true
}

func (c *comparison) onlyOnTarget(r *record) {
	switch {
	case !c.compacted:
		c.note(surplus, r.offset)
	case r.Value == nil || r.Key == nil || r.aborted:
		c.replace(r)
	default:
		c.outdated[sha256.Sum256(r.Key)] = r.offset
	}
}

func (c *comparison) replace(r *record) {
	if len(c.outdated) > 0 && r.Key != nil && !r.aborted {
		delete(c.outdated, sha256.Sum256(r.Key))
	}
}

// end takes Kafka's records after those that were compared.
func (c *comparison) end(later *records) error {
	for len(c.outdated) > 0 && later.peek().offset != noRecord {
		c.replace(later.peek())
		later.drop()
	}
	for _, offset := range c.outdated {
		c.note(undeleted, offset)
	}
	return later.err
}
