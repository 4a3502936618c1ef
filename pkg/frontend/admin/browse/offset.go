package browse

import (
	"context"

	"geminga/pkg/kafkalog/kafkabatch"
)

// findOffset returns the place of the first message that has an offset or a later one.
func (l *storedLog) findOffset(ctx context.Context, offset int64) (Place, error) {
	first, err := l.first(ctx)
	if err != nil {
		return Place{}, err
	}
	place := l.end()
	var found *entry
	var before int64 // the messages of that entry that precede the offset
	for low, high := first, l.whole.Len(); low < high; {
		middle := low + (high-low)/2
		entries, err := l.read(ctx, middle, 1)
		if err != nil {
			return Place{}, err
		}
		switch from, next, ok := kafkabatch.Offsets(entries[0].payload); {
		case !ok || next <= offset:
			low = middle + 1
		default:
			high, found, before = middle, &entries[0], offset-from
		}
	}
	if found == nil {
		return place, nil
	}
	u, err := l.unpack(ctx, *found)
	if err != nil {
		return Place{}, err
	}
	// A batch that cannot be unpacked is one message, which must not be passed over.
	return placeOf(found.position, int(max(0, min(before, int64(u.count)-1)))), nil
}
