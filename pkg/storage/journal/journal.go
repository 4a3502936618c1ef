package journal

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"geminga/pkg/storage/vfs"
)

// Journal is the write-ahead log of all Raft groups of a bookie.
//
// # Group commit
//
// Syncs are the disk's scarce resource, so groups queue their requests. One goroutine, the writer, stores all that is
// queued with one pwrite and one fdatasync, while the next batch gathers. There is no timer: batches grow with the load.
//
//	  callers (Raft groups)                        writer
//	1 A: checksum, queue, sleep
//	2                                              takes [A]; pwrite(A)
//	3 B: checksum, queue, sleep                    fdatasync …
//	4 C: checksum, queue, sleep                    fdatasync … returns: A is durable
//	5                                              publishes A's places, releases A
//	6 A wakes: Append returns nil                  takes [B C]; pwrite(B C)
//	7 A: reads its record, from memory             fdatasync …, publishes B and C, releases B and C
//
// Invariants:
//
//  1. A caller returns only after a sync that began after its bytes were written (steps 3, 4).
//  2. Readers see a record only once it is durable (step 5).
//  3. Batch n+1 is written only after batch n is synced. Recovery therefore treats damage before a valid batch as
//     corruption, and damage in the last batch as a torn, unacknowledged write.
//  4. A group's requests take effect in queue order. The writer checks that appends are contiguous.
//
// # When the disk fails
//
// After a failed write or sync the disk's contents are unknown, and a later sync proves nothing. The first failure
// therefore poisons the journal: all writes fail, and the process must restart. So does a write that exceeds WriteDeadline,
// because a Raft leader with a hung disk would stay leader. That write may still land, so it only uses the journal's own
// memory.
//
// A full disk only refuses the current calls, with ErrNoSpace. It usually shows when a segment is allocated. Copy-on-write
// file systems and thin volumes may fail in mid-write, leaving a torn batch that the next overwrites.
//
// # Rejected
//
//   - A log per group: a third of the throughput at 32 groups.
//   - Batching by timer, as BookKeeper does: it only delays idle writes. MaxGroupWait is for disks that bill per sync.
//   - pwritev over the callers' slices: see decision 004.
//   - Two syncs in flight: it breaks invariant 3.
//   - Zeroing new segments: every byte is written twice.
//   - Reusing the last segment after a restart: the remains of a torn batch could reappear.
//
// The queue, the set of groups, each Group, the segment table and the tail have one lock each, and the locks do not nest.
type Journal struct {
	opts    Options
	metrics *metrics
	lock    io.Closer
	groups  *groupSet
	segs    *segments
	tail    *tail
	blocks  blockSums
	lent    lentRecords
	ahead   prefetcher
	gate    *readGate
	reqs    requests
	queue   *queue
	w       *writer // nil in a Reader
	running sync.WaitGroup
}

func newJournal(o Options) (*Journal, error) {
	m, err := newMetrics(o.MeterProvider)
	if err != nil {
		return nil, fmt.Errorf("journal: instruments: %w", err)
	}
	j := &Journal{opts: o, metrics: m, tail: newTail(o.TailSize), gate: newReadGate()}
	j.groups = &groupSet{journal: j, byID: map[uint32]*Group{}}
	j.segs, j.queue = newSegments(&j.opts), newQueue(&j.opts)
	return j, nil
}

// Open takes the directory, recovers the journal in it, or makes a new one, and begins a new segment.
func Open(o Options) (*Journal, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	j, err := newJournal(o)
	if err != nil {
		return nil, err
	}
	j.w = &writer{
		opts: &j.opts, metrics: j.metrics, queue: j.queue, groups: j.groups, segs: j.segs, tail: j.tail,
		prep: newPreparer(j.segs, o.Logger), recycle: j.Recycle, syncer: vfs.NewSyncer(), gate: j.gate,
		begun: make(chan error, 1), done: make(chan struct{}),
	}
	start := time.Now()
	if err := j.start(); err != nil {
		if !j.queue.isHung() {
			err = errors.Join(err, j.segs.closeAll(j.w.seg), j.unlock())
		}
		return nil, err
	}
	o.Logger.Info("journal open", "dir", o.Dir, "segments", len(j.Segments()), "groups", len(j.Groups()),
		"took", time.Since(start))
	return j, nil
}

// start recovers and begins to write.
func (j *Journal) start() error {
	if err := j.opts.FS.MkdirAll(j.opts.Dir); err != nil {
		return fmt.Errorf("journal: make %s: %w", j.opts.Dir, err)
	}
	rc, err := j.lockForRecovery()
	if err != nil {
		return err
	}
	w := j.w
	if err := rc.restore(w.prep.writeSummary); err != nil {
		return err
	}
	w.id, w.old, w.writePosition = rc.id, rc.old, rc.next
	if a := j.opts.Accept; a != nil { // the next head makes it durable
		j.Group(a.Group).accept(a.Stable)
	}
	w.prep.start(&j.running)
	j.running.Go(w.run)
	select {
	case err := <-w.begun:
		if err == nil {
			return nil
		}
		return errors.Join(err, j.awaitWriter())
	case <-j.Failed():
		return errors.Join(j.Err(), j.awaitWriter())
	}
}

