package sharedlog

import (
	"geminga/pkg/log/ledgerlist"
	"geminga/pkg/storage/ledger"
)

// Bytes returns the size of segment i.
func (s Snapshot) Bytes(i int) int64 {
	if i == len(s.Segments)-1 {
		return s.OpenBytes.Load()
	}
	return s.Segments[i+1].offset - s.Segments[i].offset
}

// ExactBytes returns the size of segment i, or unknownSize. It is for the topic's executor, on which the last one does not grow.
func (s Snapshot) ExactBytes(i int) int64 {
	if i < len(s.Segments)-1 && s.Segments[i].Bytes == 0 {
		return UnknownSize
	}
	return s.Bytes(i)
}

// BytesFrom returns the size of the segments from i on.
func (s Snapshot) BytesFrom(i int) int64 {
	return s.Open().offset + s.OpenBytes.Load() - s.Segments[i].offset
}

// EndMark returns the size mark of the current ledger's last entry.
func (s Snapshot) EndMark() ledgerlist.Mark {
	return ledgerlist.Mark{At: s.LastOf(len(s.Segments) - 1), Value: s.OpenBytes.Load()}
}

// BytesSince returns what this owner has added since an endMark, as far as it is not trimmed.
func (s Snapshot) BytesSince(end ledgerlist.Mark) int64 {
	i := s.Find(end.At.Ledger)
	if s.Segments[i].Ref.ID != end.At.Ledger {
		return s.BytesFrom(i)
	}
	return s.BytesFrom(i) - end.Value
}

// BytesAfter estimates the size of the entries after p.
func (s Snapshot) BytesAfter(p ledger.Position) int64 {
	if !p.Less(s.Last()) {
		return 0
	}
	p = s.Next(p)
	i := s.Find(p.Ledger)
	passed := int64(float64(s.Bytes(i)) * float64(p.Entry) / float64(max(1, s.Size(i))))
	return s.BytesFrom(i) - passed
}

// UnknownSize is the size of a ledger whose owner crashed before it was recorded.
const UnknownSize = -1
