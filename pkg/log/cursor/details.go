package cursor

import (
	"geminga/pkg/log/versionedkey"
	"geminga/pkg/storage/ledger"
)

// Details are what administrators see of a cursor.
type Details struct {
	Record             versionedkey.Details
	Mark, Read         ledger.Position
	Backlog, SinceMark int64                // entries; SinceMark up to and including Read
	Deleted            [][2]ledger.Position // ranges (first, second]; at most maxRangesShown
	Ranges             int                  // all of them
	Ledger, LastEntry  int64                // where this owner stores the state; -1: none
	Waiting, Fetching  bool
}

const maxRangesShown = 10_000

// Details describes the cursor.
func (c *Cursor) Details() Details {
	c.assertCurrent()
	s := c.state.snapshot()
	d := Details{
		Mark: c.state.mark, Read: s.Ceil(c.state.read), Backlog: c.Backlog(),
		SinceMark: s.Rank(c.state.read.Preceding()) - s.Rank(c.state.mark) + 1,
		Ledger:    -1, LastEntry: -1, Waiting: c.reader.phase == readWaiting, Fetching: c.reader.phase == readFetching,
	}
	for r := range c.state.acks.ranges() {
		d.Ranges++
		if d.Ranges <= maxRangesShown {
			d.Deleted = append(d.Deleted, [2]ledger.Position{{Ledger: r.ledger, Entry: r.first - 1}, {Ledger: r.ledger, Entry: r.last}})
		}
	}
	if st := c.store; st != nil {
		d.Record = versionedkey.Details{Version: st.key.Version, CreatedAt: st.info.CreatedAt, ModifiedAt: st.key.PutAt}
		if st.ledger.ID != 0 {
			d.Ledger, d.LastEntry = int64(st.ledger.ID), int64(st.next)-1
		}
	}
	return d
}
