package groupstate

import (
	"sync/atomic"
	"time"
)

// sizeCache spares each request for the status a walk over all ledgers.
type sizeCache struct{ last atomic.Pointer[sizeSample] }

type sizeSample struct {
	at    time.Time
	bytes uint64
}

// EntryBytes returns the size of the entries of all ledgers, as of at most a minute ago.
func (f *FSM) EntryBytes() uint64 {
	if s := f.size.last.Load(); s != nil && time.Since(s.at) < time.Minute {
		return s.bytes
	}
	s := &sizeSample{at: time.Now()}
	f.mu.RLock()
	for _, state := range f.machine.Ledgers() {
		s.bytes += uint64(state.Bytes)
	}
	f.mu.RUnlock()
	f.size.last.Store(s)
	return s.bytes
}
