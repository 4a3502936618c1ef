package journal

import (
	"cmp"
	"errors"
	"time"

	"geminga/pkg/storage/vfs"
)

// writer is the goroutine that writes batches. Its other files are begin.go (the first segment after a start), roll.go (the
// next ones) and head.go (what a segment begins with).
type writer struct {
	opts    *Options
	metrics *metrics
	queue   *queue
	groups  *groupSet
	segs    *segments
	tail    *tail
	prep    *preparer
	recycle func(segment uint64) error
	syncer  *vfs.Syncer
	gate    *readGate

	id    uint64 // of the journal
	old   oldSegment
	begun chan error    // the answer to Open
	done  chan struct{} // closed when writer and preparer have ended

	writePosition
	batchN   uint64     // counts gathered batches, to tell stale shadows
	admitted []*request // scratch of writeBatch
}

// writePosition is where the next batch goes.
type writePosition struct {
	seg    *segment
	seed   seed
	size   int64 // of the segment's file
	off    int64
	batch  uint64 // number of the next batch
	before uint64 // groups of the batch before, as bits
	ended  bool   // the segment has its end mark, and the next one has no head yet
	sum    summary
}

// run is the writing goroutine: begin a segment, then gather, write, sync, release, until closed or poisoned.
func (w *writer) run() {
	defer w.end()
	err := w.begin()
	w.begun <- err
	if err != nil {
		return
	}
	for {
		reqs := w.queue.gather()
		if reqs == nil {
			break
		}
		if !w.writeAll(reqs) {
			return
		}
	}
	if w.queue.failure() == nil && !w.ended {
		_ = w.seal() // an error poisons, and Close reports that; on a full disk the end looks like that of a killed process
	}
}

// end waits for the preparer, up to WriteDeadline.
func (w *writer) end() {
	w.syncer.Close()
	w.prep.close()
	t := time.NewTimer(w.opts.WriteDeadline)
	defer t.Stop()
	select {
	case <-w.prep.ended:
	case <-t.C:
		w.queue.hang("allocate a segment")
	}
	close(w.done)
}

// writeAll writes requests in order, rolling segments as needed. It returns false if the journal is poisoned; the requests
// then belong to their callers again.
func (w *writer) writeAll(reqs []*request) bool {
	for len(reqs) > 0 {
		n := w.fitting(reqs)
		if n == 0 {
			err := w.roll(batchHeaderLen + reqs[0].size)
			switch {
			case errors.Is(err, ErrNoSpace):
				w.metrics.full(1)
				if !w.queue.release(reqs[:1], err) {
					return false
				}
				reqs = reqs[1:]
			case err != nil:
				return false
			}
			continue
		}
		if !w.writeBatch(reqs[:n]) {
			return false
		}
		reqs = reqs[n:]
	}
	return true
}

// room is what a batch may take of the current segment: a sector stays free for the end mark.
func (w *writer) room() int64 {
	if w.ended {
		return 0
	}
	return w.size - sectorSize - w.off
}

// fitting counts the leading requests that go into the current segment as one batch.
func (w *writer) fitting(reqs []*request) int {
	size := int64(batchHeaderLen)
	for n, r := range reqs {
		size += r.size
		if padded(size) > w.room() {
			return n
		}
	}
	return len(reqs)
}

// writeBatch makes requests durable with one write and one sync, and releases them.
func (w *writer) writeBatch(reqs []*request) bool {
	w.batchN++
	admitted, size, records := w.admitted[:0], int64(batchHeaderLen), 0
	for _, r := range reqs {
		write, err := r.g.admit(r, w.batchN)
		if err != nil {
			w.queue.refuse(r, err)
		}
		if !write {
			continue // refused, or a no-op, which is answered with the batch
		}
		admitted = append(admitted, r)
		size += r.size
		records += r.count()
	}
	w.admitted = admitted
	if len(admitted) > 0 {
		buf, sum := w.tail.reserve(int(padded(size))), w.sum
		e := encoder{buf: buf, n: batchHeaderLen, base: w.off, seed: w.seed, sum: &w.sum}
		groups := uint64(0)
		for _, r := range admitted {
			e.request(r)
			groups |= groupBit(r.g.id)
		}
		e.finish(&batchHeader{number: w.batch, count: uint32(records), groups: groups, before: w.before})
		err := w.put(buf, records, w.opts.SyncData)
		if errors.Is(err, ErrNoSpace) {
			w.sum = sum
			clear(admitted)
			w.metrics.full(len(reqs))
			return w.queue.release(reqs, err) // no-ops too: they may depend on the others
		}
		if err != nil {
			return false
		}
		w.before = groups
		for _, r := range admitted {
			r.g.publish(r, w.seg.number)
		}
	}
	clear(admitted)
	return w.queue.release(reqs, nil)
}

// finish writes the header of a batch and zeroes the padding.
func (e *encoder) finish(h *batchHeader) {
	h.length, h.check = uint32(e.n-batchHeaderLen), e.check
	h.put(e.buf, e.seed, e.base)
	clear(e.buf[e.n:])
	e.sum.batch(h.flags)
}

// put writes a batch at the current offset and moves on.
func (w *writer) put(buf []byte, records int, sync bool) error {
	if err := w.writeSync(w.seg.file, buf, w.off, sync); err != nil {
		return err
	}
	w.metrics.wrote(int64(len(buf)), int64(records))
	w.tail.commit(w.seg.number, w.off, buf)
	w.off += int64(len(buf))
	w.batch++
	if w.off > w.size/2 {
		w.prep.request(w.seg.number + 1)
	}
	return nil
}

// writeSync does all writes except markOld's. A write may return ErrNoSpace on a copy-on-write file system, leaving a torn
// batch that the next overwrites. A failed sync always poisons the journal.
func (w *writer) writeSync(file vfs.File, buf []byte, off int64, sync bool) error {
	w.queue.arm("write")
	start := time.Now()
	writeErr, syncErr := w.write(file, buf, off, sync)
	if errors.Is(writeErr, vfs.ErrNoSpace) {
		return w.queue.disarmFull(writeErr)
	}
	if err := w.queue.disarm(cmp.Or(writeErr, syncErr)); err != nil {
		return err
	}
	if sync {
		took := time.Since(start)
		w.metrics.synced(took)
		w.gate.Wrote(len(buf), start, took)
	}
	return nil
}

// write syncs only after a write that succeeded. Without Options.SyncData, only the ends of segments ask for it.
func (w *writer) write(file vfs.File, buf []byte, off int64, sync bool) (writeErr, syncErr error) {
	if w.opts.SyncData && !w.opts.Buffered {
		return w.syncer.WriteDirect(file, buf, off)
	}
	if _, err := file.WriteAt(buf, off); err != nil || !sync {
		return err, nil
	}
	return nil, file.SyncData()
}
