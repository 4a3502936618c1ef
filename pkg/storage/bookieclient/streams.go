package bookieclient

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"geminga/pkg/storage/ledger"
)

// streams holds the append stream of each group. The map is copy-on-write, so that Append finds its stream without a lock.
type streams struct {
	*env
	commands    commandPool
	spreadUntil atomic.Int64 // Unix nanoseconds; see crowdedFor

	mu  sync.Mutex
	all atomic.Pointer[map[ledger.GroupID]*stream]
}

// getOrStart returns a group's append stream, starting it at first use. It returns nil if it cannot start after Shutdown.
func (ss *streams) getOrStart(group ledger.GroupID) *stream {
	if s := ss.get(group); s != nil {
		return s
	}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if s := ss.get(group); s != nil {
		return s
	}
	s := newStream(ss.env, &ss.commands, group)
	if !ss.life.Go(s.run) {
		return nil
	}
	next := map[ledger.GroupID]*stream{group: s}
	maps.Copy(next, ss.list())
	ss.all.Store(&next)
	return s
}

func (ss *streams) get(group ledger.GroupID) *stream { return ss.list()[group] }

// list is read-only.
func (ss *streams) list() map[ledger.GroupID]*stream {
	if m := ss.all.Load(); m != nil {
		return *m
	}
	return nil
}

// ledgerEnded stops counting a ledger toward its group's load.
func (ss *streams) ledgerEnded(ref ledger.Ref) {
	if s := ss.get(ref.Group); s != nil {
		s.ledgerEnded(ref.ID)
	}
}

// watch cancels sessions after AnswerTimeout, which detects half-open connections and leaders without a quorum. It also looks
// for crowded groups.
func (ss *streams) watch() {
	ticker := time.NewTicker(min(ss.opts.AnswerTimeout/4, 250*time.Millisecond))
	defer ticker.Stop()
	for {
		select {
		case <-ss.ctx.Done():
			return
		case now := <-ticker.C:
			for _, s := range ss.list() {
				s.expire(now)
				ss.spreadIfCrowded(s, now)
			}
		}
	}
}
