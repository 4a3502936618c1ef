package vfs

import "runtime"

// Syncer writes to files and syncs them, for one goroutine.
//
// A daemon with little to do lowers its processors to one. Each blocking system call then makes Go's monitor thread wake, poll,
// and hand the processor to another thread. So Syncer leaves both calls to a thread that the scheduler does not watch (decision
// 032).
type Syncer struct {
	// several says that the process began with more than one processor. One that has only one may be saturated, and would
	// then notice the thread's answer up to 10 ms late.
	several bool
	thread  *syncThread // started by the first write that can use it
}

// NewSyncer must be called before the process lowers its number of processors.
func NewSyncer() *Syncer { return &Syncer{several: runtime.GOMAXPROCS(0) > 1} }

// WriteDirect is f.WriteDirect and, if that succeeds, f.SyncData.
func (s *Syncer) WriteDirect(f File, p []byte, off int64) (writeErr, syncErr error) {
	if d, ok := f.(*diskFile); ok && s.several && runtime.GOMAXPROCS(0) == 1 {
		if s.thread == nil {
			s.thread = startSyncThread()
		}
		if r, done := s.thread.writeAndSync(d, p, off); done {
			return noSpace(r.write), noSpace(r.sync)
		}
	}
	if _, err := f.WriteDirect(p, off); err != nil {
		return err, nil
	}
	return nil, f.SyncData()
}

// Close ends the thread, if there is one.
func (s *Syncer) Close() {
	if s.thread != nil {
		s.thread.stop()
		s.thread = nil
	}
}

// syncErrors are the outcomes of a write and of its sync.
type syncErrors struct{ write, sync error }
