package browse

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"geminga/pkg/log/managedledger"
	"geminga/pkg/storage/ledger"
)

// storedLog is all that a topic stores. The entries of its log are numbered from 0. Those before, which only compaction has kept,
// have negative numbers.
type storedLog struct {
	whole     managedledger.View
	compacted managedledger.View
	older     int64 // how many have negative numbers; -1: not counted yet
}

type entry struct {
	number   int64
	position ledger.Position
	payload  []byte
}

const (
	readBytes   = 1 << 20
	readEntries = 512
	// maxBlock bounds what is held in order to go through it backward.
	maxBlock = 8 << 20
)

func newStoredLog(v managedledger.View) *storedLog { return &storedLog{v.Uncompacted(), v, -1} }

func (l *storedLog) end() Place { return placeOf(l.whole.Position(l.whole.Len()), 0) }

// first returns the lowest number.
func (l *storedLog) first(ctx context.Context) (_ int64, err error) {
	if l.older < 0 {
		l.older, err = l.searchCompacted(ctx, l.whole.Position(0))
	}
	return -l.older, err
}

// searchCompacted counts the compacted entries before a position.
func (l *storedLog) searchCompacted(ctx context.Context, p ledger.Position) (low int64, _ error) {
	if l.compacted.Compacted == nil {
		return 0, nil
	}
	for high := l.compacted.Compacted.Entries; low < high; {
		middle := (low + high) / 2
		found, err := fetch(ctx, &l.compacted, middle, 1)
		switch {
		case err != nil:
			return 0, err
		case found[0].position.Less(p):
			low = middle + 1
		default:
			high = middle
		}
	}
	return low, nil
}

// find returns the number of the first entry at p or after it.
func (l *storedLog) find(ctx context.Context, p ledger.Position) (int64, error) {
	if !p.Less(l.whole.Position(0)) {
		i, _ := l.whole.Find(p)
		return i, nil
	}
	first, err := l.first(ctx)
	if err != nil {
		return 0, err
	}
	n, err := l.searchCompacted(ctx, p)
	return first + n, err
}

// read returns from 1 to n entries, from number i on.
func (l *storedLog) read(ctx context.Context, i, n int64) (entries []entry, err error) {
	if i < 0 {
		entries, err = fetch(ctx, &l.compacted, l.older+i, min(n, -i))
	} else {
		entries, err = fetch(ctx, &l.whole, i, min(n, l.whole.Len()-i))
	}
	for j := range entries {
		entries[j].number = i + int64(j)
	}
	return entries, err
}

func fetch(ctx context.Context, v *managedledger.View, i, n int64) ([]entry, error) {
	limits := ledger.Limits{Entries: int(n), Bytes: readBytes}
	if cached := v.Cached(i, limits); len(cached) > 0 {
		return copyAndRelease(cached), nil
	}
	var entries []entry
	done := make(chan error, 1)
	v.Fetch(i, limits, func(read []ledger.Entry, err error) {
		entries = copyAndRelease(read)
		done <- err
	})
	select {
	case err := <-done:
		return entries, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func copyAndRelease(read []ledger.Entry) (entries []entry) {
	for _, e := range read {
		entries = append(entries, entry{position: e.Position, payload: bytes.Clone(e.Payload.Data)})
		e.Payload.Release()
	}
	return entries
}

// forward yields the entries from number i on. Its reads start small, because most pages need few.
func (l *storedLog) forward(ctx context.Context, i int64) iter.Seq2[entry, error] {
	return func(yield func(entry, error) bool) {
		for n := int64(16); i < l.whole.Len(); n = min(2*n, readEntries) {
			entries, err := l.read(ctx, i, n)
			if err != nil {
				yield(entry{}, err)
				return
			}
			for _, e := range entries {
				if !yield(e, nil) {
					return
				}
			}
			i += int64(len(entries))
		}
	}
}

// backward yields the entries before number end, the last first.
func (l *storedLog) backward(ctx context.Context, end int64) iter.Seq2[entry, error] {
	return func(yield func(entry, error) bool) {
		for n := int64(4); ; {
			block, size, err := l.blockBefore(ctx, end, n)
			if err != nil {
				yield(entry{}, err)
			}
			if err != nil || len(block) == 0 {
				return
			}
			for _, e := range slices.Backward(block) {
				if !yield(e, nil) {
					return
				}
			}
			end, n = block[0].number, max(1, min(2*n, readEntries, int64(len(block)*readBytes/size)))
		}
	}
}

// blockBefore returns at most n entries that end just before a number, or none at the beginning of the topic.
func (l *storedLog) blockBefore(ctx context.Context, end, n int64) (block []entry, size int, err error) {
	var first int64
	if end <= 0 {
		if first, err = l.first(ctx); err != nil {
			return nil, 0, err
		}
	}
	for i := max(first, end-n); i < end; {
		if size > maxBlock { // the entries are larger than those after them
			i, block, size = end-1, nil, 0
		}
		entries, err := l.read(ctx, i, end-i)
		if err != nil {
			return nil, 0, err
		}
		for _, e := range entries {
			size += len(e.payload)
		}
		block, i = append(block, entries...), i+int64(len(entries))
	}
	return block, max(1, size), nil
}