func (j *Journal) lockForRecovery() (*recovery, error) {
	lock, err := j.opts.FS.Lock(filepath.Join(j.opts.Dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	j.lock = lock
	return &recovery{
		opts: &j.opts, metrics: j.metrics, segs: j.segs, groups: j.groups, retries: retryBudget(j.opts.ReadRetryTime),
	}, nil
}

// awaitWriter waits for the goroutines, unless a write hangs: then it returns at once.
func (j *Journal) awaitWriter() error {
	select {
	case <-j.w.done:
	case <-j.queue.failed:
		if !j.queue.isHung() {
			<-j.w.done
		}
	}
	if j.queue.isHung() {
		return nil
	}
	j.running.Wait()
	return j.w.prep.closeUnused()
}

func (j *Journal) unlock() error {
	if j.lock == nil {
		return nil
	}
	return j.lock.Close()
}

// Close writes what is queued, marks the end and unlocks the directory. After a hung write, which may still land, it
// returns at once and keeps the lock.
func (j *Journal) Close() error {
	if !j.queue.close() {
		return ErrClosed
	}
	err := j.awaitWriter()
	if j.queue.isHung() {
		return j.Err()
	}
	return errors.Join(j.Err(), err, j.segs.closeAll(j.w.seg), j.unlock())
}

// Err is not nil once the journal is poisoned.
func (j *Journal) Err() error { return j.queue.failure() }

// Failed is closed when the journal is poisoned. The owner gives up leadership, reports Err, and ends the process.
func (j *Journal) Failed() <-chan struct{} { return j.queue.failed }

// Group returns the view of a group, which is empty if nothing was ever written for it.
func (j *Journal) Group(id uint32) *Group { return j.groups.get(id) }

// Unsure reports whether records of unknown groups were ever lost. Every new group then counts as damaged until Reset.
func (j *Journal) Unsure() bool { return j.groups.unsure }

// Groups returns the ids of all groups that have records, stable values or damage, ascending.
func (j *Journal) Groups() []uint32 {
	var ids []uint32
	for _, g := range j.groups.all() {
		g.mu.RLock()
		if !g.blankLocked() {
			ids = append(ids, g.id)
		}
		g.mu.RUnlock()
	}
	return ids
}

// submit queues a request and waits until it is durable.
func (j *Journal) submit(r *request) error {
	r.measure()
	if err := j.queue.add(r); err != nil {
		return err
	}
	err := <-r.done
	if err == nil {
		j.reqs.put(r)
	}
	return err
}

// Segments returns the numbers of all segments, oldest first. The last one is being written.
func (j *Journal) Segments() []uint64 { return j.segs.numbers() }

// Recycle frees a segment and invalidates its places. It returns ErrInUse for the current segment, or one in which a group
// may hold records. Moved records are durable first, even without Options.SyncData.
func (j *Journal) Recycle(segment uint64) error {
	if err := j.Err(); err != nil {
		return err
	}
	if ns := j.Segments(); len(ns) == 0 || segment >= ns[len(ns)-1] {
		return fmt.Errorf("%w: %d is being written", ErrInUse, segment)
	}
	if j.segs.isUnopenable(segment) { // it may hold the only copy, and open at the next start
		return fmt.Errorf("%w: %d could not be opened by the start", ErrInUse, segment)
	}
	for _, g := range j.groups.all() {
		g.mu.RLock()
		n := g.uses.of(segment)
		g.mu.RUnlock()
		if n > 0 {
			return fmt.Errorf("%w: %d has %d records of group %d", ErrInUse, segment, n, g.id)
		}
	}
	if !j.opts.SyncData {
		if err := j.syncNewest(); err != nil {
			return err
		}
	}
	return j.segs.recycle(segment)
}

// DeleteSpares deletes all spare segment files but one, which lets the journal go on if the disk fills up.
func (j *Journal) DeleteSpares() (files int, err error) { return j.segs.deleteSpares(1) }

// syncNewest makes moved records durable when SyncData is off. Older segments were synced when they were sealed.
func (j *Journal) syncNewest() error {
	numbers := j.Segments()
	if len(numbers) == 0 {
		return ErrClosed
	}
	seg, err := j.segs.acquire(numbers[len(numbers)-1])
	if err != nil {
		return err
	}
	defer j.segs.release(seg)
	if err = seg.file.SyncData(); err != nil {
		return j.queue.poison(fmt.Errorf("sync before recycling: %w", err))
	}
	return nil
}
