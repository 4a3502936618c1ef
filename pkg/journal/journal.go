package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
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
// The queue, each Group, the segment table and the tail have one lock each, and the locks do not nest.
type Journal struct {
	opts    Options
	id      uint64
	metrics *metrics
	segs    *segments
	tail    *tail
	blocks  blockSums
	prep    *preparer
	lock    io.Closer
	reqs    requests
	failed  chan struct{} // closed when poisoned
	done    sync.WaitGroup
	clock   *time.Timer
	begun   chan error    // the writer's answer to Open
	ended   chan struct{} // closed when writer and preparer are done
	w       writer
	old     oldSegment
	unsure  bool // see flagUnsure; set by recovery

	patience patience // used by recovery

	sharedState
}

// oldSegment is where recovery ended.
type oldSegment struct {
	number  uint64
	last    int64 // where its last batch begins, end mark aside
	end     int64
	ended   bool     // it has an end mark
	sum     *summary // nil if it is damaged
	damaged bool     // recovery found damage anywhere
	lost    bool     // its end is lost: see Options.LoseEnd
}

// sharedState is the state that callers and the writer share.
type sharedState struct {
	mu       sync.Mutex
	wake     *sync.Cond // wakes the writer
	groups   map[uint32]*Group
	queue    []*request
	queued   int64 // bytes in queue
	inflight []*request
	closing  bool
	closed   bool
	err      error     // INVARIANT: once set, never changed; set exactly when failed is closed
	armed    string    // the operation under the deadline
	steps    int       // left until it counts as hung
	due      time.Time // when the present step is over
	hung     bool
}

// Open takes the directory, recovers the journal in it, or makes a new one, and begins a new segment.
func Open(o Options) (*Journal, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	m, err := newMetrics(o.MeterProvider)
	if err != nil {
		return nil, fmt.Errorf("journal: instruments: %w", err)
	}
	j := &Journal{
		opts: o, metrics: m, segs: newSegments(&o), tail: newTail(o.TailSize),
		failed: make(chan struct{}), begun: make(chan error, 1), ended: make(chan struct{}), patience: patience(o.ReadPatience),
	}
	j.groups = map[uint32]*Group{}
	j.wake = sync.NewCond(&j.mu)
	j.prep = newPreparer(j.segs, o.Logger)
	j.clock = time.AfterFunc(time.Hour, j.expired)
	j.clock.Stop()
	start := time.Now()
	if err := j.start(); err != nil {
		if !j.isHung() {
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
	if err := j.restore(); err != nil {
		return err
	}
	if a := j.opts.Accept; a != nil { // the next head makes it durable
		j.Group(a.Group).accept(a.Stable)
	}
	j.prep.start(&j.done)
	j.done.Go(j.run)
	select {
	case err := <-j.begun:
		if err == nil {
			return nil
		}
		return errors.Join(err, j.settle())
	case <-j.failed:
		return errors.Join(j.Err(), j.settle())
	}
}

// settle waits for the goroutines, unless a write hangs: then it returns at once.
func (j *Journal) settle() error {
	select {
	case <-j.ended:
	case <-j.failed:
		if !j.isHung() {
			<-j.ended
		}
	}
	if j.isHung() {
		return nil
	}
	j.done.Wait()
	return j.prep.leftover()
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
	j.mu.Lock()
	if j.closed {
		j.mu.Unlock()
		return ErrClosed
	}
	j.closing, j.closed = true, true
	j.wake.Signal()
	j.mu.Unlock()

	err := j.settle()
	if j.isHung() {
		return j.Err()
	}
	return errors.Join(j.Err(), err, j.segs.closeAll(j.w.seg), j.unlock())
}

func (j *Journal) isHung() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.hung
}

// Err is not nil once the journal is poisoned.
func (j *Journal) Err() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

// Failed is closed when the journal is poisoned. The owner gives up leadership, reports Err, and ends the process.
func (j *Journal) Failed() <-chan struct{} { return j.failed }

// Group returns the view of a group, which is empty if nothing was ever written for it.
func (j *Journal) Group(id uint32) *Group {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.groupLocked(id)
}

func (j *Journal) groupLocked(id uint32) *Group {
	g := j.groups[id]
	if g == nil {
		g = j.newGroup(id)
		if j.unsure {
			g.lost = &CorruptError{Group: id, Reason: "records of unknown groups were lost before"}
		}
		j.groups[id] = g
	}
	return g
}

// Unsure reports whether records of unknown groups were ever lost. Every new group then counts as damaged until Reset.
func (j *Journal) Unsure() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.unsure
}

func (j *Journal) newGroup(id uint32) *Group {
	return &Group{j: j, id: id, stable: map[string][]byte{}}
}

// Groups returns the ids of all groups that have records, stable values or damage, ascending.
func (j *Journal) Groups() []uint32 {
	var ids []uint32
	for _, g := range j.allGroups() {
		g.mu.RLock()
		if !g.blankLocked() {
			ids = append(ids, g.id)
		}
		g.mu.RUnlock()
	}
	return ids
}

// allGroups returns every group that was asked for, by id.
func (j *Journal) allGroups() []*Group {
	j.mu.Lock()
	defer j.mu.Unlock()
	all := make([]*Group, 0, len(j.groups))
	for _, g := range j.groups {
		all = append(all, g)
	}
	slices.SortFunc(all, func(a, b *Group) int { return cmp.Compare(a.id, b.id) })
	return all
}

// submit queues a request and waits until it is durable.
func (j *Journal) submit(r *request) error {
	r.measure()
	j.mu.Lock()
	switch {
	case j.err != nil:
		err := j.err
		j.mu.Unlock()
		return err
	case j.closing:
		j.mu.Unlock()
		return ErrClosed
	}
	j.queue = append(j.queue, r)
	j.queued += r.size
	j.wake.Signal()
	j.mu.Unlock()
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
	for _, g := range j.allGroups() {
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

// Shed deletes all spare segment files but one, which lets the journal go on if the disk fills up.
func (j *Journal) Shed() (files int, err error) { return j.segs.shed(1) }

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
		j.mu.Lock()
		defer j.mu.Unlock()
		j.poisonLocked(fmt.Errorf("sync before recycling: %w", err))
		return j.err
	}
	return nil
}
