package subscription

import (
	"slices"

	"geminga/pkg/messaging/entryformat"
	"geminga/pkg/messaging/keyshared"
)

// keyFilter holds the hash ranges that an Exclusive consumer, usually a reader, asked for. Entries with other keys are
// skipped without being acknowledged.
type keyFilter struct {
	ranges []keyshared.Range
	hasher keyshared.Hasher
}

func newKeyFilter(r *Request) *keyFilter {
	if r.Type != Exclusive || !r.Keys.Sticky || len(r.KeyRanges) == 0 {
		return nil
	}
	return &keyFilter{ranges: r.KeyRanges}
}

func (f *keyFilter) accepts(payload []byte) bool {
	var md entryformat.Metadata
	hash := f.hasher.None()
	if entryformat.ParseMetadata(payload, &md) {
		hash = f.hasher.Hash(&md)
	}
	return slices.ContainsFunc(f.ranges, func(r keyshared.Range) bool { return r.Start <= int32(hash) && int32(hash) <= r.End })
}
