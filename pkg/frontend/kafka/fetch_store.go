package kafka

import (
	"errors"
	"math"
	"time"

	"geminga/pkg/kafkalog/offsetlog"
)

// storePatience is how long a Fetch that has other things to do waits for object stores in all. A read that takes longer goes on
// by itself, and a later Fetch takes its result. So a slow store holds up no other partition.
const storePatience = 50 * time.Millisecond

var errStoreIsSlow = errors.New("the read from the object store goes on")

// readTiered is partitionReader.read for a topic that has ledgers in an object store.
func (f *fetched) readTiered(p *fetchedPartition, size int) (offsetlog.Fetched, error) {
	r := p.reader
	if !r.ahead.Reads(p.offset, p.committed) {
		r.seek(p.offset)
		r.ahead = r.log.ReadAhead(r.next, r.withinRate(size), p.committed, &offsetlog.AheadBudget{Bytes: math.MaxInt64})
	}
	if !f.waitForStore(r.ahead) {
		return offsetlog.Fetched{}, errStoreIsSlow
	}
	if err := r.ahead.Err(); err != nil && !errors.Is(err, offsetlog.ErrOutOfRange) {
		r.ahead = nil
		return offsetlog.Fetched{}, err
	}
	return r.read(p.offset, size, p.committed) // if the result has expired, the store's cache most likely has it
}

// waitForStore reports whether a read has ended. It does not wait for one that has proved slow.
func (f *fetched) waitForStore(read *offsetlog.Ahead) bool {
	select {
	case <-read.Done():
		return true
	default:
	}
	began := time.Now()
	over := time.NewTimer(storePatience - max(f.waitedForStore, began.Sub(read.Began)))
	defer func() {
		over.Stop()
		f.waitedForStore += time.Since(began)
	}()
	select {
	case <-read.Done():
		return true
	case <-over.C:
		return false
	}
}

// wakeWhenRead calls wake when a read ends before stop is closed.
func wakeWhenRead(read *offsetlog.Ahead, wake func(), stop <-chan struct{}) {
	select {
	case <-read.Done():
		wake()
	case <-stop:
	}
}
