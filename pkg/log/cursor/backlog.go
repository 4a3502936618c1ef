package cursor

import "geminga/pkg/storage/ledger"

// Backlog returns the number of entries that are confirmed and not deleted.
func (c *Cursor) Backlog() int64 {
	s := c.state.snapshot()
	return s.Total() - s.Rank(c.state.mark) - c.state.acks.count()
}

// BacklogTo returns the number of entries up to and including p that are not deleted.
func (c *Cursor) BacklogTo(p ledger.Position) int64 {
	s := c.state.snapshot()
	end := s.Rank(p)
	n := max(0, end-s.Rank(c.state.mark))
	for r := range c.state.acks.ranges() {
		first := s.Rank(ledger.Position{Ledger: r.ledger, Entry: r.first})
		if first > end {
			break
		}
		n -= min(int64(r.last-r.first), end-first) + 1
	}
	return n
}

// Nth returns entry n of the backlog, counted from 1; the last entry of the log and false when the backlog is shorter.
func (c *Cursor) Nth(n int64) (ledger.Position, bool) {
	s := c.state.snapshot()
	rank := s.Rank(c.state.mark)
	if n > s.Total()-rank-c.state.acks.count() {
		return s.Last(), false
	}
	rank += n
	for r := range c.state.acks.ranges() {
		if s.Rank(ledger.Position{Ledger: r.ledger, Entry: r.first}) > rank {
			break
		}
		rank += int64(r.last-r.first) + 1
	}
	return s.Nth(rank), true
}

// HasTrimmedBacklog reports that the compacted ledger has undeleted entries which the log no longer has. Backlog leaves them out.
func (c *Cursor) HasTrimmedBacklog() bool {
	return c.state.trimmedMark != nil && c.log.Compacted.Load() != nil
}

// Outstanding is Backlog as a consumer that reads compacted sees it: with the entries that only the compacted ledger has, and
// without those that compaction has removed. It is too high, or unknown, until the cursor has read the whole compacted ledger.
func (c *Cursor) Outstanding() (n int64, known bool) {
	cp := c.state.compacted
	if cp == nil {
		return c.Backlog(), true
	}
	if compacted := c.log.Compacted.Load(); c.HasTrimmedBacklog() && compacted != nil && cp.scanned.Less(compacted.Last) {
		return 0, false
	}
	for _, e := range cp.unacked {
		if !c.IsDeleted(e.at) {
			n++
		}
	}
	return n + c.Backlog() - c.BacklogTo(cp.scanned), true
}
