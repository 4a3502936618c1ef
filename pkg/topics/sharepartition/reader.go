package sharepartition

import (
	"errors"
	"math"
	"time"

	"geminga/pkg/kafkalog/kafkabatch"
	"geminga/pkg/kafkalog/offsetlog"
)

// storePatience is how long a fetch waits for an object store. The read then goes on by itself, for a later fetch.
const storePatience = 50 * time.Millisecond

// firstRead is the size of a read while that of the records is not known.
const firstRead = 64 << 10

var errStoreIsSlow = errors.New("the read from the object store goes on")

// reader reads the log for all members. It remembers where it has stopped, which saves a search.
type reader struct {
	next      offsetlog.Position
	upTo      int64 // next is also the place of the offsets before this one
	perRecord int64 // bytes
	ahead     *offsetlog.Ahead
	stretches []stretch // scratch
}

func (r *reader) forget() { r.next, r.upTo, r.ahead = offsetlog.Position{}, 0, nil }

func (r *reader) positionOf(offset int64) offsetlog.Position {
	if r.next.Offset == offset || r.next.Offset < offset && offset < r.upTo {
		return r.next
	}
	return offsetlog.Position{Offset: offset}
}

func (r *reader) sizeOf(records int64, bytes int) int {
	if r.perRecord == 0 {
		return min(firstRead, bytes)
	}
	return int(min(records*r.perRecord, int64(bytes)))
}

// read returns the entries from the one with an offset on. It is never cut short, since they must be released.
func (r *reader) read(log *offsetlog.Log, offset int64, f *Fetch) (got offsetlog.Fetched, err error) {
	from, size := r.positionOf(offset), r.sizeOf(f.MaxRecords-f.Records, f.MaxBytes-f.Bytes)
	if log.UsesStore() {
		if err := r.awaitStore(log, from, size, f.Committed); err != nil {
			return got, err
		}
	}
	got, ok := r.ahead.Take(from.Offset, f.Committed)
	r.ahead = nil
	if ok {
		return got, nil
	}
	return readLog(log, from, size, f.Committed)
}

func readLog(log *offsetlog.Log, from offsetlog.Position, size int, committed bool) (got offsetlog.Fetched, err error) {
	answered := make(chan struct{})
	log.Read(from, size, committed, func(read offsetlog.Fetched, failed error) {
		got, err = read, failed
		close(answered)
	})
	<-answered
	return got, err
}

func (r *reader) awaitStore(log *offsetlog.Log, from offsetlog.Position, size int, committed bool) error {
	if !r.ahead.Reads(from.Offset, committed) {
		r.ahead = log.ReadAhead(from, size, committed, &offsetlog.AheadBudget{Bytes: math.MaxInt64})
	}
	select {
	case <-r.ahead.Done():
	default:
		over := time.NewTimer(storePatience - time.Since(r.ahead.Began))
		defer over.Stop()
		select {
		case <-r.ahead.Done():
		case <-over.C:
			return errStoreIsSlow
		}
	}
	if err := r.ahead.Err(); err != nil && !errors.Is(err, offsetlog.ErrOutOfRange) {
		r.ahead = nil
		return err
	}
	return nil
}

// stopAfter notes that the group has got to the end of so many entries of a read.
func (r *reader) stopAfter(read *offsetlog.Fetched, n int) {
	if len(read.Entries) == 0 || read.IsGap() {
		return
	}
	r.next, r.upTo = read.After(n), 0
	entry := read.Entries[min(n, len(read.Entries)-1)].Payload.Data
	first, next, _ := kafkabatch.Offsets(entry)
	if n < len(read.Entries) {
		r.upTo = next
	}
	r.perRecord = int64(len(entry))/max(1, next-first) + 1
}

// readAhead begins the next read of a group that is more than a fetch behind.
func (r *reader) readAhead(log *offsetlog.Log, offset int64, f *Fetch) {
	if r.ahead == nil && log.Tail().Limit(f.Committed)-offset > f.MaxRecords {
		r.ahead = log.ReadAhead(r.positionOf(offset), r.sizeOf(f.MaxRecords, f.MaxBytes), f.Committed, f.ReadAhead)
	}
}

// stretch is consecutive offsets that have records.
type stretch struct{ first, next int64 }

// appendStretches appends those of a batch, which may be empty. Only after a compaction is there more than one.
func appendStretches(all []stretch, batch []byte) []stretch {
	if len(batch) == 0 {
		return all
	}
	h := kafkabatch.HeaderOf(batch)
	whole := stretch{h.BaseOffset, h.BaseOffset + int64(h.LastOffsetDelta) + 1}
	switch {
	case h.Control || h.Records == 0:
		return all
	case h.Records > h.LastOffsetDelta:
		return append(all, whole)
	}
	found := all
	err := kafkabatch.Records(batch, func(r kafkabatch.Record) {
		offset := h.BaseOffset + int64(r.Index)
		if n := len(found); n > len(all) && found[n-1].next == offset {
			found[n-1].next++
		} else {
			found = append(found, stretch{offset, offset + 1})
		}
	})
	if err != nil { // the member has to learn that the batch is damaged
		return append(all, whole)
	}
	return found
}
