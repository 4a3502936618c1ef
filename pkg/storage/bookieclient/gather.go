package bookieclient

import (
	"slices"
	"strings"
	"time"

	"geminga/pkg/storage/ledger"
)

// Appends to one group share a commit, whatever their ledgers. So while there is little to do, new ledgers gather in the first of
// the groups that have the same replicas: the same disks hold the same bytes, for fewer syncs (decision 042).
const (
	// crowdedRate is the append rate, in bytes a second, from which on the work of a leader is worth spreading.
	crowdedRate = 16 << 20
	// crowdedFor is how long ledgers stay spread after that rate was seen.
	crowdedFor = time.Minute
	// gatheredLedgers bounds the open ledgers of a client in a group that gathers, all of which wait if its leader dies.
	gatheredLedgers = 256
)

// findTwins notes for each group those that have the same replicas.
func (v *view) findTwins() {
	bySet := map[string][]ledger.GroupID{}
	for _, id := range v.ids {
		set := strings.Join(v.groups[id].replicas, " ")
		bySet[set] = append(bySet[set], id)
	}
	for _, twins := range bySet {
		for _, id := range twins {
			g := v.groups[id]
			g.twins = twins
			v.groups[id] = g
		}
	}
}

func (c *Client) gathers(now time.Time) bool {
	return c.opts.Gather && now.UnixNano() >= c.streams.spreadUntil.Load()
}

// gather gives a choice the mean load of its twins, so that sets of bookies compete as before, and its place among them.
func (c *Client) gather(v *view, ch *choice) {
	twins, rate, open := v.groups[ch.group].twins, uint64(0), int64(0)
	for _, id := range twins {
		rate += v.groups[id].rate
		if s := c.streams.get(id); s != nil {
			open += s.open.Load()
		}
	}
	if len(twins) == 1 || rate >= crowdedRate {
		return
	}
	ch.twin = slices.Index(twins, ch.group)
	if ch.open >= gatheredLedgers {
		ch.twin = len(twins) + int(ch.open)
	}
	ch.busy, ch.open = loadGrade(rate/uint64(len(twins))), open/int64(len(twins))
}

// spreadIfCrowded measures the rate of a stream since the last call. If its group is crowded, it asks the writers that are busy
// in it to go on in new ledgers, but for its share of them.
func (ss *streams) spreadIfCrowded(s *stream, now time.Time) {
	v := ss.topology.current()
	s.mu.Lock()
	rate := uint64(float64(s.sentBytes) / now.Sub(s.measuredAt).Seconds())
	s.sentBytes, s.measuredAt = 0, now
	var leaving []ledger.Mover
	if max(rate, v.groups[s.group].rate) >= crowdedRate {
		ss.spreadUntil.Store(now.Add(crowdedFor).UnixNano())
		leaving = s.leavingLocked(ss.alternatives(v, s.group))
	}
	s.mu.Unlock()
	for _, w := range leaving {
		w.Move()
	}
}

// leavingLocked decides once for each busy ledger that has gathered here whether it stays. One in every twins does.
func (s *stream) leavingLocked(twins int) (leaving []ledger.Mover) {
	for id, w := range s.writers {
		mover, movable := w.waiter.(ledger.Mover)
		if !movable || !s.openLedgers[id] {
			continue
		}
		s.openLedgers[id] = false
		s.decided++
		if twins > 1 && s.decided%twins != 1 {
			leaving = append(leaving, mover)
		}
	}
	return leaving
}
