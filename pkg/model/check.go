package model

import "slices"

// Delivered is a record as a client has got it.
type Delivered struct {
	Key, Value string
	Offset     int64 // -1 for Pulsar's clients
}

// Check compares what a reader has got, from its position to the end of the partition, with the model. It returns those records.
func (m *Model) Check(r *Reader, p *Partition, got []Delivered) (records []*Record) {
	m.Test.Helper()
	for _, d := range got {
		record := m.Identify(r, p, d)
		if len(records) > 0 && records[len(records)-1].Number >= record.Number {
			m.Test.Fatalf("the %s %s got %v after %v", r.Kind, r.Name, record, records[len(records)-1])
		}
		m.LearnOffset(p, record, d.Offset)
		records = append(records, record)
	}
	for _, record := range p.Records[r.Places[p.Index].Next:] {
		switch passed := len(records) > 0 && record.Number < records[len(records)-1].Number; {
		case record.Is(Open):
			return records
		case !r.isOwedIfCommitted(p, record) || slices.Contains(records, record):
		case record.Is(Committed):
			m.Test.Fatalf("the %s %s misses %v of %s; it got %v", r.Kind, r.Name, record, p.Name.Local, records)
		case record.Is(Unknown) && passed:
			record.Txn.Outcome = Aborted
		}
	}
	return records
}

// Identify returns the record that a reader has got, which must be one that it may get.
func (m *Model) Identify(r *Reader, p *Partition, d Delivered) *Record {
	m.Test.Helper()
	i := slices.IndexFunc(p.Records, func(r *Record) bool { return r.Value == d.Value && r.Key == d.Key })
	if i < 0 {
		m.Test.Fatalf("the %s %s got %.40q with the key %q from %s, which nobody has sent", r.Kind, r.Name, d.Value, d.Key, p.Name.Local)
	}
	record := p.Records[i]
	if record.Is(Unknown) {
		record.Txn.Outcome = Committed
	}
	if !record.Is(Committed) {
		m.Test.Fatalf("the %s %s got %v of a transaction that has not committed", r.Kind, r.Name, record)
	}
	return record
}

// LearnOffset fails if a record or an offset is given a second meaning. A negative offset is none.
func (m *Model) LearnOffset(p *Partition, r *Record, offset int64) {
	m.Test.Helper()
	switch other := p.ByOffset[offset]; {
	case offset < 0:
		return
	case other != nil && other != r:
		m.Test.Fatalf("the offset %d of %s names %v, and has named %v", offset, p.Name.Local, r, other)
	case r.Offset >= 0 && r.Offset != offset:
		m.Test.Fatalf("%v of %s now has the offset %d", r, p.Name.Local, offset)
	}
	r.Offset, p.ByOffset[offset] = offset, r
}
